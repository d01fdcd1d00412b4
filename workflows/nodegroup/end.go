package nodegroup

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// ends reports whether the group is to delete its machines. A request that refers to the record counts only if the record agrees:
// the reset of an old workflow sends the signals again that were pending at that point.
func (r *run) ends(ctx workflow.Context) bool {
	asks := r.state.Ending && r.in.Standalone == nil && (r.endedBy.WholeCluster || r.endedBy.Removed)
	if !asks {
		return r.state.Ending
	}
	for failure := r.state.Failure; ; {
		rec, err := runbook.Call(ctx, &r.Caller, r.Short("check the record before the group ends"), runbook.A.Records.GetRecord,
			activities.GetRecordInput{Name: r.in.Cluster.Name})
		switch {
		case err != nil && runbook.KindOf(err) != fault.NotFound:
			r.waitAfterStartFailure(ctx, err)
			continue
		case !stillWanted(rec, r.in, r.endedBy):
			return true
		}
		r.inbox.Refuse(ctx, api.SignalEnd, r.endedBy.RequestID, "the record has this group and its cluster is not being deleted, so the request is out of date")
		r.state.Ending, r.state.Reason, r.endsWithCluster, r.endedBy = false, "", false, api.EndGroup{}
		r.state.Failure = failure
		if !r.adopted {
			r.adoptLate(ctx)
		}
		return r.ends(ctx)
	}
}

// adoptLate adopts machines after the group has added its first members. The machines take the place of those.
func (r *run) adoptLate(ctx workflow.Context) {
	before := len(r.state.Members)
	r.adoptMachines(ctx)
	if !runbook.Since(ctx, runbook.Release3) {
		return
	}
	surplus := len(r.state.Members) - before
	r.state.Members = slices.DeleteFunc(r.state.Members, func(m *api.Member) bool {
		drops := surplus > 0 && m.Origin == "" && m.Phase == api.MemberWanted
		if drops {
			surplus--
		}
		return drops
	})
}

// stillWanted reports whether the record contradicts a request to end a group.
func stillWanted(rec cluster.Record, in api.GroupInput, req api.EndGroup) bool {
	return rec.Ref == in.Cluster && rec.Phase != cluster.PhaseDeleting && rec.Phase != cluster.PhaseDeleted &&
		(req.WholeCluster || hasGroup(rec.Spec, in.Group))
}

func hasGroup(spec cluster.Spec, name string) bool {
	return name == cluster.ControlPlaneGroup || runbook.HasGroup(spec, name)
}
