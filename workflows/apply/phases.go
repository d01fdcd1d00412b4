package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// order lists all phases of a change. ApplyCluster runs all sections. RollingUpgrade runs planning, changing and concluding, and
// PlanCluster only planning, so a is nil for them. ProvisionCluster is the work of a.create alone.
func order(a *application, c *change) phases {
	access := &access{planner: c.planner, app: a}
	pods := isolation{scope: c.scope, addons: c.addons}
	return phases{
		{in: finding, step: stepFind, do: a.find},
		{in: finding, when: a.isMissing, do: a.create},

		{in: correcting, when: access.isAskedFirst, do: access.regainFirst},
		{in: correcting, do: a.checkDatabase},
		{in: correcting, do: a.startMissingGroups},
		{in: correcting, do: a.correctCloud},

		{in: planning, step: stepResolve, when: c.planner.isUnresolved, do: c.planner.resolve},
		{in: planning, when: access.isInDoubt, do: access.regainResolved},
		{in: planning, when: access.endsPlan, do: access.endPlan, last: true},
		{in: planning, when: c.database.awaitsRestore, do: c.database.recordForRestore},
		{in: planning, when: c.database.isUsed, do: c.database.connect}, // before all that needs the Kubernetes API
		{in: planning, when: c.database.endsPlan, do: c.database.endPlan, last: true},
		{in: planning, when: a.lackedAPI, do: a.awaitRevived},
		{in: planning, when: c.first.areRetried, do: c.first.awaitJoined},
		{in: planning, step: stepObserve, do: c.planner.observeAll},
		{in: planning, when: access.seesSilence, do: access.judgeSilence},
		{in: planning, step: stepPlan, do: c.planner.makePlan},
		{in: planning, do: c.planner.checkVolumes},
		{in: planning, step: stepPreflight, do: c.planner.preflight},
		{in: planning, step: stepCompare, do: c.manifests.compare},

		{in: changing, when: c.lacksBaselines, do: c.addons.noteBaselines},
		{in: changing, do: c.removals.awaitEnded},
		{in: changing, do: c.removals.uncordon},
		{in: changing, step: stepEarlier, when: c.unfinished.comesFirst, do: c.unfinished.finishEarlier},
		{in: changing, when: c.round.isIdle, do: c.unfinished.syncUnlessPruning, last: true},
		{in: changing, do: c.manifests.finishRollout},
		{in: changing, do: c.round.count},
		{in: changing, do: c.members.recordAhead},
		{in: changing, do: c.network.open},
		{in: changing, step: stepRemoveFailed, when: c.members.hasFailedAdditions, do: c.members.removeFailedAdditions},
		{in: changing, step: stepReplace, when: c.round.shrinksFirst, do: c.members.finish, last: true},
		{in: changing, step: stepGrow, when: c.members.lacksControlPlanes, do: c.members.grow},
		{in: changing, do: c.round.changeNodes}, // the stages of Talos, Kubernetes and machine configs
		{in: changing, when: pods.changesMetadata, do: pods.keepControllers},
		{in: changing, step: stepGroups, when: c.round.createsFirst, do: c.round.createGroups},
		{in: changing, step: stepReplace, when: c.round.replacesFirst, do: c.round.replaceControlPlanes},
		{in: changing, when: c.round.hasStages, do: c.round.replaceMachines, last: true}, // the rest waits for a plan without stages
		{in: changing, do: c.round.noteControlPlanes},
		{in: changing, step: stepSettings, when: c.settings.differ, do: c.settings.commitOnly}, // removes groups and administrators
		{in: changing, step: stepReplace, when: c.round.leftControlPlanes, do: c.members.finish},

		{in: concluding, when: c.roles.areRecorded, do: c.roles.grant},
		{in: concluding, when: pods.isRecorded, do: pods.enforce},           // first, since hooks of addons may need what it allows
		{in: concluding, when: c.unfinished.isDue, do: c.unfinished.finish}, // Secrets, manifests and addons
		{in: concluding, when: c.unfinished.hasImages, do: c.stages.ReleaseFormer},
		{in: concluding, do: c.addons.prune},
		{in: concluding, when: pods.hasNewObjects, do: pods.placeNewObjects},
		{in: concluding, step: stepHealth, when: c.addons.wereApplied, do: c.addons.await},
		{in: concluding, when: c.roles.areRecorded, do: c.roles.revoke},
		{in: concluding, step: stepPrune, when: c.manifests.prunes, do: c.manifests.prune},
		{in: concluding, do: c.replacing.awaitLeaving}, // after the prunes, which may delete a budget that blocks a drain
		{in: concluding, when: c.unfinished.leftBootstrap, do: c.unfinished.finishBootstrap},
		{in: concluding, step: stepFirstNodes, when: c.first.areDue, do: c.first.awaitReady},
		{in: concluding, step: stepGates, when: c.gates.needFix, do: c.gates.awaitAll},
		{in: concluding, do: c.sizes.reduce}, // the last change, so that no other waits for its drains
		{in: concluding, when: c.addons.areUnverified, do: c.addons.verify},
		{in: concluding, when: c.comparesNodes, do: c.gates.awaitNoWorse},

		{in: restoring, do: a.correctNodes}, // labels and taints; if asked, also all manifests, Secrets and addons

		{in: comparing, do: a.enableRepair},
		{in: comparing, do: a.verify},
	}
}

// section names the phases that run together.
type section int

const (
	// finding is followed by comparing if the cluster had to be created.
	finding section = iota
	// correcting gives the later phases what they need of groups and cloud.
	correcting
	// planning and changing are repeated until no node has changed, and after a failure that an operator resumes.
	planning
	changing
	// concluding follows when all nodes and settings are as wanted.
	concluding
	// restoring follows when the record has the wanted spec.
	restoring
	// comparing follows a creation or a change that has succeeded.
	comparing
)

// phase is one line in the order of a change.
type phase struct {
	in section
	// step is its name in the progress; empty if it has none, or shows steps of its own.
	step string
	// when is asked at the phase's turn, and not earlier, since it may hold a version gate. Nil means always.
	when func(workflow.Context) bool
	do   func(workflow.Context) error
	// last ends the section if the phase has run.
	last bool
}

type phases []phase

// run runs the phases of a section one after the other until one fails, and shows their steps in a runbook.
func (all phases) run(ctx workflow.Context, book *runbook.Runbook, in section) error {
	for _, p := range all {
		if p.in != in || p.when != nil && !p.when(ctx) {
			continue
		}
		var err error
		switch {
		case p.step == "":
			err = p.do(ctx)
		case in == planning:
			err = repeatStep(ctx, book, p)
		default:
			err = book.Step(ctx, p.step, p.do)
		}
		if err != nil || p.last {
			return err
		}
	}
	return nil
}

// repeatStep runs a step that each round has. One that finds nothing to say keeps the result and the times of the round that did.
func repeatStep(ctx workflow.Context, book *runbook.Runbook, p phase) error {
	at := func() int {
		return slices.IndexFunc(book.Progress.Steps, func(s api.StepStatus) bool { return s.Name == p.step })
	}
	var before api.StepStatus
	if i := at(); i >= 0 {
		before = book.Progress.Steps[i]
	}
	err := book.Step(ctx, p.step, p.do)
	if err == nil && before.State == api.StepDone && book.Progress.Steps[at()].Detail == "" {
		book.Progress.Steps[at()] = before
	}
	return err
}

// steps are the named steps of a section.
func (all phases) steps(in section) []runbook.Phase {
	var out []runbook.Phase
	for _, p := range all {
		if p.in == in && p.step != "" {
			out = append(out, runbook.Phase{Name: p.step})
		}
	}
	return out
}
