package harness

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// supervisor runs one worker at a time and replaces each one that it kills. A worker
// that ends by itself is kept as the error crash.
type supervisor struct {
	stack *stack.Stack
	env   []string

	mu     sync.Mutex
	now    *proc.Process
	kills  int
	closed bool
	crash  error
}

// start starts the first worker and waits until it polls.
func (c *supervisor) start(ctx context.Context) error {
	w, err := c.stack.StartWorker(ctx, c.env...)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = w
	if w != nil {
		go c.watch(w)
	}
	return err
}

// kill ends the worker with an identity by SIGKILL and starts the next one. It does
// nothing if that worker has ended.
func (c *supervisor) kill(identity string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	name, _, _ := strings.Cut(identity, " ") // NAME@HOST/PID, and then its version and store
	if c.now != nil && strings.HasSuffix(name, "/"+strconv.Itoa(c.now.PID())) {
		c.replace()
	}
}

// killCurrent is kill for the worker that runs. It returns the next worker, nil if there
// is none, and a probe that succeeds when that polls.
func (c *supervisor) killCurrent() (next *proc.Process, ready func(context.Context) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ready = c.replace()
	return c.now, ready
}

// replace kills the worker and starts another one. The caller holds the lock.
func (c *supervisor) replace() (ready func(context.Context) error) {
	if c.closed || c.now == nil {
		return nil
	}
	old := c.now
	c.now = nil
	if err := old.Kill(); err != nil {
		c.crash = fmt.Errorf("kill a worker: %w", err)
		return nil
	}
	c.kills++
	w, ready, err := c.stack.LaunchWorker(c.env...)
	if err != nil {
		c.crash = fmt.Errorf("start a worker: %w", err)
		return nil
	}
	c.now = w
	go c.watch(w)
	return ready
}

// watch records a worker that ends by itself.
func (c *supervisor) watch(w *proc.Process) {
	<-w.Done()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now == w && !c.closed {
		c.crash = fmt.Errorf("a worker ended by itself: %w\n%s", w.Err(), w.Tail(20))
	}
}

func (c *supervisor) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
}

func (c *supervisor) state() (kills int, crash error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.kills, c.crash
}
