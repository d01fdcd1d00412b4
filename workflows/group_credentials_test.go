package workflows

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// A group whose credentials were revoked continues with others as soon as it gets them.
func TestGroupContinuesWithOtherCredentials(t *testing.T) {
	w := newFakeWorld()
	revoked := ""
	w.mocks = func(env *testsuite.TestWorkflowEnvironment) {
		env.OnActivity("WatchGroup", mock.Anything, mock.Anything).After(30 * time.Second).Return(
			func(_ context.Context, in watch.WatchGroupInput) (watch.WatchGroupResult, error) {
				w.mu.Lock()
				defer w.mu.Unlock()
				out := watch.WatchGroupResult{Members: slices.Clone(in.Known)}
				if in.Cloud.Credentials == revoked {
					return out, attempt.ApplicationError(fault.New(fault.Unauthorized, "list machines", "token revoked"))
				}
				for i := range out.Members {
					out.Members[i].NodeReady = true
				}
				return out, nil
			})
	}
	in := scalable(1, 0, 5)
	in.Zone, in.Cloud.Credentials = "lpg1", "env:FORMER"
	other := in
	other.Cloud.Credentials = "env:OTHER"
	runGroup(t, w, in, map[time.Duration]act{
		1*time.Hour - time.Minute: func(*testsuite.TestWorkflowEnvironment) { w.change(func() { revoked = "env:FORMER" }) },
		1 * time.Hour:             more("a", 1),
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := status(t, env); !strings.Contains(s.Blocked, "token revoked") {
				t.Errorf("status: %+v", s)
			}
			env.SignalWorkflow(api.SignalConfigure, api.ConfigureRequest{RequestID: "c", Input: other})
		},
		3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := expect(t, env, map[api.MemberPhase]int{api.MemberReady: 2}); s.Blocked != "" {
				t.Errorf("still blocked: %s", s.Blocked)
			}
		},
		4 * time.Hour: end(demoRef),
	})
}
