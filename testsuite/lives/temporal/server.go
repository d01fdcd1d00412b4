package temporal

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"go.temporal.io/api/serviceerror"
)

// Defaults of the server, and the retention that Ichor's manual gives to a namespace.
const (
	workflowTaskTimeout = 10 * time.Second
	minRunInterval      = time.Second
	longPoll            = 20 * time.Second
	pollerMemory        = 5 * time.Minute
	retention           = 72 * time.Hour
	suggestedEvents     = 4 << 10
	suggestedBytes      = 4 << 20
	maxEvents           = 50 << 10
	maxBytes            = 50 << 20
	maxPayload          = 2 << 20
)

// Server is one namespace of Temporal. All calls and timers run under one lock.
type Server struct {
	t       testing.TB
	id      string // of the namespace
	mu      sync.Mutex
	changed *sync.Cond
	ended   bool

	// runIDs is the name space of the ids of its runs, and successors counts the servers that have taken its place.
	runIDs     uuid.UUID
	successors int

	runs      []*run          // all, in the order of their starts
	retained  map[string]*run // by run id
	current   map[string]*run // by workflow id
	schedules map[string]*schedule
	recorded  int // events of all runs

	// What waits for a worker, oldest first.
	workflowTasks []*run
	activityTasks []*activity
	queries       []*query

	tokens  int
	started map[string]any // by task token: *run, *activity or *query

	connections []*connection
	actions     map[string]int // by the type of the workflow

	// lost has the types of the activities whose result was lost; nil unless results are lost.
	lost map[string]bool
	// lostOnce has the types and inputs of those among them that have no retries.
	lostOnce map[string]bool
}

// servers counts those of this process.
var servers atomic.Int64

// New returns an empty server, which ends with the test.
func New(t testing.TB) *Server {
	s := &Server{
		t: t, retained: map[string]*run{}, current: map[string]*run{}, schedules: map[string]*schedule{}, started: map[string]any{},
		actions: map[string]int{},
	}
	s.id = fmt.Sprint("namespace-", servers.Add(1))
	s.changed = sync.NewCond(&s.mu)
	t.Cleanup(func() { s.change(func() { s.ended = true }) })
	return s
}

// Successor returns an empty server that repeats no run id of this one, or of its other successors.
func (s *Server) Successor() *Server {
	next := New(s.t)
	s.change(func() {
		s.successors++
		next.runIDs = uuid.NewSHA1(s.runIDs, fmt.Append(nil, "successor ", s.successors))
	})
	return next
}

// change runs f under the lock, and lets all who wait look again.
func (s *Server) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.changed.Broadcast()
	f()
}

// after runs f later. A timer may fire while another goroutine stops it, so f checks that it is still due.
func (s *Server) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		s.change(func() {
			if !s.ended {
				f()
			}
		})
	})
}

// token returns a new task token, by which the answer of a worker finds the task.
func (s *Server) token(task any) string {
	s.tokens++
	token := fmt.Sprint(s.tokens)
	s.started[token] = task
	return token
}

// unsupported fails the test, and returns an error for the caller.
func (s *Server) unsupported(format string, args ...any) error {
	text := "the simulator for Temporal does not support " + fmt.Sprintf(format, args...)
	s.t.Error(text)
	return serviceerror.NewUnimplemented(text)
}

// await releases the lock until done reports true, ctx ends or the connection is cut.
func (c *connection) await(ctx context.Context, done func() bool) error {
	defer context.AfterFunc(ctx, func() { c.change(func() {}) })()
	c.changed.Broadcast()
	for {
		switch {
		case c.cut || c.ended:
			return errCut
		case done():
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		}
		c.changed.Wait()
	}
}

// awaitBriefly is await for a long poll, which returns without an error when it has waited long enough.
func (c *connection) awaitBriefly(ctx context.Context, done func() bool) error {
	over := false
	defer c.after(longPoll, func() { over = true }).Stop()
	return c.await(ctx, func() bool { return over || done() })
}
