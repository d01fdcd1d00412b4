//go:build systems

package cloud

import (
	"testing"

	"github.com/ichor-project/ichor/testsuite/e2e"
)

// TestTalosctl reads the machines and the etcd of the demo's cluster with the real talosctl.
func TestTalosctl(t *testing.T) {
	t.Parallel()
	const name = "talosctl"
	s := e2e.Start(t, e2e.Options{})
	spec, err := s.Provider.Spec(e2e.Root, name)
	if err != nil {
		t.Fatal(err)
	}
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	s.WantTalos(name)
	s.Ichor(e2e.OK, nil, "delete", "--yes", name)
	s.WantEmpty()
}
