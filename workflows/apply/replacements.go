package apply

import (
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

const (
	stepJoining = "wait for machines that join"
	stepLeaving = "wait for machines that leave"
)

// replacements waits for what node groups have begun with former settings. A plan has only nodes, and a group finishes a boot or a
// replacement whatever it is told meanwhile.
type replacements struct{ *scope }

// selection returns the machines of a group that are in progress.
type selection func(group string, view *runbook.GroupView) []api.MemberStatus

// awaitJoining is called when all groups know the wanted settings. It reports whether the last plan may have missed a node. planned
// are the workflow ids of the groups that the plan has seen; later ones have never had other settings.
func (r *replacements) awaitJoining(ctx workflow.Context, planned []string) (bool, error) {
	groups, _ := r.inProgress(r.joining)
	if !r.State.Begun && len(groups) == 0 && !r.missedNode() {
		return false, nil
	}
	if err := r.Book.AskGroups(ctx, planned); err != nil {
		return false, err
	}
	if groups, _ = r.inProgress(r.joining); len(groups) == 0 {
		return r.missedNode(), nil
	}
	return true, r.Book.Step(ctx, stepJoining, func(ctx workflow.Context) error { return r.poll(ctx, stepJoining, r.joining) })
}

// awaitLeaving waits until machines with former settings are deleted, which needs no new plan. It warns of those in paused groups.
func (r *replacements) awaitLeaving(ctx workflow.Context) error {
	if groups, _ := r.inProgress(leaving); len(groups) > 0 {
		if err := r.Book.Step(ctx, stepLeaving, func(ctx workflow.Context) error { return r.poll(ctx, stepLeaving, leaving) }); err != nil {
			return err
		}
	}
	for _, g := range r.Cluster.Resolved.Spec.NodeGroups {
		if view := r.Book.Groups[g.Name]; view != nil && view.Paused != "" && len(view.FormerLeaving) > 0 {
			r.Warnings = append(r.Warnings, plan.Refusal{Field: g.Name, Reason: fmt.Sprintf(
				"the group is paused (%s), and has not deleted %s; resume it with: %s",
				view.Paused, someNames(view.FormerLeaving), remedy.ResumeGroup(r.Book.Ref().Name, g.Name))})
		}
	}
	return nil
}

// poll asks the groups until nothing is in progress, for as long as a replacement may take. Groups do not report a deletion unasked.
func (r *replacements) poll(ctx workflow.Context, step string, which selection) error {
	timing := r.Book.Timing()
	until := workflow.Now(ctx).Add(timing.Provision + timing.Joined + upgrade.DrainLimit(*r.Strategy, timing))
	for pause := timing.Backoff; ; pause = min(2*pause, 15*timing.Backoff) {
		groups, machines := r.inProgress(which)
		if len(groups) == 0 {
			return nil
		}
		r.Cluster.Awaited = append(slices.DeleteFunc(r.Cluster.Awaited, func(m api.MemberStatus) bool { return !r.isSkipped(m.ID) }), machines...)
		if workflow.Now(ctx).After(until) {
			return runbook.Fail(fault.Conflict, "still in progress: %s; for the cause, run: %s",
				someNames(machines), remedy.Group(r.Book.Ref().Name, runbook.GroupOf(groups[0])))
		}
		r.Book.SetDetail(ctx, step, "%s", someNames(machines))
		if err := runbook.Sleep(ctx, pause, step); err != nil {
			return err
		}
		if err := r.Book.AskGroups(ctx, groups); err != nil {
			return err
		}
	}
}

func someNames(machines []api.MemberStatus) string {
	var names []string
	for _, m := range machines[:min(len(machines), mostNamed)] {
		names = append(names, m.Name)
	}
	return strings.Join(names, ", ")
}

// inProgress returns the machines to wait for, and the workflow ids of their groups. It leaves out skipped ones and their surge machines.
func (r *replacements) inProgress(which selection) (groups []string, machines []api.MemberStatus) {
	for _, g := range r.Cluster.Resolved.Spec.NodeGroups {
		view := r.Book.Groups[g.Name]
		if view == nil {
			continue
		}
		found := slices.DeleteFunc(which(g.Name, view), func(m api.MemberStatus) bool { return r.isSkipped(m.ID) || r.isSkipped(view.SurgeFor[m.ID]) })
		if len(found) > 0 {
			groups, machines = append(groups, cluster.GroupID(r.Book.Ref().Name, g.Name)), append(machines, found...)
		}
	}
	return groups, machines
}

func (r *replacements) isSkipped(id string) bool { return slices.Contains(r.State.Skipped, id) }

// joining selects machines that will be nodes and may have former settings. A surge machine counts with any settings, since it may
// also have the versions or the config of a change that was taken back.
func (r *replacements) joining(group string, view *runbook.GroupView) (out []api.MemberStatus) {
	former := r.Cluster.FormerMachines(group)
	for _, m := range view.Members {
		boots := m.Phase == api.MemberBooting || m.Phase == api.MemberCreating && view.Paused == ""
		if m.Surge && (boots || m.Phase == api.MemberJoined) || boots && (r.isRenewed(group) || slices.Contains(former, m.ID)) {
			out = append(out, m)
		}
	}
	return out
}

// leaving selects machines with former settings that are being deleted. A paused group starts no deletion.
func leaving(_ string, view *runbook.GroupView) []api.MemberStatus {
	if view.Paused != "" {
		return nil
	}
	return slices.Clone(view.FormerLeaving)
}

// isRenewed reports whether a patch needs new machines in a group. Only a node tells whether its machine was made with that patch.
func (r *replacements) isRenewed(group string) bool {
	return slices.Contains(r.Cluster.Resolved.Renewed, group)
}

// missedNode reports whether a worker node that may have former settings has joined since the last plan.
func (r *replacements) missedNode() bool {
	return len(r.Cluster.Targets(func(m api.MemberStatus) bool {
		return m.Role == cluster.RoleWorker && (m.CreatedWith != "" || r.isRenewed(m.Group)) && r.Cluster.FindObserved(m.ID).Machine == ""
	})) > 0
}
