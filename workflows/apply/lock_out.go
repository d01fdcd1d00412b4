package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// stepRegain adds new administrators to nodes that refuse the worker. The stages of the change remove the former ones.
const stepRegain = "regain access to the nodes"

// regain does nothing while the nodes answer, so that new administrators wait for the checks and the turn of their change.
func regain(ctx workflow.Context, book *runbook.Runbook, admins cluster.Admins) error {
	a := runbook.Administrators{Book: book, New: admins}
	found, err := a.Check(ctx)
	if err == nil && found.Closed {
		err = book.Step(ctx, stepRegain, func(ctx workflow.Context) (err error) {
			found.LockedOut, err = a.Admit(ctx)
			return err
		})
	}
	if err == nil && found.LockedOut {
		return runbook.LockedOut(book.Spec)
	}
	return err
}

// bringsAdministrators reports whether the spec has new ones. The planner refuses those that are not valid.
func (a *application) bringsAdministrators(ctx workflow.Context) bool {
	admins := a.in.Spec.Network.Admins()
	return a.in.State == nil && plan.ChangesAdmins(a.record.Spec, admins) && admins.Validate() == nil && runbook.Since(ctx, runbook.Release3)
}

// regainAccess comes before all that needs a node or the Kubernetes API.
func (a *application) regainAccess(ctx workflow.Context) error {
	recorded := a.Spec.Cloud
	defer func() { a.Spec.Cloud = recorded }()
	a.Spec.Cloud.Credentials = a.in.Spec.WithDefaults(recorded.Credentials, "").Cloud.Credentials
	if err := a.OpenAccount(ctx, a.Spec.Cloud); err != nil {
		return err
	}
	return regain(ctx, &a.Runbook, a.in.Spec.Network.Admins())
}

// access has the phases of planning for nodes that may refuse the worker.
type access struct {
	*planner
	// regained says that an application has done it. closed says that a plan has found it necessary.
	regained, closed bool
}

// isInDoubt reports whether the change has other administrators, and has not begun.
func (p *access) isInDoubt(ctx workflow.Context) bool {
	r := p.cluster.Resolved
	return !p.regained && !p.state.Begun && !activities.SameAdmins(r.Record.Spec, r.Spec) && runbook.Since(ctx, runbook.Release3)
}

// regain is that of an upgrade. A plan only notes whether it is needed.
func (p *access) regain(ctx workflow.Context) error {
	admins := p.cluster.Resolved.Spec.Network.Admins()
	if !p.planOnly {
		return regain(ctx, p.book, admins)
	}
	found, err := runbook.Administrators{Book: p.book, New: admins}.Check(ctx)
	p.closed = found.Closed
	return err
}

func (p *access) endsPlan(workflow.Context) bool { return p.closed }

// endPlan makes a plan without the state of the nodes.
func (p *access) endPlan(workflow.Context) error {
	p.state.From, p.course.Plan.Changes = activities.VersionsOf(p.cluster.Resolved.Record.Pinned), p.state.Changes
	p.outcome.warnings = append(p.outcome.warnings, plan.Refusal{
		Field:  "spec.network.adminCIDRs",
		Reason: "nodes do not answer the worker, so they get the new ranges first; all other changes are planned and checked after that",
	})
	return nil
}

// seesNoNode reports whether none has answered before the first change.
func (p *access) seesNoNode(ctx workflow.Context) bool {
	answers := func(n upgradeplan.UpgradeNode) bool { return n.Problem == "" }
	return !p.state.Begun && !slices.ContainsFunc(p.cluster.Observed, answers) && runbook.Since(ctx, runbook.Release3)
}

// refuseLockOut says once what the plan would say of each node.
func (p *access) refuseLockOut(ctx workflow.Context) error {
	found, err := runbook.Administrators{Book: p.book, New: p.book.Spec.Network.Admins()}.Check(ctx)
	if err == nil && found.LockedOut {
		return runbook.LockedOut(p.book.Spec)
	}
	return ctx.Err() // the plan names the nodes
}
