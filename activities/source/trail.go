package source

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/internal/model/gitops"
)

const (
	// trailTimeout limits the entries of one activity, so that the trail delays no sync for long.
	trailTimeout = 15 * time.Second
	// entriesAtOnce limits the entries that are written at the same time.
	entriesAtOnce = 16
)

// Trail is the audit trail. Its methods are safe to repeat, and their errors stop no sync.
type Trail interface {
	// RecordCommit writes that a commit changes clusters. The signer is empty if the source verifies no signatures.
	RecordCommit(ctx context.Context, source string, commit gitops.GitCommit, signer string) error
	// RecordRun writes that a source has started a run, with the author and the signer that RecordCommit has got for its commit.
	RecordRun(ctx context.Context, source string, run StartedRun) error
}

// StartedRun is a run of ApplyCluster.
type StartedRun struct {
	Cluster gitops.FollowedCluster
	RunID   string
	// Corrects says that it only corrects drift.
	Corrects bool
}

// Cause is the commit for which a source writes a record. Of one that was read earlier it has only the id; RecordCommit has got the rest.
type Cause struct {
	Source string
	Commit gitops.GitCommit
	Signer string
}

type causeKey struct{}

func withCause(ctx context.Context, c Cause) context.Context {
	return context.WithValue(ctx, causeKey{}, c)
}

// CauseOf tells SourceStore.PutRecord whom to name in the trail for new labels or a new owner.
func CauseOf(ctx context.Context) Cause {
	c, _ := ctx.Value(causeKey{}).(Cause)
	return c
}

// labelsCause is that of labels which a cluster gets after its file was read.
func labelsCause(src gitops.GitSource, c gitops.FollowedCluster) Cause {
	return Cause{Source: src.Name, Commit: gitops.GitCommit{ID: cmp.Or(c.Labelled, c.Commit)}}
}

// recordCommit keeps the author and the signer of a commit that has changed specs or labels. With waves, their runs begin many commits later.
func (s *Sources) recordCommit(ctx context.Context, src gitops.GitSource, status gitops.SourceStatus, signer string) {
	changed := func(c gitops.FollowedCluster) bool {
		return c.Commit == status.Commit.ID || c.Labelled == status.Commit.ID
	}
	if s.Trail == nil || !slices.ContainsFunc(status.Clusters, changed) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, trailTimeout)
	defer cancel()
	if err := s.Trail.RecordCommit(ctx, src.Name, status.Commit, signer); err != nil {
		activity.GetLogger(ctx).Warn("a commit is missing in the audit trail", "source", src.Name, "commit", status.Commit.ID, "error", err)
	}
}

// startedRuns returns the runs that the new state of a cluster has, and the stored one lacks.
func startedRuns(was, is gitops.FollowedCluster) (out []StartedRun) {
	if is.RunID != "" && is.RunID != was.RunID {
		out = append(out, StartedRun{Cluster: is, RunID: is.RunID})
	}
	if id := is.Drift.Correcting; id != "" && id != was.Drift.Correcting {
		out = append(out, StartedRun{Cluster: is, RunID: id, Corrects: true})
	}
	return out
}

func (s *Sources) recordRuns(ctx context.Context, src gitops.GitSource, runs []StartedRun) {
	if s.Trail == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, trailTimeout)
	defer cancel()
	free := make(chan struct{}, entriesAtOnce)
	var wg sync.WaitGroup
	for _, run := range runs {
		free <- struct{}{}
		wg.Go(func() {
			defer func() { <-free }()
			if err := s.Trail.RecordRun(ctx, src.Name, run); err != nil {
				activity.GetLogger(ctx).Warn("a run is missing in the audit trail", "source", src.Name, "cluster", run.Cluster.Name, "error", err)
			}
		})
	}
	wg.Wait()
}
