package apply

import (
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/preflight"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const (
	stepCompare  = "compare manifests"
	stepRendered = "bootstrap manifests"
	stepPrune    = "delete objects of previous manifests"
)

// manifests compares and applies the Kubernetes objects of an upgrade.
type manifests struct {
	*scope
	addons *releases
	gates  *gates
	// mayPrune confirms that the objects of former manifests are deleted.
	mayPrune bool

	// diff is what the manifests would change.
	diff *wire.DiffUpgradeManifestsResult
	// bootstrap is what was done to the objects that Talos renders, and bootstrapSynced says that
	// this is done for the nodes as they are.
	bootstrap       wire.SyncBootstrapResult
	bootstrapSynced bool
	// applied are the names of the manifests that this run has applied, and secrets those that it has set.
	applied []string
	secrets []cluster.KubeSecret
	// covered are the digests of former manifests whose objects the current ones all have.
	covered []string
	// pruned are the objects of former manifests.
	pruned wire.PruneManifestsResult
}

// compareWithin limits the comparison, so that it cannot delay a plan for long.
const compareWithin = 3 * time.Minute

// compare determines which objects the manifests of the upgrade would change. A failure is only a
// warning; the pre-flight decides whether the upgrade may start.
func (m *manifests) compare(ctx workflow.Context) error {
	if m.State.Begun {
		return nil
	}
	out, err := runbook.Call(ctx, &m.Book.Caller, m.Book.Waiting("compare manifests with the cluster", compareWithin),
		runbook.A.Preflight.DiffUpgradeManifests, preflight.DiffUpgradeManifestsInput{
			Ref: m.Book.Ref(), Stage: m.Cluster.Final, Before: m.Book.Spec.Manifests,
			Nodes: m.Cluster.ControlPlanes(), ConfigChanged: m.Cluster.Resolved.ConfigChanged,
		})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		m.Warnings = append(m.Warnings,
			plan.Refusal{Field: "manifests", Reason: "their changes cannot be determined: " + runbook.MessageOf(err)})
		return nil
	}
	m.diff = &out
	m.Book.SetDetail(ctx, stepCompare, "%s to change", phrase.Count(len(out.Changes)+len(out.Bootstrap), "object"))
	return nil
}

// apply sets the Secrets and applies the manifests of the record that are not the same in the spec before. It
// begins with the addons that are due, and deletes nothing.
func (m *manifests) apply(ctx workflow.Context, before cluster.Spec) error {
	if changed := plan.ChangedSecrets(before.Secrets, m.Cluster.Resolved.Record.Spec.Secrets); len(changed) > 0 {
		if _, err := runbook.Call(ctx, &m.Book.Caller, m.Book.Refusable("secrets", m.Book.Timing().Joined), runbook.A.Manifests.SetKubeSecrets,
			manifestact.SetKubeSecretsInput{Ref: m.Book.Ref(), Before: before.Secrets}); err != nil {
			return err
		}
		m.secrets = append(m.secrets, changed...)
	}
	if err := m.addons.beginAddons(ctx, before); err != nil {
		return err
	}
	out, err := runbook.Call(ctx, &m.Book.Caller, m.Book.Refusable("manifests", m.Book.Timing().Joined), runbook.A.Manifests.ApplyUpgradeManifests,
		manifestact.ApplyUpgradeManifestsInput{Ref: m.Book.Ref(), Before: before.Manifests})
	if err == nil {
		m.applied, m.covered = append(m.applied, out.Applied...), append(m.covered, out.Covered...)
	}
	for _, of := range m.Cluster.Resolved.Record.Spec.Manifests {
		if slices.Contains(out.Applied, of.Name) && !of.IsBuiltin() && !slices.Contains(m.State.Applied, of.Name) {
			m.State.Applied = append(m.State.Applied, of.Name)
		}
	}
	return err
}

// prunes reports whether the objects of former manifests are to be deleted.
func (m *manifests) prunes(workflow.Context) bool {
	return m.mayPrune && len(m.Cluster.Resolved.Record.Former.Manifests) > 0
}

// prune deletes the objects that only former manifests have.
func (m *manifests) prune(ctx workflow.Context) error {
	m.State.Begun = true
	out, err := runbook.Call(ctx, &m.Book.Caller, m.Book.Refusable("delete objects of previous manifests", m.Book.Timing().Joined),
		runbook.A.Manifests.PruneManifests, manifestact.PruneManifestsInput{Ref: m.Book.Ref()})
	if err != nil {
		return err
	}
	for _, object := range out.Kept {
		m.Book.Note(ctx, "not deleted: %s", object)
	}
	done := out.Done
	out.Done = nil
	m.pruned = out
	if out.Count > 0 {
		m.outcome.others = append(m.outcome.others, phrase.Count(out.Count, "object")+" of previous manifests deleted")
	}
	if len(out.Terminating) > 0 {
		m.outcome.others = append(m.outcome.others, wire.TerminatingText(out.Terminating))
	}
	return m.Cluster.UpdateSettledRecord(ctx, activities.SettleRecordInput{Pruned: done})
}

// syncBootstrap applies Talos' bootstrap manifests, which nodes only create and never update, and
// waits for their rollout. It runs after each stage, and once more without any stage, in case an
// earlier upgrade was stopped before it.
func (m *manifests) syncBootstrap(ctx workflow.Context) error {
	m.State.RolloutDue = true
	out, err := runbook.Call(ctx, &m.Book.Caller, m.Book.Refusable("apply Talos' bootstrap manifests", m.Book.Timing().Joined),
		runbook.A.Manifests.SyncBootstrapManifests, manifestact.SyncBootstrapInput{Ref: m.Book.Ref(), Nodes: m.Cluster.ControlPlanes()})
	if err != nil {
		return runbook.Failed(stepRendered, err)
	}
	m.noteBootstrap(ctx, out)
	if len(out.Workloads) > 0 && m.State.Begun { // otherwise no workload has changed
		err = runbook.Do(ctx, &m.Book.Caller, m.Book.Waiting("rollout of Talos' bootstrap manifests", m.Book.Timing().Joined),
			runbook.A.Manifests.WaitRollout, manifestact.WaitRolloutInput{Ref: m.Book.Ref(), Workloads: out.Workloads})
		if err == nil {
			err = m.gates.afterRollout(ctx)
		}
	}
	m.bootstrapSynced, m.State.RolloutDue = err == nil, err != nil
	return runbook.Failed(stepRendered, err)
}

// finishRollout repeats a syncBootstrap that has failed, before the next change.
func (m *manifests) finishRollout(ctx workflow.Context) error {
	if !m.State.RolloutDue {
		return nil
	}
	return m.syncBootstrapOnce(ctx)
}

// syncBootstrapOnce runs syncBootstrap when no stage is left, unless a stage has done so.
func (m *manifests) syncBootstrapOnce(ctx workflow.Context) error {
	if m.bootstrapSynced || len(m.Cluster.ControlPlanes()) == 0 {
		return nil
	}
	return m.Book.Step(ctx, stepRendered, m.syncBootstrap)
}

// noteBootstrap collects the changes to objects over all stages, and notes those that an operator
// should know.
func (m *manifests) noteBootstrap(ctx workflow.Context, out wire.SyncBootstrapResult) {
	before := m.bootstrap
	out.Created, out.Changed = union(before.Created, out.Created), union(before.Changed, out.Changed)
	if len(out.Created)+len(out.Changed) > 0 {
		m.State.Begun = true
	}
	m.bootstrap = out
	for _, n := range []struct {
		text     string
		was, now []string
	}{
		{"kept, because it was changed in the cluster", before.Kept, out.Kept},
		{"not created again, because it was deleted in the cluster", before.Absent, out.Absent},
		{"not changed, because another tool manages it", before.Foreign, out.Foreign},
		{"kept, although Talos does not render it any more", before.Left, out.Left},
	} {
		for _, name := range n.now {
			if !slices.Contains(n.was, name) {
				m.Book.Note(ctx, "%s: %s", name, n.text)
			}
		}
	}
	if out.Reason != "" && out.Reason != before.Reason {
		m.Book.Note(ctx, "%s were not applied: %s", stepRendered, out.Reason)
	}
}

func union(a, b []string) []string {
	out := slices.Concat(a, b)
	slices.Sort(out)
	return slices.Compact(out)
}

// bootstrapText counts the changed objects of Talos' bootstrap manifests.
func (m *manifests) bootstrapText() string {
	if n := len(m.bootstrap.Created) + len(m.bootstrap.Changed); n > 0 {
		return fmt.Sprintf("; %s of Talos' bootstrap manifests updated", phrase.Count(n, "object"))
	}
	return ""
}

// wouldChange reports whether the comparison found objects to create or change.
func (m *manifests) wouldChange() bool {
	if m.diff == nil {
		return false
	}
	return slices.ContainsFunc(slices.Concat(m.diff.Changes, m.diff.Bootstrap), func(c live.ObjectChange) bool {
		return c.Change == live.ChangeCreated || c.Change == live.ChangeChanged
	})
}
