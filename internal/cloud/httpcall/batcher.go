package httpcall

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

const (
	// batchWindow is how long the first read of a batch waits for others: too short to be
	// noticed, long enough for reads that the same timer started.
	batchWindow = 5 * time.Millisecond
	// previousCallWait is how long a batch stays open at most while the previous call runs, about
	// as long as a slow answer takes. So many waits for machines need one call at a time.
	previousCallWait = 250 * time.Millisecond
)

// Batcher reads machines by one property. Reads at about the same time share one call, which
// starts after all of them, so that no answer is older than its read. Use NewBatcher.
type Batcher[T any] struct {
	// Window is how long the first read of a batch waits for others.
	Window time.Duration

	fetch        func(ctx context.Context, keys []string) ([]T, error)
	keyOf        func(*T) string
	previousWait time.Duration
	limit        int // keys in a batch

	mu       sync.Mutex
	open     *batch[T]
	previous *batch[T] // the last one that was fetched, or is being fetched
}

// NewBatcher returns a Batcher. fetch lists everything whose property, which keyOf returns, is one
// of at most limit keys.
func NewBatcher[T any](limit int, keyOf func(*T) string, fetch func(ctx context.Context, keys []string) ([]T, error)) *Batcher[T] {
	return &Batcher[T]{Window: batchWindow, previousWait: previousCallWait, limit: limit, keyOf: keyOf, fetch: fetch}
}

// batch is one call, and its result when it is done.
type batch[T any] struct {
	keys  map[string]bool
	start chan struct{} // closed when it is full
	done  chan struct{} // closed when found and err are set
	found map[string][]T
	err   error
}

// Get returns everything with a key.
func (c *Batcher[T]) Get(ctx context.Context, op, key string) ([]T, error) {
	b := c.join(ctx, key)
	select {
	case <-b.done:
		return slices.Clone(b.found[key]), b.err
	case <-ctx.Done():
		return nil, &fault.Error{Kind: fault.Unavailable, Op: op, Message: "no answer in time", Err: ctx.Err()}
	}
}

func (c *Batcher[T]) join(ctx context.Context, key string) *batch[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = &batch[T]{keys: map[string]bool{}, start: make(chan struct{}), done: make(chan struct{})}
		// The call continues for the others when the first reader gives up. It has its own timeout.
		go c.run(context.WithoutCancel(ctx), c.open)
	}
	b := c.open
	b.keys[key] = true
	if len(b.keys) >= c.limit {
		close(b.start)
		c.open = nil
	}
	return b
}

func (c *Batcher[T]) run(ctx context.Context, b *batch[T]) {
	c.waitForKeys(b)
	c.mu.Lock()
	if c.open == b {
		c.open = nil
	}
	c.previous = b
	keys := make([]string, 0, len(b.keys))
	for k := range b.keys {
		keys = append(keys, k)
	}
	c.mu.Unlock()
	slices.Sort(keys)
	found, err := c.fetch(ctx, keys)
	b.err = err
	if err == nil {
		b.found = map[string][]T{}
		for i := range found {
			k := c.keyOf(&found[i])
			b.found[k] = append(b.found[k], found[i])
		}
	}
	close(b.done)
}

// waitForKeys returns when a batch is to be fetched, or is full.
func (c *Batcher[T]) waitForKeys(b *batch[T]) {
	timer := time.NewTimer(c.Window)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-b.start:
		return
	}
	c.mu.Lock()
	previous := c.previous
	c.mu.Unlock()
	if previous == nil {
		return
	}
	timer.Reset(c.previousWait)
	select {
	case <-previous.done:
	case <-timer.C:
	case <-b.start:
	}
}
