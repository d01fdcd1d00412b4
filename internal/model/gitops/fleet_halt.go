package gitops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// noteHalt halts a source if failures call for it. Reverts go on; after one of them has failed, only for harmed clusters.
func noteHalt(status *SourceStatus, waves []*wave, now time.Time) {
	f := &status.Fleet
	failed, reason := haltFor(f, waves)
	if len(failed) == 0 {
		return
	}
	h := Halt{Since: now, Reason: reason, Cause: causeOf(status, failed), Reverted: f.Halt.Reverted}
	for _, c := range failed {
		h.Clusters = append(h.Clusters, c.Name)
	}
	f.Halt = h
	reverts := !slices.ContainsFunc(failed, isReverted)
	for i := range status.Clusters {
		c := &status.Clusters[i]
		c.Rollout.IsFix = isReverted(c) && (reverts || c.Rollout.Broken && c.State != FollowApplied && !slices.Contains(failed, c))
	}
}

// haltFor returns the clusters whose failures call for a halt, if any. During a halt only those that go on can cause another.
func haltFor(f *Fleet, waves []*wave) ([]*FollowedCluster, string) {
	for _, w := range waves {
		var failed []*FollowedCluster
		for _, c := range w.members {
			switch {
			case f.Halts(*c) || c.Rollout.Skipped || c.Rollout.Expedited:
			case c.Rollout.Check.Result == CheckRefused:
				return []*FollowedCluster{c}, fmt.Sprintf("a gate of %s cannot be evaluated: %s", c.Name, c.Rollout.Check.Detail)
			case !hasFailed(c):
			case c.Name == f.Canary:
				return []*FollowedCluster{c}, fmt.Sprintf("the canary %s has failed: %s", c.Name, failure(c))
			default:
				failed = append(failed, c)
			}
		}
		if len(failed) > w.FailureBudget {
			c := failed[max(slices.IndexFunc(failed, func(c *FollowedCluster) bool { return w.stage(c) == FleetFailed }), 0)]
			return failed, fmt.Sprintf("%d of wave %s failed, and its failureBudget is %d; %s: %s", len(failed), w.Name, w.FailureBudget, c.Name, failure(c))
		}
	}
	return nil, ""
}

func failure(c *FollowedCluster) string {
	if c.State == FollowFailed {
		return c.Message
	}
	return cmp.Or(c.Rollout.Failure, c.Rollout.Check.Detail, "it was unhealthy for five minutes")
}

// causeOf returns gitops.Halt.Cause: the edits, in any cluster, of the fields that the failed clusters have changed since they last soaked.
func causeOf(status *SourceStatus, failed []*FollowedCluster) string {
	standing := status.Fleet.Halt
	cause, fields, good := strings.Fields(standing.Cause), map[string]bool{}, ""
	for _, c := range failed {
		edits := editsBeyond(c.Rollout.BegunChange, c.Rollout.GoodChange)
		if len(edits) == 0 {
			edits = editsBeyond(c.Rollout.BegunChange, "")
		}
		for _, e := range edits {
			field, known := fieldOfEdit(e)
			if !known {
				return ""
			}
			fields[field] = true
		}
		cause, good = append(cause, edits...), good+" "+c.Rollout.GoodChange
	}
	if standing.Active() && standing.Cause == "" {
		return ""
	}
	for _, c := range status.Clusters {
		for _, e := range editsBeyond(c.Rollout.Change, good) {
			if field, _ := fieldOfEdit(e); fields[field] {
				cause = append(cause, e)
			}
		}
	}
	return changeWith(cause)
}

// awaitsCause reports whether a cluster would get what may have caused a halt, or the rest of it.
func awaitsCause(h Halt, c FollowedCluster) bool {
	return awaitsEnd(c) && (hasCause(h, c.Rollout) || c.Rollout.Member() && lacksFile(&c))
}

// awaitsEnd reports whether the end of a halt would let a cluster go on.
func awaitsEnd(c FollowedCluster) bool {
	return !c.Rollout.Skipped && !c.Rollout.Expedited && !c.Rollout.IsFix && c.State != FollowApplied && !isGone(&c)
}

// triesFix reports whether a failed cluster has the new values that the others would get in the fields of the cause.
func triesFix(h Halt, failed RolloutStatus, clusters []FollowedCluster) bool {
	inField := func(change, field string) string {
		return changeWith(slices.DeleteFunc(allEdits(change), func(e string) bool { return !strings.HasPrefix(e, field+"=") }))
	}
	return !slices.ContainsFunc(clusters, func(c FollowedCluster) bool {
		return awaitsEnd(c) && slices.ContainsFunc(editsBeyond(c.Rollout.Change, failed.GoodChange), func(e string) bool {
			field, _ := fieldOfEdit(e)
			return strings.Contains(h.Cause, field+"=") && inField(c.Rollout.Change, field) != inField(failed.Change, field)
		})
	})
}

func hasCause(h Halt, t RolloutStatus) bool {
	return slices.ContainsFunc(allEdits(t.Change), func(e string) bool {
		_, known := fieldOfEdit(e)
		return !known || h.Cause == "" || strings.Contains(h.Cause, e)
	})
}

// spreadsCause reports whether a cluster has not begun with what may have caused a halt, and would.
func spreadsCause(h Halt, clusters []FollowedCluster) bool {
	return slices.ContainsFunc(clusters, func(c FollowedCluster) bool { return !c.Rollout.Begun && awaitsCause(h, c) })
}

// endHalt ends a halt whose cause no cluster would get any more, once a failed cluster has soaked with a newer spec. That has the fix
// which the others would get, and may keep the cause only after a revert for them, as it must for a version.
func endHalt(status *SourceStatus, waves []*wave) {
	h := &status.Fleet.Halt
	if h.TryingFix = false; !h.Active() || slices.ContainsFunc(status.Clusters, func(c FollowedCluster) bool { return awaitsCause(*h, c) }) {
		return
	}
	for _, w := range waves {
		for _, c := range w.members {
			if !c.Rollout.IsFix || c.Rollout.Skipped || !slices.Contains(h.Clusters, c.Name) || hasCause(*h, c.Rollout) && !h.Reverted ||
				!triesFix(*h, c.Rollout, status.Clusters) {
				continue
			}
			if h.TryingFix = true; w.proves(c) {
				*h = Halt{}
				return
			}
		}
	}
}

// resumeFleet ends a halt, and gives the clusters that have failed another chance. A cluster in the middle of a change that was reverted
// for all held clusters is skipped: a version cannot be lowered, so its file keeps one that nobody wants on further nodes.
func resumeFleet(status *SourceStatus) {
	h := status.Fleet.Halt
	status.Fleet.Halt = Halt{}
	for i := range status.Clusters {
		c := &status.Clusters[i]
		t := &c.Rollout
		if t.Skipped = t.Skipped || h.Reverted && c.RunID != "" && awaitsCause(h, *c); !t.Member() || t.Skipped {
			continue
		}
		if t.Failing, t.Failure = 0, ""; t.Check.Result == CheckRefused {
			t.Check = RolloutCheck{}
		}
		if c.State == FollowFailed {
			c.State, c.Message, c.Reported, c.Failures, c.Retry = FollowWaiting, "", "", 0, time.Time{}
		}
	}
}
