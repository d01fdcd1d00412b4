package gitops

import (
	"cmp"
	"slices"
	"time"
)

// NoteFleetChanges brings the rollout statuses of a source with waves up to the files that it has just read. before are its clusters before that.
// A cluster with a new spec has its RolloutStatus.Change already.
func NoteFleetChanges(status *SourceStatus, before []FollowedCluster, now time.Time) {
	was, underway := map[string]FollowedCluster{}, map[string]bool{}
	for _, c := range before {
		if hadTurn(c) {
			c.Rollout.BegunChange = c.Rollout.Change
		}
		was[c.Name] = c
		for _, e := range editsBeyond(c.Rollout.Change, "") {
			underway[e] = true
		}
	}
	several := changesSeveral(status, was)
	for i := range status.Clusters {
		c := &status.Clusters[i]
		old := was[c.Name]
		if c.Rollout.BegunChange = old.Rollout.BegunChange; c.Digest != old.Digest {
			shared := several || c.Bases != old.Bases ||
				slices.ContainsFunc(editsBeyond(c.Rollout.Change, old.Rollout.Change), func(e string) bool { return underway[e] })
			noteNewSpec(status, c, old, shared && wasCreated(*c, old), now)
			continue
		}
		if c.Rollout.Change = old.Rollout.Change; several && lacksFile(c) && wasCreated(*c, old) && (!c.Rollout.Begun || c.State == FollowMissing) {
			join(c, old, now)
			c.Rollout.Begun = false // it stays held after the end of the fleet rollout, until its file returns
		}
	}
	if h := &status.Fleet.Halt; len(h.Clusters) > 0 {
		h.Reverted = (h.Reverted || spreadsCause(*h, before)) && !spreadsCause(*h, status.Clusters)
	}
}

// changesSeveral counts a file that breaks, too: its repair would bring the change of a base to its cluster alone, and out of turn.
func changesSeveral(status *SourceStatus, was map[string]FollowedCluster) bool {
	changed := 0
	for _, c := range status.Clusters {
		if old := was[c.Name]; wasCreated(c, old) && (c.Digest != old.Digest || c.State == FollowInvalid && old.State != c.State) {
			changed++
		}
	}
	return changed > 1
}

// lacksFile reports whether it is not known what the bases make of a cluster's file.
func lacksFile(c *FollowedCluster) bool {
	return c.State == FollowInvalid || c.State == FollowMissing
}

// wasCreated reports whether there is a cluster that a file can change.
func wasCreated(c, old FollowedCluster) bool {
	return c.Digest != "" && !c.New && old.State != FollowDeleted
}

// join puts a cluster into the fleet rollout.
func join(c *FollowedCluster, old FollowedCluster, now time.Time) {
	t := &c.Rollout
	if !t.Member() {
		t.Since, t.From = now, old.Digest
	}
	t.Busy = t.Busy || c.RunID != ""
}

// noteNewSpec lets a cluster start over. shared says that the change is not one of this cluster alone.
func noteNewSpec(status *SourceStatus, c *FollowedCluster, old FollowedCluster, shared bool, now time.Time) {
	f, t := &status.Fleet, old.Rollout
	_, caused := slices.BinarySearch(f.Halt.Clusters, c.Name)
	startOver(f, c, old, caused)
	switch {
	case c.Rollout.SkippedMidway:
	case caused && f.Halt.By == "" && (f.Canary == c.Name || !canaryTriesFix(status)):
		join(c, old, now)
		c.Rollout.IsFix, f.Canary = true, c.Name
	case shared:
		join(c, old, now)
		if f.Canary == c.Name { // the commit may have changed an earlier wave, too
			f.Canary = ""
		}
	case t.Skipped && !hadTurn(old): // the edit brings the skipped change along, so it waits for its wave
	case f.Since.IsZero() && (t.Skipped || old.State != FollowMissing && FleetFailure(old) == ""): // it is left from a fleet rollout that has ended
		c.Rollout = RolloutStatus{Pause: t.Pause}
	case !t.Member():
		c.Rollout.Change = ""
	case hadTurn(old):
		permit(c)
	}
}

// canaryTriesFix reports whether a failed cluster tries a newer spec already.
func canaryTriesFix(status *SourceStatus) bool {
	f := status.Fleet
	return slices.Contains(f.Halt.Clusters, f.Canary) &&
		slices.ContainsFunc(status.Clusters, func(c FollowedCluster) bool { return c.Name == f.Canary && c.Rollout.IsFix })
}

// startOver keeps of a rollout status what does not depend on the wanted spec. caused says that the cluster has caused the halt.
func startOver(f *Fleet, c *FollowedCluster, old FollowedCluster, caused bool) {
	t, was := &c.Rollout, old.Rollout
	*t = RolloutStatus{
		Since: was.Since, From: was.From, Change: t.Change, BegunChange: was.BegunChange, GoodChange: was.GoodChange,
		Begun: was.Begun, Busy: was.Busy, Pause: was.Pause, Health: was.Health, Failing: was.Failing, Failure: was.Failure,
		DegradedAddons: was.DegradedAddons, NodeFaults: was.NodeFaults,
	}
	unwell := was.Failure != "" || hasFailed(&old)
	if n := f.Waves.WaveOf(old.Labels); n >= 0 && !unwell && (&wave{Wave: f.Waves.Waves[n], now: was.Check.At}).proves(&old) {
		t.GoodChange = was.Change
	}
	t.Reverts = t.GoodChange != "" && t.Change == t.GoodChange && takesBack(*t)
	t.Broken = was.Begun && (caused || unwell && mayFix(*t, old.State == FollowFailed || FleetFailure(old) != "")) || was.Broken && !hadTurn(old)
	t.IsFix = isReverted(c) && f.Halt.Active()
	if t.SkippedMidway = was.SkippedMidway && !takesBack(*t); isPinned(c, was) {
		t.SkippedMidway, t.BegunChange = true, t.Change
	}
	t.Skipped = t.SkippedMidway
}

// isPinned reports whether a file returns to the spec of a paused run, or to a part of it. A version cannot be lowered, so its revert is refused.
func isPinned(c *FollowedCluster, was RolloutStatus) bool {
	reverted := changeWith(editsBeyond(was.BegunChange, was.Change))
	returns := c.Digest == c.Applying || changeWith(editsBeyond(reverted, c.Rollout.Change)) != reverted
	return returns && was.Begun && was.Pause != "" && c.RunID != "" && !isReverted(c)
}

// mayFix reports whether an unhealthy cluster gets its wanted spec first. One that has not failed yet is no canary for new values.
func mayFix(t RolloutStatus, failed bool) bool {
	return takesBack(t) && (failed || t.Reverts || len(editsBeyond(t.Change, t.BegunChange)) == 0)
}

// takesBack reports whether the wanted spec of a cluster lacks an edit that the cluster has got.
func takesBack(t RolloutStatus) bool { return len(editsBeyond(t.BegunChange, t.Change)) > 0 }

// isReverted reports whether a changed cluster is to get the spec that it had before the fleet rollout, or has soaked with.
// That needs no canary.
func isReverted(c *FollowedCluster) bool {
	return c.Rollout.Begun && (c.Digest == c.Rollout.From || c.Rollout.Reverts)
}

// hadTurn reports whether a member has begun with its spec, so that an edit of it alone brings no held change along.
func hadTurn(c FollowedCluster) bool {
	return c.Rollout.Permit || c.Rollout.Begun &&
		slices.Contains([]FollowState{FollowApplying, FollowApplied, FollowFailed, FollowStopped}, c.State)
}

// permit lets a cluster begin. It counts as changed from now on, since the start of its run may never be stored.
func permit(c *FollowedCluster) {
	if c.State == FollowApplied {
		return
	}
	if c.State == FollowHeld {
		c.State, c.Message = FollowWaiting, ""
	}
	t := &c.Rollout
	t.Permit, t.Begun, t.Busy, c.Applied = true, true, true, ""
	t.Check, t.Health, t.Failing, t.Failure = RolloutCheck{}, RolloutCheck{}, 0, ""
}

// ReturnPermit holds a cluster that does not begin now, and has no run. recorded is the digest of its recorded spec. If its permit has
// come to nothing, it counts as unchanged again, and another may be the canary.
func ReturnPermit(f Fleet, c *FollowedCluster, recorded string) {
	t := &c.Rollout
	if t.Permit && recorded == t.From && c.Digest != t.From && !f.Halt.Active() {
		t.Begun, t.BegunChange, t.Failing, t.Failure = false, "", 0, ""
	}
	t.Permit, t.DigestBefore, c.State = false, "", FollowHeld
}

// GrantFleetRequest does what an operator wants from the waves of a source.
func GrantFleetRequest(status *SourceStatus, r FleetRequest, now time.Time) {
	switch h := &status.Fleet.Halt; r.Action {
	case FleetPause:
		if !h.Active() {
			h.Since = now
		}
		h.By, h.Reason, h.TryingFix = cmp.Or(r.By, "an operator"), cmp.Or(h.Reason, r.Reason), false
	case FleetResume:
		if h.Active() {
			resumeFleet(status)
		}
	case FleetApprove:
		for _, w := range wavesOf(status, now) {
			if w.Name == r.Wave && w.digest() == r.Digest {
				for _, c := range w.members {
					c.Rollout.Approved = w.Name
				}
			}
		}
	case FleetSkip, FleetExpedite:
		for i := range status.Clusters {
			if c := &status.Clusters[i]; c.Digest != "" && r.Clusters[c.Name] == c.Digest {
				c.Rollout.Skipped, c.Rollout.Expedited = r.Action == FleetSkip && c.Rollout.Member(), r.Action == FleetExpedite
			}
		}
	}
}
