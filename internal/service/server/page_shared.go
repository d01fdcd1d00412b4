package server

import (
	"context"
	"runtime/debug"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// keepUnused is how long a value stays after the last page has asked for it.
const keepUnused = 10 * time.Minute

// shared reads values for all viewers: one read of a key at a time, at most once in an interval, and only when a page asks. Its values
// are never changed.
type shared[T any] struct {
	mu    sync.Mutex
	slots map[string]*slot[T]
}

type slot[T any] struct {
	last sample[T]
	// began and ended are the times of the last read. done is closed by the one that runs; nil if none does.
	began, ended, used time.Time
	done               chan struct{}
}

// due allows one read in each interval of the clock, whenever in it viewers ask: so many cause no more reads than one. After a slow read
// there is a rest.
func (s *slot[T]) due(every time.Duration) bool {
	return s.done == nil && !time.Now().Truncate(every).Equal(s.began.Truncate(every)) && time.Since(s.ended) >= every/2
}

// sample is the last value that could be read.
type sample[T any] struct {
	value T
	// at is when its read began; zero if there is no value. err is that of the latest read.
	at  time.Time
	err error
}

// query says what to read, and how often.
type query[T any] struct {
	key   string
	every time.Duration
	read  func(context.Context) (T, error)
}

// get returns the last value, and begins a read if that is due. It waits for the read only if nobody has looked for a while, and only until
// ctx ends. Reads end with the server, not with the request that began them.
func (c *shared[T]) get(ctx context.Context, server *Server, q query[T]) sample[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.slots[q.key]
	if s == nil {
		if s = (&slot[T]{}); c.slots == nil {
			c.slots = map[string]*slot[T]{}
		}
		c.slots[q.key] = s
	}
	s.used = time.Now()
	if s.due(q.every) {
		s.began, s.done = time.Now(), make(chan struct{})
		go c.read(server, s, q)
	}
	if done := s.done; done != nil && time.Since(s.ended) > 2*q.every+fastEvery {
		c.mu.Unlock()
		select {
		case <-done:
		case <-ctx.Done():
		}
		c.mu.Lock()
	}
	return s.last
}

// run turns a panic into a failed read. net/http recovers only those of a request's own goroutine.
func (q query[T]) run(server *Server) (value T, err error) {
	ctx, cancel := context.WithTimeout(server.reading, readTimeout)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			server.log.Error("a read for pages has panicked", "key", q.key, "panic", p, "stack", string(debug.Stack()))
			err = fault.New(fault.Internal, "", "the server has failed to read this; its log says why")
		}
	}()
	return q.read(ctx)
}

func (c *shared[T]) read(server *Server, s *slot[T], q query[T]) {
	value, err := q.run(server)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch s.last.err = err; {
	case err == nil:
		s.last.value, s.last.at = value, s.began
	case report.KindOf(err) == fault.NotFound:
		s.last = sample[T]{err: err}
	}
	close(s.done)
	s.ended, s.done = time.Now(), nil
}

// peek returns what there is, and reads nothing.
func (c *shared[T]) peek(key string) sample[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.slots[key]; s != nil {
		return s.last
	}
	return sample[T]{}
}

// expire makes the next page wait for a new read of a key. One that runs has begun too early, and stays with the old slot.
func (c *shared[T]) expire(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.slots[key]; s != nil {
		c.slots[key] = &slot[T]{last: s.last, used: s.used}
	}
}

func (c *shared[T]) dropUnused() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, s := range c.slots {
		if time.Since(s.used) > keepUnused {
			delete(c.slots, key)
		}
	}
}
