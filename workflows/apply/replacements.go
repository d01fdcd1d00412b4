package apply

import (
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

const stepReplacements = "wait for machines that join or leave"

// replacements waits for what node groups have begun with former settings. A plan has only nodes, and a group finishes a boot or a
// replacement whatever it is told meanwhile.
type replacements struct {
	book     *runbook.Runbook
	cluster  *upgrade.Cluster
	state    *api.UpgradeState
	strategy *plan.UpgradeStrategy
}

// await is called when all groups know the wanted settings. It reports whether the last plan may have missed a node. planned
// are the workflow ids of the groups that the plan has seen; later ones have never had other settings.
func (r *replacements) await(ctx workflow.Context, planned []string) (bool, error) {
	groups, _ := r.inProgress()
	if !r.state.Begun && len(groups) == 0 && !r.missedNode() || workflow.GetVersion(ctx, changeReplacements, workflow.DefaultVersion, 1) < 1 {
		return false, nil
	}
	if err := r.book.AskGroups(ctx, planned); err != nil {
		return false, err
	}
	if groups, _ = r.inProgress(); len(groups) == 0 {
		return r.missedNode(), nil
	}
	return true, r.book.Step(ctx, stepReplacements, r.poll)
}

// poll asks the groups until nothing is in progress, for as long as a replacement may take. Groups do not report a deletion unasked.
func (r *replacements) poll(ctx workflow.Context) error {
	timing := r.book.Timing()
	until := workflow.Now(ctx).Add(timing.Provision + timing.Joined + upgrade.DrainLimit(*r.strategy, timing))
	for pause := timing.Backoff; ; pause = min(2*pause, 15*timing.Backoff) {
		groups, machines := r.inProgress()
		if len(groups) == 0 {
			return nil
		}
		names := strings.Join(machines[:min(len(machines), mostNamed)], ", ")
		if workflow.Now(ctx).After(until) {
			return runbook.Fail(fault.Conflict, "still joining or leaving: %s; for the cause, run: ichor group %s/%s",
				names, r.book.Ref().Name, runbook.GroupOf(groups[0]))
		}
		r.book.SetDetail(ctx, stepReplacements, "%s", names)
		if err := runbook.Sleep(ctx, pause, stepReplacements); err != nil {
			return err
		}
		if err := r.book.AskGroups(ctx, groups); err != nil {
			return err
		}
	}
}

// inProgress returns the names of the machines to wait for, and the workflow ids of their groups. A surge machine counts with any
// settings, since it may also have the versions or the config of a change that was taken back.
func (r *replacements) inProgress() (groups, machines []string) {
	for _, g := range r.cluster.Resolved.Spec.NodeGroups {
		view := r.book.Groups[g.Name]
		if view == nil {
			continue
		}
		names, former := slices.Clone(view.FormerLeaving), r.cluster.FormerMachines(g.Name)
		for _, m := range view.Members {
			boots := m.Phase == api.MemberBooting || m.Phase == api.MemberCreating && view.Paused == ""
			if m.Surge && (boots || m.Phase == api.MemberJoined) || boots && slices.Contains(former, m.ID) {
				names = append(names, m.Name)
			}
		}
		if len(names) > 0 {
			groups, machines = append(groups, cluster.GroupID(r.book.Ref().Name, g.Name)), append(machines, names...)
		}
	}
	return groups, machines
}

// missedNode reports whether a worker node with former settings has joined since the last plan.
func (r *replacements) missedNode() bool {
	return len(r.cluster.Targets(func(m api.MemberStatus) bool {
		return m.Role == cluster.RoleWorker && m.MadeOf != "" && r.cluster.FindObserved(m.ID).Machine == ""
	})) > 0
}
