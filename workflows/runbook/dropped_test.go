package runbook

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/workflows/api"
)

// refusalOf starts a workflow with an input, and sends it a signal. It returns why either was refused.
func refusalOf[T any](t *testing.T, input, signal string) (out string) {
	synctest.Test(t, func(*testing.T) {
		env := new(testsuite.WorkflowTestSuite).NewTestWorkflowEnvironment()
		env.RegisterWorkflowWithOptions(Receiving(func(ctx workflow.Context, in T) (int, error) {
			switch spec := any(in).(type) {
			case api.ApplyInput:
				out = spec.Problem
			case api.ProvisionInput:
				out = spec.Problem
			}
			OnSignal(ctx, "signal", func(workflow.Context, T) {})
			err := workflow.Sleep(ctx, time.Minute)
			for _, refused := range InboxOf(ctx).Refused() {
				out += refused.Cause
			}
			return 0, err
		}, "signal"), workflow.RegisterOptions{Name: "run"})
		env.RegisterDelayedCallback(func() { env.SignalWorkflow("signal", json.RawMessage(signal)) }, time.Second)
		if env.ExecuteWorkflow("run", json.RawMessage(input)); env.GetWorkflowError() != nil {
			out = fmt.Sprint(env.GetWorkflowError())
		}
	})
	return out
}

func TestRunsRefuseWhatWouldBeDropped(t *testing.T) {
	for _, tc := range []struct {
		run           func(*testing.T, string, string) string
		payload, want string
	}{
		{refusalOf[api.ProvisionInput], `{"spec": {"backup": {"keep": {"daily:14": null}}}}`, "spec.backup.keep.daily (line 1): has its value in its name"},
		{refusalOf[api.ApplyInput], `{"state": {}, "windows": []}`, "windows (line 1): unknown field here"},
		{refusalOf[api.UpgradeInput], `{"strategy": {"groups": [{"force": false, "Force": true}]}}`, "strategy.groups[0].force (line 1): is given twice"},
		{refusalOf[api.ScaleRequest], `{"requestID": "a", "requestID": "b"}`, "requestID (line 1): is given twice"},
		{refusalOf[api.ProvisionInput], `{"status": {}, "spec": {"controlPlane": {"tags": {"Name": "a", "name": "b"}}}}`, ""},
	} {
		for _, sent := range [][2]string{{tc.payload, "{}"}, {"{}", tc.payload}} {
			if got := tc.run(t, sent[0], sent[1]); !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") {
				t.Errorf("%s: got %q, want %q", sent, got, tc.want)
			}
		}
	}
}
