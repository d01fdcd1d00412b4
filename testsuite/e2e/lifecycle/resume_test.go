//go:build systems

package lifecycle

import (
	"net/http"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestCredentialsThatStopWorking revokes the credentials during a provisioning. The run is
// blocked instead of failing, says why, and continues after `ichor resume`.
func TestCredentialsThatStopWorking(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{})
	s.Fault(s.Provider.Unauthorized(s.Provider.Routes.LoadBalancer))
	s.Ichor(e2e.OK, nil, "provision", "--detach", "-f", s.Write(s.Spec("blocked")))
	s.Until("the run parks", func() bool {
		p, _ := s.Progress("blocked")
		return p.Blocked != ""
	})
	s.Ichor(e2e.OK, []string{"Blocked:", "load balancer", "ichor resume blocked"}, "status", "blocked")
	if a := s.Account(); len(a.Kind(stack.Networks)) != 1 || len(a.Kind(stack.LoadBalancers)) != 0 {
		promise.NoDuplicate.If(len(a.Kind(stack.Networks)) > 1).Errorf(t, "a blocked run keeps the resources that it created, and no others: %s", a)
	}
	if s.ClearFaults() == 0 {
		t.Error("no request was refused")
	}
	s.Ichor(e2e.OK, nil, "resume", "blocked")
	s.Ichor(e2e.OK, []string{`Cluster "blocked" is ready: 2 nodes`}, "watch", "blocked")
	s.Ichor(e2e.OK, nil, "delete", "--yes", "blocked")
	s.WantEmpty()
}

// TestResumeReachesTheImport refuses the credentials while the image is imported. The workflow
// that is blocked then is neither the cluster's run nor one of its groups.
func TestResumeReachesTheImport(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{})
	s.Fault(s.Provider.Unauthorized(s.Provider.Routes.Import))
	s.Ichor(e2e.OK, nil, "provision", "--detach", "-f", s.Write(s.Spec("import")))
	s.Until("the import is refused", func() bool {
		var faults []struct{ Fired int }
		if err := s.Cloud(t.Context(), http.MethodGet, "_devcloud/faults", nil, &faults); err != nil {
			t.Fatal(err)
		}
		return len(faults) == 1 && faults[0].Fired > 0
	})
	// The import is blocked a moment after the refusal, and an earlier resume has no effect.
	// So it is repeated until the run continues.
	s.ClearFaults()
	s.Until("the run continues", func() bool {
		s.Ichor(e2e.OK, []string{"Resumed "}, "resume", "import")
		return len(s.Account().Kind(stack.Imports)) > 0 || len(s.Account().Kind(stack.Images)) > 0
	})
	s.Ichor(e2e.OK, []string{`Cluster "import" is ready: 2 nodes`}, "watch", "import")
	if p, ok := s.Progress("import"); !ok || p.Phase != cluster.PhaseReady {
		t.Errorf("phase %q (%v)", p.Phase, ok)
	}
	s.Ichor(e2e.OK, nil, "delete", "--yes", "import")
	s.WantEmpty()
}
