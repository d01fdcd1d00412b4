package temporal_test

import (
	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"
)

// An activity that has left its result to others stays started without a worker, also after a request to cancel it.
func othersCompleteAnActivity(s *stage) {
	for name, state := range map[string]enumspb.PendingActivityState{
		"waits": enumspb.PENDING_ACTIVITY_STATE_STARTED, "cancelled": enumspb.PENDING_ACTIVITY_STATE_CANCEL_REQUESTED,
	} {
		run := s.start(name, call, job{Pending: true, Silent: true})
		a := s.pending(name, func(a *workflowpb.PendingActivityInfo) bool {
			return a.GetState() == enumspb.PENDING_ACTIVITY_STATE_STARTED
		})
		require.NotNil(s, a.GetLastStartedTime())
		if state != a.GetState() {
			require.NoError(s, s.CancelWorkflow(s.ctx, s.id(name), ""))
			s.pending(name, func(a *workflowpb.PendingActivityInfo) bool { return a.GetState() == state })
		}
		complete := func() error {
			return s.CompleteActivityByID(s.ctx, client.DefaultNamespace, s.id(name), run.GetRunID(), a.GetActivityId(), "by another", nil)
		}
		require.NoError(s, complete())
		var out string
		require.NoError(s, run.Get(s.ctx, &out))
		require.Equal(s, "by another", out)
		fails[*serviceerror.NotFound](s, complete())
	}
}
