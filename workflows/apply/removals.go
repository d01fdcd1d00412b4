package apply

import (
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// removals takes back the removals of groups and control planes that an earlier run has begun, as far as the wanted spec has them again.
// It goes by what groups and nodes say, since that run may have been terminated. A group ends its pause by itself when it is
// configured, which follows the commit of a spec that has it.
type removals struct {
	*scope
	members *membership

	// ending are the ended groups that still delete their machines.
	ending []string
}

// findEnded notes the wanted groups whose removal has ended their workflows. They count as new ones.
func (r *removals) findEnded(ctx workflow.Context) error {
	for _, g := range r.Cluster.RestoredGroups() {
		s, err := runbook.Call(ctx, &r.Book.Caller, r.Book.Short("read group "+g.Name), runbook.A.Groups.ReadGroup,
			temporalact.ReadGroupInput{Ref: r.Book.Ref(), Group: g.Name})
		switch {
		case runbook.KindOf(err) == fault.NotFound:
		case err != nil:
			return err
		case s.Ending:
			r.ending = append(r.ending, g.Name)
		default:
			continue
		}
		r.Cluster.Ended = append(r.Cluster.Ended, g.Name)
	}
	return nil
}

// awaitEnded waits until ended groups have deleted their machines, so that their workflows can start again.
func (r *removals) awaitEnded(ctx workflow.Context) error {
	for _, name := range r.ending {
		if err := r.Book.Step(ctx, "wait until the removed group "+name+" has ended", func(ctx workflow.Context) error {
			return r.Book.EndGroup(ctx, r.Book.Continued(plan.ForChange), name, "it was removed from the cluster's spec")
		}); err != nil {
			return err
		}
		delete(r.Book.Groups, name)
	}
	r.ending = nil
	return nil
}

// uncordon lets the wanted nodes run pods again, before others are drained. Control planes wait until it is known which of them stay.
func (r *removals) uncordon(ctx workflow.Context) error {
	var names []string
	for _, n := range r.Cluster.Observed {
		if n.Removal && (n.Role != cluster.RoleControlPlane || !n.LeftEtcd && !r.members.changesControlPlanes()) {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	_, err := runbook.Call(ctx, &r.Book.Caller, r.Book.Short("uncordon nodes that stay"), runbook.A.Drift.RestoreNodes,
		drift.RestoreNodesInput{Ref: r.Book.Ref(), Uncordon: names})
	if err == nil {
		r.outcome.others = append(r.outcome.others, "the removal of "+phrase.Count(len(names), "node")+" was reverted")
	}
	return runbook.Failed("uncordon "+strings.Join(names, ", "), err)
}
