package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/disaster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// stepRegain adds new administrators to nodes that refuse the worker. The stages of the change remove the former ones.
const stepRegain = "regain access to the nodes"

// access has the phases for nodes that may refuse the worker.
type access struct {
	*planner
	// app is nil for an upgrade and for a plan.
	app *application
	// closed says that a plan has found nodes which need the new administrators first.
	closed bool
}

// regain does nothing while the nodes answer, so that new administrators wait for the checks and the turn of their change. Otherwise it
// records them beside the others, since the change may be refused or wait, and new machines have to admit the worker. It returns the record.
func (p *access) regain(ctx workflow.Context, book *runbook.Runbook, rec cluster.Record, admins cluster.Admins) (cluster.Record, error) {
	a := disaster.Administrators{Book: book, New: admins}
	found, err := a.Check(ctx)
	if err == nil && found.Closed {
		err = book.Step(ctx, stepRegain, func(ctx workflow.Context) (err error) {
			if found.LockedOut, err = a.Admit(ctx); err != nil || found.LockedOut {
				return err
			}
			p.change.From = "" // the reviewed record has been checked, and this run changes it
			rec, err = a.RecordBoth(ctx)
			return err
		})
	}
	if err == nil && found.LockedOut {
		err = disaster.LockedOut(rec)
	}
	return rec, err
}

// isAskedFirst reports whether an application has other administrators. The planner refuses those that are not valid.
func (p *access) isAskedFirst(ctx workflow.Context) bool {
	a := p.app
	admins := a.in.Spec.Network.Admins()
	return a.in.State == nil && plan.ChangesAdmins(a.record.Spec, admins) && validate.Admins(admins) == nil && runbook.Since(ctx, runbook.Release3)
}

// regainFirst comes before all that needs a node or the Kubernetes API.
func (p *access) regainFirst(ctx workflow.Context) error {
	a := p.app
	defer func() { a.Spec = a.record.Spec }()
	a.Spec.Cloud.Credentials = a.in.Spec.WithDefaults(a.Spec.Cloud.Credentials, "").Cloud.Credentials
	if err := a.OpenAccount(ctx, a.Spec.Cloud); err != nil {
		return err
	}
	rec, err := p.regain(ctx, &a.Runbook, a.record, a.in.Spec.Network.Admins())
	if err == nil {
		a.record = rec
	}
	return err
}

// isInDoubt reports whether an upgrade or a plan has other administrators, and has not begun.
func (p *access) isInDoubt(ctx workflow.Context) bool {
	r := p.Cluster.Resolved
	return p.app == nil && !p.State.Begun && !activities.SameAdmins(r.Record.Spec, r.Spec) && runbook.Since(ctx, runbook.Release3)
}

// regainResolved is regain for an upgrade. A plan only notes whether it is needed.
func (p *access) regainResolved(ctx workflow.Context) error {
	was, admins := p.Cluster.Resolved.Record, p.Cluster.Resolved.Spec.Network.Admins()
	if p.PlanOnly {
		found, err := disaster.Administrators{Book: p.Book, New: admins}.Check(ctx)
		p.closed = found.Closed
		return err
	}
	if rec, err := p.regain(ctx, p.Book, was, admins); err != nil || rec.SpecDigest == was.SpecDigest {
		return err
	}
	return p.resolve(ctx)
}

func (p *access) endsPlan(workflow.Context) bool { return p.closed }

// endPlan makes a plan without the state of the nodes.
func (p *access) endPlan(workflow.Context) error {
	p.State.From, p.PlanProgress.Plan.Changes = activities.VersionsOf(p.Cluster.Resolved.Record.Pinned), p.State.Changes
	p.Warnings = append(p.Warnings, plan.Refusal{
		Field:  "spec.network.adminCIDRs",
		Reason: "nodes do not answer the worker, so they get the new ranges first; all other changes are planned and checked after that",
	})
	return nil
}

// seesSilence reports whether a node has not answered before the first change; on a pool, where dead machines stay, whether none has.
func (p *access) seesSilence(ctx workflow.Context) bool {
	silent := slices.DeleteFunc(slices.Clone(p.Cluster.Observed), func(n upgradeplan.UpgradeNode) bool { return n.Problem == "" })
	enough := len(silent) == len(p.Cluster.Observed) || len(silent) > 0 && !p.PlanOnly && !p.Book.Spec.Cloud.HasPool()
	return !p.State.Begun && enough && runbook.Since(ctx, runbook.Release3)
}

// judgeSilence says once of a lock-out what the plan would say of each node. It gives the recorded administrators to nodes that answer only
// through a control plane: they were off when the others got them.
func (p *access) judgeSilence(ctx workflow.Context) error {
	a := disaster.Administrators{Book: p.Book, New: p.Book.Spec.Network.Admins()}
	switch found, _ := a.Check(ctx); { // without an answer the plan names the nodes
	case found.LockedOut:
		return disaster.LockedOut(p.Cluster.Resolved.Record)
	case !found.Relayed || p.PlanOnly:
		return ctx.Err()
	}
	if _, err := a.AdmitOnNodes(ctx); err != nil {
		return err
	}
	return p.observeAll(ctx)
}
