package lifecycle

import (
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// rollback deletes the cluster by the steps of DeleteCluster; what a failure leaves is listed. It deletes nothing unless the record has
// accepted the deletion, and returns the record's error then. A run that has created nothing only closes the record.
func (p *provision) rollback(ctx workflow.Context, cause error) error {
	p.Phase(ctx, cluster.PhaseDeleting)
	if err := p.recordFailure(ctx, cluster.PhaseDeleting, cause); err != nil {
		return err
	}
	if p.CloudContext.Account != "" || p.resumed {
		p.deleteCluster(ctx, cause)
		return nil
	}
	p.tables.drop(ctx)
	p.attempt(ctx, "close the record", func(ctx workflow.Context) error {
		out, err := runbook.Call(ctx, &p.Caller, p.Short("close the record"), runbook.A.Records.ForgetCluster,
			activities.ForgetClusterInput{Ref: p.Ref(), RolledBack: true})
		for _, policy := range out.Kept {
			p.Note(ctx, "not detached: %s", policy)
		}
		return err
	})
	p.Phase(ctx, cluster.PhaseDeleted)
	return nil
}

// deleteCluster runs the steps of DeleteCluster, which keep the volumes.
func (p *provision) deleteCluster(ctx workflow.Context, cause error) {
	d := &deletion{Runbook: &p.Runbook, uid: p.Ref().UID, rollsBack: true}
	list, remove, end := d.steps()
	err := d.find(ctx)
	if err == nil {
		// Unlike a later deletion, this run knows which creates have had no answer.
		p.CreatesPending = p.resumed || slices.ContainsFunc(p.creates, func(ev *plan.CreateAttempt) bool { return ev.Unanswered })
		err = d.run(ctx, list, remove, end)
	}
	if err == nil {
		p.tables.drop(ctx)
		p.rolledBack = runbook.Advised{Text: d.leftText()}
		return
	}
	p.Note(ctx, "the rollback failed: %s", runbook.MessageOf(err))
	p.listRemaining(ctx)
	if len(p.Progress.Remaining) == 0 { // those of the cluster's controllers have no tags, and may be left
		p.rolledBack = runbook.Advise("the rollback is not complete; finish it with: %s", remedy.FinishDeletion(p.Ref().Name))
	}
	_ = p.recordFailure(ctx, cluster.PhaseDeleting, cause) // it is noted
	p.Phase(ctx, cluster.PhaseFailed)
}

// allRemoved begins the outcome of a rollback that has left nothing that it knows of.
const allRemoved = "all created resources were removed"

// leftText says what a complete rollback has left in the cloud.
func (d *deletion) leftText() string {
	var kept []string
	for _, r := range d.result.Kept {
		kept = append(kept, fmt.Sprintf("%s: %s", r, r.Stays))
	}
	text := allRemoved
	if len(kept) > 0 {
		text = "the cluster was removed, but these stay in the cloud: " + strings.Join(wire.FirstOf(kept, wire.MostNames), "; ")
	}
	if stored := d.result.StoredList; stored != nil {
		text += "; load balancers and volumes that the cluster's controllers created may stay, since Kubernetes did not answer (" + stored.Reason + ")"
	}
	if n := d.result.OmittedObjects; n > 0 {
		text += fmt.Sprintf("; the load balancers and volumes of %d more objects may stay", n)
	}
	if len(d.attached) > 0 {
		text += "; not detached: " + strings.Join(d.attached, "; ")
	}
	return text
}

// keep lists the created resources, and records the failure. It returns the record's error if the cluster is ready.
func (p *provision) keep(ctx workflow.Context, cause error) error {
	p.awaitCreates(ctx)
	p.listRemaining(ctx)
	if err := p.recordFailure(ctx, cluster.PhaseFailed, cause); runbook.ReasonOf(err) == fault.WasReady {
		return err
	}
	if runbook.Since(ctx, runbook.Release3) {
		rollbackGuard{p}.scheduleBackups(ctx)
	}
	p.Phase(ctx, cluster.PhaseFailed)
	return nil
}

// recordFailure changes the phase of a cluster that is not ready. An error is noted, too.
func (p *provision) recordFailure(ctx workflow.Context, phase cluster.Phase, cause error) error {
	err := p.save(ctx, activities.RecordChange{Phase: phase, Failure: runbook.MessageOf(cause), UnlessReady: true})
	if err != nil {
		p.Note(ctx, "update the record failed: %s", runbook.MessageOf(err))
	}
	return err
}

// leave ends a run whose failure the record did not take, and says what that means.
func (p *provision) leave(ctx workflow.Context, refusal error) runbook.Advised {
	if runbook.ReasonOf(refusal) == fault.WasReady {
		p.Phase(ctx, cluster.PhaseReady)
		// The deletion is no remedy, so status and notifications do not advise it.
		return runbook.Advised{Text: "the cluster is ready, so nothing was deleted; to delete it, run: " + string(remedy.Delete(p.Ref().Name))}
	}
	p.Phase(ctx, cluster.PhaseFailed)
	return runbook.Advise("nothing was deleted, since the record could not be changed (%s); see what is left with: %s",
		runbook.Cause(refusal), remedy.Status(p.Ref().Name))
}

// awaitCreates waits until the groups have created their machines, which the end of this run does not
// stop. Otherwise the list of what remains would lack some.
func (p *provision) awaitCreates(ctx workflow.Context) {
	creates := func(group string) bool {
		v := p.Group(group)
		return !v.Full || slices.ContainsFunc(v.Members, func(m api.MemberStatus) bool { return m.Phase == api.MemberWanted || m.Phase == api.MemberCreating })
	}
	if !slices.ContainsFunc(p.groups, creates) {
		return
	}
	// After this time the list has to do without them.
	_, _ = runbook.Await(ctx, p.CloudContext.Capabilities.CreateTimeout, "wait for machines that are being created",
		func() bool { return !slices.ContainsFunc(p.groups, creates) })
}

// listRemaining lists the cluster's resources.
func (p *provision) listRemaining(ctx workflow.Context) {
	if p.CloudContext.Account == "" { // the account was never opened
		if p.resumed {
			p.Progress.Remaining = []string{"resources of an earlier run of this cluster: the account could not be read"}
		}
		return
	}
	owned, err := p.Owned(ctx)
	if p.listFailed = err != nil; p.listFailed {
		p.Note(ctx, "could not list the remaining resources: %s", runbook.MessageOf(err))
		return
	}
	p.Progress.Remaining = describe(owned)
}

func (p *provision) attempt(ctx workflow.Context, what string, f func(workflow.Context) error) {
	if err := f(ctx); err != nil {
		p.Note(ctx, "%s failed: %s", what, runbook.MessageOf(err))
	}
}

// outcome describes in one sentence which resources are left.
func (p *provision) outcome() runbook.Advised {
	left := fmt.Sprintf("%d resources remain (listed in the progress)", len(p.Progress.Remaining))
	switch {
	case p.rolledBack.Text != "":
		return p.rolledBack
	case p.Progress.Phase == cluster.PhaseDeleted:
		return runbook.Advised{Text: allRemoved}
	case p.listFailed:
		left = "it is not known which resources remain, since they could not be listed"
	case len(p.Progress.Remaining) == 0:
		return runbook.Advised{Text: "no resources remain in the account"}
	}
	if p.keeps {
		return runbook.Advise("%s; fix the cause and continue with: %s; or remove them with: %s",
			left, remedy.ContinueApply(remedy.File), remedy.Delete(p.Ref().Name))
	}
	return runbook.Advise("%s; remove them with: %s", left, remedy.FinishDeletion(p.Ref().Name))
}
