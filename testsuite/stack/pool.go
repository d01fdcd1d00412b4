package stack

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"
)

// pool bounds the systems of all test processes on this machine. Its slots are names in the abstract socket namespace,
// which the kernel frees however a process ends.
//
// Some systems mostly wait, and others keep a core busy. Where they need more than there is, their timeouts cause
// retries, and each test takes several times the processor time. So only the first slots are always given out.
type pool struct {
	name string
	// always is how many slots are given out on a busy machine, and most how many on an idle one.
	always, most int
	idle         func(context.Context) bool
}

// TakeSlot waits for a slot in the pool, and holds it until the test ends. A test must not wait for a second slot,
// nor for subtests that do. ICHOR_TEST_SYSTEMS sets a fixed number of slots.
func TakeSlot(t testing.TB) {
	t.Helper()
	p := pool{name: "ichor-test-pool", always: runtime.NumCPU(), most: runtime.NumCPU() * 5 / 2, idle: staysIdle}
	if text := os.Getenv("ICHOR_TEST_SYSTEMS"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			t.Fatalf("ICHOR_TEST_SYSTEMS=%s: want a positive number", text)
		}
		p.always, p.most = n, n
	}
	slot, err := p.take(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = slot.Close() }) // nothing is written to it
}

func (p pool) take(ctx context.Context) (net.Listener, error) {
	for {
		if slot := p.first(ctx, p.always); slot != nil {
			return slot, nil
		}
		// One waiter at a time watches the machine, so that the next one sees the load that it has added.
		if turn := p.bind(ctx, "turn"); turn != nil {
			var slot net.Listener
			if p.most > p.always && p.idle(ctx) {
				slot = p.first(ctx, p.most)
			}
			_ = turn.Close() // nothing is written to it
			if slot != nil {
				return slot, nil
			}
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("wait for a slot of %s: %w", p.name, ctx.Err())
		case <-time.After(time.Second):
		}
	}
}

// first takes the first free slot of so many; nil if there is none.
func (p pool) first(ctx context.Context, of int) net.Listener {
	for i := range of {
		if slot := p.bind(ctx, strconv.Itoa(i)); slot != nil {
			return slot
		}
	}
	return nil
}

func (p pool) bind(ctx context.Context, name string) net.Listener {
	var config net.ListenConfig
	l, _ := config.Listen(ctx, "unix", "@"+p.name+"-"+name) // nil if another one has it
	return l
}

// staysIdle watches the processors for a while, and reports whether half of one was unused.
func staysIdle(ctx context.Context) bool {
	const watched, ticksPerSecond = 5 * time.Second, 100
	before := idleTicks()
	select {
	case <-ctx.Done():
	case <-time.After(watched):
	}
	return float64(idleTicks()-before) >= 0.5*watched.Seconds()*ticksPerSecond
}

// idleTicks is the time that the processors were idle or ran processes of low priority; zero if it is not known.
func idleTicks() int {
	stat, _ := os.ReadFile("/proc/stat")
	var user, nice, system, idle int
	_, _ = fmt.Sscan(strings.TrimPrefix(string(stat), "cpu"), &user, &nice, &system, &idle)
	return nice + idle
}
