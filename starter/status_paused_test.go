package starter

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// A group whose workflow was terminated is listed before the healthy ones, with the remedy.
func TestGroupsListsATerminatedGroup(t *testing.T) {
	s := startServer(t)
	recorded(t, specWithManifest(t, manifestText))
	changeRecord(t, func(rec *cluster.Record) {
		rec.GroupWorkflows = []string{cluster.GroupID("demo", cluster.ControlPlaneGroup), cluster.GroupID("demo", "general")}
	})
	s.searchAttributes(t)
	s.groupWorker(t)
	s.group(t, opstest.WorkerGroup("demo", cluster.ControlPlaneGroup, 1))
	s.group(t, opstest.WorkerGroup("demo", "general", 1))
	if err := s.client.TerminateWorkflow(t.Context(), cluster.GroupID("demo", "general"), "", "by hand"); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"groups"}, {"groups", "demo"}} {
		c := s.ichor(t, args...)
		c.wants(t, report.ExitOK, "repairs them: demo/general", "ichor apply -f FILE")
		if _, rest, _ := strings.Cut(c.out.String(), "its workflow does not run"); !strings.Contains(rest, "demo/cp") {
			t.Errorf("%v:\n%s", args, c.out.String())
		}
	}
}
