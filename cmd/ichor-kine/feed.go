package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/k3s-io/kine/pkg/query"
	"github.com/k3s-io/kine/pkg/server"
)

const (
	// pollInterval is how long a write through another control plane stays unseen at most. kine's default is a second.
	pollInterval = 50 * time.Millisecond
	// pollTimeout is how far watches may fall behind. It exceeds the times after which sessionSettings end the write of a lost machine.
	pollTimeout = 30 * time.Second
	// keptPolls is for how many polls with changes a slow watch need not read the database. keptBytes limits their values.
	keptPolls = 100
	keptBytes = 32 << 20
)

// feed follows the writes of all control planes in the order of their revisions.
//
// Writes draw their revisions in one order and commit in another. The feed's revision is the highest up to which no write is open.
// It replaces kine's poll, which skips a write that stays open for a second, takes compacted rows for failed writes, and fills unused
// revisions row by row.
type feed struct {
	dialect dialect
	// statement has a connection of its own, so that requests that hang do not stop the polls.
	statement *query.Stmt
	note      func(revision int64, key string)
	due       chan struct{}
	ended     <-chan struct{}

	mu sync.Mutex
	// recent has the last polls with changes. The first only marks the revision after which the others are complete.
	recent []server.EventBatch
	// changed is closed when the revision moves, and polled after a poll that has yet to begin.
	changed, polled chan struct{}
}

// startFeed polls until ctx ends or a poll fails, and then calls end. It notes each row before any client can see it.
func startFeed(ctx context.Context, d dialect, note func(revision int64, key string), end context.CancelCauseFunc) (*feed, error) {
	starting, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	revision, err := d.CurrentRevision(starting)
	if err != nil {
		return nil, err
	}
	f := &feed{
		dialect: d, note: note, due: make(chan struct{}, 1), ended: ctx.Done(),
		recent: []server.EventBatch{{CurrentRev: revision}}, changed: make(chan struct{}), polled: make(chan struct{}),
	}
	if f.statement, err = d.PrepareAfter(starting, 0); err != nil {
		return nil, err
	}
	if err := d.awaitWrites(starting, f.statement.Conn); err != nil {
		return nil, cmp.Or(err, f.statement.Close())
	}
	go func() {
		end(f.run(ctx))
		_ = f.statement.Close() // the server ends what is left
	}()
	return f, nil
}

func (f *feed) run(ctx context.Context) error {
	for {
		select {
		case <-f.due:
		case <-time.After(pollInterval):
		}
		f.mu.Lock()
		polled := f.polled
		f.polled = make(chan struct{})
		f.mu.Unlock()
		if err := f.poll(ctx); err != nil {
			return fmt.Errorf("watches cannot follow it: %w", err)
		}
		close(polled)
	}
}

// poll moves the revision to the highest one that is committed.
func (f *feed) poll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	from := f.revision()
	batch, err := f.after(ctx, from)
	to := batch.CurrentRev
	if err != nil || to == from {
		return err
	}
	if int64(len(batch.Events)) < to-from {
		if err := f.dialect.awaitWrites(ctx, f.statement.Conn); err != nil {
			return err
		}
		if batch, err = f.after(ctx, from); err != nil {
			return err
		}
	}
	batch = f.upTo(batch, to)
	for _, e := range batch.Events {
		f.note(e.KV.ModRevision, e.KV.Key)
	}
	f.publish(batch)
	return nil
}

// publish moves the revision to that of a poll, and wakes the watches.
func (f *feed) publish(batch server.EventBatch) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.recent = append(newest(f.recent), batch)
	close(f.changed)
	f.changed = make(chan struct{})
}

// newest returns a copy of the last polls that are within the limits, after a mark of the revision before them.
func newest(polls []server.EventBatch) []server.EventBatch {
	mark := len(polls) - 1
	for size := 0; mark > max(len(polls)-keptPolls, 0); mark-- {
		for _, e := range polls[mark].Events {
			size += 2 * len(e.KV.Value) // with the former one
		}
		if size > keptBytes {
			break
		}
	}
	return append([]server.EventBatch{{CurrentRev: polls[mark].CurrentRev}}, polls[mark+1:]...)
}

func (f *feed) after(ctx context.Context, revision int64) (server.EventBatch, error) {
	rows, err := f.dialect.QueryAfter(ctx, f.statement, revision)
	if err != nil {
		return server.EventBatch{}, err
	}
	batch, compacted, err := allOf(rows, true, true)
	switch {
	case err != nil:
	case batch.CurrentRev < revision:
		err = errors.New("its last writes are gone")
	case compacted > revision:
		err = errors.New("its next writes are compacted")
	}
	return batch, err
}

// upTo removes later events from a batch, and the rows with which older images fill unused revisions.
func (f *feed) upTo(batch server.EventBatch, revision int64) server.EventBatch {
	events := slices.DeleteFunc(batch.Events, func(e *server.Event) bool { return e.KV.ModRevision > revision || f.dialect.IsFill(e.KV.Key) })
	return server.EventBatch{Events: events, CurrentRev: revision}
}

func (f *feed) revision() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.recent[len(f.recent)-1].CurrentRev
}

// wake starts the next poll at once.
func (f *feed) wake() {
	select {
	case f.due <- struct{}{}:
	default:
	}
}

// reach returns the feed's revision once that is at least the wanted one. For 0 it includes every write that was confirmed before the call,
// like etcd's read index. So reads fail while watches are behind, and the API server's /readyz with them.
func (f *feed) reach(ctx context.Context, wanted int64) (int64, error) {
	if has := f.revision(); 0 < wanted && wanted <= has {
		return has, nil
	}
	f.mu.Lock()
	polled := f.polled
	f.mu.Unlock()
	f.wake()
	select {
	case <-polled:
	case <-ctx.Done():
		return 0, ctx.Err()
	case <-f.ended:
		return 0, errNoDatabase
	}
	if has := f.revision(); wanted <= has {
		return has, nil
	}
	return 0, server.ErrFutureRev
}
