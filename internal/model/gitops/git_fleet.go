package gitops

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Fleet is what a source with waves knows about its clusters as a whole. It is empty for other sources.
type Fleet struct {
	// File is the GitSource.Waves that Waves and Problem are about.
	File string `json:"file,omitempty"`
	// Waves are those of the last valid file, with their defaults; empty if there never was one.
	Waves Waves `json:"waves,omitzero"`
	// Problem says that the file is missing, wrong or not read yet. Only expedited clusters begin then.
	Problem string `json:"problem,omitempty"`
	// Since is when the fleet rollout began; zero while there is none.
	Since time.Time `json:"since,omitzero"`
	// Canary is the cluster that has begun a change alone, until it has soaked or is skipped.
	Canary string `json:"canary,omitempty"`
	// Halt may also stand while there is no fleet rollout.
	Halt Halt `json:"halt,omitzero"`
	// Granted are the keys of the last requests, so that one is granted once although its deletion has failed.
	Granted []string `json:"granted,omitempty"`
	// Posted are the standing notices that the webhook got, and Published those that were given to the receivers of clusters.
	Posted    []SentNotice `json:"posted,omitempty"`
	Published []SentNotice `json:"published,omitempty"`
}

// SentNotice identifies a notice about a fleet. Cluster is the one whose receivers get it, if there is one.
type SentNotice struct {
	Type    cluster.NoticeType `json:"type"`
	ID      string             `json:"id"`
	Cluster string             `json:"cluster,omitempty"`
}

// Halt says why a source begins nothing, and has paused its running upgrades.
type Halt struct {
	// Since identifies it; zero while there is none.
	Since  time.Time `json:"since,omitzero"`
	Reason string    `json:"reason,omitempty"`
	// Clusters have caused it by their failures, and are sorted.
	Clusters []string `json:"clusters,omitempty"`
	// By is the person who has asked for it, also if it stood already. Only a request ends it then.
	By string `json:"by,omitempty"`
	// Cause has the edits that may have caused it, in the form of RolloutStatus.Change. If it is empty, any edit may have.
	Cause string `json:"cause,omitempty"`
	// Reverted says that a commit has taken Cause from all clusters that had not begun.
	Reverted bool `json:"reverted,omitempty"`
	// TryingFix says that no cluster would get Cause any more, and that one of Clusters has a newer spec, whose soak ends the halt.
	TryingFix bool `json:"mending,omitempty"`
}

// Active reports whether there is a halt.
func (h Halt) Active() bool { return !h.Since.IsZero() }

// Halts reports whether the halt is for a cluster.
func (f Fleet) Halts(c FollowedCluster) bool {
	return f.Halt.Active() && !c.Rollout.Expedited && !c.Rollout.IsFix
}

// Pauses reports whether the pause of a halt stands for a cluster. The change of a skipped one stays paused after the halt.
func (f Fleet) Pauses(c FollowedCluster) bool {
	return f.Halts(c) || c.Rollout.Skipped && c.Rollout.Pause != "" && c.RunID != ""
}

// Stops reports whether a cluster must not begin, in its turn or not.
func (f Fleet) Stops(c FollowedCluster) bool {
	return f.Halts(c) || f.Problem != "" && !c.Rollout.Expedited
}

// Permits reports whether the source may begin a run for a cluster. It always may without waves.
func (f Fleet) Permits(c FollowedCluster) bool {
	return !f.Stops(c) && (!c.Rollout.Member() || c.Rollout.Permit)
}

// WaveOf returns the index of the wave of a cluster with these labels; -1 if there are no waves.
func (w Waves) WaveOf(labels map[string]string) int {
	return slices.IndexFunc(w.Waves, func(wave Wave) bool { return hasLabels(labels, wave.Labels) })
}

// RolloutStatus is the state of one cluster in a fleet rollout, which takes a change to the clusters of a source in waves.
type RolloutStatus struct {
	// Since is when it joined a fleet rollout, so a held cluster waits since then. It is zero for one that is in none, which
	// only a halt or a problem of the waves holds. A skipped cluster keeps it after the end of the rollout.
	Since time.Time `json:"since,omitzero"`
	// Reason says why it is FollowHeld; empty in other states.
	Reason HoldReason `json:"reason,omitempty"`
	// From is the digest of its spec before it joined.
	From string `json:"from,omitempty"`
	// DigestBefore is the digest in its record before the first run for this spec.
	DigestBefore string `json:"had,omitempty"`
	// Change identifies the edits from the spec From to the wanted one, see gitops.ChangeOf. ChangeSoaked says that a cluster has soaked with exactly these.
	Change       string `json:"change,omitempty"`
	ChangeSoaked bool   `json:"tried,omitempty"`
	// BegunChange is the last Change with which it has begun, and GoodChange the last earlier one with which it has soaked.
	BegunChange string `json:"has,omitempty"`
	GoodChange  string `json:"good,omitempty"`
	// Reverts says that the wanted spec takes it back to GoodChange.
	Reverts bool `json:"reverts,omitempty"`
	// Broken says that it fails with BegunChange, and that the wanted spec may fix that. So it does not wait for earlier waves.
	Broken bool `json:"harmed,omitempty"`
	// IsFix says that it goes on during the halt: its spec is a revert, or may fix the failure.
	IsFix bool `json:"mends,omitempty"`
	// Approved is the wave for which an operator has approved this spec.
	Approved string `json:"approved,omitempty"`
	// Skipped says that an operator has left it out, and Expedited that one lets it begin whatever else holds it.
	Skipped   bool `json:"skipped,omitempty"`
	Expedited bool `json:"released,omitempty"`
	// SkippedMidway says that it was skipped in the middle of a change. It stays skipped with any spec that would finish that.
	SkippedMidway bool `json:"midway,omitempty"`
	// Permit says that a run may begin. It is stored before that, and so are Begun, which says that it has had one since it joined,
	// and Busy, which takes room in its wave until no operation is seen to run.
	Permit bool `json:"permit,omitempty"`
	Begun  bool `json:"begun,omitempty"`
	Busy   bool `json:"busy,omitempty"`
	// CheckDue says that this run of the source checks it, and Check is the last answer.
	CheckDue bool         `json:"ask,omitempty"`
	Check    RolloutCheck `json:"check,omitzero"`
	// Health is the last answer of its gates while it is held, and still has an earlier spec of the fleet rollout.
	Health RolloutCheck `json:"health,omitzero"`
	// Soaked is the watched time in which it has had its spec, since a gate last failed. It stops at the soak of its wave.
	Soaked cluster.Duration `json:"soaked,omitempty"`
	// Failing adds up the watched times in which its run was blocked, or a gate failed after the change. Failure is the last cause, until
	// the cluster has recovered.
	Failing cluster.Duration `json:"failing,omitempty"`
	Failure string           `json:"failure,omitempty"`
	// DegradedAddons names those that a check has found worse than before, with spaces between them. They have to be healthy with
	// any later spec, too, although they are unhealthy before it.
	DegradedAddons string `json:"degradedAddons,omitempty"`
	// NodeFaults has the id of each fault that its nodes had at the last check before it has begun, with spaces between them.
	NodeFaults string `json:"nodeFaults,omitempty"`
	// Pause says how far the halt is with pausing its upgrade.
	Pause HaltPause `json:"pause,omitempty"`
}

// Member reports whether the cluster has joined a fleet rollout.
func (t RolloutStatus) Member() bool { return !t.Since.IsZero() }

// HoldReason says why a cluster is held.
type HoldReason string

// Reasons of held clusters.
const (
	HoldHalted   HoldReason = "halted"
	HoldWaves    HoldReason = "waves" // Fleet.Problem
	HoldSkipped  HoldReason = "skipped"
	HoldOrder    HoldReason = "order"    // an earlier wave has not soaked
	HoldApproval HoldReason = "approval" // of its wave
	HoldCanary   HoldReason = "canary"   // no cluster has soaked with the change yet
	HoldRoom     HoldReason = "room"     // maxParallel
	HoldChecking HoldReason = "checking" // it is its turn, and it has not been checked yet
	HoldWindow   HoldReason = "window"
	HoldGates    HoldReason = "gates" // they fail or give no answer, before the change
	HoldBusy     HoldReason = "busy"  // CheckBusy
)

// RolloutCheck is what a source saw when it looked whether a cluster may begin, or how it is after that.
type RolloutCheck struct {
	At     time.Time   `json:"at"`
	Result CheckResult `json:"result"`
	// Since is the first of the checks in a row that had this result.
	Since time.Time `json:"since"`
	// Detail explains any result but CheckHolds.
	Detail string `json:"detail,omitempty"`
	// Opens is when the next window opens, for CheckWindow.
	Opens time.Time `json:"opens,omitzero"`
	// Groups names those that have a node, with spaces between them; empty if that is not known. After a change they are those that
	// had one throughout the soak.
	Groups string `json:"groups,omitempty"`
	// Missed has a digest of each part of its change that reaches none of its nodes, or did not at some time of the soak; see MissedParts.
	// It is known if Groups is.
	Missed string `json:"missed,omitempty"`
}

// CheckResult is the result of a RolloutCheck.
type CheckResult string

// Results of checks.
const (
	CheckHolds   CheckResult = "holds"
	CheckFails   CheckResult = "fails"   // a gate fails, or the run is blocked
	CheckSilent  CheckResult = "silent"  // a gate gives no answer
	CheckRefused CheckResult = "refused" // a gate cannot be evaluated
	CheckWindow  CheckResult = "window"  // no maintenance window is open
	CheckBusy    CheckResult = "busy"    // the gates were not asked, since the cluster is paused or something else changes it
)

// HaltPause says how far a halt is with pausing a cluster. It is empty when nothing is left of its pause.
type HaltPause string

// Steps of the pause of a halt.
const (
	HaltPauseDue  HaltPause = "due"
	HaltPauseMade HaltPause = "made" // or there was nothing to pause; a person who resumes the cluster is not overruled
)

// FleetAction is what a FleetRequest asks for.
type FleetAction string

// Actions of requests.
const (
	// FleetPause halts the source until FleetResume.
	FleetPause FleetAction = "pause"
	// FleetResume ends any halt and its pauses, and tries failed clusters again. Those that go on failing cause another halt.
	FleetResume FleetAction = "resume"
	// FleetApprove approves a wave.
	FleetApprove FleetAction = "approve"
	// FleetSkip leaves clusters out of the fleet rollout until their specs change or they are expedited. It stops no run, and ends no halt.
	FleetSkip FleetAction = "skip"
	// FleetExpedite lets clusters begin as in a source without waves, also during a halt. Their failures cause no halt.
	FleetExpedite FleetAction = "release"
)

// FleetRequest is what an operator wants from the waves of a source.
type FleetRequest struct {
	Action FleetAction `json:"action"`
	// At is when it was made. It only orders requests that wait together.
	At time.Time `json:"at"`
	// By and Reason go into the halt of FleetPause.
	By     string `json:"by,omitempty"`
	Reason string `json:"reason,omitempty"`
	// Wave and Digest are for FleetApprove, which has no effect unless Digest is still that of gitops.WaveSummary.
	Wave   string `json:"wave,omitempty"`
	Digest string `json:"digest,omitempty"`
	// Clusters are for FleetSkip and FleetExpedite: FollowedCluster.Digest by name. One that has another digest by now is passed over.
	Clusters map[string]string `json:"clusters,omitempty"`
}
