package workflows

import (
	"encoding/json"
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
