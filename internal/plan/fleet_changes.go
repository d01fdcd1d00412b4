package plan

import (
	"cmp"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
)

// NoteFleetChanges brings the turns of a source with waves up to the files that it has just read. before are its clusters before that.
func NoteFleetChanges(status *cluster.SourceStatus, before []cluster.FollowedCluster, now time.Time) {
	was := map[string]cluster.FollowedCluster{}
	for _, c := range before {
		was[c.Name] = c
	}
	// A file that breaks counts, too: its repair would bring the change of a base to its cluster alone, and out of turn.
	changed := 0
	for _, c := range status.Clusters {
		if old := was[c.Name]; wasCreated(c, old) && (c.Digest != old.Digest || c.State == cluster.FollowInvalid && old.State != c.State) {
			changed++
		}
	}
	together := changed > 1
	for i := range status.Clusters {
		c := &status.Clusters[i]
		switch old := was[c.Name]; {
		case c.Digest != old.Digest:
			noteNewSpec(status, c, old, together && wasCreated(*c, old), now)
		case together && lacksFile(c) && wasCreated(*c, old) && (!c.Turn.Begun || c.State == cluster.FollowMissing):
			join(c, old, status.Commit.ID, now)
			c.Turn.Begun = false // it stays held after the end of the fleet rollout, until its file returns
		}
	}
}

// lacksFile reports whether it is not known what the bases make of a cluster's file.
func lacksFile(c *cluster.FollowedCluster) bool {
	return c.State == cluster.FollowInvalid || c.State == cluster.FollowMissing
}

// wasCreated reports whether there is a cluster that a file can change.
func wasCreated(c, old cluster.FollowedCluster) bool {
	return c.Digest != "" && !c.New && old.State != cluster.FollowDeleted
}

// join puts a cluster into the fleet rollout, for a commit that changes several.
func join(c *cluster.FollowedCluster, old cluster.FollowedCluster, commit string, now time.Time) {
	t := &c.Turn
	switch {
	case !t.Member():
		t.Since, t.From = now, old.Digest
	case !t.Tried: // only a cluster with both changes proves them
		commit = cluster.Digest([]byte(t.Change + commit))
	}
	t.Change, t.Tried, t.Busy = commit, false, t.Busy || c.RunID != ""
}

// noteNewSpec lets a cluster start over. together says that others change with it.
func noteNewSpec(status *cluster.SourceStatus, c *cluster.FollowedCluster, old cluster.FollowedCluster, together bool, now time.Time) {
	f, t := &status.Fleet, old.Turn
	c.Turn = cluster.Turn{Since: t.Since, From: t.From, Change: t.Change, Tried: t.Tried, Begun: t.Begun, Busy: t.Busy, Pause: t.Pause}
	c.Turn.Harmed = t.Begun && hasFailed(&old) || t.Harmed && !hadTurn(old)
	_, caused := slices.BinarySearch(f.Halt.Clusters, c.Name)
	switch {
	case caused && f.Halt.By == "" && (!f.Halt.Mending || f.Canary == c.Name):
		join(c, old, status.Commit.ID, now)
		f.Halt.Mending, f.Canary = true, c.Name
	case together:
		join(c, old, status.Commit.ID, now)
		if f.Canary == c.Name { // the commit may have changed an earlier wave, too
			f.Canary = ""
		}
	case f.Since.IsZero() && (t.Skipped || old.State != cluster.FollowMissing): // it was skipped by a fleet rollout that has ended
		c.Turn = cluster.Turn{Pause: t.Pause}
	case t.Member() && hadTurn(old):
		permit(c)
	}
}

// hadTurn reports whether a member has begun with its spec, so that an edit of it alone brings no held change along.
func hadTurn(c cluster.FollowedCluster) bool {
	return c.Turn.Permit || c.Turn.Begun &&
		slices.Contains([]cluster.FollowState{cluster.FollowApplying, cluster.FollowApplied, cluster.FollowFailed, cluster.FollowStopped}, c.State)
}

// permit lets a cluster begin. It counts as changed from now on, since the start of its run may never be stored.
func permit(c *cluster.FollowedCluster) {
	if c.State == cluster.FollowApplied {
		return
	}
	if c.State == cluster.FollowHeld {
		c.State, c.Message = cluster.FollowWaiting, ""
	}
	t := &c.Turn
	t.Permit, t.Begun, t.Busy, t.Check, t.Failing, c.Applied = true, true, true, cluster.TurnCheck{}, 0, ""
}

// ReturnPermit holds a cluster that does not begin now, and has no run. recorded is the digest of its recorded spec. If its permit has
// come to nothing, it counts as unchanged again, and another may be the canary.
func ReturnPermit(f cluster.Fleet, c *cluster.FollowedCluster, recorded string) {
	t := &c.Turn
	if t.Permit && recorded == t.From && c.Digest != t.From && !f.Halt.Active() {
		t.Begun = false
	}
	t.Permit, t.Failing, t.Had, c.State = false, 0, "", cluster.FollowHeld
}

// GrantFleetRequest does what an operator wants from the waves of a source.
func GrantFleetRequest(status *cluster.SourceStatus, r cluster.FleetRequest, now time.Time) {
	switch h := &status.Fleet.Halt; r.Action {
	case cluster.FleetPause:
		if !h.Active() {
			h.Since = now
		}
		h.By, h.Reason, h.Mending = cmp.Or(r.By, "an operator"), cmp.Or(h.Reason, r.Reason), false
	case cluster.FleetResume:
		if h.Active() {
			resumeFleet(status)
		}
	case cluster.FleetApprove:
		for _, w := range wavesOf(status, now) {
			if w.Name == r.Wave && w.digest() == r.Digest {
				for _, c := range w.members {
					c.Turn.Approved = w.Name
				}
			}
		}
	case cluster.FleetSkip, cluster.FleetExpedite:
		for i := range status.Clusters {
			if c := &status.Clusters[i]; c.Digest != "" && r.Clusters[c.Name] == c.Digest {
				c.Turn.Skipped, c.Turn.Expedited = r.Action == cluster.FleetSkip && c.Turn.Member(), r.Action == cluster.FleetExpedite
			}
		}
	}
}

// resumeFleet ends a halt, and gives the clusters that have failed another chance.
func resumeFleet(status *cluster.SourceStatus) {
	status.Fleet.Halt = cluster.Halt{}
	for i := range status.Clusters {
		c := &status.Clusters[i]
		if !c.Turn.Member() || c.Turn.Skipped {
			continue
		}
		if c.Turn.Failing = 0; c.Turn.Check.Result == cluster.CheckRefused {
			c.Turn.Check = cluster.TurnCheck{}
		}
		if c.State == cluster.FollowFailed {
			c.State, c.Message, c.Reported, c.Failures, c.Retry = cluster.FollowWaiting, "", "", 0, time.Time{}
		}
	}
}
