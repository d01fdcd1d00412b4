//go:build systems

package peerstalos

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
)

// TestUpgrade upgrades Talos and Kubernetes by talosctl, with its own drain, waits and order of components.
func TestUpgrade(t *testing.T) {
	l := withKubernetes(t, 30)
	p := nodetest.NewPKI(t, "v1.13")
	old := func(s *guest.Server) { s.Image.TalosVersion = "v1.13.9" }

	cp := l.Server("demo-cp-0", nil, old)
	patches := []string{
		fmt.Sprintf("cluster: {controlPlane: {endpoint: 'https://%s:6443'}}", cp.Loopback),
		"machine: {kubelet: {image: 'ghcr.io/siderolabs/kubelet:v1.35.4'}}",
	}
	plane := append(patches, `cluster:
  apiServer: {image: 'registry.k8s.io/kube-apiserver:v1.35.4'}
  controllerManager: {image: 'registry.k8s.io/kube-controller-manager:v1.35.4'}
  scheduler: {image: 'registry.k8s.io/kube-scheduler:v1.35.4'}
  proxy: {image: 'registry.k8s.io/kube-proxy:v1.35.4'}`)
	cp.UserData = p.ControlPlane(plane...)
	w := l.Server("demo-w-0", p.Worker(patches...), old)

	l.Boot(cp)
	worker := l.Boot(w)

	ctl := newTalosctl(t, p, cp)
	first, second := cp.Loopback.String(), w.Loopback.String()

	ctl.says([]string{"-n", first, "bootstrap"})
	ctl.says([]string{"-n", first, "get", "machinestatus"}, "running", "true")
	ctl.says([]string{"-n", second, "get", "machinestatus"}, "running", "true")

	const image = "factory.talos.dev/openstack-installer/376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba:"

	ctl.does("node uncordoned", "-n", second, "upgrade", "--image", image+"v1.14.1", "--timeout", "3m")
	ctl.says([]string{"-n", second, "version"}, "Tag:         v1.14.1")
	ctl.does("", "-n", second, "rollback")
	nodetest.Logged(t, worker, "booting Talos v1.13.9")
	ctl.says([]string{"-n", second, "get", "machinestatus"}, "running", "true")
	ctl.says([]string{"-n", second, "version"}, "Tag:         v1.13.9")

	ctl.does("update kube-apiserver: v1.35.4 -> 1.36.3", "-n", first, "upgrade-k8s", "--endpoint", "https://"+first+":6443", "--to", "1.36.3", "--dry-run")
	ctl.does("updating kubelet", "-n", first, "upgrade-k8s", "--endpoint", "https://"+first+":6443", "--to", "1.36.3")
	ctl.says([]string{"-n", second, "get", "kubeletspec", "-o", "yaml"}, "kubelet:v1.36.3")
}

// does runs a long command and requires a text in its output.
func (ctl *talosctl) does(text string, args ...string) {
	ctl.t.Helper()

	ctx, cancel := context.WithTimeout(ctl.t.Context(), 8*time.Minute)
	defer cancel()

	out, err := ctl.run(ctx, args...)
	if err != nil {
		ctl.t.Fatalf("talosctl %v: %v\n%s", args, err, out)
	}

	ctl.t.Logf("talosctl %v\n%s", args, out)

	if !strings.Contains(out, text) {
		ctl.t.Errorf("talosctl %v: missing %q", args, text)
	}
}
