package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// UpgradeSettings let groups notice soon what an upgrade or a test has done to their machines.
var UpgradeSettings = map[string]string{"ICHOR_RECONCILE_INTERVAL": "5s"}

// Briefly is for how long a node must be healthy. devcloud's nodes remain healthy.
const Briefly = cluster.Duration(1)

// BeginUpgrade starts RollingUpgrade as any Temporal client would.
func (s *System) BeginUpgrade(name string, in api.UpgradeInput) client.WorkflowRun {
	s.T.Helper()
	in.Cluster = name
	run, err := s.Temporal.ExecuteWorkflow(s.T.Context(), client.StartWorkflowOptions{
		ID: cluster.LifecycleID(name), TaskQueue: api.TaskQueue, WorkflowExecutionErrorWhenAlreadyStarted: true,
	}, api.TypeRollingUpgrade, in)
	if err != nil {
		s.T.Fatal(err)
	}
	return run
}

// EndUpgrade waits for the end of an upgrade. The text of its error begins with the kind.
func (s *System) EndUpgrade(run client.WorkflowRun) (api.UpgradeResult, error) {
	s.T.Helper()
	ctx, cancel := context.WithTimeout(s.T.Context(), stack.Patience)
	defer cancel()
	var out api.UpgradeResult
	err := run.Get(ctx, &out)
	var app *temporal.ApplicationError
	if errors.As(err, &app) {
		return out, fmt.Errorf("%s: %s", app.Type(), app.Message())
	}
	var canceled *temporal.CanceledError
	if errors.As(err, &canceled) {
		var report string
		if canceled.HasDetails() {
			if derr := canceled.Details(&report); derr != nil {
				s.T.Fatal(derr)
			}
		}
		return out, fmt.Errorf("canceled: %s", report)
	}
	if ctx.Err() != nil {
		s.T.Fatalf("the upgrade %s did not end: %v", run.GetID(), err)
	}
	return out, err
}

// Upgrade runs an upgrade to its end.
func (s *System) Upgrade(name string, in api.UpgradeInput) (api.UpgradeResult, error) {
	s.T.Helper()
	return s.EndUpgrade(s.BeginUpgrade(name, in))
}

// UpgradeStatus queries the latest run of a cluster; it is empty if that does not answer.
func (s *System) UpgradeStatus(name string) api.UpgradeStatus {
	s.T.Helper()
	var st api.UpgradeStatus
	v, err := s.Temporal.QueryWorkflow(s.T.Context(), cluster.LifecycleID(name), "", api.QueryUpgrade)
	if err != nil {
		return st
	}
	if err := v.Get(&st); err != nil {
		s.T.Fatalf("status of the upgrade of %s: %v", name, err)
	}
	return st
}

// UntilUpgrade waits until an upgrade is in a state. The test fails if it ends before.
func (s *System) UntilUpgrade(name, what string, ok func(api.UpgradeStatus) bool) (st api.UpgradeStatus) {
	s.T.Helper()
	s.Until(what, func() bool {
		st = s.UpgradeStatus(name)
		if ok(st) {
			return true
		}
		if s.ended(name) {
			s.T.Fatalf("the upgrade ended before: %s: %v", what, s.RunError(cluster.LifecycleID(name), ""))
		}
		return false
	})
	return st
}

// UntilBlocked waits until an upgrade or one of its nodes is blocked for the reasons.
func (s *System) UntilBlocked(name string, texts ...string) api.UpgradeStatus {
	s.T.Helper()
	return s.UntilUpgrade(name, "it parks for "+strings.Join(texts, ", "), func(st api.UpgradeStatus) bool {
		for _, text := range texts {
			if !strings.Contains(st.Blocked, text) {
				return false
			}
		}
		return true
	})
}

// UntilAsked waits until an upgrade asks for an approval with the text.
func (s *System) UntilAsked(name, text string) {
	s.T.Helper()
	s.UntilUpgrade(name, "it asks for "+text, func(st api.UpgradeStatus) bool { return strings.Contains(st.PendingApproval, text) })
}

// UntilResuming waits until an upgrade is in a state or has ended. It is for a run with a short deadline, which a fault
// had to exceed: on a busy machine the step may exceed it without the fault, too. So the run is resumed whenever that
// step blocks it anew. A block from before the call is not resumed. A nil ok waits for the end.
func (s *System) UntilResuming(name, step string, ok func(api.UpgradeStatus) bool) {
	s.T.Helper()
	ran := false
	s.Until("the upgrade gets past "+step, func() bool {
		st := s.UpgradeStatus(name)
		if ran && strings.Contains(st.Blocked, step) {
			s.T.Logf("resuming: %s", st.Blocked)
			s.Ichor(OK, nil, "resume", name)
		}
		ran = st.Blocked == ""
		return ok != nil && ok(st) || s.ended(name)
	})
}

// ended reports whether the latest run of a cluster's lifecycle has ended.
func (s *System) ended(name string) bool {
	d, err := s.Temporal.DescribeWorkflowExecution(s.T.Context(), cluster.LifecycleID(name), "")
	return err == nil && d.GetWorkflowExecutionInfo().GetCloseTime() != nil
}
