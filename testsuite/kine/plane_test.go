//go:build systems

package kine

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	sidero "github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// plane is a control plane: ichor-kine as its pod runs it, and a stand-in for kube-apiserver.
type plane struct {
	*apiServer
	t       *testing.T
	dir     string
	uid     string // of its cluster
	base    secrets.Value
	etcdCA  *sidero.CertificateAuthority
	program *proc.Process
	// path is that of the program, and killed are its processes that the test has killed.
	path   string
	killed []*proc.Process
	// generation is that of its replica; 0 with PostgreSQL.
	generation int
}

// newPlane renders the config, and starts nothing.
func newPlane(t *testing.T) *plane {
	t.Helper()
	dir, err := os.MkdirTemp("", "ichor-kine-*") // the path of a test's folder is too long for a socket
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	bundle, err := pki.NewBundle("v1.13", time.Now().Add(-time.Hour))
	must(t, err)
	p := &plane{t: t, dir: dir, uid: demo.UID, path: tool(t, "ichor-kine")}
	p.base, err = machineconfig.RenderBase(machineconfig.RenderRequest{
		Bundle: bundle, Cluster: demo, Role: cluster.RoleControlPlane, Endpoint: "https://endpoint.invalid:6443",
		Spec: cluster.Spec{
			Talos: cluster.Talos{Version: "v1.13.5"}, Kubernetes: cluster.Kubernetes{Version: "v1.36.3"},
			Network: cluster.Network{CIDR: "10.100.0.0/24"}, Datastore: cluster.DatastoreKine,
		},
	})
	must(t, err)
	cfg, err := configloader.NewFromBytes(p.base.Reveal())
	must(t, err)
	p.etcdCA, err = sidero.NewCertificateAuthorityFromCertificateAndKey(cfg.Cluster().Etcd().CA())
	must(t, err)
	return p
}

// startPlane returns one that serves.
func startPlane(t *testing.T, db secrets.Database) *plane {
	t.Helper()
	return newPlane(t).serving(db)
}

func (p *plane) serving(db secrets.Database) *plane {
	p.t.Helper()
	p.start(db)
	p.apiServer = p.connect(p.certificate("kube-apiserver"))
	p.awaitServing()
	return p
}

// start runs the pod of a config with a database. Its volumes are in the plane's folder.
func (p *plane) start(db secrets.Database) {
	t := p.t
	t.Helper()
	config, err := machineconfig.WithKine(p.base, machineconfig.Kine{ClusterUID: p.uid, Image: "ichor-kine:v1", Database: db, Generation: p.generation})
	must(t, err)
	cfg, err := configloader.NewFromBytes(config.Reveal())
	must(t, err)
	var pod struct {
		Spec struct {
			Containers []struct {
				Args         []string
				Env          []struct{ Name, Value string }
				VolumeMounts []struct{ MountPath string }
			}
		}
	}
	manifest, err := yaml.Marshal(cfg.K8sStaticPodConfigs()[0].Pod())
	must(t, errors.Join(err, yaml.Unmarshal(manifest, &pod)))
	wantNoPassword(t, string(manifest))
	container := pod.Spec.Containers[0]
	must(t, os.MkdirAll(p.data(), 0o700))
	here := strings.NewReplacer("/var/lib/ichor-kine-data", p.data(),
		container.VolumeMounts[0].MountPath, p.dir, container.VolumeMounts[1].MountPath, p.dir).Replace
	files, err := cfg.Machine().Files()
	must(t, errors.Join(err, os.WriteFile(here(files[0].Path()), []byte(files[0].Content()), 0o600)))

	spec := proc.Spec{Path: p.path, Log: filepath.Join(p.dir, "kine.log"), Env: []string{}, Grace: patience}
	for _, arg := range container.Args {
		spec.Args = append(spec.Args, here(arg))
	}
	for _, v := range container.Env {
		spec.Env = append(spec.Env, v.Name+"="+v.Value)
	}
	program, err := proc.Start(spec)
	must(t, err)
	p.program = program
	t.Cleanup(func() {
		must(t, program.Stop())
		if wantNoPassword(t, p.log()); !slices.Contains(p.killed, program) && (t.Failed() || program.Err() != nil) {
			t.Errorf("ichor-kine ended with %v:\n%s", program.Err(), program.Tail(30))
		}
	})
	until(t, func() error { // the file that the API server's flag names
		egress, err := os.ReadFile(here(cfg.K8sAPIServerConfig().ExtraArgs()["egress-selector-config-file"][0]))
		if err == nil && !strings.Contains(string(egress), p.socket()) {
			t.Fatalf("the egress file lacks the socket:\n%s", egress)
		}
		return err
	})
}

func (p *plane) kill() {
	p.t.Helper()
	if !p.program.Running() {
		p.t.Fatal("ichor-kine has ended by itself")
	}
	p.killed = append(p.killed, p.program)
	must(p.t, p.program.Kill())
}

// whileStopped calls do while the program gets no processor time.
func (p *plane) whileStopped(do func()) {
	p.t.Helper()
	must(p.t, p.program.Signal(syscall.SIGSTOP))
	defer func() { must(p.t, p.program.Signal(syscall.SIGCONT)) }()
	do()
}

func (p *plane) data() string { return filepath.Join(p.dir, "data") }

func (p *plane) socket() string { return filepath.Join(p.dir, "kine.sock") }

func (p *plane) log() string {
	text, err := os.ReadFile(filepath.Join(p.dir, "kine.log"))
	must(p.t, err)
	return string(text)
}

// awaitLog waits until the log has a text for the nth time.
func (p *plane) awaitLog(text string, n int) {
	p.t.Helper()
	until(p.t, func() error {
		if strings.Count(p.log(), text) < n {
			return fmt.Errorf("the log does not say %q %d times", text, n)
		}
		return nil
	})
}

// awaitCheck waits until the program has noted a revision, and found all that it knows in the database.
func (p *plane) awaitCheck(revision int64) {
	p.t.Helper()
	until(p.t, func() error { return p.checked(revision) })
}

func (p *plane) checked(revision int64) error {
	var known struct{ Revisions []int64 }
	text, err := os.ReadFile(filepath.Join(p.dir, "kine-seen.json"))
	if err := errors.Join(err, yaml.Unmarshal(text, &known)); err != nil {
		return err
	}
	if len(known.Revisions) != 1 || known.Revisions[0] < revision {
		return fmt.Errorf("the program knows %s, want only revision %d", text, revision)
	}
	return nil
}

// wantRestarts compares how often the program has killed an API server, and requires that the present one runs.
func (p *plane) wantRestarts(want int) {
	p.t.Helper()
	if got := strings.Count(p.log(), "restarted kube-apiserver"); got != want || !p.process.Running() {
		p.t.Fatalf("%d restarts, want %d; the API server ended with: %v", got, want, p.process.Err())
	}
}

// certificate is a client's from the CA of etcd, as Talos makes them.
func (p *plane) certificate(name string) []tls.Certificate {
	pair, err := sidero.NewKeyPair(p.etcdCA, sidero.CommonName(name),
		sidero.NotBefore(time.Now().Add(-time.Hour)), sidero.NotAfter(time.Now().Add(24*time.Hour)),
		sidero.KeyUsage(x509.KeyUsageDigitalSignature), sidero.ExtKeyUsage([]x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}))
	must(p.t, err)
	return []tls.Certificate{*pair.Certificate}
}
