package upgrade

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// stepEarlier finishes what an upgrade has left that was stopped after it had changed the record.
const stepEarlier = "finish the last change"

// isDue reports whether the recorded spec demands something that no upgrade has confirmed.
func (s *settings) isDue(ctx workflow.Context) bool {
	return !s.in.PlanOnly && len(s.resolved.Record.Due) > 0 && workflow.GetVersion(ctx, changeDue, workflow.DefaultVersion, 1) >= 1
}

// conclude does what comes last, when everything else is as wanted. Nothing waits for the drains of groups
// that are reduced.
func (s *settings) conclude(ctx workflow.Context) error {
	if s.isDue(ctx) {
		done := s.resolved.Record.Due
		if len(s.state.Skipped) > 0 { // the next upgrade replaces their machines
			done = activities.DueBeforeNodes(s.resolved.Record)
		}
		if err := s.finishDue(ctx, done); err != nil {
			return err
		}
	}
	// An upgrade that was stopped during its last node leaves no stage that would do this.
	if !s.in.PlanOnly && len(s.resolved.Record.Former) > 0 && workflow.GetVersion(ctx, changeLeftImages, workflow.DefaultVersion, 1) >= 1 {
		if err := s.stages.releaseFormer(ctx); err != nil {
			return err
		}
	}
	if err := s.stages.manifests.concludeAddons(ctx); err != nil {
		return err
	}
	if s.stages.manifests.prunes() {
		if err := s.Step(ctx, stepPrune, s.stages.manifests.prune); err != nil {
			return err
		}
	}
	if err := s.awaitCure(ctx); err != nil {
		return err
	}
	for _, g := range s.oversized() {
		step := "reduce group " + g.Name
		if err := s.Step(ctx, step, func(ctx workflow.Context) error {
			if err := s.stages.control.awaitTurn(ctx, question{key: step, text: step}); err != nil {
				return err
			}
			return s.shrink(ctx, g)
		}); err != nil {
			return err
		}
	}
	return nil
}

// finishEarlier tells all groups their recorded settings, since some may not know them, and does what else is due.
func (s *settings) finishEarlier(ctx workflow.Context) error {
	s.state.Begun = true
	if err := s.stages.configureGroups(ctx, s.resolved.Record.SpecDigest); err != nil {
		return err
	}
	done := activities.DueBeforeNodes(s.resolved.Record)
	if len(s.plan.Stages) > 0 { // if this run is stopped, too, only the record tells that nodes are left
		done = activities.DueWithoutGroups(done)
	}
	return s.finishDue(ctx, done)
}

// finishDue sets the Secrets and applies the manifests that no stage has applied, and the addons, and removes what is done from
// the record.
func (s *settings) finishDue(ctx workflow.Context, done []string) error {
	rec, run := s.resolved.Record, s.stages.manifests
	before := cluster.Spec{Manifests: activities.AppliedManifests(rec), Secrets: activities.AppliedSecrets(rec)}
	for _, m := range rec.Spec.Manifests {
		if slices.Contains(run.applied, m.Name) && !slices.Contains(before.Manifests, m) {
			before.Manifests = append(before.Manifests, m)
		}
	}
	for _, k := range rec.Spec.Secrets {
		if slices.Contains(run.secrets, k) && !slices.Contains(before.Secrets, k) {
			before.Secrets = append(before.Secrets, k)
		}
	}
	if len(before.Manifests) < len(rec.Spec.Manifests) || len(before.Secrets) < len(rec.Spec.Secrets) {
		if err := runbook.Failed("manifests", s.stages.manifests.apply(ctx, before)); err != nil {
			return err
		}
	}
	left, err := run.installAddons(ctx)
	if err != nil {
		return err
	}
	done = slices.DeleteFunc(slices.Clone(done), func(due string) bool { return slices.Contains(left, due) })
	return s.updateSettledRecord(ctx, activities.SettleRecordInput{Done: done, Pruned: run.covered})
}
