package source

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
)

func TestOnlyAChangedClusterKeepsItsRoomBetweenRetries(t *testing.T) {
	now := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		recorded, wanted string
		harmed, keeps    bool
	}{
		"refused before the change":   {recorded: "old", wanted: "new"},
		"failed in an earlier stage":  {recorded: "stage", wanted: "new", keeps: true},
		"failed in the last stage":    {recorded: "new", wanted: "new", keeps: true},
		"refused before a revert":     {recorded: "new", wanted: "old"},
		"refused before a correction": {recorded: "new", wanted: "fixed", harmed: true},
	} {
		f := turn{&follower{
			Sources: &Sources{Now: func() time.Time { return now }}, rec: cluster.Record{SpecDigest: c.recorded},
			c: &cluster.FollowedCluster{Digest: c.wanted, Retry: now.Add(time.Minute), Turn: cluster.Turn{From: "old", Harmed: c.harmed}},
		}}
		if got := f.keepsPermit(nil, ClusterRun{}); got != c.keeps {
			t.Errorf("%s: keeps its room: %t", name, got)
		}
	}
}
