package gitops

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// silentAfter is how long a gate gives no answer before people are told.
const silentAfter = 30 * time.Minute

// heldText says why a cluster is held, and what people can do about it.
func heldText(source string, f *Fleet, c *FollowedCluster) string {
	expedite, skip := remedy.FleetExpedite(source, c.Name), remedy.FleetSkip(source, c.Name)
	switch c.Rollout.Reason {
	case HoldHalted:
		return fmt.Sprintf("the fleet rollout is halted; see: %s", remedy.FleetShow(source))
	case HoldWaves:
		return fmt.Sprintf("the file of waves cannot be used; see: %s", remedy.FleetShow(source))
	case HoldSkipped:
		if c.Rollout.SkippedMidway {
			return fmt.Sprintf("it is skipped until its unfinished change is reverted or replaced; to finish that now: %s", expedite)
		}
		return fmt.Sprintf("it is skipped until its spec changes; to change it now: %s", expedite)
	case HoldOrder:
		return fmt.Sprintf("wave %s waits for earlier waves", c.Wave)
	case HoldApproval:
		return fmt.Sprintf("wave %s waits for an approval: %s", c.Wave, remedy.FleetApprove(source, c.Wave))
	case HoldCanary:
		return strings.TrimSpace("it waits for the soak of the canary " + f.Canary)
	case HoldRoom:
		return fmt.Sprintf("wave %s has reached its maxParallel", c.Wave)
	case HoldWindow:
		return fmt.Sprintf("its maintenance window opens at %s; to begin now: %s", c.Rollout.Check.Opens.UTC().Format("2006-01-02 15:04 MST"), expedite)
	case HoldGates: // the change may be what fixes it
		return fmt.Sprintf("%s; to go on without it: %s; to change it anyway: %s", c.Rollout.Check.Detail, skip, expedite)
	case HoldBusy:
		return fmt.Sprintf("%s; to go on without it: %s", c.Rollout.Check.Detail, skip)
	}
	return "it is its turn, and it is being checked"
}

// FleetNotice is a notice about the waves of a source. A fleet has one for each failed cluster, and of other types one at most, since its
// clusters often share their receivers. Those of Cluster get it; it is empty if only the source's webhook does.
type FleetNotice struct {
	cluster.Notice
	Cluster string
}

// FleetNotices returns what people should know about the waves of a source.
func FleetNotices(source string, status SourceStatus, now time.Time) []FleetNotice {
	var out []FleetNotice
	f := status.Fleet
	if f.Halt.Active() {
		out = append(out, haltNotice(source, f.Halt))
	}
	if f.Problem != "" && status.Head != "" { // otherwise it has not been read yet
		out = append(out, FleetNotice{Notice: cluster.Notice{
			ID: cluster.Digest([]byte(f.Problem)), Type: cluster.NoticeFleetWaves, What: fmt.Sprintf("source %s cannot use its waves: %s", source, f.Problem),
			Impact: "All changes are held until a commit corrects the file.",
		}})
	}
	var silent []*FollowedCluster
	for _, w := range wavesOf(&status, now) {
		if i := slices.IndexFunc(w.members, func(c *FollowedCluster) bool { return c.Rollout.Reason == HoldApproval }); i >= 0 &&
			!slices.ContainsFunc(out, func(n FleetNotice) bool { return n.Type == cluster.NoticeApproval }) {
			out = append(out, FleetNotice{Cluster: w.members[i].Name, Notice: cluster.Notice{
				ID: w.digest(), Type: cluster.NoticeApproval, What: fmt.Sprintf("wave %s of source %s waits for an approval", w.Name, source),
				Do: remedy.FleetApprove(source, w.Name),
			}})
		}
		for _, c := range w.members {
			if FleetFailure(*c) != "" && c.State != FollowApplying { // a blocked run has its own
				out = append(out, failureNotice(source, c))
			}
			if check := c.Rollout.Check; !c.Rollout.Skipped && check.Result == CheckSilent && check.At.Sub(check.Since) >= silentAfter {
				silent = append(silent, c)
			}
		}
	}
	if len(silent) > 0 {
		c := silent[0]
		out = append(out, FleetNotice{Cluster: c.Name, Notice: cluster.Notice{
			ID: "silent", Type: cluster.NoticeFleetSilent, Since: c.Rollout.Check.Since,
			What:   fmt.Sprintf("a gate of source %s has given no answer about %s for half an hour: %s", source, c.Name, c.Rollout.Check.Detail),
			Impact: "Clusters without an answer neither begin nor soak, so later waves wait.", Do: remedy.FleetShow(source),
		}})
	}
	return out
}

func failureNotice(source string, c *FollowedCluster) FleetNotice {
	return FleetNotice{Cluster: c.Name, Notice: cluster.Notice{
		ID: "failed", Type: cluster.NoticeFleetFailed,
		What:   fmt.Sprintf("%s has failed in wave %s of source %s: %s", c.Name, c.Wave, source, c.Rollout.Failure),
		Impact: "Within the wave's failureBudget, the rollout continues. If the change is the cause, revert or fix it in Git.", Do: remedy.FleetShow(source),
	}}
}

// Replaces reports whether the notice takes the place of an earlier one.
func (n FleetNotice) Replaces(told SentNotice) bool {
	return n.Type == told.Type && (n.Type != cluster.NoticeFleetFailed || n.Cluster == told.Cluster)
}

func haltNotice(source string, h Halt) FleetNotice {
	out := FleetNotice{Notice: cluster.Notice{
		ID: h.Since.UTC().Format(time.RFC3339Nano), Type: cluster.NoticeFleetHalted, Since: h.Since, Do: remedy.FleetResume(source),
		What:   strings.TrimSuffix(fmt.Sprintf("the fleet rollout of source %s is paused by %s: %s", source, h.By, h.Reason), ": "),
		Impact: "No change begins, and running upgrades are paused.",
	}}
	if len(h.Clusters) > 0 {
		out.Cluster, out.What = h.Clusters[0], fmt.Sprintf("the fleet rollout of source %s is halted, since %s", source, h.Reason)
		out.Impact += fmt.Sprintf(" Revert or correct the change for all clusters, and %s gets that first. To leave it out instead, run %s before you resume. "+
			"If a gate is wrong, correct it and resume.",
			out.Cluster, remedy.FleetSkip(source, out.Cluster))
	}
	return out
}

// Update gives the notice to the receivers of its cluster, in place of an earlier one of its type.
func (n FleetNotice) Update(source string, now time.Time) plan.NoticesUpdate {
	out := EndOfFleetNotice(source, SentNotice{Type: n.Type, Cluster: n.Cluster}, now)
	out.Notices = []cluster.Notice{n.Notice}
	return out
}

// EndOfFleetNotice tells the receivers of a notice that it is over.
func EndOfFleetNotice(source string, n SentNotice, now time.Time) plan.NoticesUpdate {
	return plan.NoticesUpdate{Cluster: n.Cluster, Subject: cluster.GitSourceID(source) + "/" + string(n.Type), At: now.UTC()}
}
