package workflows

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// A stand-alone group has no record. Its input has the limits and the target with which the former run began.
func TestStandaloneGroupIsTakenOver(t *testing.T) {
	in := scalable(4, 0, 5)
	in.Zone, in.Standalone, in.State = "z", &api.Standalone{Kube: wire.KubeTarget{Kubeconfig: "in-cluster"}}, &api.GroupState{Target: 3}
	later := in
	later.Max, later.State = 7, nil
	former := temporalact.FormerRun{
		Memo: json.RawMessage(jsonText(api.GroupMemo{RunID: "former", EventID: 10, Target: 1})),
		Messages: []temporalact.FormerMessage{
			{EventID: 5, Name: api.SignalConfigure, Payload: json.RawMessage(jsonText(api.ConfigureRequest{Input: later}))},
			{EventID: 7, Name: api.SignalIncreaseSize, Payload: json.RawMessage(`{"delta":1}`)},
			{EventID: 12, Name: api.SignalIncreaseSize, Payload: json.RawMessage(`{"delta":1}`)},
		},
	}
	for name, c := range map[string]struct {
		err         error
		target, max int
	}{
		"with its history":        {nil, 2, 7},
		"Temporal has deleted it": {attempt.ApplicationError(fault.New(fault.NotFound, "read the run", "it is gone")), 0, 5},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			w.mocks = func(env *testsuite.TestWorkflowEnvironment) {
				if err := env.SetMemoOnStart(map[string]any{api.MemoTakeover: api.Takeover{RunID: "former", Release: "0.5.0"}}); err != nil {
					t.Error(err)
				}
				env.OnActivity("ReadFormerRun", mock.Anything, mock.Anything).Return(former, c.err)
			}
			runGroup(t, w, in, map[time.Duration]act{
				time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					if s := status(t, env); s.Target != c.target || s.Max != c.max {
						t.Errorf("the target is %d and max %d", s.Target, s.Max)
					}
				},
				2 * time.Hour: end(demoRef),
			})
		})
	}
}

// ReadFormerRun tells of an upgrade that has begun.
func (*fakeFleet) ReadFormerRun(context.Context, temporalact.FormerRunInput) (temporalact.FormerRun, error) {
	return temporalact.FormerRun{Started: []string{"CommitLeg"}}, nil
}

// A node that is not ready blocks an upgrade that was taken over, unless it is just joining.
func TestTakenOverUpgradeMindsNodesThatWereReady(t *testing.T) {
	for phase, blocks := range map[api.MemberPhase]bool{api.MemberReady: true, api.MemberJoined: false} {
		f := newFleet(1, 2, v13, onlyTalos)
		f.nodes[2].phase, f.nodes[2].NodeReady = phase, false
		f.more = func(env *testsuite.TestWorkflowEnvironment) {
			if err := env.SetMemoOnStart(map[string]any{api.MemoTakeover: api.Takeover{RunID: "former", Release: "0.5.0"}}); err != nil {
				t.Error(err)
			}
		}
		var s api.UpgradeStatus
		_, _ = f.run(t, alone, map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if v, err := env.QueryWorkflow(api.QueryUpgrade); err != nil || v.Get(&s) != nil {
				t.Errorf("no status: %v", err)
			}
			env.CancelWorkflow()
		}})
		if untouched := f.index("reboot demo-cp-00") < 0; untouched != blocks || strings.Contains(s.Blocked, "since the takeover") != blocks {
			t.Errorf("with a member that is %s: %v; blocked by %q", phase, f.log, s.Blocked)
		}
	}
}
