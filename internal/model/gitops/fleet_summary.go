package gitops

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// FleetStage says how far a cluster is in a fleet rollout.
type FleetStage string

// Stages of clusters. Held, changing, soaking and stuck clusters hold later waves.
const (
	FleetOutside  FleetStage = ""         // the fleet rollout does not change it, or it has no file or was deleted
	FleetHeld     FleetStage = "held"     // RolloutStatus.Reason says why
	FleetChanging FleetStage = "changing" // also between two attempts
	FleetSoaking  FleetStage = "soaking"  // also after its soak, unless its gates have held lately
	FleetDone     FleetStage = "done"
	FleetStuck    FleetStage = "stuck"  // invalid, refused, stopped, or its deletions wait for an approval
	FleetFailed   FleetStage = "failed" // until it has recovered; it counts against the budget of its wave even then
	FleetSkipped  FleetStage = "skipped"
)

// WaveState says how far a wave is.
type WaveState string

// States of waves. The first that fits counts.
const (
	WaveIdle     WaveState = "idle" // none of its clusters is in the fleet rollout
	WaveHalted   WaveState = "halted"
	WaveDone     WaveState = "done"
	WaveChanging WaveState = "changing"
	WaveWaiting  WaveState = "waiting"  // for an earlier wave
	WaveApproval WaveState = "approval" // it is its turn, and it waits for an operator
	WaveSoaking  WaveState = "soaking"
	WaveHeld     WaveState = "held" // it is its turn, and the clusters that are left are held or stuck
)

// WaveSummary describes a wave for people.
type WaveSummary struct {
	Name  string    `json:"name"`
	State WaveState `json:"state"`
	// Size counts all clusters that its labels select, and MaxParallel is how many of them change at once.
	Size        int `json:"size"`
	MaxParallel int `json:"maxParallel"`
	// Clusters are those in the fleet rollout, by name.
	Clusters []WaveCluster `json:"clusters,omitempty"`
	// SoakLeft is the longest of its clusters, so the least time until the next wave.
	SoakLeft cluster.Duration `json:"soakLeft,omitempty"`
	// NeedsApproval says that one of them lacks the approval of the wave, which may be given before its turn. Digest identifies
	// their specs; an approval names it.
	NeedsApproval bool   `json:"needsApproval,omitempty"`
	Digest        string `json:"digest,omitempty"`
}

// WaveCluster is a cluster in a fleet rollout.
type WaveCluster struct {
	Name  string     `json:"name"`
	Stage FleetStage `json:"stage"`
	// SoakLeft is the whole soak for one that has not been changed yet, and zero for a failed or skipped one.
	SoakLeft cluster.Duration `json:"soakLeft,omitempty"`
}

// SummariseWaves describes the waves of a source in their order. There are none until it has read a valid file of them.
func SummariseWaves(status SourceStatus, now time.Time) []WaveSummary {
	var out []WaveSummary
	due := true
	for _, w := range wavesOf(&status, now) {
		s := WaveSummary{Name: w.Name, Size: w.size, MaxParallel: w.limit(), NeedsApproval: slices.ContainsFunc(w.members, w.lacksApproval)}
		for _, c := range w.members {
			one := WaveCluster{Name: c.Name, Stage: w.stage(c)}
			if one.Stage.holdsLaterWaves() {
				one.SoakLeft = max(w.soak()-c.Rollout.Soaked, 0)
			}
			s.Clusters, s.SoakLeft = append(s.Clusters, one), max(s.SoakLeft, one.SoakLeft)
		}
		if len(w.members) > 0 {
			s.Digest = w.digest()
		}
		s.State = w.state(status.Fleet, due, s.NeedsApproval)
		due = due && w.finished()
		out = append(out, s)
	}
	return out
}

func (w *wave) state(f Fleet, due, needsApproval bool) WaveState {
	caused := slices.ContainsFunc(w.members, func(c *FollowedCluster) bool {
		_, found := slices.BinarySearch(f.Halt.Clusters, c.Name)
		return found
	})
	switch {
	case len(w.members) == 0:
		return WaveIdle
	case f.Halt.Active() && (caused || !w.finished() && (due || w.has(FleetChanging))):
		return WaveHalted
	case w.finished():
		return WaveDone
	case w.has(FleetChanging):
		return WaveChanging
	case !due:
		return WaveWaiting
	case needsApproval:
		return WaveApproval
	case w.has(FleetSoaking):
		return WaveSoaking
	}
	return WaveHeld
}
