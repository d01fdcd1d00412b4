package lives

import (
	"strconv"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func (l *life) edit() { l.deliver(l.edited(edits)) }

// edited returns the newest file with one of some edits.
func (l *life) edited(some []edit) file {
	e, f := weighted(l, some, func(e edit) int { return e.weight(l) }), l.file
	f.flaws = flaws{breaks: f.breaks, harms: f.harms}
	e.change(&f)
	l.say("The file is edited: %s.", e.text)
	return f
}

func (l *life) revert() {
	l.say("The file is reverted to the last one that the cluster has got.")
	l.deliver(l.good)
}

// deliver plans a file, and commits or applies it. It returns when its run may have begun.
func (l *life) deliver(f file) {
	if !l.followed && l.busy() && !l.supersedes {
		l.cancel()
	}
	l.file, l.poisoned = f, l.poisoned || f.breaks != ""
	planned := l.scene()
	l.forecast, l.steady = l.plan(), false
	if l.followed {
		l.commit(l.world.Repository(fleet).Commit)
		before := l.latest().RunID
		l.within(readEvery, func() bool { return l.latest().RunID != before })
		return
	}
	l.consent(f)
	if l.strategy != nil {
		l.applyThroughTemporal()
		return
	}
	l.applyByHand(planned)
}

// consent notes that people agree to the deletions of a file.
func (l *life) consent(f file) {
	l.approved[f] = true
	for g := range l.floor {
		l.floor[g] = min(l.floor[g], f.most(g))
	}
}

func (l *life) cancel() {
	l.say("The operation is cancelled.")
	l.end(func() bool { return l.try("cancel", demo, "--detach") })
}

func (l *life) terminate() {
	l.say("The operation is terminated in the Temporal UI.")
	l.end(func() bool {
		return l.client.TerminateWorkflow(l.t.Context(), cluster.LifecycleID(demo), "", "by a person") == nil
	})
}

// end ends the running operation, which takes a bounded time. Only a second control plane waits for the third.
func (l *life) end(how func() bool) {
	l.disturb()
	run := l.latest()
	if !how() {
		return
	}
	if source, f := l.origin(run); source == fleet && f == l.file {
		l.stopped = &f
	}
	if l.faults[world.NoCapacity] && len(l.machines(planes)) == 2 {
		l.heal()
		l.try("resume", demo)
	}
	l.await("the operation ends", func() bool { return l.idle() || l.latest().RunID != run.RunID })
}

// editInHaste meets a run in its first instant.
func (l *life) editInHaste() {
	l.hasty = true
	l.edit()
	l.hasty = false
	if l.busy() {
		oneOf(l, l.pause, l.cancel, l.terminate)()
	}
}

func (l *life) pause() {
	l.say("The operation is paused.")
	l.try("pause", demo)
}

func (l *life) resume() {
	l.say("The operation is resumed.")
	l.try("resume", demo)
}

func (l *life) approveStage() {
	l.say("What waits is approved.")
	if _, c := l.source(); c.State == gitops.FollowApproval {
		l.consent(l.commits[c.Commit])
	}
	l.try("approve", demo)
}

func (l *life) scale() {
	to := 1 + l.draw(l.file.max)
	l.say("The worker nodes are scaled.")
	l.disturb()
	l.floor[workers] = min(l.floor[workers], to)
	l.unplanned += 2
	l.try("scale", demo+"/"+workers, "--to", strconv.Itoa(to))
}
