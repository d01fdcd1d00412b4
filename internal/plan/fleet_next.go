package plan

import (
	"cmp"
	"slices"
	"strings"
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
	endHalt(status, waves)
	noteHalt(status, waves, now)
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
	// Releases up to 0.7.0 have stored only Mending.
	t.Mends = f.Halt.Active() && f.Halt.By == "" && (t.Mends || f.Halt.Mending && f.Canary == c.Name)
	t.Midway = t.Skipped && (t.Midway || t.Pause != "" && c.RunID != "")
	applied := c.State == cluster.FollowApplied
	reverted := t.Member() && !t.Begun && (applied || c.Digest == t.From && !lacksFile(c))
	if f.File == "" || reverted || !t.Member() && applied || c.State == cluster.FollowDeleted {
		*t = cluster.Turn{Pause: t.Pause}
	}
}

// noteTried notes the changes with which a cluster has soaked. For clusters that still wait, the proof ends when no such cluster is left:
// all have failed, or have another spec. The soak of the canary ends its part.
func noteTried(f *cluster.Fleet, waves []*wave) {
	proven, stands, trying := proofs{}, proofs{}, false
	for _, w := range waves {
		for _, c := range w.members {
			t := c.Turn
			if w.proves(c) {
				proven.add(t)
			}
			if c.State == cluster.FollowApplied && t.Soaked >= w.soak() && !hasFailed(c) {
				stands.add(t)
			}
			trying = trying || c.Name == f.Canary && w.tries(c)
		}
	}
	for _, w := range waves {
		for _, c := range w.members {
			t := &c.Turn
			t.Tried = proven.cover(*t) || isReverted(c) || t.Tried && (stands.cover(*t) || hadTurn(*c))
		}
	}
	if !trying {
		f.Canary = ""
	}
}

// proofs has, for each change, the TurnCheck.Groups of the clusters that have soaked with it.
type proofs map[string][]string

func (p proofs) add(t cluster.Turn) { p[t.Change] = append(p[t.Change], t.Check.Groups) }

// cover reports whether a cluster has soaked with the change of another, or with what that adds to the one it has. It needs a node in each
// changed group, unless the other is known to have none there either.
func (p proofs) cover(t cluster.Turn) bool {
	own := cmp.Or(t.Check.Groups, t.Health.Groups)
	covered := func(change string) bool {
		return slices.ContainsFunc(p[change], func(groups string) bool {
			return !slices.ContainsFunc(strings.Fields(change), func(e string) bool {
				group, _, ofGroup := strings.Cut(e, ":")
				return ofGroup && !hasGroup(groups, group) && (own == "" || hasGroup(own, group))
			})
		})
	}
	return covered(t.Change) || covered(changeSince(t.Has, t.Change))
}

// tries reports whether the canary is still at its change. An expedited one that has failed and recovered proves nothing, and halts nothing.
func (w *wave) tries(c *cluster.FollowedCluster) bool {
	t := c.Turn
	return (t.Begun || t.Mends) && !t.Skipped && !w.proves(c) && (!t.Expedited || w.stage(c) != FleetDone)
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
		if c := &status.Clusters[i]; c.Turn.Member() && !outlastsRollout(*c) {
			c.Turn = cluster.Turn{Pause: c.Turn.Pause}
		}
	}
}

// outlastsRollout reports whether a cluster keeps its turn. What was skipped stays held, a cluster whose file is away must not come back with
// a change that it has not had, and a failure stays visible.
func outlastsRollout(c cluster.FollowedCluster) bool {
	return c.Turn.Skipped && c.State != cluster.FollowApplied || c.State == cluster.FollowMissing && !c.Turn.Begun ||
		c.State == cluster.FollowFailed && !c.Turn.Expedited || FleetFailure(c) != ""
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
	due, harmed, next := true, false, make([][]*cluster.FollowedCluster, len(waves))
	for i, w := range waves {
		next[i], due = w.inTurn(f, due), due && w.finished()
		harmed = harmed || slices.ContainsFunc(next[i], func(c *cluster.FollowedCluster) bool {
			return c.Turn.Harmed && !c.Turn.Tried && c.Turn.Check.Result != cluster.CheckBusy
		})
	}
	for i, w := range waves {
		alone = w.admit(f, next[i], alone, harmed)
	}
}

// inTurn returns the held clusters of a wave whose turn it is, and says why the others wait. due says that earlier waves have finished.
func (w *wave) inTurn(f *cluster.Fleet, due bool) (next []*cluster.FollowedCluster) {
	for _, c := range w.members {
		t := &c.Turn
		switch {
		case c.State == cluster.FollowApplied && (!t.Skipped || FleetFailure(*c) != ""):
			t.Ask = w.stage(c) != FleetDone || w.now.Sub(t.Check.At) >= recheckAfter
		case c.State != cluster.FollowHeld || t.Reason != "":
		case !due && c.Name != f.Canary && !t.Harmed && !isReverted(c):
			t.Reason = cluster.HoldOrder
		case w.lacksApproval(c):
			t.Reason = cluster.HoldApproval
		case t.Check.Result == cluster.CheckWindow && w.now.Before(t.Check.Opens):
			t.Reason = cluster.HoldWindow
		default:
			next = append(next, c)
		}
	}
	return next
}

// admit lets some clusters of a wave begin that wait only for the canary, for room or for their own check. alone says that one
// may become the canary, and so does the result. harmed says that it has to be a harmed one.
func (w *wave) admit(f *cluster.Fleet, next []*cluster.FollowedCluster, alone, harmed bool) bool {
	// Harmed ones and those that have been changed before come first, and then those whose check is oldest, so that each is checked in time.
	first := func(c *cluster.FollowedCluster) bool { return c.Turn.Begun && c.Turn.Check.At.IsZero() || w.isReady(c) }
	slices.SortStableFunc(next, func(a, b *cluster.FollowedCluster) int {
		return cmp.Or(trueFirst(first(a), first(b)), trueFirst(first(a) && a.Turn.Harmed, first(b) && b.Turn.Harmed),
			trueFirst(first(a) && a.Turn.Begun, first(b) && b.Turn.Begun), compareChecks(w, a, b))
	})
	room, asked := w.room(), 0
	for _, c := range next {
		t, canary := &c.Turn, c.Name == f.Canary
		switch {
		case !t.Tried && !canary && (!alone || harmed && !t.Harmed):
			t.Reason = cluster.HoldCanary
		case room <= 0 && (!canary || !t.Mends): // paused upgrades keep their room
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
