package source

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
)

// grant does what an operator requested.
func (s *Sources) grant(ctx context.Context, status *cluster.SourceStatus, r cluster.SourceRequest) error {
	status.Accepted, status.Retried = cmp.Or(r.Commit, status.Accepted), cmp.Or(r.ID, status.Retried)
	all := r.Retry || r.Recheck
	for i := range status.Ending {
		if all {
			status.Ending[i].Retry = cluster.CommitRetry{}
		}
	}
	for i := range status.Clusters {
		c := &status.Clusters[i]
		if r.Cancelled != "" && r.Cancelled == c.RunID {
			c.Cancelled, c.Again = true, false
		}
		named := r.Resume != "" && r.Resume == c.Name
		if named {
			if err := s.resumeEnded(ctx, c); err != nil {
				return err
			}
		}
		if r.Retry || named {
			retry(c, named)
		}
		if all || named {
			c.Written.Retry = cluster.CommitRetry{}
			recheck(c)
		}
		if r.Cluster != "" && r.Cluster == c.Name && r.Digest == c.Digest { // otherwise the file has changed since the approval
			c.Approved = r.RemoveGroups
			recheck(c)
		}
	}
	return nil
}

// inOrder returns requests with the cancellations first. A request to resume that waits beside one is newer, since ichor cancel
// withdraws those before it.
func inOrder(requests map[string]cluster.SourceRequest) []cluster.SourceRequest {
	var out []cluster.SourceRequest
	for _, key := range slices.Sorted(maps.Keys(requests)) {
		out = append(out, requests[key])
	}
	slices.SortStableFunc(out, func(a, b cluster.SourceRequest) int { return cmp.Compare(b.Cancelled, a.Cancelled) })
	return out
}

// resumeEnded lets a cluster go on whose run is cancelled, or has ended and has not been read yet: it may have been cancelled a
// moment ago.
func (s *Sources) resumeEnded(ctx context.Context, c *cluster.FollowedCluster) error {
	if c.RunID == "" {
		return nil
	}
	run, err := s.Runs.Latest(ctx, c.Name)
	if err == nil && (c.Cancelled || !run.Running || run.ID != c.RunID) {
		c.Again = true
	}
	return err
}

// recheck lets it be decided again whether a cluster may get its spec.
func recheck(c *cluster.FollowedCluster) {
	if c.State == cluster.FollowRefused || c.State == cluster.FollowApproval {
		c.State = cluster.FollowWaiting
	}
}

// retry lets a cluster get a spec again that has failed and, if the operator has named the cluster, one that was stopped.
func retry(c *cluster.FollowedCluster, named bool) {
	ends := func(s cluster.FollowState) bool {
		return s == cluster.FollowFailed || s == cluster.FollowStopped && named
	}
	if ends(c.Held.State) {
		c.Held = cluster.HeldState{}
	}
	if ends(c.State) {
		c.State, c.Reported = cluster.FollowWaiting, ""
	}
	c.Failures, c.Retry = 0, time.Time{}
	if named {
		c.LastRun = ""
	}
	if c.Drift.Run != "" { // it may be from before a pause
		c.Drift.Run, c.Drift.Next = "", time.Time{}
	}
}
