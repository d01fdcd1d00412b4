package plan

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
)

// spareChecks is how many more clusters are checked in one run than may begin, so that some that cannot begin delay no other.
const spareChecks = 4

// AdvanceFleet decides about the clusters of a source: which are held and why, which may begin, which are checked or paused, and
// whether the source halts. The status must be stored before any of that is done. Without Fleet.File it holds nothing.
func AdvanceFleet(source string, status *cluster.SourceStatus, now time.Time) {
	f := &status.Fleet
	for i := range status.Clusters {
		settle(f, &status.Clusters[i])
	}
	waves := wavesOf(status, now)
	noteTried(f, waves)
	if halt := haltFor(f, waves, now); halt.Active() {
		f.Halt = halt
	}
	endOrBegin(status, waves, now)
	for i := range status.Clusters {
		hold(f, &status.Clusters[i])
	}
	takeTurns(f, wavesOf(status, now))
	for i := range status.Clusters {
		if c := &status.Clusters[i]; c.State == cluster.FollowHeld {
			c.Message = heldText(source, f, c)
		}
	}
}

// settle names the wave of a cluster, and takes it out of the fleet rollout if that has nothing to do with it.
func settle(f *cluster.Fleet, c *cluster.FollowedCluster) {
	t := &c.Turn
	c.Wave, t.Reason, t.Ask = "", "", false
	if n := f.Waves.WaveOf(c.Labels); n >= 0 && c.Name != "" {
		c.Wave = f.Waves.Waves[n].Name
	}
	applied := c.State == cluster.FollowApplied
	reverted := t.Member() && !t.Begun && (applied || c.Digest == t.From && !lacksFile(c))
	if f.File == "" || reverted || !t.Member() && applied || c.State == cluster.FollowDeleted {
		*t = cluster.Turn{Pause: t.Pause}
	}
}

// noteTried notes the changes with which a cluster has soaked. The soak of the canary ends its part, and the halt that it mends.
func noteTried(f *cluster.Fleet, waves []*wave) {
	tried, canary := map[string]bool{}, FleetOutside
	for _, w := range waves {
		for _, c := range w.members {
			if w.stage(c) == FleetDone {
				tried[c.Turn.Change] = true
			}
			if c.Name == f.Canary && (c.Turn.Begun || f.Halt.Mending) {
				canary = w.stage(c)
			}
		}
	}
	for _, w := range waves {
		for _, c := range w.members {
			c.Turn.Tried = c.Turn.Tried || tried[c.Turn.Change]
		}
	}
	if canary == FleetDone && f.Halt.Mending {
		f.Halt = cluster.Halt{}
	}
	if canary == FleetDone || canary == FleetSkipped || canary == FleetOutside {
		f.Canary, f.Halt.Mending = "", false
	}
}

// haltFor returns the halt that failures call for, if any. During a halt only the cluster that mends it can cause another.
func haltFor(f *cluster.Fleet, waves []*wave, now time.Time) cluster.Halt {
	for _, w := range waves {
		var failed []*cluster.FollowedCluster
		for _, c := range w.members {
			switch {
			case f.Halts(*c) || c.Turn.Skipped || c.Turn.Expedited:
			case c.Turn.Check.Result == cluster.CheckRefused:
				why := fmt.Sprintf("a gate of %s cannot be evaluated: %s", c.Name, c.Turn.Check.Detail)
				return cluster.Halt{Since: now, Clusters: []string{c.Name}, Reason: why}
			case w.stage(c) != FleetFailed:
			case c.Name == f.Canary:
				return cluster.Halt{Since: now, Clusters: []string{c.Name}, Reason: fmt.Sprintf("the canary %s has failed: %s", c.Name, failure(c))}
			default:
				failed = append(failed, c)
			}
		}
		if len(failed) > w.FailureBudget {
			out := cluster.Halt{Since: now}
			for _, c := range failed {
				out.Clusters = append(out.Clusters, c.Name)
			}
			out.Reason = fmt.Sprintf("%d of wave %s failed, and its failureBudget is %d; %s: %s",
				len(failed), w.Name, w.FailureBudget, failed[0].Name, failure(failed[0]))
			return out
		}
	}
	return cluster.Halt{}
}

func failure(c *cluster.FollowedCluster) string {
	if c.State == cluster.FollowFailed {
		return c.Message
	}
	return c.Turn.Check.Detail
}

// endOrBegin ends the fleet rollout when no cluster is left to change or to watch, and notes its beginning otherwise.
func endOrBegin(status *cluster.SourceStatus, waves []*wave, now time.Time) {
	f := &status.Fleet
	left := (f.Halt.Active() || f.Problem != "") &&
		slices.ContainsFunc(status.Clusters, func(c cluster.FollowedCluster) bool { return c.Turn.Member() && !c.Turn.Skipped })
	for _, w := range waves {
		left = left || slices.ContainsFunc(w.members, func(c *cluster.FollowedCluster) bool {
			return w.stage(c).holdsLaterWaves() && (!c.Turn.Expedited || c.State != cluster.FollowApplied)
		})
	}
	if left {
		f.Since = cmp.Or(f.Since, now)
		return
	}
	f.Since, f.Canary = time.Time{}, ""
	for i := range status.Clusters {
		// What was skipped stays held, and a cluster whose file is away must not come back with a change that it has not had.
		c := &status.Clusters[i]
		if stays := c.Turn.Skipped && c.State != cluster.FollowApplied || c.State == cluster.FollowMissing && !c.Turn.Begun; c.Turn.Member() && !stays {
			c.Turn = cluster.Turn{Pause: c.Turn.Pause}
		}
	}
}

// hold withdraws the permit of a cluster that must not use it, and holds one that waits without a permit.
func hold(f *cluster.Fleet, c *cluster.FollowedCluster) {
	t := &c.Turn
	switch {
	case f.Stops(*c) || t.Skipped || c.State.Settled():
		t.Permit = false
	case t.Expedited && t.Member() && !t.Permit:
		permit(c)
	}
	switch permitted := f.Permits(*c); {
	case c.State == cluster.FollowWaiting && !permitted && c.RunID == "":
		c.State = cluster.FollowHeld
	case c.State == cluster.FollowHeld && permitted:
		c.State, c.Message = cluster.FollowWaiting, ""
	}
	if f.Halts(*c) && t.Pause == "" && (t.Busy || c.RunID != "") {
		t.Pause = cluster.HaltPauseDue
	}
	switch {
	case c.State != cluster.FollowHeld:
	case t.Skipped:
		t.Reason = cluster.HoldSkipped
	case f.Halts(*c):
		t.Reason = cluster.HoldHalted
	case f.Stops(*c):
		t.Reason = cluster.HoldWaves
	}
}

// takeTurns gives permits to held clusters whose turn it is, and says which clusters are checked.
func takeTurns(f *cluster.Fleet, waves []*wave) {
	// While a change is on its way to a cluster for the first time, no other cluster tries one.
	alone := f.Canary == ""
	for _, w := range waves {
		alone = alone && !slices.ContainsFunc(w.members, func(c *cluster.FollowedCluster) bool {
			return c.Turn.Busy && c.Turn.Begun && !c.Turn.Tried && !c.Turn.Skipped && !c.Turn.Expedited
		})
	}
	due := true
	for _, w := range waves {
		var next []*cluster.FollowedCluster
		for _, c := range w.members {
			t := &c.Turn
			switch {
			case c.State == cluster.FollowApplied && !t.Skipped:
				t.Ask = w.stage(c) != FleetDone || w.now.Sub(t.Check.At) >= recheckAfter
			case c.State != cluster.FollowHeld || t.Reason != "":
			case !due && c.Name != f.Canary && !t.Harmed:
				t.Reason = cluster.HoldOrder
			case w.lacksApproval(c):
				t.Reason = cluster.HoldApproval
			case t.Check.Result == cluster.CheckWindow && w.now.Before(t.Check.Opens):
				t.Reason = cluster.HoldWindow
			default:
				next = append(next, c)
			}
		}
		alone = w.admit(f, next, alone)
		due = due && w.finished()
	}
}

// admit lets some clusters of a wave begin that wait only for the canary, for room or for their own check. alone says that one
// may become the canary, and so does the result.
func (w *wave) admit(f *cluster.Fleet, next []*cluster.FollowedCluster, alone bool) bool {
	// Those that have been changed before come first, and then those whose check is oldest, so that each is checked in time.
	first := func(c *cluster.FollowedCluster) bool { return c.Turn.Begun && c.Turn.Check.At.IsZero() || w.isReady(c) }
	slices.SortStableFunc(next, func(a, b *cluster.FollowedCluster) int {
		return cmp.Or(trueFirst(first(a), first(b)), trueFirst(first(a) && a.Turn.Begun, first(b) && b.Turn.Begun), compareChecks(w, a, b))
	})
	room, asked := w.room(), 0
	for _, c := range next {
		t, canary := &c.Turn, c.Name == f.Canary
		switch {
		case !t.Tried && !canary && !alone:
			t.Reason = cluster.HoldCanary
		case room <= 0 && (!canary || !f.Halt.Mending): // paused upgrades keep their room
			t.Reason = cluster.HoldRoom
		case w.isReady(c):
			permit(c)
			if room--; !t.Tried {
				f.Canary, alone = c.Name, false
			}
		default:
			t.Reason, t.Ask = reasonOf(t.Check.Result), asked < max(room, 1)+spareChecks
			asked++
		}
	}
	return alone
}

// isReady reports whether a held cluster has just been seen to be able to begin.
func (w *wave) isReady(c *cluster.FollowedCluster) bool {
	return c.Turn.Check.Result == cluster.CheckHolds && w.now.Sub(c.Turn.Check.At) < recheckAfter && !c.Turn.Busy
}

// compareChecks puts the older check first. Clusters that are ready keep the order of their names.
func compareChecks(w *wave, a, b *cluster.FollowedCluster) int {
	if w.isReady(a) && w.isReady(b) {
		return 0
	}
	return a.Turn.Check.At.Compare(b.Turn.Check.At)
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// reasonOf says why a cluster is held whose turn it is.
func reasonOf(r cluster.CheckResult) cluster.HoldReason {
	switch r {
	case cluster.CheckFails, cluster.CheckSilent, cluster.CheckRefused:
		return cluster.HoldGates
	case cluster.CheckBusy:
		return cluster.HoldBusy
	}
	return cluster.HoldChecking
}
