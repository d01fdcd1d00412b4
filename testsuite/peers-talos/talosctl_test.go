//go:build systems

// Package peerstalos checks devcloud's Talos nodes by the real talosctl.
package peerstalos

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"github.com/siderolabs/talos/pkg/machinery/role"
	"go.uber.org/goleak"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// talosctl runs the real program.
type talosctl struct {
	t           *testing.T
	binary      string
	talosconfig string
	home        string
}

func talosctlProgram(t *testing.T) string {
	t.Helper()

	binary := os.Getenv("ICHOR_TALOSCTL")
	if binary == "" {
		binary = filepath.Join("..", "..", "bin", "tools", "talosctl")
	}

	binary, err := filepath.Abs(binary)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := os.Stat(binary); err != nil {
		t.Fatalf("the program is missing, build it with `make bin/tools/talosctl`: %v", err)
	}

	return binary
}

func newTalosctl(t *testing.T, p *nodetest.PKI, at guest.Server) *talosctl {
	t.Helper()

	pem, err := p.Bundle.GenerateTalosAPIClientCertificate(role.MakeSet(role.Admin))
	if err != nil {
		t.Fatal(err)
	}

	conf := clientconfig.NewConfig("demo", []string{at.Loopback.String()}, p.Bundle.Certs.OS.Crt, pem)
	path := filepath.Join(t.TempDir(), "talosconfig")

	if err := conf.Save(path); err != nil {
		t.Fatal(err)
	}

	return &talosctl{t: t, binary: talosctlProgram(t), talosconfig: path, home: t.TempDir()}
}

func (ctl *talosctl) try(args ...string) (string, error) {
	ctl.t.Helper()

	ctx, cancel := context.WithTimeout(ctl.t.Context(), stack.Patience)
	defer cancel()

	return ctl.run(ctx, args...)
}

func (ctl *talosctl) run(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, ctl.binary, args...)
	cmd.Dir = ctl.home
	cmd.Env = []string{"HOME=" + ctl.home, "TALOSCONFIG=" + ctl.talosconfig}

	var out bytes.Buffer

	cmd.Stdout, cmd.Stderr = &out, &out
	err := proc.Run(cmd)

	return out.String(), err
}

// says runs a command until its output holds all the texts.
func (ctl *talosctl) says(args []string, texts ...string) {
	ctl.t.Helper()

	var missing, out string

	deadline := time.Now().Add(stack.Patience)

	for time.Now().Before(deadline) {
		var err error

		out, err = ctl.try(args...)
		missing = ""

		if err != nil {
			missing = err.Error()
		}

		for _, text := range texts {
			if !strings.Contains(out, text) {
				missing = text
			}
		}

		if missing == "" {
			ctl.t.Logf("talosctl %s\n%s", strings.Join(args, " "), out)

			return
		}

		time.Sleep(200 * time.Millisecond)
	}

	ctl.t.Errorf("talosctl %s: missing %q in:\n%s", strings.Join(args, " "), missing, out)
}

// refuses runs a command that must fail with a text.
func (ctl *talosctl) refuses(args []string, text string) {
	ctl.t.Helper()

	out, err := ctl.try(args...)
	if err == nil || !strings.Contains(out, text) {
		ctl.t.Errorf("talosctl %s: want failure with %q, got %v:\n%s", strings.Join(args, " "), text, err, out)
	}
}

func TestMaintenance(t *testing.T) {
	l := nodetest.New(t)
	p := nodetest.NewPKI(t, "v1.13")
	s := l.Server("demo-cp-0", nil, func(s *guest.Server) { s.Image.TalosVersion = "v1.13.5" })
	l.Boot(s)

	ctl := newTalosctl(t, p, s)
	ip := s.Loopback.String()
	file := filepath.Join(t.TempDir(), "controlplane.yaml")

	if err := os.WriteFile(file, p.ControlPlane(), 0o600); err != nil {
		t.Fatal(err)
	}

	ctl.says([]string{"-n", ip, "version", "--insecure"}, "Server:", "Tag:         v1.13.5")
	ctl.says([]string{"-n", ip, "get", "machinestatus", "--insecure"}, "maintenance")
	ctl.refuses([]string{"-n", ip, "get", "machineconfig", "--insecure"}, "not authorized")
	ctl.refuses([]string{"-n", ip, "version"}, "tls")
	ctl.says([]string{"-n", ip, "apply-config", "--insecure", "-f", file})
	ctl.says([]string{"-n", ip, "-e", ip, "version"}, "Tag:         v1.13.5")
	ctl.refuses([]string{"-n", ip, "version", "--insecure"}, "error getting version")
	ctl.says([]string{"-n", ip, "get", "machineconfig", "v1alpha1", "-o", "yaml"}, "controlplane")
}

func TestCluster(t *testing.T) {
	l := nodetest.New(t)
	p := nodetest.NewPKI(t, "v1.13")
	image := func(s *guest.Server) { s.Image.TalosVersion = "v1.13.5" }

	servers := []guest.Server{
		l.Server("demo-cp-0", p.ControlPlane(), image),
		l.Server("demo-cp-1", p.ControlPlane(), image),
		l.Server("demo-cp-2", p.ControlPlane(), image),
		l.Server("demo-w-0", p.Worker(), image),
	}
	for _, s := range servers {
		l.Boot(s)
	}

	ctl := newTalosctl(t, p, servers[0])
	first, second, worker := servers[0].Loopback.String(), servers[1].Loopback.String(), servers[3].Loopback.String()

	ctl.says([]string{"-n", first, "bootstrap"})
	ctl.refuses([]string{"-n", first, "bootstrap"}, "AlreadyExists")
	ctl.says([]string{"-n", first, "etcd", "members"}, "demo-cp-0", "demo-cp-1", "demo-cp-2")
	ctl.says([]string{"-n", first, "etcd", "status"}, "3.6")
	ctl.says([]string{"-n", first, "get", "members"}, "demo-cp-2", "demo-w-0", "worker")
	ctl.says([]string{"-n", first, "service"}, "etcd", "kubelet", "trustd")
	ctl.says([]string{"-n", first, "service", "etcd"}, "Health check successful")
	ctl.says([]string{"-n", second, "get", "machinestatus"}, "running", "true")
	ctl.says([]string{"-n", worker, "version"}, "v1.13.5")
	ctl.says([]string{"-n", first + "," + worker, "version"}, "NODE:        "+first, "NODE:        "+worker)
	ctl.says([]string{"-n", first + "," + worker, "service", "kubelet"}, "STATE                 Running")
	ctl.says([]string{"-n", first, "memory"}, "TOTAL", "3917") // as a real node of 4096 MiB
	ctl.says([]string{"-n", first, "mounts"}, "/var")
	ctl.says([]string{"-n", first, "read", "/proc/sys/kernel/random/boot_id"}, "-")
	ctl.says([]string{"-n", first, "dmesg"}, "booting Talos v1.13.5")
	ctl.says([]string{"-n", first, "get", "extensions"}, "schematic")
	ctl.says([]string{"-n", first, "etcd", "snapshot", filepath.Join(ctl.home, "db")}, "etcd snapshot saved")
	ctl.says([]string{"-n", first, "kubeconfig", filepath.Join(ctl.home, "kubeconfig")})

	kubeconfig, err := os.ReadFile(filepath.Join(ctl.home, "kubeconfig"))
	if err != nil || !bytes.Contains(kubeconfig, []byte("https://10.11.0.200:6443")) {
		t.Errorf("kubeconfig: %v\n%s", err, kubeconfig)
	}

	ctl.says([]string{"-n", first, "health", "--wait-timeout", "20s"}, "waiting for all nodes to finish boot sequence: OK")
	ctl.refuses([]string{"-n", first, "health", "--wait-timeout", "1s", "--control-plane-nodes", "10.99.0.1"}, "does not answer")
	ctl.refuses([]string{"-n", worker, "health", "--wait-timeout", "1s"}, "only available on control plane nodes")
	ctl.says([]string{"-n", servers[2].Loopback.String(), "etcd", "leave"})
	ctl.says([]string{"-n", second, "reboot", "--wait=false"})
}
