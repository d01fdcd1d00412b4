package runbook

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// trace is the limits of a test, and has the steps and waits in their order. A wait ends all limits.
type trace struct {
	paused, closed bool
	steps          []string
}

func (l *trace) Hold(_ workflow.Context, binding plan.DisruptionLimits) (bool, error) {
	return binding.Pause && l.paused || binding.Window && l.closed, nil
}

func (l *trace) Await(workflow.Context, plan.DisruptionLimits) error {
	l.paused, l.closed, l.steps = false, false, append(l.steps, "wait")
	return nil
}

// do takes one step. Those that are no activity change the limits, the first time only.
func (l *trace) do(ctx workflow.Context, x *Disruption, step string) (err error) {
	opts, check := x.caller.Short(step), &activities.VolumeCheck{}
	switch step {
	case "pause", "close":
		if !slices.Contains(l.steps, "wait") {
			l.paused, l.closed = step == "pause", step == "close"
		}
		return nil
	case "cordon":
		_, err = CallDisruptive(ctx, x, opts, A.Kube.CordonNode, kubeact.CordonNodeInput{Name: "a", Volumes: check})
	case "unchecked":
		_, err = CallDisruptive(ctx, x, opts, A.Kube.CordonNode, kubeact.CordonNodeInput{Name: "a"})
	case "drain":
		_, err = CallDisruptive(ctx, x, opts, A.Kube.DrainNode, kubeact.DrainNodeInput{Name: "a", Volumes: check})
	case "delete":
		err = x.AdmitDeletion(ctx)
	}
	if err == nil {
		l.steps = append(l.steps, step)
	}
	return err
}

func TestDisruptionAppliesTheLimitsOfItsReason(t *testing.T) {
	for name, tc := range map[string]struct {
		reason       plan.DisruptionReason
		steps, want  string
		run, unaware bool
		fails        fault.Kind
	}{
		"a window holds a cordon":           {reason: plan.ForChange, steps: "close cordon", want: "wait cordon"},
		"but not a drained node":            {reason: plan.ForChange, steps: "cordon drain close delete", want: "cordon drain delete"},
		"a pause repeats the drain":         {reason: plan.ForChange, steps: "drain pause delete", want: "drain wait drain delete", run: true},
		"a deletion is finished":            {reason: plan.ForChange, steps: "delete pause delete", want: "delete delete"},
		"a rotation has no window":          {reason: plan.ForRotation, steps: "close drain pause drain", want: "drain wait drain"},
		"a repair is not paused":            {reason: plan.ForRepair, steps: "pause cordon drain delete", want: "cordon drain delete"},
		"a scale-down checks local volumes": {reason: plan.ForScaleDown, steps: "unchecked", fails: fault.Internal},
		"and drains":                        {reason: plan.ForScaleDown, steps: "cordon delete", want: "cordon", fails: fault.Internal},
		"force does not drain":              {reason: plan.ForForce, steps: "cordon delete", want: "cordon delete"},
		"but checks":                        {reason: plan.ForForce, steps: "unchecked", fails: fault.Internal},
		"a change has to know its limits":   {reason: plan.ForChange, steps: "cordon", unaware: true, fails: fault.Internal},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				env, limits := new(testsuite.WorkflowTestSuite).NewTestWorkflowEnvironment(), &trace{}
				env.RegisterActivityWithOptions(func(context.Context, kubeact.CordonNodeInput) (kubeact.CordonNodeResult, error) {
					return kubeact.CordonNodeResult{UID: "uid"}, nil
				}, activity.RegisterOptions{Name: "CordonNode"})
				env.RegisterActivityWithOptions(func(context.Context, kubeact.DrainNodeInput) (kubeact.DrainResult, error) {
					return kubeact.DrainResult{}, nil
				}, activity.RegisterOptions{Name: "DrainNode"})
				env.ExecuteWorkflow(func(ctx workflow.Context) error {
					x := new(Caller).Disruption(tc.reason)
					if !tc.unaware {
						x.Under(limits)
					}
					work := func() error {
						for step := range strings.FieldsSeq(tc.steps) {
							if err := limits.do(ctx, x, step); err != nil {
								return err
							}
						}
						return nil
					}
					if tc.run {
						return x.Run(ctx, work)
					}
					return work()
				})
				if got := strings.Join(limits.steps, " "); got != tc.want || KindOf(env.GetWorkflowError()) != tc.fails {
					t.Errorf("%q and %v, want %q and %q", got, env.GetWorkflowError(), tc.want, tc.fails)
				}
			})
		})
	}
}
