package clusterview

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	commonpb "go.temporal.io/api/common/v1"
	failurepb "go.temporal.io/api/failure/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/converter"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

// A group that watches its new machines has neither failed nor a deadline when one watch ends.
func TestWaitingIsNoFailure(t *testing.T) {
	got := workReader{payloads: converter.GetDefaultDataConverter()}.describe(Work{}, &workflowpb.PendingActivityInfo{
		ActivityType:  &commonpb.ActivityType{Name: api.ActivityWatchGroup},
		ScheduledTime: timestamppb.New(opstest.T0), ExpirationTime: timestamppb.New(opstest.T0.Add(time.Minute)),
		LastFailure: &failurepb.Failure{Message: "1 of 2 are ready", FailureInfo: &failurepb.Failure_ApplicationFailureInfo{
			ApplicationFailureInfo: &failurepb.ApplicationFailureInfo{Type: string(fault.NotYet)},
		}},
	}, nil)
	if diff := cmp.Diff(Work{What: api.ActivityWatchGroup, Waits: "1 of 2 are ready"}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
