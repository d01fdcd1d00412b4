package source

import (
	"context"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// findRecovered follows deleted clusters again that have returned from a backup. One that lacks its spec waits for the end of a fleet
// rollout, in which it has no turn.
func findRecovered(ctx context.Context, store SourceStore, status *cluster.SourceStatus) error {
	for i := range status.Clusters {
		c := &status.Clusters[i]
		if c.State != cluster.FollowDeleted {
			continue
		}
		rec, _, err := store.Record(ctx, c.Name)
		switch {
		case err != nil && !fault.Is(err, fault.NotFound):
			return err
		case rec.Phase != cluster.PhaseReady || rec.Ref.UID != c.UID:
		case c.Applied == c.Digest && rec.SpecDigest == c.Digest:
			c.State, c.Message = cluster.FollowApplied, ""
		case status.Fleet.Since.IsZero():
			c.State, c.Message, c.Applied = cluster.FollowWaiting, "", ""
		}
	}
	return nil
}
