package repair

import (
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// sentNotices is what people know of the nodes that Ichor does not repair.
type sentNotices struct {
	notices []cluster.Notice
	// published says that this run has published them.
	published bool
}

// tell publishes which nodes need a person, if these are others than before, and reports whether people know. A run that continues
// another one publishes them once more. At the end everything is over, also what a run has told of that was terminated.
func (r *nodeRepairs) tell(ctx workflow.Context, view repairplan.RepairView, step repairplan.RepairStep) bool {
	if !runbook.Announces(ctx) {
		return true
	}
	now := api.RepairNotices(step.Notes)
	for _, n := range r.sent.notices {
		if !slices.ContainsFunc(now, func(o cluster.Notice) bool { return o.ID == n.ID }) && stands(view, n.ID) {
			now = append(now, n)
		}
	}
	slices.SortFunc(now, func(a, b cluster.Notice) int { return strings.Compare(a.ID, b.ID) })
	same := slices.EqualFunc(now, r.sent.notices, func(a, b cluster.Notice) bool { return a.ID == b.ID })
	first := r.in.State == nil && len(now) == 0 && !step.Over // nothing was published yet
	if same && (r.sent.published || first) {
		return true
	}
	if !runbook.Announce(ctx, plan.NoticesUpdate{Cluster: r.in.Cluster.Name, Subject: "repair", Notices: now}) {
		return false
	}
	r.sent = sentNotices{notices: now, published: true}
	return true
}

// stands reports whether a notice is not over: as many nodes of its group are not ready, or the group gives no answer. The time of
// such nodes may begin anew, for example after no worker has run, and they have no note until that has passed.
func stands(view repairplan.RepairView, id string) bool {
	for _, g := range view.Groups {
		extent := view.Extent(g)
		switch {
		case len(g.NotReady) == 0:
		case id == api.RepairNoticeID(g.Name, repairplan.RepairFew), id == api.RepairNoticeID(g.Name, extent),
			id == api.RepairNoticeID(g.Name, repairplan.RepairMany) && extent == repairplan.RepairAll:
			return true
		}
	}
	return slices.ContainsFunc(view.Silent, func(group string) bool {
		return slices.ContainsFunc([]repairplan.RepairExtent{repairplan.RepairFew, repairplan.RepairMany, repairplan.RepairAll},
			func(e repairplan.RepairExtent) bool {
				return id == api.RepairNoticeID(group, e)
			})
	})
}
