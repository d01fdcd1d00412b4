package upgrade

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps for addons.
const (
	stepAddons      = "apply addons"
	stepPruneAddons = "delete objects of former addons"
	stepHealth      = "wait for addons"
)

// beginAddons applies the addons that are due, as far as that is possible at once, if manifests are to be applied that are not the same
// in the spec before: these may have objects of kinds that an addon brings. Hooks run later, since they may need manifests. It fails only
// when it is cancelled: an addon may need the manifests, too, and installAddons applies what is left.
func (m *manifests) beginAddons(ctx workflow.Context, before cluster.Spec) error {
	rec := m.resolved.Record
	names := activities.DueAddons(rec)
	changed := slices.ContainsFunc(rec.Spec.Manifests, func(now cluster.Manifest) bool { return !slices.Contains(before.Manifests, now) })
	if len(names) == 0 || !changed || workflow.GetVersion(ctx, changeAddonsFirst, workflow.DefaultVersion, 1) < 1 {
		return nil
	}
	_, err := runbook.Call(ctx, &m.Caller, m.Waiting("apply addons before manifests", m.Timing().Joined), runbook.AKube.InstallAddons,
		activities.InstallAddonsInput{Ref: m.Ref(), Names: names, Begin: true, NoHooks: true, Patience: m.addonPatience()})
	if err != nil && ctx.Err() == nil {
		workflow.GetLogger(ctx).Warn("addons are applied after the manifests", "error", runbook.MessageOf(err))
	}
	return ctx.Err()
}

// installAddons applies the addons that the record says are to be applied, and returns the entries of its Due that stay. An addon
// that cannot be applied is a warning: the cluster itself is as wanted, and the next upgrade tries it again.
func (m *manifests) installAddons(ctx workflow.Context) (left []string, err error) {
	names := activities.DueAddons(m.resolved.Record)
	names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(m.triedAddons, name) })
	if len(names) == 0 {
		return m.leftAddons, nil
	}
	m.triedAddons = append(m.triedAddons, names...)
	err = m.Step(ctx, stepAddons, func(ctx workflow.Context) error {
		out, err := m.applyAddons(ctx, activities.InstallAddonsInput{Ref: m.Ref(), Names: names, Again: m.state.Again})
		if err != nil {
			return err
		}
		m.appliedAddons = append(m.appliedAddons, out.Applied...)
		m.warnOfAddons(out.Problems)
		for _, name := range names {
			if slices.Contains(out.Applied, name) {
				m.others = append(m.others, "addon "+name+" applied")
			} else {
				m.leftAddons = append(m.leftAddons, activities.DueOf([]string{name})...)
			}
		}
		m.SetDetail(ctx, stepAddons, "%d of %s", len(out.Applied), count(len(names), "addon"))
		return nil
	})
	return m.leftAddons, err
}

// addonPatience is how long addons may wait without any progress before people are told: three minutes with the default backoff.
func (m *manifests) addonPatience() time.Duration { return 90 * m.Timing().Backoff }

// applyAddons applies addons. The upgrade is blocked while they are stuck.
func (m *manifests) applyAddons(ctx workflow.Context, in activities.InstallAddonsInput) (out activities.InstallAddonsResult, err error) {
	install := func() error {
		out, err = runbook.Call(ctx, &m.Caller, m.Waiting(stepAddons, m.Timing().Joined), runbook.AKube.InstallAddons, in)
		return err
	}
	if in.Patience = m.addonPatience(); install() == nil && out.Stuck != "" {
		in.Patience = 0
		err = m.BlockedWhile(ctx, out.Stuck, install)
	}
	return out, err
}

func (m *manifests) warnOfAddons(problems []activities.AddonProblem) {
	for _, p := range problems {
		m.warnings = append(m.warnings, plan.Refusal{Field: "addon " + p.Addon, Reason: p.ObjectProblem.String()})
	}
}

// concludeAddons deletes the objects that only former addons have, and waits until those that this run has applied are healthy.
func (m *manifests) concludeAddons(ctx workflow.Context) error {
	// As long as a new version is not applied completely, the objects of the former one may be needed.
	if names := m.prunedAddons(ctx); len(names) > 0 && len(m.leftAddons) == 0 && !m.in.PlanOnly {
		if err := m.Step(ctx, stepPruneAddons, func(ctx workflow.Context) error { return m.pruneAddons(ctx, names) }); err != nil {
			return err
		}
	}
	if len(m.appliedAddons) == 0 {
		return nil
	}
	return m.Step(ctx, stepHealth, func(ctx workflow.Context) error {
		out, err := runbook.Call(ctx, &m.Caller, m.Waiting(stepHealth, m.Timing().Joined), runbook.AKube.WaitAddons,
			activities.WaitAddonsInput{Ref: m.Ref(), Names: m.appliedAddons})
		if ctx.Err() != nil {
			return ctx.Err()
		}
		m.appliedAddons = nil
		m.warnOfAddons(out.Problems)
		if err != nil {
			m.warnings = append(m.warnings, plan.Refusal{Field: "addons", Reason: "it is not known whether they are healthy: " + runbook.MessageOf(err)})
		}
		return nil
	})
}

// prunedAddons returns the names of the addons whose former objects are to be deleted: those that the spec has in another version, and
// those whose removal is confirmed.
func (m *manifests) prunedAddons(ctx workflow.Context) []string {
	var out []string
	for _, f := range m.resolved.Record.FormerAddons {
		name := cluster.AddonOf(f)
		stays := slices.ContainsFunc(m.resolved.Record.Spec.Addons, func(a cluster.Addon) bool { return a.Name == name })
		switch {
		case slices.Contains(out, name):
		case stays || m.in.Prune || slices.Contains(m.in.RemoveAddons, name):
			out = append(out, name)
		case !m.in.PlanOnly:
			m.Note(ctx, "addon %s is not in the spec, and its objects stay, since their deletion was not confirmed", name)
		}
	}
	return out
}

func (m *manifests) pruneAddons(ctx workflow.Context, names []string) error {
	m.state.Begun = true
	out, err := runbook.Call(ctx, &m.Caller, m.Refusable(stepPruneAddons, m.Timing().Joined), runbook.AKube.PruneAddons,
		activities.PruneAddonsInput{Ref: m.Ref(), Names: names})
	if err != nil {
		return err
	}
	for _, object := range out.Kept {
		m.Note(ctx, "not deleted: %s", object)
	}
	if out.Count > 0 {
		m.others = append(m.others, count(out.Count, "object")+" of former addons deleted")
	}
	return m.updateSettledRecord(ctx, activities.SettleRecordInput{PrunedAddons: out.Done})
}
