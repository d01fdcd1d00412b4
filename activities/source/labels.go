package source

import (
	"cmp"
	"context"
	"maps"
	"sync"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// A source writes labels into records itself, and gives none to its runs. So a label waits for no change of its cluster, and a run for
// an earlier commit cannot undo it.

const (
	// relabelsAtOnce limits the records that are read at the same time.
	relabelsAtOnce = 16
	// relabelAttempts limits the attempts to write a record that a running operation writes, too.
	relabelAttempts = 8
)

// relabelAll gives the clusters of a source the labels of the files that were just read. Safe to repeat.
func relabelAll(ctx context.Context, st SourceStore, src gitops.GitSource, all []gitops.FollowedCluster) error {
	errs := make([]error, len(all))
	free := make(chan struct{}, relabelsAtOnce)
	var wg sync.WaitGroup
	for i, c := range all {
		if c.State == gitops.FollowInvalid || c.State == gitops.FollowMissing {
			continue
		}
		free <- struct{}{}
		wg.Go(func() {
			defer func() { <-free }()
			errs[i] = relabel(ctx, st, src, c)
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// relabel gives a cluster the labels of its file, if it belongs to the source.
func relabel(ctx context.Context, st SourceStore, src gitops.GitSource, c gitops.FollowedCluster) error {
	for attempt := 1; ; attempt++ {
		rec, rev, err := st.Record(ctx, c.Name)
		if fault.Is(err, fault.NotFound, fault.Invalid) { // restoreLabels follows its creation or repair
			return nil
		}
		if err != nil || !rec.Phase.Managed() || !src.Owns(rec, c) || !rec.Relabel(c.Labels) {
			return err
		}
		if _, err = st.PutRecord(ctx, rec, rev); !fault.Is(err, fault.Conflict) {
			return err
		}
		if attempt == relabelAttempts { // not Conflict, which would end the workflow
			return fault.New(fault.NotYet, "record the labels of cluster "+c.Name, "an operation changes its record at the same time")
		}
	}
}

// noteLabelled notes the commit of a status for the clusters whose files had other labels before.
func noteLabelled(status *gitops.SourceStatus, before []gitops.FollowedCluster) {
	had := map[string]map[string]string{}
	for _, c := range before {
		had[c.Name] = c.Labels
	}
	for i, c := range status.Clusters {
		if !maps.Equal(had[c.Name], c.Labels) {
			status.Clusters[i].Labelled = status.Commit.ID
		}
	}
}

// restoreLabels labels a cluster that was created or recovered after its file was read. It removes none: a stored status
// may lack them.
func restoreLabels(ctx context.Context, f *follower) (err error) {
	if len(f.c.Labels) == 0 || !f.owns() || maps.Equal(f.rec.Labels, f.c.Labels) {
		return nil
	}
	if err = relabel(withCause(ctx, labelsCause(f.src, *f.c)), f.Store, f.src, *f.c); err == nil {
		f.rec, f.rev, err = f.Store.Record(ctx, f.c.Name)
	}
	return err
}
