package lives

import (
	"slices"
	"time"
)

// These steps of a life with waves leave a change in the base that no cluster has proven.

// reachesCanary edits the base, approves the last wave, and returns the cluster that has got the change; empty if none has.
func (w *drawnWaves) reachesCanary() (canary string) {
	w.editBase()
	w.Within(5*time.Minute, func() bool {
		for _, name := range wavesClusters {
			if s := w.lastStart(name); s.completed && s.base == w.File.shared() {
				canary = name
			}
		}
		return canary != ""
	})
	if w.lacksApproval() {
		w.approveWave()
	}
	return canary
}

// pinEarly is a partial revert, which lasts until the base changes.
func (w *drawnWaves) pinEarly() {
	w.Say("The file of %s takes back the change of the base.", early)
	w.pinned, w.withoutEarly[w.File.shared()] = true, true
	w.Commit(w.World.Repository(Fleet).Commit)
}

func (l *Life) revertCanary() {
	if l.waves.reachesCanary() == early {
		l.waves.pinEarly()
		l.Pass(4 * drawnSoak)
	}
}

// flapCanary lets a gate fail for too short a time to halt the source at once, and pass for too short a time to soak.
func (l *Life) flapCanary() {
	w := l.waves
	canary := w.reachesCanary()
	if canary == "" {
		return
	}
	l.Say("The gate of %s fails now and then.", canary)
	for range 4 {
		w.outages[canary] = append(w.outages[canary], Span{time.Now(), time.Now().Add(2 * time.Minute)})
		l.Pass(5 * time.Minute)
	}
	if h := w.halt(); h.By == "" && !h.TryingFix && slices.Contains(h.Clusters, canary) {
		w.haltBy(canary)
	}
}

// commitDuringHalt changes the failed cluster, and leaves the base as it is.
func (l *Life) commitDuringHalt() {
	w := l.waves
	if w.lacksApproval() {
		l.approveWave()
	}
	if !w.pinned && oneOf(l, true, false) {
		w.pinEarly()
	} else {
		w.edit(early)
	}
	l.Pass(3 * drawnSoak)
}
