package nodegroup

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// shutDown deletes all machines and placement groups. It first waits for creates in flight,
// and for those without an answer until their machine is found or proven absent.
func (r *run) shutDown(ctx workflow.Context) error {
	whole := r.endsWithCluster
	r.memo.writeMemo(ctx) // also shows it to readers without a worker
	r.memo.publishPhase(ctx)
	r.stopWork()
	if err := workflow.Await(ctx, func() bool { r.receiveSignals(ctx); return r.isIdle() }); err != nil {
		return err
	}
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	r.tasks.workCtx = detached
	r.state.Failure = nil
	removed := 0
	for {
		r.deleteMembersAtOnce(detached)
		r.state.Members = slices.DeleteFunc(r.state.Members, func(m *api.Member) bool {
			if m.Phase == api.MemberGone && m.CloudID != "" {
				removed++
			}
			return m.Phase == api.MemberGone
		})
		if len(r.state.Members) == 0 {
			err := r.creator.deletePlacementGroups(detached, whole)
			if err == nil {
				break
			}
			r.state.Failure = &api.Failure{Kind: runbook.KindOf(err), Message: "placement groups: " + runbook.MessageOf(err), Remedy: runbook.RemedyOf(err)}
		}
		// Some deletions failed: report them and retry until all succeed.
		r.fullReportDue = true
		r.reporter.report(detached)
		if err := runbook.Sleep(detached, 5*r.Timing().Backoff, "try again to delete"); err != nil {
			return err
		}
		r.receiveSignals(detached)
	}
	r.state.Failure = nil
	r.reporter.sendReport(detached, api.GroupReport{Cluster: r.in.Cluster, Group: r.in.Group, Full: true, Ended: true, Removed: removed})
	return nil
}

// deleteMembersAtOnce makes one attempt to delete all machines, without draining their nodes: those that
// are known with one activity, and each that may exist because its create got no answer when it is found.
func (r *run) deleteMembersAtOnce(ctx workflow.Context) {
	var known []*api.Member
	lots := [][]*api.Member{}
	for _, m := range r.state.Members {
		if m.CloudID != "" {
			known = append(known, m)
		} else {
			lots = append(lots, []*api.Member{m})
		}
	}
	if len(known) > 0 {
		lots = append(lots, known)
	}
	_ = runbook.ForEach(ctx, "delete", len(lots), lots, func(ctx workflow.Context, lot []*api.Member) error {
		for _, m := range lot {
			r.setPhase(workflow.Now(ctx), m.ID, api.MemberDeleting, "")
		}
		phase, err := api.MemberGone, r.remover.deleteMachines(ctx, r.ending(), lot, r.endsWithCluster)
		if err != nil {
			phase = api.MemberDeleting
		}
		for _, m := range lot {
			r.setPhase(workflow.Now(ctx), m.ID, phase, runbook.MessageOf(err))
		}
		return nil // the note has the error
	})
}
