package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

// Watching a group with a stopped machine ends with a failure that names it.
func TestStoppedMachineIsNotReady(t *testing.T) {
	s := clitest.Sick()
	if diff := cmp.Diff(groupview.Counts{Ready: 1, Failed: 2, NotReady: 2}, groupview.CountMembers(s)); diff != "" {
		t.Errorf("counts (-want +got):\n%s", diff)
	}
	s.Members, s.Target, s.Backoff = s.Members[:2], 2, nil
	done, err := groupview.GroupDone(runs.GroupName{Cluster: "demo", Group: "worker"}, s, opstest.T0)
	if !done || ExitCode(err) != report.ExitFailed || !strings.Contains(err.Error(), "0 of 2 ready, 2 not ready: demo-worker-aaaa0: the machine was stopped") {
		t.Errorf("settled: %v, %v", done, err)
	}
	events := show.Changes(api.Progress{}, api.Progress{Nodes: groupview.MemberRows(s)}, time.Now())
	if len(events) != 2 || events[0].State != "not ready" {
		t.Errorf("events: %+v", events)
	}
}
