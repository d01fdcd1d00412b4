//go:build systems

package programs

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/program"
)

// works is the verdict on a start without a failure.
const works = live.Failure("")

// run is one start of a program, in a folder of its own.
type run struct {
	t   *testing.T
	dir string
	// args are the flags by name: those of Talos, and what the program needs to run here.
	args map[string]string
	// passed is a text that the program prints once it has accepted its settings.
	passed string
	// accept says so too, and ends the program.
	accept        func()
	accepted, led atomic.Bool
}

// start runs the program as Talos would, until it exits or has accepted its settings, and returns the verdict and the output.
func (b binary) start(t *testing.T, s program.Start) (live.Failure, string) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r := &run{t: t, dir: t.TempDir(), args: maps.Clone(s.Preset)}
	r.accept = func() {
		r.accepted.Store(true)
		cancel()
	}
	switch b.name {
	case program.Etcd:
		r.etcd()
	case program.APIServer:
		r.apiServer(s)
	case program.Kubelet:
		r.kubelet(s)
	default:
		r.client()
	}
	for name, values := range s.Flags {
		value := values[len(values)-1]
		if additive := []string{"authorization-mode", "controllers", "enable-admission-plugins", "service-cluster-ip-range"}; slices.Contains(additive, name) {
			value = strings.TrimPrefix(r.args[name]+","+value, ",")
		}
		r.args[name] = value
	}
	path, err := filepath.Abs(b.path)
	check(t, err)
	cmd := exec.CommandContext(ctx, path)
	cmd.Dir, cmd.Env = r.dir, []string{}
	for _, name := range slices.Sorted(maps.Keys(r.args)) {
		cmd.Args = append(cmd.Args, "--"+name+"="+r.args[name])
	}
	for _, env := range []map[string]string{s.Env, s.PresetEnv} {
		for name, value := range env {
			cmd.Env = append(cmd.Env, name+"="+value)
		}
	}
	stderr, err := cmd.StderrPipe()
	check(t, err)
	check(t, cmd.Start())
	var out strings.Builder
	for lines := bufio.NewReader(stderr); err == nil; {
		var line string
		line, err = lines.ReadString('\n')
		if out.WriteString(line); r.passed != "" && strings.Contains(line, r.passed) {
			r.accept()
		}
	}
	_ = cmd.Wait() // it has failed, or was ended
	switch {
	case r.accepted.Load():
		return works, out.String()
	case r.led.Load():
		return live.ExitsAsLeader, out.String()
	}
	return live.ExitsAtStart, out.String()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (r *run) write(name, text string) string {
	check(r.t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600))
	return filepath.Join(r.dir, name)
}

// etcd is a cluster of one member, which therefore dials nobody.
func (r *run) etcd() {
	name, peer, _ := strings.Cut(r.args["initial-cluster"], "=")
	maps.Copy(r.args, map[string]string{
		"name": name, "initial-advertise-peer-urls": peer, "data-dir": "data", "unsafe-no-fsync": "true",
		"listen-peer-urls": "unix://peer:1", "listen-client-urls": "unix://client:1",
	})
	r.passed = "now serving peer/client/metrics"
}

// apiServer ends at the admission config, which it reads after all else and before it needs etcd.
func (r *run) apiServer(s program.Start) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(r.t, err)
	der, err := x509.MarshalECPrivateKey(key)
	check(r.t, err)
	keyFile := r.write(r.args["service-account-key-file"], string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})))
	const header = "apiVersion: apiserver.config.k8s.io/v1beta1\nkind: "
	r.write("authorization-config.yaml", header+"AuthorizationConfiguration\nauthorizers: [{type: RBAC, name: rbac}]")
	r.write("authentication-config.yaml", header+"AuthenticationConfiguration\n"+map[bool]string{true: "anonymous: {enabled: true}"}[s.AnonymousInFile])
	free, err := net.Listen("tcp", "127.0.0.1:0")
	check(r.t, err)
	check(r.t, free.Close())
	r.passed = "no-admission-config"
	maps.Copy(r.args, map[string]string{
		"admission-control-config-file": r.passed, "etcd-servers": "unix://" + r.dir + "/etcd", "cert-dir": ".", "bind-address": "127.0.0.1",
		"advertise-address": "127.0.0.1", "endpoint-reconciler-type": "none", "secure-port": strconv.Itoa(free.Addr().(*net.TCPAddr).Port),
		"service-account-issuer": "https://issuer.invalid", "service-account-signing-key-file": keyFile, "service-cluster-ip-range": "10.96.0.0/12",
	})
}

// kubelet ends at its certificate, which it writes after the validation and before it touches the machine.
func (r *run) kubelet(s program.Start) {
	config := map[string]any{
		"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "containerRuntimeEndpoint": "unix://" + r.dir + "/runtime",
		"logging": map[string]any{"format": "json"}, "shutdownGracePeriod": "30s", "shutdownGracePeriodCriticalPods": "10s",
	}
	maps.Copy(config, s.Config)
	text, err := json.Marshal(config)
	check(r.t, err)
	r.passed = "no-folder"
	maps.Copy(r.args, map[string]string{
		"config": r.write("config", string(text)), "cert-dir": r.write(r.passed, "") + "/pki", "root-dir": r.dir, "kubeconfig": r.dir + "/missing",
	})
}

// client gets an API server that gives it the lease. It lists the nodes once its controllers have started.
func (r *run) client() {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch {
		case req.URL.Path == "/healthz":
		case req.URL.Path == "/api/v1/nodes":
			r.accept()
		case req.Method == http.MethodGet:
			http.NotFound(w, req)
		default:
			if strings.Contains(req.URL.Path, "/leases") {
				r.led.Store(true)
			}
			body, _ := io.ReadAll(req.Body) // the client may have ended
			w.Header().Set("Content-Type", req.Header.Get("Content-Type"))
			w.Write(body)
		}
	}))
	r.t.Cleanup(api.Close)
	maps.Copy(r.args, map[string]string{"master": api.URL, "secure-port": "0"})
	if r.args["controllers"] != "" {
		r.args["controllers"] = "node-ipam-controller,ttl-controller"
	}
}
