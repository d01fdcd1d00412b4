package gitops

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
)

// NoteCheck notes in a cluster of a fleet what a check has found. The time between two that pass counts as soak. One that fails restarts the
// soak, and after its end only if the cluster has failed.
func NoteCheck(f Fleet, c *FollowedCluster, check RolloutCheck) {
	t, last := &c.Rollout, c.Rollout.Check
	t.Check, t.CheckDue = inARow(last, check), false
	n := f.Waves.WaveOf(c.Labels)
	if n < 0 || c.State == FollowHeld {
		return
	}
	failed, soaked := failedLongEnough(*t), t.Soaked
	addFailure(t, last, check)
	soak := (&wave{Wave: f.Waves.Waves[n]}).soak()
	switch {
	case failedLongEnough(*t) && !failed, check.Result == CheckFails && (failed || t.Soaked < soak):
		t.Soaked = 0
	case check.Result == CheckHolds && last.Result == CheckHolds:
		if t.Soaked = max(t.Soaked, min(t.Soaked+watched(last, check), soak)); t.Soaked >= soak {
			t.Failure = ""
		}
	}
	switch {
	case t.Soaked == 0 || last.Groups == "":
	case soaked >= soak:
		t.Check.Groups, t.Check.Missed = last.Groups, last.Missed
	default:
		t.Check.Groups = strings.Join(slices.DeleteFunc(strings.Fields(last.Groups), func(g string) bool { return !hasWord(t.Check.Groups, g) }), " ")
		t.Check.Missed = changeWith(strings.Fields(last.Missed + " " + t.Check.Missed))
	}
}

// JudgeAddons lets the check of a changed cluster fail for an addon that is worse than before. One that is not known counts as no answer.
func JudgeAddons(t *RolloutStatus, check *RolloutCheck, worse health.Conditions) {
	for _, c := range worse {
		if c.Status == health.False {
			t.DegradedAddons = changeWith(append(strings.Fields(t.DegradedAddons), c.Key))
		}
		check.worsen(c.Status != health.False, "addon "+c.Key+": "+c.AddonProblem())
	}
}

// JudgeNodes notes the faults of a cluster's nodes before its change, and afterwards lets its check fail for others.
func JudgeNodes(t *RolloutStatus, check *RolloutCheck, faults []cluster.NodeFault) {
	switch {
	case t.Begun:
		for _, f := range health.NewFaults(strings.Fields(t.NodeFaults), faults) {
			check.worsen(f.Unknown, f.Message)
		}
	case check.Result == CheckHolds:
		var ids []string
		for _, f := range faults {
			ids = append(ids, f.ID)
		}
		t.NodeFaults = strings.Join(ids, " ")
	}
}

// worsen lets a check fail, or have no answer, unless its result is as bad already.
func (c *RolloutCheck) worsen(unknown bool, detail string) {
	switch {
	case unknown && c.Result == CheckHolds:
		c.Result, c.Detail = CheckSilent, detail
	case !unknown && (c.Result == CheckHolds || c.Result == CheckSilent):
		c.Result, c.Detail = CheckFails, detail
	}
}

func hasWord(words, word string) bool { return slices.Contains(strings.Fields(words), word) }

// HealthDue reports whether the gates of a held cluster are to be asked, since it has an earlier spec of the same fleet rollout.
func HealthDue(c FollowedCluster, now time.Time) bool {
	t := c.Rollout
	return c.State == FollowHeld && t.Begun && !t.Skipped && (t.Failure != "" || now.Sub(t.Health.At) >= recheckAfter)
}

// NoteHealth notes the answer for HealthDue.
func NoteHealth(c *FollowedCluster, check RolloutCheck) {
	t := &c.Rollout
	addFailure(t, t.Health, check)
	if t.Health = inARow(t.Health, check); check.Result == CheckHolds && check.At.Sub(t.Health.Since) >= recheckAfter {
		t.Failure = ""
	}
	t.Broken = t.Broken || check.Result == CheckFails && mayFix(*t, failedLongEnough(*t))
}

func inARow(last, check RolloutCheck) RolloutCheck {
	if check.Since = check.At; check.Result == last.Result {
		check.Since = last.Since
	}
	if check.Groups == "" {
		check.Groups, check.Missed = last.Groups, last.Missed
	}
	return check
}

func watched(last, check RolloutCheck) cluster.Duration {
	return cluster.Duration(min(max(check.At.Sub(last.At), 0), watchSpan))
}

// addFailure counts the time after each check that has failed.
func addFailure(t *RolloutStatus, last, check RolloutCheck) {
	if last.Result == CheckFails {
		t.Failing += watched(last, check)
	}
	if check.Result == CheckFails {
		t.Failure = cmp.Or(check.Detail, "a gate fails")
	}
}

func failedLongEnough(t RolloutStatus) bool { return time.Duration(t.Failing) >= failsAfter }

// hasFailed reports whether a cluster counts against the budget of its wave. It does after a recovery, too, but not while it waits for a fix.
func hasFailed(c *FollowedCluster) bool {
	return c.State == FollowFailed || failedLongEnough(c.Rollout) && (!c.Rollout.Broken || hadTurn(*c))
}

// FleetFailure says why a cluster has failed in a fleet rollout, by its gates or a blocked run. It is empty once the cluster has recovered.
func FleetFailure(c FollowedCluster) string {
	if !failedLongEnough(c.Rollout) || isGone(&c) {
		return ""
	}
	return c.Rollout.Failure
}

// FailsCommit reports whether a cluster has failed with the spec that its file has now, also if it has recovered since.
func FailsCommit(c FollowedCluster) bool { return hasFailed(&c) && hadTurn(c) }
