//go:build systems

package lifecycle

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
)

// TestLossOfTemporal deletes Temporal's database while a cluster runs. The record in the
// store is enough to show the cluster, for the worker to start its groups again with their machines, to
// scale them, and to delete the cluster.
func TestLossOfTemporal(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{})
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(s.Spec("amnesia")))
	before := s.Status("amnesia")

	s.StopWorker()
	if err := s.StopTemporal(true); err != nil {
		t.Fatal(err)
	}
	alone := s.Status("amnesia")
	if alone.Phase != cluster.PhaseReady || alone.Endpoint != before.Endpoint || len(alone.Unknown) == 0 {
		t.Errorf("status without Temporal: phase %q, endpoint %q, unknown %q", alone.Phase, alone.Endpoint, alone.Unknown)
	}

	if err := s.StartTemporal(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.StartWorker()
	s.Connect()
	if after := s.Status("amnesia"); after.Phase != cluster.PhaseReady || after.Endpoint != before.Endpoint {
		t.Errorf("status after the loss: phase %q, endpoint %q; before: %q", after.Phase, after.Endpoint, before.Endpoint)
	}
	s.Ichor(e2e.OK, []string{"neither scales nor repairs them: cp, general", "Backups have stopped"}, "status", "amnesia")
	s.Until("the worker has started the groups", func() bool { return len(s.Status("amnesia").Groups) == 2 })
	s.WantNodes("amnesia", 2)
	s.Ichor(e2e.OK, []string{"nothing was changed"}, "provision", "-f", s.Write(s.Spec("amnesia")))
	s.Ichor(e2e.OK, nil, "scale", "amnesia/general", "--to", "2", "--wait")
	s.WantNodes("amnesia", 3)
	s.Ichor(e2e.OK, []string{`Cluster "amnesia" is deleted`, "3 machines"}, "delete", "--yes", "amnesia")
	s.WantEmpty()
}
