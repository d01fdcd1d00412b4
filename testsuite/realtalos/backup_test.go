//go:build systems

package realtalos

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/etcd"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/etcdsim"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestEtcdStartsFromABackup runs the weekly test of backups with the real programs of etcd, on a snapshot of the
// simulated cloud.
func TestEtcdStartsFromABackup(t *testing.T) {
	root, err := stack.Root()
	if err != nil {
		t.Fatal(err)
	}
	var registry etcdsim.Registry
	members, member, err := registry.Bootstrap("ca", "demo-cp-a", "https://192.0.2.1:2380", nil)
	if err != nil {
		t.Fatal(err)
	}
	snapshot, err := members.Snapshot(member, []byte("objects"), 0)
	if err != nil {
		t.Fatal(err)
	}
	files := etcd.Files{Programs: filepath.Join(root, "bin", "tools")}
	write := func(b []byte) func(io.Writer) error {
		return func(w io.Writer) error {
			_, err := w.Write(b)
			return err
		}
	}
	due := func(cluster.EtcdSnapshot) (bool, error) { return true, nil }
	if err := files.Start(t.Context(), write(snapshot), due); err != nil {
		t.Error(err)
	}
	snapshot[len(snapshot)/2] ^= 1
	if err := files.Start(t.Context(), write(snapshot), due); !fault.Is(err, fault.Invalid) {
		t.Errorf("with a flipped bit: %v", err)
	}
}
