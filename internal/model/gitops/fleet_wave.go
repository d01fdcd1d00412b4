package gitops

import (
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// Times of a fleet rollout.
const (
	// failsAfter is how long a run is blocked or a gate fails, in all, before its cluster has failed. The checks of five minutes may be a few
	// seconds less apart.
	failsAfter = 5*time.Minute - 10*time.Second
	// watchSpan is the most time that one check accounts for. They are a minute apart, and a longer gap was not watched.
	watchSpan = 90 * time.Second
	// recheckAfter makes a soaked cluster's checks five minutes apart. A cluster begins only after a check that is younger.
	recheckAfter = 4*time.Minute + 30*time.Second
	// soakedFor is the age at which the last check of a soaked cluster proves nothing any more.
	soakedFor = 10 * time.Minute
)

// wave is a wave with its clusters at one moment.
type wave struct {
	Wave
	now time.Time
	// size counts all of its clusters, and members are those in the fleet rollout.
	size    int
	members []*FollowedCluster
}

// wavesOf returns the waves of a source, which point into its status.
func wavesOf(status *SourceStatus, now time.Time) []*wave {
	var out []*wave
	for _, w := range status.Fleet.Waves.Waves {
		out = append(out, &wave{Wave: w, now: now})
	}
	for i := range status.Clusters {
		c := &status.Clusters[i]
		n := status.Fleet.Waves.WaveOf(c.Labels)
		if n < 0 || isGone(c) {
			continue
		}
		if out[n].size++; c.Rollout.Member() {
			out[n].members = append(out[n].members, c)
		}
	}
	return out
}

// isGone reports whether there is nothing to change, or nothing to change it to.
func isGone(c *FollowedCluster) bool {
	return c.Name == "" || c.State == FollowMissing || c.State == FollowDeleted
}

func (w *wave) soak() cluster.Duration {
	if w.Soak == nil {
		return cluster.Duration(DefaultWaveSoak)
	}
	return *w.Soak
}

// limit is how many of its clusters change at once.
func (w *wave) limit() int {
	n, percent, _ := upgradeplan.ParseAmount(w.MaxParallel)
	if percent {
		n = w.size * n / 100
	}
	return max(n, 1)
}

// stage says how far one of its members is.
func (w *wave) stage(c *FollowedCluster) FleetStage {
	t := c.Rollout
	switch {
	case t.Skipped:
		return FleetSkipped
	case !t.Expedited && (c.State == FollowFailed || FleetFailure(*c) != "" && hadTurn(*c)):
		return FleetFailed
	case c.State == FollowHeld:
		return FleetHeld
	case !c.State.Settled():
		return FleetChanging
	case c.State != FollowApplied:
		return FleetStuck
	case t.Soaked >= w.soak() && t.Check.Result == CheckHolds && w.now.Sub(t.Check.At) < soakedFor:
		return FleetDone
	}
	return FleetSoaking
}

// proves reports whether a member has soaked with its change, and has not failed with it.
func (w *wave) proves(c *FollowedCluster) bool {
	return w.stage(c) == FleetDone && !hasFailed(c)
}

func (s FleetStage) holdsLaterWaves() bool {
	return s == FleetHeld || s == FleetChanging || s == FleetSoaking || s == FleetStuck
}

func (w *wave) has(s FleetStage) bool {
	return slices.ContainsFunc(w.members, func(c *FollowedCluster) bool { return w.stage(c) == s })
}

// finished reports whether later waves may begin.
func (w *wave) finished() bool {
	return !slices.ContainsFunc(w.members, func(c *FollowedCluster) bool { return w.stage(c).holdsLaterWaves() })
}

// room is how many more clusters may begin. One whose gate fails or gives no answer keeps its place until it has recovered or failed.
func (w *wave) room() int {
	n := w.limit()
	for _, c := range w.members {
		stage, seen := w.stage(c), c.Rollout.Check.Result
		if stage.holdsLaterWaves() && c.Rollout.Busy || stage == FleetSoaking && (seen == CheckFails || seen == CheckSilent) {
			n--
		}
	}
	return n
}

// lacksApproval reports whether a member waits for the approval of the wave. The way back to its earlier spec needs none.
func (w *wave) lacksApproval(c *FollowedCluster) bool {
	return w.Approve && w.stage(c) == FleetHeld && c.Rollout.Approved != w.Name && c.Digest != c.Rollout.From && !c.Rollout.Reverts
}

// digest identifies the specs of its members.
func (w *wave) digest() string {
	var lines []string
	for _, c := range w.members {
		lines = append(lines, c.Name+" "+c.Digest)
	}
	return cluster.Digest([]byte(strings.Join(lines, "\n")))
}
