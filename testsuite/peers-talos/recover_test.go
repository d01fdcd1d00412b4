//go:build systems

package peerstalos

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestRecover stores a snapshot of etcd by talosctl, destroys the only control plane, and recovers the cluster on a new
// machine by talosctl. The worker's kubelet does not register again, so its node must come from the snapshot.
func TestRecover(t *testing.T) {
	l := withKubernetes(t, 60)
	p := nodetest.NewPKI(t, "v1.14")

	lost := l.Server("demo-cp-0", nil)
	endpoint := fmt.Sprintf("apiVersion: v1alpha1\nkind: KubeClusterConfig\nendpoint: 'https://%s:6443'", lost.Loopback)
	lost.UserData = p.ControlPlane(endpoint)
	w := l.Server("demo-w-0", p.Worker(endpoint))

	machine := l.Boot(lost)
	l.Boot(w)

	ctl := newTalosctl(t, p, lost)
	at, worker, snapshot := lost.Loopback.String(), w.Loopback.String(), filepath.Join(t.TempDir(), "etcd.db")

	ctl.says([]string{"-n", at, "bootstrap"})
	ctl.says([]string{"-n", at, "get", "machinestatus"}, "running", "true")
	ctl.says([]string{"-n", worker, "get", "machinestatus"}, "running", "true")
	ctl.says([]string{"-n", at, "etcd", "snapshot", snapshot}, "etcd snapshot saved")

	machine.Destroy()

	// A new machine with the same address, as with a floating IP.
	found := l.Server("demo-cp-1", p.ControlPlane(endpoint), func(s *guest.Server) {
		s.Loopback, s.Private = lost.Loopback, []netip.Addr{lost.Private[0]}
	})
	l.Boot(found)

	ctl.says([]string{"-n", at, "bootstrap", "--recover-from", snapshot}, "recovering from snapshot")
	ctl.says([]string{"-n", at, "etcd", "members"}, "demo-cp-1")
	ctl.says([]string{"-n", at, "get", "machinestatus"}, "running", "true")

	// The lost machine's node is in the snapshot, too, with the addresses of the new one.
	// The command ends only by its timeout, which may come before the new API server answers.
	stack.Eventually(t, "talosctl health finds the lost node", func(context.Context) error {
		out, err := ctl.try("-n", at, "health", "--server=false", "--wait-timeout", "15s",
			"--control-plane-nodes", found.Private[0].String(), "--worker-nodes", w.Private[0].String())
		if err == nil {
			t.Fatalf("talosctl health succeeded:\n%s", out)
		}
		if !strings.Contains(out, "unexpected nodes with IPs") {
			return fmt.Errorf("%w:\n%s", err, out)
		}
		return nil
	})
	ctl.says([]string{"-n", worker, "get", "machinestatus"}, "running", "true")
}
