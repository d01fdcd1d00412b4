package apply

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps for addons.
const (
	stepAddons      = "apply addons"
	stepPruneAddons = "delete objects of removed addons"
	stepHealth      = "wait for addons"
)

// releases applies the addons that the record says are due, and deletes the objects of former ones.
type releases struct {
	*scope
	// removeAll and remove confirm the removal of all addons that the spec lacks, or of some.
	removeAll bool
	remove    []string

	// applied are the addons that this run has applied and that may not be healthy yet, tried those that it has tried, and
	// left those that could not be applied.
	applied, tried, left []string
	// noted says that this run has recorded the baselines of addons, and waited that one has had its time to become healthy already.
	noted, waited bool
}

// lacksBaselines reports whether the run is about to change a cluster with addons.
func (c *change) lacksBaselines(ctx workflow.Context) bool {
	return runbook.Since(ctx, runbook.Release3) && len(c.Cluster.Resolved.Addons) > 0 && !c.addons.noted && (!c.round.isIdle(ctx) || c.unfinished.isDue(ctx))
}

// noteBaselines records which addons the change has to leave healthy.
func (a *releases) noteBaselines(ctx workflow.Context) error {
	err := runbook.Do(ctx, &a.Book.Caller, a.Book.Short("read the health of addons"), runbook.A.Addons.NoteAddons,
		addons.NoteAddonsInput{Ref: a.Book.Ref(), Names: a.Cluster.Resolved.Addons})
	a.noted = err == nil
	return err
}

// areUnverified reports whether addons have yet to be seen healthy after this change, or after an earlier one.
func (a *releases) areUnverified(ctx workflow.Context) bool {
	return runbook.Since(ctx, runbook.Release3) && (a.noted || len(plan.UnverifiedAddons(a.Cluster.Resolved.Record)) > 0)
}

// verify waits until no addon is worse than before. One that stays so fails the result, but blocks nothing, so that a revert can follow.
func (a *releases) verify(ctx workflow.Context) error {
	within := a.Book.Timing().Joined
	if a.waited || !a.noted {
		within /= 5
	}
	out, err := runbook.Call(ctx, &a.Book.Caller, a.Book.Waiting("verify addons", a.Book.Timing().Joined+time.Minute), runbook.A.Addons.VerifyAddons,
		addons.VerifyAddonsInput{Ref: a.Book.Ref(), Within: within})
	a.outcome.worseAddons = out.Worse
	return runbook.Failed("verify addons", err)
}

// beginAddons applies the namespaces and definitions of the addons that are due, if manifests are to be applied that are not the same
// in the spec before: these may have objects of kinds that an addon brings. It fails only when it is cancelled.
func (a *releases) beginAddons(ctx workflow.Context, before cluster.Spec) error {
	rec := a.Cluster.Resolved.Record
	names := plan.PendingAddons(rec)
	changed := slices.ContainsFunc(rec.Spec.Manifests, func(now cluster.Manifest) bool { return !slices.Contains(before.Manifests, now) })
	if len(names) == 0 || !changed {
		return nil
	}
	_, err := runbook.Call(ctx, &a.Book.Caller, a.Book.Waiting("apply addons before manifests", a.Book.Timing().Joined), runbook.A.Addons.InstallAddons,
		addons.InstallAddonsInput{Ref: a.Book.Ref(), Names: names, Begin: true, NoHooks: true, Patience: a.addonPatience()})
	if err != nil && ctx.Err() == nil {
		workflow.GetLogger(ctx).Warn("addons are applied after the manifests", "error", runbook.MessageOf(err))
	}
	return ctx.Err()
}

// installAddons applies the addons that the record says are to be applied, and returns those that stay pending. An addon
// that fails does not stop the run: the result names it, and the next run tries it again.
func (a *releases) installAddons(ctx workflow.Context) (left []string, err error) {
	names := plan.PendingAddons(a.Cluster.Resolved.Record)
	names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(a.tried, name) })
	if len(names) == 0 {
		return a.left, nil
	}
	a.tried = append(a.tried, names...)
	err = a.Book.Step(ctx, stepAddons, func(ctx workflow.Context) error {
		out, err := a.applyAddons(ctx, addons.InstallAddonsInput{Ref: a.Book.Ref(), Names: names, Again: a.State.RetriedAddons})
		if err != nil {
			return err
		}
		a.applied = append(a.applied, out.Applied...)
		a.warnOfAddons(out.Problems)
		for _, object := range out.Kept {
			a.Book.Note(ctx, "left as it is: %s", object)
		}
		for _, name := range names {
			if slices.Contains(out.Applied, name) {
				a.outcome.others = append(a.outcome.others, "addon "+name+" applied")
			} else {
				a.left = append(a.left, name)
			}
		}
		a.Book.SetDetail(ctx, stepAddons, "%d of %s", len(out.Applied), phrase.Count(len(names), "addon"))
		return nil
	})
	return a.left, err
}

// addonPatience is how long addons may wait without any progress before people are told: three minutes with the default backoff.
func (a *releases) addonPatience() time.Duration { return 90 * a.Book.Timing().Backoff }

// applyAddons applies addons. The upgrade is blocked while they are stuck.
func (a *releases) applyAddons(ctx workflow.Context, in addons.InstallAddonsInput) (out addons.InstallAddonsResult, err error) {
	install := func() error {
		out, err = runbook.Call(ctx, &a.Book.Caller, a.Book.Waiting(stepAddons, a.Book.Timing().Joined), runbook.A.Addons.InstallAddons, in)
		return err
	}
	if in.Patience = a.addonPatience(); install() == nil && out.Stuck != "" {
		in.Patience = 0
		err = a.Book.BlockedWhile(ctx, out.Stuck, install)
	}
	return out, err
}

func (a *releases) warnOfAddons(problems []wire.AddonProblem) {
	for _, p := range problems {
		a.Warnings = append(a.Warnings, plan.Refusal{Field: "addon " + p.Addon, Reason: p.ObjectProblem.String()})
		if p.Failed {
			a.outcome.failedAddons = append(a.outcome.failedAddons, p.Addon)
		}
	}
}

// prune deletes the objects that only former addons have.
func (a *releases) prune(ctx workflow.Context) error {
	// As long as a new version is not deployed, the objects of the former one may be needed.
	names := plan.Except(a.prunedAddons(ctx), a.left)
	if len(names) == 0 {
		return nil
	}
	return a.Book.Step(ctx, stepPruneAddons, func(ctx workflow.Context) error { return a.pruneAddons(ctx, names) })
}

// wereApplied reports whether this run has applied addons that may not be healthy yet.
func (a *releases) wereApplied(workflow.Context) bool { return len(a.applied) > 0 }

// await waits until the addons that this run has applied are healthy.
func (a *releases) await(ctx workflow.Context) error {
	out, err := runbook.Call(ctx, &a.Book.Caller, a.Book.Waiting(stepHealth, a.Book.Timing().Joined), runbook.A.Addons.WaitAddons,
		addons.WaitAddonsInput{Ref: a.Book.Ref(), Names: a.applied})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	a.applied, a.waited = nil, len(out.Problems) > 0
	a.warnOfAddons(out.Problems)
	if err != nil {
		a.Warnings = append(a.Warnings,
			plan.Refusal{Field: "addons", Reason: "cannot determine whether they are healthy: " + runbook.MessageOf(err)})
	}
	return nil
}

// prunedAddons returns the names of the addons whose former objects are to be deleted: those that the spec has in another version, and
// those whose removal is confirmed.
func (a *releases) prunedAddons(ctx workflow.Context) []string {
	var out []string
	for _, f := range a.Cluster.Resolved.Record.Former.Addons {
		name := f.Name
		switch {
		case slices.Contains(out, name):
		case f.StaysIn(a.Cluster.Resolved.Record.Spec) || a.removeAll || slices.Contains(a.remove, name):
			out = append(out, name)
		default:
			a.Book.Note(ctx, "addon %s is not in the spec, and its objects stay, because their deletion was not approved", name)
		}
	}
	return out
}

func (a *releases) pruneAddons(ctx workflow.Context, names []string) error {
	a.State.Begun = true
	out, err := runbook.Call(ctx, &a.Book.Caller, a.Book.Refusable(stepPruneAddons, a.Book.Timing().Joined), runbook.A.Addons.PruneAddons,
		addons.PruneAddonsInput{Ref: a.Book.Ref(), Names: names})
	if err != nil {
		return err
	}
	a.warnOfAddons(out.Problems)
	for _, object := range out.Kept {
		a.Book.Note(ctx, "not deleted: %s", object)
	}
	if out.Count > 0 {
		a.outcome.others = append(a.outcome.others, phrase.Count(out.Count, "object")+" of removed addons deleted")
	}
	return a.Cluster.UpdateSettledRecord(ctx, activities.SettleRecordInput{PrunedAddons: out.Done})
}
