package source

import (
	"cmp"
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// findRecovered follows deleted clusters again as soon as their recovery has begun. With waves, one that lacks its spec joins a fleet rollout,
// since a base may have changed meanwhile.
func findRecovered(ctx context.Context, store SourceStore, src gitops.GitSource, status *gitops.SourceStatus, now time.Time) error {
	for i := range status.Clusters {
		c := &status.Clusters[i]
		if c.State != gitops.FollowDeleted {
			continue
		}
		rec, _, err := store.Record(ctx, c.Name)
		switch {
		case err != nil && !fault.Is(err, fault.NotFound, fault.Invalid):
			return err
		case rec.Ref.UID != c.UID, rec.Phase != cluster.PhaseReady && (rec.Phase != cluster.PhaseCreating || rec.Recovery == nil):
		case c.Applied == c.Digest && rec.SpecDigest == c.Digest:
			c.State, c.Message = gitops.FollowApplied, ""
		default:
			if c.State, c.Message, c.Applied = gitops.FollowWaiting, "", ""; src.Waves != "" {
				c.Rollout = gitops.RolloutStatus{Since: now, From: rec.SpecDigest, Change: c.Digest, Pause: c.Rollout.Pause}
				status.Fleet.Since = cmp.Or(status.Fleet.Since, now)
			}
		}
	}
	return nil
}
