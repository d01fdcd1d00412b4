package starter

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	commonpb "go.temporal.io/api/common/v1"
	failurepb "go.temporal.io/api/failure/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/converter"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// A group that watches its new machines has neither failed nor a deadline when one watch ends.
func TestWaitingIsNoFailure(t *testing.T) {
	got := workReader{payloads: converter.GetDefaultDataConverter()}.describe(work{}, &workflowpb.PendingActivityInfo{
		ActivityType:  &commonpb.ActivityType{Name: api.ActivityWatchGroup},
		ScheduledTime: timestamppb.New(t0), ExpirationTime: timestamppb.New(t0.Add(time.Minute)),
		LastFailure: &failurepb.Failure{Message: "1 of 2 are ready", FailureInfo: &failurepb.Failure_ApplicationFailureInfo{
			ApplicationFailureInfo: &failurepb.ApplicationFailureInfo{Type: string(fault.NotYet)},
		}},
	}, nil)
	if diff := cmp.Diff(work{What: api.ActivityWatchGroup, Waits: "1 of 2 are ready"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A group whose workflow was terminated is listed before the healthy ones, with the remedy.
func TestGroupsListsATerminatedGroup(t *testing.T) {
	s := startServer(t)
	recorded(t, specWithManifest(t, manifestText))
	changeRecord(t, func(rec *cluster.Record) {
		rec.GroupWorkflows = []string{cluster.GroupID("demo", cluster.ControlPlaneGroup), cluster.GroupID("demo", "general")}
	})
	s.searchAttributes(t)
	s.groupWorker(t)
	s.group(t, workerGroup("demo", cluster.ControlPlaneGroup, 1))
	s.group(t, workerGroup("demo", "general", 1))
	if err := s.client.TerminateWorkflow(t.Context(), cluster.GroupID("demo", "general"), "", "by hand"); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"groups"}, {"groups", "demo"}} {
		c := s.ichor(t, args...)
		c.wants(t, exitOK, "repairs them: demo/general", "ichor apply -f FILE")
		if _, rest, _ := strings.Cut(c.out.String(), "its workflow does not run"); !strings.Contains(rest, "demo/cp") {
			t.Errorf("%v:\n%s", args, c.out.String())
		}
	}
}
