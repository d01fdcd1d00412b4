package workflows_test

import (
	"slices"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// TestEndlessWorkflowsTakeUpTheRelease replaces the worker of an idle run, and wakes the run as the new worker does.
func TestEndlessWorkflowsTakeUpTheRelease(t *testing.T) {
	all := receivers()
	of := func(kind string) receiver {
		return all[slices.IndexFunc(all, func(r receiver) bool { return r.kind == kind })]
	}
	notices, repairs, timing := of(api.TypeSendNotices), of(api.TypeRepairNodes), wire.DefaultTiming()
	notices.answers["SendNotice"] = nil
	timing.Nodes = 10 * time.Second
	repairs.input = jsonText(api.RepairNodesInput{Cluster: demoRef, Timing: timing})
	repairs.answers = map[string]any{"FindUnreadyNodes": watch.FindUnreadyResult{RepairView: repairplan.RepairView{Unknown: "no answer"}}}
	empty := jsonText(api.OwnMessage{Message: struct{}{}})
	for _, c := range []struct {
		receiver
		wake []delivery
	}{
		{groupReceiver(), []delivery{signalled(api.SignalAsk, empty)}},
		{notices, []delivery{signalled(api.SignalNotices, empty)}},
		{repairs, nil},
	} {
		t.Run(c.kind, func(t *testing.T) {
			for _, older := range []bool{false, true} {
				replaced := false
				c.prepare = func(env *testsuite.TestWorkflowEnvironment) {
					answer := func(change string, oldest, newest workflow.Version) workflow.Version {
						if older && (change == "release" || !replaced) {
							return oldest
						}
						return newest
					}
					env.OnGetVersion("release", workflow.Version(runbook.Release2), workflow.Version(runbook.Release3)).Return(answer)
					env.OnGetVersion("release-of-task-0", workflow.DefaultVersion, workflow.Version(runbook.Release3)).Return(answer).Maybe()
				}
				replace := func(*testsuite.TestWorkflowEnvironment, *outcome) { replaced = true }
				got := c.run(t, payloadOf(c.input), slices.Concat(c.wake, []delivery{replace})...)
				if !replaced || workflow.IsContinueAsNewError(got.err) != older || !older && got.err != nil || len(got.Refused) > 0 {
					t.Errorf("of an older release: %t, on a new worker: %t; it ends with %v, and has refused %v", older, replaced, got.err, got.Refused)
				}
			}
		})
	}
}
