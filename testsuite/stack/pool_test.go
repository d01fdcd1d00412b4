package stack

import (
	"context"
	"fmt"
	"net"
	"os"
	"testing"
)

func TestPool(t *testing.T) {
	p := pool{name: fmt.Sprint("test-of-the-pool-", os.Getpid()), always: 2, most: 3}
	var held []net.Listener
	t.Cleanup(func() {
		for _, slot := range held {
			_ = slot.Close() // one is closed already
		}
	})
	// gets gives up when it has seen the machine twice without getting a slot.
	gets := func(idle bool) bool {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		reads := 0
		p.idle = func(context.Context) bool {
			if reads++; reads > 1 {
				cancel()
			}
			return idle
		}
		slot, err := p.take(ctx)
		if err == nil {
			held = append(held, slot)
		}
		return err == nil
	}
	for i, step := range []struct{ idle, want bool }{{false, true}, {false, true}, {false, false}, {true, true}, {true, false}} {
		if got := gets(step.idle); got != step.want {
			t.Fatalf("request %d on a machine with idle=%t: got a slot: %t", i+1, step.idle, got)
		}
	}
	if err := held[0].Close(); err != nil || !gets(false) {
		t.Errorf("a slot that was returned is not given out again: %v", err)
	}
}

func TestIdleTicks(t *testing.T) {
	if idleTicks() <= 0 {
		t.Error("/proc/stat was not understood")
	}
}
