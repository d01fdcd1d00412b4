package lifecycle

import (
	"slices"
	"strings"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps for addons.
const (
	stepAddons  = "addons"
	stepHealthy = "addons healthy"
)

// beginAddons applies the addons as far as that is possible without nodes, which may need one of them. It fails only when it is
// cancelled: finishAddons tries the others again. Until then, the progress says why they are missing.
func (c *controlPlane) beginAddons(ctx workflow.Context) error {
	out, err := runbook.Call(ctx, &c.Caller, c.Waiting("apply addons", c.Timing().Bootstrap+c.Timing().Joined), runbook.A.Addons.InstallAddons,
		addons.InstallAddonsInput{Ref: c.Ref(), Node: c.bootstrapped, Begin: true, Behind: true})
	if temporal.IsCanceledError(err) {
		return err
	}
	c.appliedAddons = out.Applied
	c.SetDetail(ctx, stepAddons, "%d of %d applied", len(out.Applied), len(c.Spec.Addons))
	if err != nil {
		out.Problems = append(out.Problems, wire.FailedAddon(strings.Join(c.addonsWithout(nil), ", "), runbook.MessageOf(err)))
	}
	for _, problem := range out.Problems {
		c.missingAddons = append(c.missingAddons, problem.String())
		c.Note(ctx, "%s", problem)
	}
	return nil
}

// missingAddons say why addons are not installed, before the nodes are ready. Without a network plugin, none becomes ready.
type missingAddons []string

// explain adds them to the error of a creation, in place of their notes.
func (m missingAddons) explain(p *api.Progress, err error) error {
	if len(m) == 0 || temporal.IsCanceledError(err) {
		return err
	}
	m.removeNotes(p)
	return runbook.FailFor(runbook.KindOf(err), runbook.ReasonOf(err), "%s; before that, %s", runbook.Cause(err), strings.Join(m, "; "))
}

func (m missingAddons) removeNotes(p *api.Progress) {
	p.Notes = slices.DeleteFunc(p.Notes, func(note string) bool { return slices.Contains(m, note) })
}

// finishAddons applies the addons that are left and waits until all are healthy, once the cluster is ready. What is missing is in
// the result, and stays due in the record. Nothing is rolled back, also when the run is cancelled.
func (p *provision) finishAddons(ctx workflow.Context) {
	if p.result.Unchanged || p.corrected || len(p.Spec.Addons) == 0 {
		return
	}
	p.missingAddons.removeNotes(&p.Progress)
	left := p.addonsWithout(p.appliedAddons)
	err := p.Step(ctx, stepHealthy, func(ctx workflow.Context) error {
		if len(left) > 0 {
			p.installAddons(ctx, left)
		}
		names := p.appliedAddons
		out, err := runbook.Call(ctx, &p.Caller, p.Waiting("wait for addons", p.Timing().Joined), runbook.A.Addons.WaitAddons,
			addons.WaitAddonsInput{Ref: p.Ref(), Names: names})
		p.addonProblems(names, err, out.Problems...)
		return nil
	})
	if err != nil { // the run was cancelled before
		p.addonProblems(left, err)
	}
}

// addonsWithout returns the names of the addons that a list lacks.
func (p *provision) addonsWithout(list []string) []string {
	var out []string
	for _, a := range p.Spec.Addons {
		if !slices.Contains(list, a.Name) {
			out = append(out, a.Name)
		}
	}
	return out
}

// installAddons applies addons completely, and removes those that are from what is due.
func (p *provision) installAddons(ctx workflow.Context, names []string) {
	out, err := runbook.Call(ctx, &p.Caller, p.Waiting("apply the other addons", p.Timing().Joined), runbook.A.Addons.InstallAddons,
		addons.InstallAddonsInput{Ref: p.Ref(), Names: names, Behind: true})
	p.addonProblems(names, err, out.Problems...)
	if len(out.Applied) == 0 {
		return
	}
	p.appliedAddons = append(p.appliedAddons, out.Applied...)
	_, err = runbook.Call(ctx, &p.Caller, p.Short("update the record"), runbook.A.Records.SettleRecord,
		activities.SettleRecordInput{Ref: p.Ref(), Done: cluster.WorkOn(cluster.WorkAddon, out.Applied...)})
	if err != nil { // the next ichor apply applies them again, which changes nothing
		workflow.GetLogger(ctx).Warn("addons remain pending", "error", runbook.MessageOf(err))
	}
}

// addonProblems adds problems of addons to the result, and an error of a call for some of them.
func (p *provision) addonProblems(names []string, err error, list ...wire.AddonProblem) {
	if err != nil {
		problem := wire.FailedAddon(strings.Join(names, ", "), runbook.MessageOf(err))
		problem.Failed = slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(p.appliedAddons, name) })
		list = append(list, problem)
	}
	p.result.Addons = append(p.result.Addons, list...)
}

// addonText names the addons with problems, for the end of a message.
func (p *provision) addonText() string {
	var names []string
	for _, problem := range p.result.Addons {
		if !slices.Contains(names, problem.Addon) {
			names = append(names, problem.Addon)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; not healthy yet: addon " + strings.Join(names, ", ")
}
