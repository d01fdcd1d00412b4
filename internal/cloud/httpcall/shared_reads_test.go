package httpcall

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// busyCaller allows no call until free is called.
func busyCaller() (c *Caller, free func()) {
	c = &Caller{
		Limiter: NewRateLimiter(1000), ReadTimeout: time.Minute,
		Classify: func(r Request, err error, _ *Outcome) error { return fault.Wrap(fault.Unavailable, r.Op, err) },
	}
	gate := make(chan struct{})
	c.Ready = func(ctx context.Context, _ string) error {
		select {
		case <-gate:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return c, sync.OnceFunc(func() { close(gate) })
}

func TestWaitingReadsAreOneRequest(t *testing.T) { synctest.Test(t, testWaitingReads) }

func testWaitingReads(t *testing.T) {
	c, free := busyCaller()
	var sent atomic.Int32
	read := func(ctx context.Context, key string) (int32, error) {
		return ReadShared(ctx, c, key, Request{Op: "read"}, func(context.Context) (int32, error) { return sent.Add(1), nil })
	}
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() {
			if n, err := read(t.Context(), "a"); n != 1 || err != nil {
				t.Errorf("answer %d, %v", n, err)
			}
		})
	}
	synctest.Wait()
	free()
	wg.Wait()
	// A later caller must see what has changed since.
	if n, err := read(t.Context(), "a"); n != 2 || err != nil {
		t.Errorf("answer %d to a later read, %v", n, err)
	}
	if n, err := read(t.Context(), "b"); n != 3 || err != nil {
		t.Errorf("answer %d to another read, %v", n, err)
	}
}

// A caller that gives up takes no other with it.
func TestReadOfACallerThatGivesUp(t *testing.T) { synctest.Test(t, testReadGivenUp) }

func testReadGivenUp(t *testing.T) {
	c, free := busyCaller()
	read := func(ctx context.Context) (string, error) {
		return ReadShared(ctx, c, "a", Request{Op: "read"}, func(context.Context) (string, error) { return "answer", nil })
	}
	first, giveUp := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		if _, err := read(first); err == nil {
			t.Error("a cancelled read succeeded")
		}
	})
	synctest.Wait()
	wg.Go(func() {
		if s, err := read(t.Context()); s != "answer" || err != nil {
			t.Errorf("the other caller got %q, %v", s, err)
		}
	})
	synctest.Wait()
	late, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := read(late); !fault.Is(err, fault.Unavailable) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("without time: %v", err)
	}
	giveUp()
	synctest.Wait()
	free()
	wg.Wait()
}
