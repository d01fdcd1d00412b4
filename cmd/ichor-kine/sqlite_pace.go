package main

import (
	"context"
	"strings"
	"time"
)

const (
	// leastInterval and syncEvery are the shortest and the longest time between two readings of the writes. Each that finds some needs a
	// request to the bucket.
	leastInterval = 250 * time.Millisecond
	syncEvery     = time.Second
)

// pace decides when writes are read for an upload: those of objects at once, and those that expire or are renewed, which a cluster also
// makes at rest, together.
type pace chan struct{}

func newPace() pace { return make(pace, 1) }

// wrote notes a committed write. Events and the addresses of API servers have a time to live.
func (p pace) wrote(key string, timeToLive int64) {
	if timeToLive != 0 || strings.HasPrefix(key, "/registry/leases/") {
		return
	}
	select {
	case p <- struct{}{}:
	default:
	}
}

// await returns when the reading after the one at last is due.
func (p pace) await(ctx context.Context, last time.Time) {
	sleep(ctx, time.Until(last.Add(leastInterval)))
	select {
	case <-p:
	case <-time.After(time.Until(last.Add(syncEvery))):
	case <-ctx.Done():
	}
}
