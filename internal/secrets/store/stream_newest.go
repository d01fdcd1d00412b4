package store

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Newest returns the stream in a folder that was completed last, and when, by the clock of the process
// that wrote it. That time is stored in the stream, since the times of files and objects change when a store is
// copied; they only count for old streams without it. A stream for which second is true is returned only when
// there is no other; second may be nil. A damaged one hides no others. Errors: NotFound when there is none, Invalid when all are
// damaged.
func (s Streams) Newest(ctx context.Context, prefix string, second func(key string) bool) (Stream, time.Time, error) {
	folder, err := asFolder(prefix)
	if err != nil {
		return Stream{}, time.Time{}, err
	}
	entries, err := s.store.back.listDirect(ctx, folder)
	if err != nil {
		return Stream{}, time.Time{}, err
	}
	var newest Stream
	var last time.Time
	var damage error
	fallback := false // whether newest is a second choice
	for _, e := range entries {
		head, err := s.head(ctx, e.key)
		if fault.Is(err, fault.Invalid) {
			damage = err
			continue
		}
		if err != nil {
			return Stream{}, time.Time{}, err
		}
		at := head.At
		if at.IsZero() {
			at = e.modified
		}
		behind := second != nil && second(e.key)
		if newest.Key == "" || behind == fallback && at.After(last) || !behind && fallback {
			newest, last, fallback = Stream{Key: e.key, SHA256: head.SHA256, Bytes: head.Bytes}, at, behind
		}
	}
	if newest.Key == "" && damage != nil {
		return Stream{}, time.Time{}, damage
	}
	if newest.Key == "" {
		return Stream{}, time.Time{}, fault.New(fault.NotFound, "find the newest below "+prefix, "there is none")
	}
	return newest, last, nil
}
