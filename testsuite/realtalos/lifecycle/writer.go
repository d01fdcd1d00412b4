package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	// writtenPrefix begins the keys of a writer.
	writtenPrefix = "/written/"
	// etcdTimeout is longer than etcd's own limit for a request, so that etcd answers if it can.
	etcdTimeout = time.Minute
)

// writer writes one new key after the other, through each member in turn, and knows which ones etcd has confirmed.
type writer struct {
	t      *testing.T
	room   Room
	bundle secrets.Value
	stop   func()

	mu        sync.Mutex
	members   []string // addresses
	confirmed []string
	failed    int
	lastError error
	// last is the time of the last confirmation, and pause the longest between two.
	last  time.Time
	pause time.Duration
}

func startWriter(t *testing.T, room Room, bundle secrets.Value, members []string) *writer {
	w := &writer{t: t, room: room, bundle: bundle, members: members, last: time.Now()}
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			w.write(ctx, n)
			time.Sleep(room.Poll / 5)
		}
	})
	w.stop = func() {
		cancel()
		writing.Wait()
	}
	t.Cleanup(w.stop)
	return w
}

func (w *writer) write(ctx context.Context, n int) {
	ctx, cancel := context.WithTimeout(ctx, etcdTimeout)
	defer cancel()
	w.mu.Lock()
	member, key := w.members[n%len(w.members)], fmt.Sprintf("%s%06d", writtenPrefix, n)
	w.mu.Unlock()
	err := w.room.Put(ctx, member, w.bundle, key)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.failed, w.lastError = w.failed+1, fmt.Errorf("%s: %w", member, err)
		return
	}
	w.confirmed, w.pause, w.last = append(w.confirmed, key), max(w.pause, time.Since(w.last)), time.Now()
}

// use sets the members to write through.
func (w *writer) use(members []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.members = members
}

// awaitWrite returns when etcd has confirmed another write.
func (w *writer) awaitWrite() {
	w.t.Helper()
	for begun := time.Now(); ; time.Sleep(w.room.Poll / 5) {
		w.mu.Lock()
		last, err := w.last, w.lastError
		w.mu.Unlock()
		if last.After(begun) {
			return
		}
		if time.Since(begun) > 5*etcdTimeout {
			w.t.Fatalf("etcd confirms no write: %v", err)
		}
	}
}

// verify ends the writing, and requires each member to have each confirmed write.
func (w *writer) verify() {
	w.t.Helper()
	w.stop()
	for _, member := range w.members {
		keys := w.read(member)
		lost := slices.DeleteFunc(slices.Clone(w.confirmed), func(key string) bool { return slices.Contains(keys, key) })
		if len(lost) > 0 {
			w.t.Errorf("%s lacks %d confirmed writes, the first of which is %s", member, len(lost), lost[0])
		}
	}
	w.t.Logf("%d writes were confirmed and %d were not; the longest pause was %s", len(w.confirmed), w.failed, w.pause.Round(time.Second))
}

func (w *writer) read(member string) []string {
	w.t.Helper()
	for begun := time.Now(); ; time.Sleep(w.room.Poll) {
		ctx, cancel := context.WithTimeout(w.t.Context(), etcdTimeout)
		keys, _, err := w.room.Keys(ctx, member, w.bundle, writtenPrefix)
		cancel()
		if err == nil {
			return keys
		}
		if time.Since(begun) > 5*etcdTimeout {
			w.t.Fatalf("%s cannot be read: %v", member, err)
		}
	}
}
