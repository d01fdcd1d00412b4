package helm

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// Children that wait for hooks keep no other from working, and those beyond the limit are ended.
func TestSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := slots{working: make(chan struct{}, 1), waiting: make(chan struct{}, 1)}
		start := func() (context.Context, func()) {
			ctx, stop := context.WithCancel(t.Context())
			t.Cleanup(stop)
			hooked, leave, err := s.enter(ctx, stop)
			if err != nil {
				t.Fatal(err)
			}
			hooked()
			hooked()
			return ctx, leave
		}
		first, leaveFirst := start()
		second, leaveSecond := start()
		if time.Sleep(2 * hookGrace); first.Err() != nil || second.Err() == nil {
			t.Errorf("the first: %v, the second: %v", first.Err(), second.Err())
		}
		leaveSecond()
		third, leaveThird := start()
		leaveFirst()
		if time.Sleep(2 * hookGrace); third.Err() != nil || len(s.working) > 0 {
			t.Errorf("the third has not got the free slot: %v", third.Err())
		}
		if leaveThird(); len(s.working)+len(s.waiting) > 0 {
			t.Error("a slot stays taken")
		}
	})
}
