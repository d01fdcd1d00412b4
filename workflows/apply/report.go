package apply

import (
	"cmp"
	"fmt"
	"strings"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// outcome collects for the report what was done beside nodes and settings.
type outcome struct {
	warnings upgrade.Warnings
	// reduced are the groups that were reduced to their max, and others has a phrase for each thing that was done.
	reduced, others []string
	failedAddons    []string
}

// reporter describes what an upgrade has done, and what not.
type reporter struct {
	book         *runbook.Runbook
	cluster      *upgrade.Cluster
	planProgress *upgrade.PlanProgress
	state        *api.UpgradeState
	control      *upgrade.Control
	manifests    *manifests
	members      *membership
	sizes        *sizes
	outcome      *outcome
	planOnly     bool
}

// status answers the query of an upgrade.
func (r *reporter) status() (api.UpgradeStatus, error) {
	s := r.control.Status()
	s.Warnings, s.Manifests, s.Bootstrap = r.outcome.warnings, r.manifests.diff, r.manifests.bootstrap
	return s, nil
}

// finish ends an upgrade with its report. After a cancellation the report lists what was not done.
func (r *reporter) finish(ctx workflow.Context, err error) (api.UpgradeResult, error) {
	out := api.UpgradeResult{
		Cluster: r.book.Ref(), Plan: r.planProgress.Plan, From: r.state.From, To: activities.VersionsOf(r.cluster.Resolved.Record.Pinned),
		Upgraded: len(r.state.Upgraded), Nodes: r.cluster.Observed, Warnings: r.outcome.warnings,
		Manifests: r.manifests.diff, Bootstrap: r.manifests.bootstrap, Pruned: r.manifests.pruned,
		Reduced: r.outcome.reduced, Skipped: r.skippedNames(), FailedAddons: r.outcome.failedAddons, Reconnected: r.state.Reconnected,
	}
	r.book.Progress.Failure = runbook.FailureOf(err)
	switch {
	case workflow.IsContinueAsNewError(err):
		return out, err
	case err == nil && r.planOnly:
		out.Message = r.planText()
	case err == nil && len(r.state.Upgraded) == 0 && !r.state.Begun && !r.state.KineRecorded:
		out.Message = fmt.Sprintf("cluster %q is already up to date; nothing was changed", r.book.Ref().Name)
	case err == nil:
		out.Message = fmt.Sprintf("cluster %q: %s%s", r.book.Ref().Name, r.doneText(), r.manifests.bootstrapText()+r.skippedText())
	case temporal.IsCanceledError(err):
		r.book.Progress.Failure = &api.Failure{Message: r.report()}
		err = temporal.NewCanceledError(r.report())
	case r.state.Begun:
		err = runbook.Fail(runbook.KindOf(err), "%s; %s", runbook.Cause(err), r.report())
	case r.state.KineRecorded:
		err = runbook.Failed(kineText(r.state)+"; then", err)
	}
	if r.book.Ref().UID != "" {
		r.book.Phase(ctx, cluster.PhaseReady)
	}
	r.control.Page(ctx)
	return out, err
}

// doneText says what a successful upgrade has done.
func (r *reporter) doneText() string {
	done := []string{cmp.Or(changedNodesText(r.state), "no node had to change")}
	for _, name := range r.state.Applied {
		done = append(done, "manifest "+name+" applied")
	}
	for _, c := range r.state.Changes {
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
	for _, id := range r.state.Skipped {
		out = append(out, r.cluster.NameOf(id))
	}
	return out
}

func (r *reporter) skippedText() string {
	if len(r.state.Skipped) == 0 {
		return ""
	}
	return "; skipped: " + strings.Join(r.skippedNames(), ", ")
}

// planText says what the upgrade would do.
func (r *reporter) planText() string {
	p := r.planProgress.Plan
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
	for _, l := range r.planProgress.Plan.Stages[r.planProgress.Done:] {
		left = append(left, upgrade.DescribeStage(l.Stage))
	}
	out := cmp.Or(changedNodesText(r.state), "0 nodes were upgraded")
	if failed := r.planProgress.FailedNodes(); failed != "" {
		out += "; failed: " + failed
	}
	if open := r.planProgress.OpenNodes(); open != "" {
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
		out += "; the replacement of " + node + " has not ended, see: " + string(remedy.Status(r.book.Ref().Name))
	}
	if open := r.cluster.Resolved.Record.Former.Admins; len(open) > 0 {
		out += "; previous administrators keep access until the next upgrade ends: " + strings.Join(open, ", ")
	}
	return out + r.sizes.oversizedText() + r.skippedText() + "; start it again to continue"
}

// settingsLeft names the changed settings that are not recorded yet, and the groups that are not created or removed yet.
func (r *reporter) settingsLeft() []string {
	var out []string
	have := r.cluster.Resolved.Record.Spec
	for _, c := range plan.SettingChanges(have, r.cluster.Resolved.Spec) {
		if !strings.HasPrefix(c.Field, "spec.controlPlane.") || !r.members.changesControlPlanes() { // controlPlanesLeft says more
			out = append(out, c.Field)
		}
	}
	for _, g := range r.cluster.AddedGroups() {
		if runbook.HasGroup(have, g.Name) {
			out = append(out, "create group "+g.Name)
		}
	}
	for _, name := range r.state.JoiningGroups {
		out = append(out, "create group "+name)
	}
	for _, name := range r.cluster.RemovedGroups() {
		if !runbook.HasGroup(have, name) {
			out = append(out, "remove group "+name)
		}
	}
	return out
}
