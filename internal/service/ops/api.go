// Package ops reads and steers clusters through Temporal and the store, for the command line and the server. It knows no terminal,
// flags or environment, and returns values. operations.go lists what it offers; the other exported functions serve commands that read specs.
package ops

import (
	"context"
	"sync"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// API answers calls of all operations: directly, through a server, or by passing them to another API.
type API func(context.Context, Call) error

// Call is one call of an operation.
type Call struct {
	*Operation
	// Request and Answer point to values of the operation's types. Both survive JSON, and report.FailureOf makes an error fit for it.
	Request any
	Answer  Answer
}

// Answer points to the answer of an operation, which has its warnings also beside an error.
type Answer interface {
	AddWarnings([]report.Warning)
	TakeWarnings() []report.Warning
}

type hasSubject interface{ subject() Subject }

// Subject returns what the request is about.
func (c Call) Subject() Subject { return c.Request.(hasSubject).subject() }

// Caller is the author of requests.
type Caller struct {
	Name string `json:"name"`
	// Verified says that a sign-in has proven the name.
	Verified bool `json:"verified,omitempty"`
}

// Service works directly with Temporal and the store. Any number of goroutines and callers may share one.
type Service struct {
	queue *runs.TaskQueue
	// operations has the last list of each cluster's operations.
	operations sync.Map
}

// New returns the service of an installation.
func New(in runs.Installation) *Service { return &Service{queue: &runs.TaskQueue{Installation: in}} }

// As returns the API for one caller. It checks no permission.
func (s *Service) As(caller Caller) API {
	d := direct{queue: s.queue, in: s.queue.Installation, by: caller.Name}
	return func(ctx context.Context, c Call) error { return c.run(ctx, d, c) }
}

// TaskQueue is for commands that start runs themselves, since they read specs.
func (s *Service) TaskQueue() *runs.TaskQueue { return s.queue }

// direct is what the implementations of all operations share.
type direct struct {
	queue *runs.TaskQueue
	in    runs.Installation
	by    string
}

// The implementations, by subject.
type (
	reader     struct{ direct }
	follower   struct{ direct }
	operator   struct{ direct }
	lifecycler struct{ direct }
	sources    struct{ direct }
)
