package httpcall

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
)

type testMachine struct{ id string }

func TestBatcher(t *testing.T) { synctest.Test(t, testBatcher) }

func testBatcher(t *testing.T) {
	var mu sync.Mutex
	var calls [][]string
	fail := false
	c := &Batcher[testMachine]{
		Window: 20 * time.Millisecond, limit: 3, keyOf: func(i *testMachine) string { return i.id },
		fetch: func(_ context.Context, keys []string) ([]testMachine, error) {
			mu.Lock()
			defer mu.Unlock()
			calls = append(calls, keys)
			if fail {
				return nil, fault.New(fault.RateLimited, "read", "slow down")
			}
			var out []testMachine
			for _, k := range keys {
				if k != "none" {
					out = append(out, testMachine{id: k})
				}
			}
			return out, nil
		},
	}
	ask := func(keys ...string) map[string]int {
		found := map[string]int{}
		var wg sync.WaitGroup
		for _, k := range keys {
			wg.Go(func() {
				is, err := c.Get(t.Context(), "read", k)
				mu.Lock()
				defer mu.Unlock()
				found[k] = len(is)
				if err != nil {
					found[k] = -1
				}
			})
		}
		wg.Wait()
		return found
	}
	if diff := cmp.Diff(map[string]int{"a": 1, "b": 1, "none": 0}, ask("a", "b", "none")); diff != "" {
		t.Errorf("found (-want +got):\n%s", diff)
	}
	for _, k := range calls {
		if !slices.IsSorted(k) || len(k) > 3 {
			t.Errorf("call for %v", k)
		}
	}
	calls = nil
	ask("a", "b", "c", "d", "e", "f", "g")
	asked := 0
	for _, k := range calls {
		asked += len(k)
		if len(k) > 3 {
			t.Errorf("call for %v", k)
		}
	}
	if asked != 7 {
		t.Errorf("%d keys were asked for in %v", asked, calls)
	}
	fail = true
	if diff := cmp.Diff(map[string]int{"a": -1, "b": -1}, ask("a", "b")); diff != "" {
		t.Errorf("with an error (-want +got):\n%s", diff)
	}
	fail = false
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.Get(gone, "read", "a"); !fault.Is(err, fault.Unavailable) || !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled read gets %v", err)
	}
	time.Sleep(2 * c.Window) // its call goes on
}

// Reads that start while a call runs share the next call.
func TestBatchWaitsForThePreviousCall(t *testing.T) { synctest.Test(t, testBatchWaits) }

func testBatchWaits(t *testing.T) {
	calls, release := make(chan []string), make(chan struct{})
	c := &Batcher[testMachine]{
		previousWait: time.Hour, limit: 10, keyOf: func(i *testMachine) string { return i.id },
		fetch: func(_ context.Context, keys []string) ([]testMachine, error) {
			calls <- keys
			<-release
			return nil, nil
		},
	}
	var wg sync.WaitGroup
	ask := func(key string) {
		wg.Go(func() {
			if _, err := c.Get(t.Context(), "read", key); err != nil {
				t.Error(err)
			}
		})
		synctest.Wait()
	}
	ask("first")
	if got := <-calls; !slices.Equal(got, []string{"first"}) {
		t.Errorf("the first call asks for %v", got)
	}
	ask("a")
	ask("b")
	ask("c")
	release <- struct{}{}
	if got := <-calls; !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("the next call asks for %v", got)
	}
	release <- struct{}{}
	wg.Wait()
}
