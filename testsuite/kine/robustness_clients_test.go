//go:build systems

package kine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// busyPods is how many keys the writers contend for.
const busyPods = 8

func busyPod(n int) string { return fmt.Sprint(pods, n) }

// clients use the programs as API servers do, and record what they are told.
type clients struct {
	t       *testing.T
	began   time.Time
	running sync.WaitGroup
	all     []*caller

	mu     sync.Mutex
	record record
}

// caller is one of the clients. done counts its confirmed writes, its lists or its events.
type caller struct {
	*clients
	api    *apiServer
	id     int
	random *rand.Rand
	done   atomic.Int64
}

func startClients(ctx context.Context, t *testing.T, random *rand.Rand, planes ...*plane) *clients {
	c := &clients{t: t, began: time.Now()}
	for _, m := range planes {
		for _, work := range []func(*caller, context.Context){
			(*caller).write, (*caller).write, (*caller).write, (*caller).follow, (*caller).relist,
		} {
			one := &caller{clients: c, api: m.apiServer, id: len(c.all), random: rand.New(rand.NewPCG(random.Uint64(), 0))}
			c.all = append(c.all, one)
			c.running.Go(func() { work(one, ctx) })
		}
	}
	return c
}

func (c *clients) now() time.Duration { return time.Since(c.began) }

// awaitWork waits until each client has got further, so that a watch that is silent without an error fails the test.
func (c *clients) awaitWork() {
	c.t.Helper()
	for _, one := range c.all {
		one.done.Store(0)
	}
	until(c.t, func() error {
		for _, one := range c.all {
			if one.done.Load() < 2 {
				return fmt.Errorf("client %d gets no further", one.id)
			}
		}
		return nil
	})
}

func (c *caller) rest(most time.Duration) { time.Sleep(time.Duration(c.random.Int64N(int64(most)))) }

func (c *caller) add(o operation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	o.client, o.ended = c.id, c.now()
	c.record.operations = append(c.record.operations, o)
}

// write creates, updates and deletes keys at the revisions that it has last seen, which it often reads first.
func (c *caller) write(ctx context.Context) {
	var known [busyPods]int64
	for n := 0; ctx.Err() == nil; n++ {
		c.rest(60 * time.Millisecond)
		pod := c.random.IntN(busyPods)
		if c.random.IntN(4) > 0 {
			known[pod] = c.get(pod)
		}
		o := operation{kind: wrote, pod: pod, former: known[pod], began: c.now()}
		var err error
		if c.random.IntN(4) == 0 && o.former != 0 {
			o.revision, err = c.api.tryRemove(busyPod(pod), o.former)
		} else {
			o.value = fmt.Sprint(c.id, "/", n)
			o.revision, err = c.api.tryPut(busyPod(pod), o.value, o.former)
		}
		switch {
		case errors.Is(err, errConflict):
			o.kind = conflicted
		case err != nil:
			o.kind = unanswered
		default:
			c.done.Add(1)
			known[pod] = o.revision
		}
		c.add(o)
	}
}

// get returns the revision of a key; 0 if it is absent or cannot be read.
func (c *caller) get(pod int) int64 {
	began := c.now()
	answer, err := c.api.call("Range", withKey(busyPod(pod)))
	kv, _ := answer.field(2)
	v := versionOf(kv)
	if err == nil {
		c.add(operation{kind: got, pod: pod, former: v.Revision, value: v.Value, revision: answer.revision(), began: began})
	}
	return v.Revision
}

// list returns the revision of a list; 0 if it fails.
func (c *caller) list() int64 {
	began := c.now()
	l, err := c.api.list([]string{"Range", "Range", "RangeStream"}[c.random.IntN(3)], []int64{0, 500, 25}[c.random.IntN(3)])
	if err == nil {
		c.add(operation{kind: listed, revision: l.revision, listing: l, began: began})
	}
	return l.revision
}

// follow is a watch cache: it resumes its watch after each error, and lists only when that is compacted.
func (c *caller) follow(ctx context.Context) {
	for after := int64(0); ctx.Err() == nil; c.rest(100 * time.Millisecond) {
		if after == 0 {
			after = c.list()
		} else {
			after = c.watch(ctx, after)
		}
	}
}

// relist lists again and again, and watches for a moment: from that list, from an earlier revision, or from now.
func (c *caller) relist(ctx context.Context) {
	for ; ctx.Err() == nil; c.rest(50 * time.Millisecond) {
		at := c.list()
		briefly, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		c.watch(briefly, []int64{at, at, max(at-c.random.Int64N(300), 0), 0}[c.random.IntN(4)])
		cancel()
		c.done.Add(min(at, 1))
	}
}

// watch returns the revision after which to resume; 0 if that is compacted.
func (c *caller) watch(ctx context.Context, after int64) int64 {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w, err := c.api.watch(ctx, pods, after)
	for err == nil {
		var d delivery
		if d, err = w.next(); err != nil {
			break
		}
		c.mu.Lock()
		c.record.deliveries = append(c.record.deliveries, d)
		c.mu.Unlock()
		c.done.Add(int64(len(d.events)))
		if after = d.upTo; c.random.IntN(4) == 0 {
			err = w.requestProgress()
		}
	}
	if errors.Is(err, errCompacted) {
		return 0
	}
	return after
}
