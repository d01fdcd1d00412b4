package main

import (
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// upTo are latencies of 1 to n milliseconds.
func upTo(n int) latency {
	var l latency
	for i := range n {
		l = append(l, time.Duration(i+1)*time.Millisecond)
	}
	return l
}

func TestP99(t *testing.T) {
	for n, want := range map[int]int{0: 0, 1: 1, 2: 2, 100: 99, 101: 100, 1000: 990} {
		if got := upTo(n).p99(); got != time.Duration(want)*time.Millisecond {
			t.Errorf("of %d calls: %s, want %d ms", n, got, want)
		}
	}
}

func TestSample(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100)) // whatever GOGC says
	calls := 0
	l, err := sample(t.Context(), 40, func(i int) error {
		if i != calls {
			t.Errorf("call %d has number %d", calls, i)
		}
		calls++
		return nil
	})
	if err != nil || calls != 42 || len(l) != 40 || !slices.IsSorted(l) {
		t.Errorf("%d calls, %d times, sorted %t: %v", calls, len(l), slices.IsSorted(l), err)
	}
	broken := errors.New("broken")
	if _, err := sample(t.Context(), 10, func(int) error { return broken }); !errors.Is(err, broken) {
		t.Errorf("a call that fails is %v", err)
	}
	// The tests' own garbage is collected as before.
	if _, err := sample(t.Context(), 1, func(int) error {
		if percent := debug.SetGCPercent(-1); percent != -1 {
			t.Errorf("garbage is collected in the middle of a sample, at %d%%", percent)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	if percent, limit := debug.SetGCPercent(100), debug.SetMemoryLimit(-1); percent != 100 || limit < memoryLimit*2 {
		t.Errorf("garbage is collected at %d%% and %d bytes after a sample", percent, limit)
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if _, err := sample(ended, 10, func(int) error { return nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("after the end it is %v", err)
	}
}

func TestShort(t *testing.T) {
	for d, want := range map[time.Duration]string{
		70 * time.Microsecond: "0.07 ms", 2345 * time.Microsecond: "2.35 ms", 45600 * time.Microsecond: "46 ms", 1234 * time.Millisecond: "1.23 s",
	} {
		if got := short(d); got != want {
			t.Errorf("%s is shown as %s, want %s", d, got, want)
		}
	}
}

func TestExpect(t *testing.T) {
	none := status.Error(codes.Unimplemented, "none")
	for _, c := range []struct {
		err  error
		want codes.Code
		ok   bool
	}{
		{nil, codes.OK, true},
		{none, codes.Unimplemented, true},
		{none, codes.OK, false},
		{nil, codes.Unimplemented, false},
		{errors.New("lost"), codes.Unimplemented, false},
	} {
		if err := expect(c.err, c.want); (err == nil) != c.ok {
			t.Errorf("%v for %s: %v", c.err, c.want, err)
		}
	}
}

func TestParallel(t *testing.T) {
	done := make(chan int, 100)
	if err := parallel(100, func(i int) error { done <- i; return nil }); err != nil {
		t.Fatal(err)
	}
	close(done)
	var all []int
	for i := range done {
		all = append(all, i)
	}
	slices.Sort(all)
	if len(all) != 100 || all[0] != 0 || all[99] != 99 {
		t.Errorf("did %v", all)
	}
	broken := errors.New("broken")
	for _, at := range []int{0, 50, 99} {
		err := parallel(100, func(i int) error {
			if i >= at {
				return broken
			}
			return nil
		})
		if !errors.Is(err, broken) {
			t.Errorf("an error of call %d is %v", at, err)
		}
	}
	if err := parallel(0, func(int) error { return broken }); err != nil {
		t.Error(err)
	}
}

func TestMembersOfAFleet(t *testing.T) {
	in := groupInput("here", 3, 2)
	one, two := readyMember(in, 6, 0, start), readyMember(in, 7, 1, start)
	if one.ID == two.ID || one.Name == two.Name || one.Instance == two.Instance {
		t.Errorf("two members are one: %+v %+v", one, two)
	}
	if in.Autoscaling != nil || groupInput("here", 4, 2).Autoscaling == nil {
		t.Error("half of the groups have options")
	}
}
