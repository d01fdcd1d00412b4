package source

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

func TestOnlyAChangedClusterKeepsItsRoomBetweenRetries(t *testing.T) {
	now := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		had, recorded, wanted string
		keeps                 bool
	}{
		"refused before the change":            {had: "old", recorded: "old", wanted: "new"},
		"failed in an earlier stage":           {had: "old", recorded: "stage", wanted: "new", keeps: true},
		"failed in the last stage":             {had: "old", recorded: "new", wanted: "new", keeps: true},
		"refused before a revert":              {had: "new", recorded: "new", wanted: "old"},
		"refused before a second commit":       {had: "new", recorded: "new", wanted: "fixed"},
		"failed in a stage of a second commit": {had: "new", recorded: "stage", wanted: "fixed", keeps: true},
		"no run for this spec":                 {recorded: "new", wanted: "fixed"},
	} {
		f := waveFollower{&follower{
			Sources: &Sources{Now: func() time.Time { return now }}, rec: cluster.Record{SpecDigest: c.recorded},
			c: &gitops.FollowedCluster{Digest: c.wanted, Retry: now.Add(time.Minute), Rollout: gitops.RolloutStatus{From: "old", DigestBefore: c.had}},
		}}
		if got := f.keepsPermit(nil, ClusterRun{}); got != c.keeps {
			t.Errorf("%s: keeps its room: %t", name, got)
		}
	}
}
