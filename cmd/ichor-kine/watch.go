package main

import (
	"context"

	"github.com/k3s-io/kine/pkg/server"
)

// changes are the events after a revision, up to that of the feed.
type changes struct {
	server.EventBatch
	// more is closed when there are later ones.
	more <-chan struct{}
	// compacted is the compacted revision, if some of them are gone.
	compacted int64
}

// watch sends every event from a revision on, or from now for 0, until it ends with an error. kine's own omits the writes that are open
// when it starts, and may go on after events that it has failed to read or has dropped for a slow client.
func (f *feed) watch(ctx context.Context, start int64) server.WatchResult {
	events, failed := make(chan server.EventBatch), make(chan error, 1)
	var next changes
	now, err := f.reach(ctx, start-1)
	known := now
	if start > 0 {
		known = start - 1
	}
	if err == nil {
		next, err = f.since(ctx, known)
	}
	go func() {
		defer close(events)
		if err == nil {
			err = f.send(ctx, next, events)
		}
		if ctx.Err() == nil {
			failed <- err
		}
	}()
	return server.WatchResult{CurrentRevision: now, CompactRevision: next.compacted, Eventc: events, Errorc: failed}
}

func (f *feed) send(ctx context.Context, next changes, to chan<- server.EventBatch) (err error) {
	for err == nil {
		select {
		case to <- next.EventBatch:
		case <-ctx.Done():
			return ctx.Err()
		}
		select {
		case <-next.more:
		case <-ctx.Done():
			return ctx.Err()
		}
		next, err = f.since(ctx, next.CurrentRev)
	}
	return err
}

// since returns the changes after a revision that the feed has reached. It reads the database if they are not among the recent ones.
func (f *feed) since(ctx context.Context, revision int64) (changes, error) {
	f.mu.Lock()
	recent, out := f.recent, changes{more: f.changed}
	f.mu.Unlock()
	out.CurrentRev = recent[len(recent)-1].CurrentRev
	if revision >= recent[0].CurrentRev {
		for _, batch := range recent {
			if batch.CurrentRev > revision {
				out.Events = append(out.Events, batch.After(revision).Events...)
			}
		}
		return out, nil
	}
	rows, err := f.dialect.After(ctx, "", "", revision, 0)
	if err != nil {
		return out, err
	}
	batch, compacted, err := allOf(rows, true, true)
	switch {
	case err != nil:
	case compacted > revision+1:
		out.compacted, err = compacted, server.ErrCompacted
	case batch.CurrentRev < out.CurrentRev:
		err = errNoDatabase
	default:
		out.EventBatch = f.upTo(batch, out.CurrentRev)
	}
	return out, err
}
