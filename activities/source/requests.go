package source

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/gitops"
)

// grant does what an operator requested.
func (s *Sources) grant(ctx context.Context, status *gitops.SourceStatus, r gitops.SourceRequest) error {
	status.Accepted, status.Retried = cmp.Or(r.Commit, status.Accepted), cmp.Or(r.ID, status.Retried)
	all := r.Retry || r.Recheck
	for i := range status.Ending {
		if all {
			status.Ending[i].Retry = gitops.CommitRetry{}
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
			c.Written.Retry = gitops.CommitRetry{}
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
func inOrder(requests map[string]gitops.SourceRequest) []gitops.SourceRequest {
	var out []gitops.SourceRequest
	for _, key := range slices.Sorted(maps.Keys(requests)) {
		out = append(out, requests[key])
	}
	slices.SortStableFunc(out, func(a, b gitops.SourceRequest) int { return cmp.Compare(b.Cancelled, a.Cancelled) })
	return out
}

// resumeEnded lets a cluster go on whose run is cancelled, or has ended and has not been read yet: it may have been cancelled a
// moment ago.
func (s *Sources) resumeEnded(ctx context.Context, c *gitops.FollowedCluster) error {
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
func recheck(c *gitops.FollowedCluster) {
	if c.State == gitops.FollowRefused || c.State == gitops.FollowApproval {
		c.State, c.Loses = gitops.FollowWaiting, nil // the next run finds those that are left
	}
}

// retry lets a cluster get a spec again that has failed and, if the operator has named the cluster, one that was stopped.
func retry(c *gitops.FollowedCluster, named bool) {
	ends := func(s gitops.FollowState) bool {
		return s == gitops.FollowFailed || s == gitops.FollowStopped && named
	}
	if ends(c.Held.State) {
		c.Held = gitops.HeldState{}
	}
	if ends(c.State) {
		c.State, c.Reported = gitops.FollowWaiting, ""
	}
	c.Failures, c.Retry = 0, time.Time{}
	if named {
		c.LastRun = ""
	}
	if c.Drift.Run != "" { // it may be from before a pause
		c.Drift.Run, c.Drift.Next = "", time.Time{}
	}
}
