package apply

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// outcome collects for the report what was done beside nodes and settings.
type outcome struct {
	// reduced are the groups that were reduced to their max, and others has a phrase for each thing that was done.
	reduced, others []string
	failedAddons    []string
	worseAddons     health.Conditions
}

// reporter describes what an upgrade has done, and what not.
type reporter struct {
	*scope
	manifests *manifests
	members   *membership
	sizes     *sizes
}

// status answers the query of an upgrade.
func (r *reporter) status() (api.UpgradeStatus, error) {
	s := r.control.Status()
	s.Warnings, s.Manifests, s.Bootstrap = r.Warnings, r.manifests.diff, r.manifests.bootstrap
	return s, nil
}

// finish ends an upgrade with its report. After a cancellation the report lists what was not done.
func (r *reporter) finish(ctx workflow.Context, err error) (api.UpgradeResult, error) {
	out := api.UpgradeResult{
		Cluster: r.Book.Ref(), Plan: r.PlanProgress.Plan, From: r.State.From, To: activities.VersionsOf(r.Cluster.Resolved.Record.Pinned),
		Upgraded: len(r.State.Upgraded), Nodes: r.Cluster.Observed, Warnings: r.Warnings,
		Manifests: r.manifests.diff, Bootstrap: r.manifests.bootstrap, Pruned: r.manifests.pruned,
		Reduced: r.outcome.reduced, Skipped: r.skippedNames(), FailedAddons: r.outcome.failedAddons, Reconnected: r.State.Reconnected,
		WorseAddons: r.outcome.worseAddons,
	}
	for _, c := range out.WorseAddons {
		if w := (plan.Refusal{Field: "addon " + c.Key, Reason: c.AddonProblem()}); !slices.Contains(out.Warnings, w) {
			out.Warnings = append(out.Warnings, w)
		}
		if !slices.Contains(out.FailedAddons, c.Key) {
			out.FailedAddons = append(out.FailedAddons, c.Key)
		}
	}
	r.Book.Progress.Failure = runbook.FailureOf(err)
	switch {
	case workflow.IsContinueAsNewError(err):
		return out, err
	case err == nil && r.PlanOnly:
		out.Message = r.planText()
	case err == nil && len(r.State.Upgraded) == 0 && !r.State.Begun && !r.State.KineRecorded:
		out.Message = fmt.Sprintf("cluster %q is already up to date; nothing was changed", r.Book.Ref().Name)
	case err == nil:
		out.Message = fmt.Sprintf("cluster %q: %s%s", r.Book.Ref().Name, r.doneText(), r.manifests.bootstrapText()+r.skippedText())
	case temporal.IsCanceledError(err):
		r.Book.Progress.Failure = &api.Failure{Message: r.report()}
		err = temporal.NewCanceledError(r.report())
	case r.State.Begun:
		err = runbook.Fail(runbook.KindOf(err), "%s; %s", runbook.Cause(err), r.report())
	case r.State.KineRecorded:
		err = runbook.Failed(kineText(r.State)+"; then", err)
	}
	if r.Book.Ref().UID != "" {
		r.Book.Phase(ctx, cluster.PhaseReady)
	}
	r.control.Page(ctx)
	return out, err
}

// doneText says what a successful upgrade has done.
func (r *reporter) doneText() string {
	done := []string{cmp.Or(changedNodesText(r.State), "no node had to change")}
	for _, name := range r.State.Applied {
		done = append(done, "manifest "+name+" applied")
	}
	for _, c := range r.State.Changes {
		done = append(done, c.String())
	}
	return strings.Join(append(done, r.outcome.others...), "; ")
}

// changedNodesText says what all runs of a change have done to machines; empty if nothing.
func changedNodesText(s *api.UpgradeState) string {
	var out []string
	tally := s.CountChanges()
	say := func(kind api.NodeChange, one, several string) {
		if n := tally[kind]; n == 1 {
			out = append(out, one)
		} else if n > 1 {
			out = append(out, fmt.Sprintf(several, n))
		}
	}
	say(api.NodeUpgraded, "1 node was upgraded", "%d nodes were upgraded")
	say(api.NodeReconfigured, "1 node got a new machine config", "%d nodes got a new machine config")
	say(api.NodeReplaced, "1 node was replaced", "%d nodes were replaced")
	say(api.NodeAdded, "added 1 control plane", "added %d control planes")
	say(api.NodeRemoved, "removed 1 control plane", "removed %d control planes")
	if kine := kineText(s); kine != "" {
		out = append(out, kine)
	}
	return strings.Join(out, "; ")
}

func (r *reporter) skippedNames() []string {
	var out []string
	for _, id := range r.State.Skipped {
		out = append(out, r.Cluster.NameOf(id))
	}
	return out
}

func (r *reporter) skippedText() string {
	if len(r.State.Skipped) == 0 {
		return ""
	}
	return "; skipped: " + strings.Join(r.skippedNames(), ", ")
}

// planText says what the upgrade would do.
func (r *reporter) planText() string {
	p := r.PlanProgress.Plan
	if len(p.Refusals) > 0 {
		return "it cannot start: " + Refusals(p.Refusals)
	}
	if len(p.Stages)+len(p.Changes) == 0 {
		if left := r.members.controlPlanesLeft(); left != "" {
			return "control planes: " + left
		}
		if r.manifests.wouldChange() {
			return "only Kubernetes objects would change"
		}
		return "nothing to do"
	}
	var out []string
	for _, l := range p.Stages {
		out = append(out, fmt.Sprintf("%s: %s", upgrade.DescribeStage(l.Stage), phrase.Count(len(l.Nodes), "node")))
	}
	for _, c := range p.Changes {
		out = append(out, c.String())
	}
	return strings.Join(out, "; ")
}

// report lists what was and was not done.
func (r *reporter) report() string {
	var left []string
	for _, l := range r.PlanProgress.Plan.Stages[r.PlanProgress.Done:] {
		left = append(left, upgrade.DescribeStage(l.Stage))
	}
	out := cmp.Or(changedNodesText(r.State), "0 nodes were upgraded")
	if failed := r.PlanProgress.FailedNodes(); failed != "" {
		out += "; failed: " + failed
	}
	if open := r.PlanProgress.OpenNodes(); open != "" {
		out += "; not done: " + open
	}
	if len(left) > 0 {
		out += "; not finished: " + strings.Join(left, ", ")
	}
	if left := r.settingsLeft(); len(left) > 0 {
		out += "; still to do: " + strings.Join(left, ", ")
	}
	if left := r.members.controlPlanesLeft(); left != "" {
		out += "; control planes: " + left
	}
	if node := r.control.Unreplaced; node != "" {
		out += "; the replacement of " + node + " has not ended, see: " + string(remedy.Status(r.Book.Ref().Name))
	}
	if open := r.Cluster.Resolved.Record.Former.Admins; len(open) > 0 {
		out += "; previous administrators keep access until the next upgrade ends: " + strings.Join(open, ", ")
	}
	return out + r.sizes.oversizedText() + r.skippedText() + "; start it again to continue"
}

// settingsLeft names the changed settings that are not recorded yet, and the groups that are not created or removed yet.
func (r *reporter) settingsLeft() []string {
	var out []string
	have := r.Cluster.Resolved.Record.Spec
	for _, c := range plan.SettingChanges(have, r.Cluster.Resolved.Spec) {
		if !strings.HasPrefix(c.Field, "spec.controlPlane.") || !r.members.changesControlPlanes() { // controlPlanesLeft says more
			out = append(out, c.Field)
		}
	}
	for _, g := range r.Cluster.AddedGroups() {
		if runbook.HasGroup(have, g.Name) {
			out = append(out, "create group "+g.Name)
		}
	}
	for _, name := range r.State.JoiningGroups {
		out = append(out, "create group "+name)
	}
	for _, name := range r.Cluster.RemovedGroups() {
		if !runbook.HasGroup(have, name) {
			out = append(out, "remove group "+name)
		}
	}
	return out
}
