package gitops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
)

// Syncs is what Temporal knows of the schedule of a source. With the zero value, nothing is known against it.
type Syncs struct {
	Paused bool
	// Unknown says why it may not run.
	Unknown string
}

// Conditions returns those of a source, with one for each thing that is wrong.
func Conditions(src GitSource, s SourceStatus, syncs Syncs, now time.Time) health.Conditions {
	out := slices.Concat(SyncConditions(src, s, syncs), WaveConditions(src, s, now))
	for _, c := range s.Clusters {
		out = append(out, FileConditions(src, c)...)
	}
	if src.Waves != "" {
		out = out.OrTrue(health.WavesProceeding)
	}
	return out.OrTrue(health.RepositoryReadable, health.CommitAccepted, health.SyncsRunning, health.FilesApplied)
}

// SyncConditions say why a source does not follow its branch, the gravest first.
func SyncConditions(src GitSource, s SourceStatus, syncs Syncs) (out health.Conditions) {
	if s.Unreachable != "" {
		c := health.RepositoryUnreachable.Condition("", fmt.Sprintf("since %s: %s", s.Since.Local().Format(time.DateTime), s.Unreachable), "")
		c.Since = s.Since
		out = append(out, c)
	}
	if s.Refused != "" {
		c := health.CommitRefused.Condition("", s.Refused, "")
		if s.Rewritten {
			c.Remedy = "if that commit is correct, accept it with: " + remedy.AcceptCommit(src.Name, s.Head)
		}
		out = append(out, c)
	}
	if syncs.Paused {
		out = append(out, health.SourcePaused.Condition("", "paused", "resume it with: "+remedy.ResumeSource(src.Name)))
	} else if syncs.Unknown != "" {
		out = append(out, health.SyncsMissing.Condition("", syncs.Unknown, ""))
	}
	return out
}

// WaveConditions say what the waves of a source need from an operator. That of a wave has its name as the key.
func WaveConditions(src GitSource, s SourceStatus, now time.Time) (out health.Conditions) {
	switch {
	case src.Waves == "":
		return nil
	case s.Fleet.Problem != "":
		out = append(out, health.WavesInvalid.Condition("", "no change starts until the file of waves can be used: "+s.Fleet.Problem, ""))
	case s.Fleet.File != src.Waves:
		out = append(out, health.WavesInvalid.Condition("", "no worker has read the file of waves yet", ""))
	}
	if s.Fleet.Halt.Active() {
		out = append(out, HaltCondition(src.Name, s.Fleet))
	}
	for _, w := range SummariseWaves(s, now) {
		if failed := w.names(s, func(c FollowedCluster, _ FleetStage) bool {
			return FleetFailure(c) != "" && !slices.Contains(s.Fleet.Halt.Clusters, c.Name)
		}); len(failed) > 0 {
			out = append(out, health.WaveHasFailures.Condition(w.Name, phrase.Clusters(failed)+" failed in wave "+w.Name, AfterFailure(src.Name)))
		}
		if w.State == WaveWaiting {
			continue
		}
		if w.NeedsApproval && w.State != WaveHalted {
			out = append(out, health.WaveNeedsApproval.Condition(w.Name, "wave "+w.Name+" waits for an approval",
				"approve these specs with: "+remedy.FleetApproveDigest(src.Name, w.Name, phrase.Short(w.Digest))))
		}
		if names := w.Stalling(s); len(names) > 0 {
			out = append(out, health.WaveStalled.Condition(w.Name, "wave "+w.Name+" cannot finish because of "+phrase.Clusters(names),
				"fix that, or leave a cluster out with: "+remedy.FleetSkip(src.Name, names[0])))
		}
	}
	return out
}

// Stalling names the clusters that keep the wave from finishing until somebody acts. One that fails after its change halts the source instead.
func (w WaveSummary) Stalling(s SourceStatus) []string {
	return w.names(s, func(c FollowedCluster, stage FleetStage) bool {
		return stage == FleetStuck || c.Rollout.Reason == HoldGates || stage == FleetSoaking && c.Rollout.Check.Result == CheckSilent
	})
}

func (w WaveSummary) names(s SourceStatus, wanted func(FollowedCluster, FleetStage) bool) (out []string) {
	stages := map[string]FleetStage{}
	for _, member := range w.Clusters {
		stages[member.Name] = member.Stage
	}
	for _, c := range s.Clusters {
		if stage, isMember := stages[c.Name]; isMember && wanted(c, stage) {
			out = append(out, c.Name)
		}
	}
	return out
}

// AfterFailure is the remedy for a cluster that has failed in its wave.
func AfterFailure(source string) remedy.Remedy {
	return "if the change is the cause, revert or fix it in Git; see: " + remedy.FleetShow(source)
}

// HaltCondition says why the waves of a source are halted, and how they go on.
func HaltCondition(source string, f Fleet) health.Condition {
	h, resume := f.Halt, remedy.FleetResume(source)
	c := health.WavesHalted.Condition("", fmt.Sprintf("source %s is halted since %s", source, h.Since.Local().Format("2006-01-02 15:04")), "")
	switch c.Since = h.Since; {
	case h.By != "": // as for a pause
		c.Message += strings.TrimSuffix(" by "+h.By+" ("+h.Reason+")", " ()")
	case h.Reason != "":
		c.Message += ": " + h.Reason
	}
	switch {
	case h.By != "" || len(h.Clusters) == 0:
		c.Remedy = "continue with: " + resume
	case h.TryingFix:
		mended := remedy.Remedy(cmp.Or(f.Canary, h.Clusters[0]))
		c.Remedy = "a newer commit has changed cluster " + mended + ", whose soak ends the halt; to continue without waiting: " + resume
	default:
		c.Remedy = "revert or fix the change in Git, in all its fields and for all clusters; or, if what is left is harmless, continue with: " + resume
	}
	return c
}

// FileConditions say why commits do not reach the cluster of a file, which is their key.
func FileConditions(src GitSource, c FollowedCluster) (out health.Conditions) {
	what, paused := strings.Join(phrase.NonEmpty(c.File+" is not applied ("+string(c.State)+")", c.Message), ": "), src.Pauses(c.Name)
	_, object := cluster.Owner{Source: src.Name}.Object()
	var do remedy.Remedy
	if !object && !paused { // the status of an object says how it goes on, and a pause comes first
		do = Continue(src.Name, c, false)
	}
	switch c.State {
	case FollowWaiting, FollowHeld, FollowApplying, FollowApplied, FollowDeleted:
	case FollowMissing:
		out = append(out, health.FileMissing.Condition(c.File, c.File+" is gone, so no commit changes the cluster",
			"put the file back, or delete the cluster: "+remedy.Delete(c.Name)))
	case FollowInvalid:
		if c.UID != "" {
			what = "the cluster keeps its last spec until " + c.File + " is corrected: " + c.Message
		}
		out = append(out, health.FileInvalid.Condition(c.File, what, ""))
	case FollowRefused:
		out = append(out, health.FileRefused.Condition(c.File, what, ""))
	case FollowApproval:
		if !object {
			what = "commit " + GitCommit{ID: c.Commit}.Short() + " deletes " + strings.Join(c.Removes, ", ") + ", and waits for an approval"
		}
		out = append(out, health.FileNeedsApproval.Condition(c.File, what, do))
	case FollowFailed:
		out = append(out, health.ChangeFailed.Condition(c.File, what, do))
	case FollowStopped:
		out = append(out, health.ChangeStopped.Condition(c.File, what, do))
	}
	if paused {
		out = append(out, health.ClusterPaused.Condition(c.File, "its sync is paused", "resume it with: "+remedy.ResumeSourceCluster(src.Name, c.Name)))
	}
	return out
}

// Continue says how a change of a followed cluster goes on that has ended early; empty if its source has no say in that. Specs that people
// apply themselves would be undone by the next commit.
func Continue(source string, c FollowedCluster, paused bool) remedy.Remedy {
	switch _, object := (cluster.Owner{Source: source}).Object(); {
	case paused || c.State == FollowStopped || c.State == FollowFailed:
		return remedy.Remedy("correct or revert "+c.File+" in Git, or continue with the same commit: ") + remedy.ResumeSourceCluster(source, c.Name)
	case c.State == FollowApproval && c.Commit != "" && !object: // an annotation approves that of an object
		return remedy.Remedy("revert "+c.File+" in Git, or approve what it deletes: ") + remedy.ApproveCommit(c.Name, GitCommit{ID: c.Commit}.Short())
	case c.State != FollowApplied && c.State != FollowMissing && c.State != FollowDeleted:
		return "it goes on from Git; see what its source waits for: " + remedy.ShowSource(source)
	}
	return ""
}
