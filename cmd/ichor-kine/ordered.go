package main

import (
	"cmp"
	"context"
	"database/sql"
	"unicode"

	"github.com/k3s-io/kine/pkg/logstructured"
	"github.com/k3s-io/kine/pkg/logstructured/sqllog"
	"github.com/k3s-io/kine/pkg/server"
	"github.com/sirupsen/logrus"
)

// retained is how many of the last revisions are never compacted, as in kine.
const retained = 1000

// ordered is kine's log of writes, read only at revisions that the feed has reached. kine reads at the highest committed one. A write with
// a lower revision that commits later is then neither in a list nor in the watch that follows it.
type ordered struct {
	logstructured.Log
	dialect dialect
	feed    *feed
}

// allOf returns the events of rows, and the compacted revision. kine takes the rows before a broken connection for all.
func allOf(rows *sql.Rows, values, formerValues bool) (batch server.EventBatch, compacted int64, err error) {
	batch, compacted, err = sqllog.RowsToEvents(rows, values, formerValues)
	return batch, compacted, cmp.Or(err, rows.Err())
}

// endOf gives the range of all keys an end, without which kine cannot read it at a revision.
func endOf(key, end string) string {
	if key == "" && end == "" {
		return string(unicode.MaxRune)
	}
	return end
}

func (o ordered) CurrentRevision(context.Context) (int64, error) { return o.feed.revision(), nil }

func (o ordered) List(ctx context.Context, key, end string, limit, revision int64, deleted, keysOnly bool) (none server.EventBatch, err error) {
	current, err := o.feed.reach(ctx, revision)
	if err != nil {
		return none, err
	}
	revision = cmp.Or(max(revision, 0), current)
	rows, err := o.dialect.List(ctx, o.dialect.TranslateStartKey(key), endOf(key, end), limit, revision, deleted, keysOnly)
	if err != nil {
		return none, err
	}
	batch, compacted, err := allOf(rows, !keysOnly, false)
	switch {
	case err != nil:
		return none, err
	case revision < compacted:
		return none, server.ErrCompacted
	case revision > batch.CurrentRev:
		return none, errNoDatabase
	}
	return server.EventBatch{Events: batch.Events, CurrentRev: current}, nil
}

func (o ordered) ListStream(ctx context.Context, key, end string, limit, revision int64, deleted, keysOnly bool) server.ListResult {
	current, err := o.reachOnce(ctx, revision)
	if err != nil {
		none, failed := make(chan *server.KeyValue), make(chan error, 1)
		close(none)
		failed <- err
		return server.ListResult{KVc: none, Errorc: failed}
	}
	out := o.Log.ListStream(ctx, key, endOf(key, end), limit, cmp.Or(revision, current), deleted, keysOnly)
	out.CurrentRevision = current
	return out
}

func (o ordered) Count(ctx context.Context, key, end string, revision int64) (current, count int64, err error) {
	if current, err = o.reachOnce(ctx, revision); err == nil {
		_, count, err = o.Log.Count(ctx, key, end, cmp.Or(revision, current))
	}
	return current, count, err
}

// streamRevision is the key under which the context of a stream has the revision of its reads, as *int64.
type streamRevision struct{}

// reachOnce gives all reads of a stream one revision. kine would send the keys of a limited list with the later revision of their count.
func (o ordered) reachOnce(ctx context.Context, wanted int64) (_ int64, err error) {
	current, ok := ctx.Value(streamRevision{}).(*int64)
	if !ok {
		return o.feed.reach(ctx, wanted)
	}
	if *current == 0 {
		*current, err = o.feed.reach(ctx, wanted)
	}
	return *current, err
}

// Append returns the revision 0 if the key has another revision than the event expects.
func (o ordered) Append(ctx context.Context, event *server.Event) (int64, error) {
	revision, err := o.Log.Append(ctx, event)
	switch {
	case err != nil:
		logrus.WithError(err).WithField("key", event.KV.Key).Error("a write has failed")
	case revision != 0:
		o.feed.note(revision, event.KV.Key)
		o.feed.wake()
	}
	return revision, err
}

// Compact replaces kine's, which ends the process if its connection breaks, and needs a transaction for each thousand unused revisions.
func (o ordered) Compact(ctx context.Context, revision int64) (int64, error) {
	current, err := o.feed.reach(ctx, revision)
	if err != nil {
		return 0, err
	}
	compacted, err := o.CompactRevision(ctx)
	if err != nil || revision <= compacted {
		return 0, cmp.Or(err, server.ErrCompacted)
	}
	return current, o.dialect.compact(ctx, compacted, min(revision, current-retained))
}
