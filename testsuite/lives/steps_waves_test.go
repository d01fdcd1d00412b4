package lives

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func newDrawnWaves(l *Life) *drawnWaves {
	l.World.SetPrometheus("", "", world.Samples(0))
	return &drawnWaves{Life: l, turns: newTurns(), own: map[string]int{}}
}

func withWaves(weight func(*drawnWaves) int) func(*Life) int {
	return func(l *Life) int {
		if l.waves == nil {
			return 0
		}
		return weight(l.waves)
	}
}

func (w *drawnWaves) underway() bool { return !w.status().Fleet.Since.IsZero() }

func (w *drawnWaves) lacksApproval() bool {
	return slices.ContainsFunc(w.status().Clusters, func(c gitops.FollowedCluster) bool {
		return c.State == gitops.FollowHeld && c.Wave == lastWave && c.Rollout.Approved == ""
	})
}

func (l *Life) deliverBase(value int, harms bool) {
	f := l.File
	if !f.harms {
		l.waves.earlier = f.base
	}
	f.base, f.harms = value, harms
	l.Deliver(f)
}

func (l *Life) editBase() {
	l.Say("The base is edited.")
	l.deliverBase(l.taken, false)
}

func (l *Life) revertBase() {
	l.Say("The base is reverted.")
	l.deliverBase(l.waves.earlier, false)
}

// harmBase lets a gate fail for longer than a halt takes, if a cluster gets the change. People may then edit a cluster that is not harmed.
func (l *Life) harmBase() {
	l.Say("The base gets a harmful change.")
	w := l.waves
	l.deliverBase(l.taken, true)
	if !l.Within(2*time.Minute, func() bool { return w.harmed() != "" }) {
		return
	}
	name := w.harmed()
	if l.Pass(9 * time.Minute); w.harmed() != name {
		return
	}
	w.haltBy(name)
	if !w.halt().Active() {
		l.T.Fatalf("the gate of %s has failed for nine minutes, and the source is not halted", name)
	}
}

func (l *Life) editSibling() {
	l.waves.edit(oneOf(l, early, late))
	l.Pass(2 * time.Minute)
}

func (w *drawnWaves) edit(sibling string) {
	w.Say("The file of %s is edited.", sibling)
	w.own[sibling]++
	w.Commit(w.World.Repository(Fleet).Commit)
}

func (l *Life) pauseFleet() {
	l.Say("The fleet is paused.")
	if l.Try("fleet", "pause", Fleet) {
		l.waves.haltBy("")
	}
}

func (l *Life) skipCluster() {
	name := oneOf(l, wavesClusters...)
	l.Say("The cluster %s is skipped.", name)
	l.waves.request(func(map[string]wanted) { l.waves.excuse(name) }, "skip", name)
}

func (l *Life) releaseCluster() {
	if held := l.waves.held(); len(held) > 0 {
		l.waves.release(oneOf(l, held...))
	}
}

func (l *Life) loseResults() {
	l.Say("For some minutes, the first result of each activity is lost.")
	end := l.Temporal.LoseResults()
	l.Without(4 * time.Minute)
	end()
	l.Without(retried)
}
