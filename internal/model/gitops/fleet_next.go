package gitops

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// spareChecks is how many more clusters are checked in one run than may begin, so that some that cannot begin delay no other.
const spareChecks = 4

// AdvanceFleet decides about the clusters of a source: which are held and why, which may begin, which are checked or paused, and
// whether the source halts. The status must be stored before any of that is done. Without Fleet.File it holds nothing.
func AdvanceFleet(source string, status *SourceStatus, now time.Time) {
	f := &status.Fleet
	for i := range status.Clusters {
		settle(f, &status.Clusters[i])
	}
	waves := wavesOf(status, now)
	noteTried(f, waves)
	endHalt(status, waves)
	noteHalt(status, waves, now)
	endOrBegin(status, waves, now)
	for i := range status.Clusters {
		hold(f, &status.Clusters[i])
	}
	takeTurns(f, wavesOf(status, now))
	for i := range status.Clusters {
		if c := &status.Clusters[i]; c.State == FollowHeld {
			c.Message = heldText(source, f, c)
		}
	}
}

// settle names the wave of a cluster, and takes it out of the fleet rollout if that has nothing to do with it.
func settle(f *Fleet, c *FollowedCluster) {
	t := &c.Rollout
	c.Wave, t.Reason, t.CheckDue = "", "", false
	if n := f.Waves.WaveOf(c.Labels); n >= 0 && c.Name != "" {
		c.Wave = f.Waves.Waves[n].Name
	}
	t.IsFix = f.Halt.Active() && f.Halt.By == "" && t.IsFix
	t.SkippedMidway = t.Skipped && (t.SkippedMidway || t.Pause != "" && c.RunID != "")
	applied := c.State == FollowApplied
	reverted := t.Member() && !t.Begun && (applied || c.Digest == t.From && !lacksFile(c))
	if f.File == "" || reverted || !t.Member() && applied || c.State == FollowDeleted {
		*t = RolloutStatus{Pause: t.Pause}
	}
}

// noteTried notes the changes with which a cluster has soaked. For clusters that still wait, the proof ends when no such cluster is left:
// all have failed, or have another spec. The soak of the canary ends its part.
func noteTried(f *Fleet, waves []*wave) {
	proven, stands, trying := proofs{}, proofs{}, false
	for _, w := range waves {
		for _, c := range w.members {
			t := c.Rollout
			if w.proves(c) {
				proven.add(t)
			}
			if c.State == FollowApplied && t.Soaked >= w.soak() && !hasFailed(c) {
				stands.add(t)
			}
			trying = trying || c.Name == f.Canary && w.tries(c)
		}
	}
	for _, w := range waves {
		for _, c := range w.members {
			t := &c.Rollout
			t.ChangeSoaked = proven.cover(*t) || isReverted(c) || t.ChangeSoaked && (stands.cover(*t) || hadTurn(*c))
		}
	}
	if !trying {
		f.Canary = ""
	}
}

// proofs has, for each change, the last checks of the clusters that have soaked with it.
type proofs map[string][]RolloutCheck

func (p proofs) add(t RolloutStatus) { p[t.Change] = append(p[t.Change], t.Check) }

// cover reports whether a cluster has soaked with the change of another, or with what that adds to the one it has. It needs a node in each
// changed group, and one that has got each part of the change, unless the other is known to have none either.
func (p proofs) cover(t RolloutStatus) bool {
	own := t.Check
	if own.Groups == "" {
		own = t.Health
	}
	covered := func(change string) bool {
		return slices.ContainsFunc(p[change], func(soaked RolloutCheck) bool {
			return len(editsBeyond(soaked.Missed, own.Missed)) == 0 && !slices.ContainsFunc(strings.Fields(change), func(e string) bool {
				group, _, ofGroup := strings.Cut(e, ":")
				return ofGroup && !hasWord(soaked.Groups, group) && (own.Groups == "" || hasWord(own.Groups, group))
			})
		})
	}
	return covered(t.Change) || covered(changeSince(t.BegunChange, t.Change))
}

// tries reports whether the canary is still at its change. An expedited one that has failed and recovered proves nothing, and halts nothing.
func (w *wave) tries(c *FollowedCluster) bool {
	t := c.Rollout
	return (t.Begun || t.IsFix) && !t.Skipped && !w.proves(c) && (!t.Expedited || w.stage(c) != FleetDone)
}

// endOrBegin ends the fleet rollout when no cluster is left to change or to watch, and notes its beginning otherwise.
func endOrBegin(status *SourceStatus, waves []*wave, now time.Time) {
	f := &status.Fleet
	left := (f.Halt.Active() || f.Problem != "") &&
		slices.ContainsFunc(status.Clusters, func(c FollowedCluster) bool { return c.Rollout.Member() && !c.Rollout.Skipped })
	for _, w := range waves {
		left = left || slices.ContainsFunc(w.members, func(c *FollowedCluster) bool {
			return w.stage(c).holdsLaterWaves() && (!c.Rollout.Expedited || c.State != FollowApplied)
		})
	}
	if left {
		f.Since = cmp.Or(f.Since, now)
		return
	}
	f.Since, f.Canary = time.Time{}, ""
	for i := range status.Clusters {
		if c := &status.Clusters[i]; c.Rollout.Member() && !outlastsRollout(*c) {
			c.Rollout = RolloutStatus{Pause: c.Rollout.Pause}
		}
	}
}

// outlastsRollout reports whether a cluster keeps its rollout status. What was skipped stays held, a cluster whose file is away must not come back with
// a change that it has not had, and a failure stays visible.
func outlastsRollout(c FollowedCluster) bool {
	return c.Rollout.Skipped && c.State != FollowApplied || c.State == FollowMissing && !c.Rollout.Begun ||
		c.State == FollowFailed && !c.Rollout.Expedited || FleetFailure(c) != ""
}

// hold withdraws the permit of a cluster that must not use it, and holds one that waits without a permit.
func hold(f *Fleet, c *FollowedCluster) {
	t := &c.Rollout
	switch {
	case f.Stops(*c) || t.Skipped || c.State.Settled():
		t.Permit = false
	case t.Expedited && t.Member() && !t.Permit:
		permit(c)
	}
	switch permitted := f.Permits(*c); {
	case c.State == FollowWaiting && !permitted && c.RunID == "":
		c.State = FollowHeld
	case c.State == FollowHeld && permitted:
		c.State, c.Message = FollowWaiting, ""
	}
	if f.Halts(*c) && t.Pause == "" && (t.Busy || c.RunID != "") {
		t.Pause = HaltPauseDue
	}
	switch {
	case c.State != FollowHeld:
	case t.Skipped:
		t.Reason = HoldSkipped
	case f.Halts(*c):
		t.Reason = HoldHalted
	case f.Stops(*c):
		t.Reason = HoldWaves
	}
}

// takeTurns gives permits to held clusters whose turn it is, and says which clusters are checked.
func takeTurns(f *Fleet, waves []*wave) {
	// While a change is on its way to a cluster for the first time, no other cluster tries one.
	alone := f.Canary == ""
	for _, w := range waves {
		alone = alone && !slices.ContainsFunc(w.members, func(c *FollowedCluster) bool {
			return c.Rollout.Busy && c.Rollout.Begun && !c.Rollout.ChangeSoaked && !c.Rollout.Skipped && !c.Rollout.Expedited
		})
	}
	due, harmed, next := true, false, make([][]*FollowedCluster, len(waves))
	for i, w := range waves {
		next[i], due = w.inTurn(f, due), due && w.finished()
		harmed = harmed || slices.ContainsFunc(next[i], func(c *FollowedCluster) bool {
			return c.Rollout.Broken && !c.Rollout.ChangeSoaked && c.Rollout.Check.Result != CheckBusy
		})
	}
	for i, w := range waves {
		alone = w.admit(f, next[i], alone, harmed)
	}
}

// inTurn returns the held clusters of a wave whose turn it is, and says why the others wait. due says that earlier waves have finished.
func (w *wave) inTurn(f *Fleet, due bool) (next []*FollowedCluster) {
	for _, c := range w.members {
		t := &c.Rollout
		switch {
		case c.State == FollowApplied && (!t.Skipped || FleetFailure(*c) != ""):
			t.CheckDue = w.stage(c) != FleetDone || w.now.Sub(t.Check.At) >= recheckAfter
		case c.State != FollowHeld || t.Reason != "":
		case !due && c.Name != f.Canary && !t.Broken && !isReverted(c):
			t.Reason = HoldOrder
		case w.lacksApproval(c):
			t.Reason = HoldApproval
		case t.Check.Result == CheckWindow && w.now.Before(t.Check.Opens):
			t.Reason = HoldWindow
		default:
			next = append(next, c)
		}
	}
	return next
}

// admit lets some clusters of a wave begin that wait only for the canary, for room or for their own check. alone says that one
// may become the canary, and so does the result. harmed says that it has to be a harmed one.
func (w *wave) admit(f *Fleet, next []*FollowedCluster, alone, harmed bool) bool {
	// Harmed ones and those that have been changed before come first, and then those whose check is oldest, so that each is checked in time.
	first := func(c *FollowedCluster) bool { return c.Rollout.Begun && c.Rollout.Check.At.IsZero() || w.isReady(c) }
	slices.SortStableFunc(next, func(a, b *FollowedCluster) int {
		return cmp.Or(trueFirst(first(a), first(b)), trueFirst(first(a) && a.Rollout.Broken, first(b) && b.Rollout.Broken),
			trueFirst(first(a) && a.Rollout.Begun, first(b) && b.Rollout.Begun), compareChecks(w, a, b))
	})
	room, asked := w.room(), 0
	for _, c := range next {
		t, canary := &c.Rollout, c.Name == f.Canary
		switch {
		case !t.ChangeSoaked && !canary && (!alone || harmed && !t.Broken):
			t.Reason = HoldCanary
		case room <= 0 && (!canary || !t.IsFix): // paused upgrades keep their room
			t.Reason = HoldRoom
		case w.isReady(c):
			permit(c)
			if room--; !t.ChangeSoaked {
				f.Canary, alone = c.Name, false
			}
		default:
			t.Reason, t.CheckDue = reasonOf(t.Check.Result), asked < max(room, 1)+spareChecks
			asked++
		}
	}
	return alone
}

// isReady reports whether a held cluster has just been seen to be able to begin.
func (w *wave) isReady(c *FollowedCluster) bool {
	return c.Rollout.Check.Result == CheckHolds && w.now.Sub(c.Rollout.Check.At) < recheckAfter && !c.Rollout.Busy
}

// compareChecks puts the older check first. Clusters that are ready keep the order of their names.
func compareChecks(w *wave, a, b *FollowedCluster) int {
	if w.isReady(a) && w.isReady(b) {
		return 0
	}
	return a.Rollout.Check.At.Compare(b.Rollout.Check.At)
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
func reasonOf(r CheckResult) HoldReason {
	switch r {
	case CheckFails, CheckSilent, CheckRefused:
		return HoldGates
	case CheckBusy:
		return HoldBusy
	}
	return HoldChecking
}
