package e2e

import (
	"context"
	"strings"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// Exit codes of the command line: docs/reference/cli.md.
const (
	OK         = 0
	Failed     = 1
	Usage      = 2
	Invalid    = 3
	Conflict   = 4
	NotFound   = 5
	NotReady   = 6
	Unanswered = 7
)

// Ichor runs the command line, which must end with the code and print the texts.
func (s *System) Ichor(code int, texts []string, args ...string) stack.Result {
	s.T.Helper()
	s.commands.Add(1)
	r := <-s.Background(args...)
	s.CheckResult(r, code, texts, "ichor "+strings.Join(args, " "))
	return r
}

// CheckResult requires that a command has ended with the code and printed the texts.
func (s *System) CheckResult(r stack.Result, code int, texts []string, what string) {
	s.T.Helper()
	if r.Code != code {
		s.T.Fatalf("%s: want exit code %d, got %s", what, code, r)
	}
	for _, text := range texts {
		if !strings.Contains(r.Stdout+r.Stderr, text) {
			s.T.Errorf("%s: the output lacks %q: %s", what, text, r)
		}
	}
}

// Background runs the command line while the test continues, for at most stack.Patience.
func (s *System) Background(args ...string) <-chan stack.Result {
	out := make(chan stack.Result, 1)
	ctx, cancel := context.WithTimeout(s.T.Context(), stack.Patience)
	go func() {
		defer cancel()
		r, err := s.Stack.Ichor(ctx, args...)
		if err != nil {
			r.Code, r.Stderr = -1, r.Stderr+err.Error()
		}
		out <- r
	}()
	return out
}

// Tool runs one of the programs of bin/tools.
func (s *System) Tool(name string, args ...string) stack.Result {
	s.T.Helper()
	s.commands.Add(1)
	r, err := s.Stack.Tool(s.T.Context(), nil, name, args...)
	if err != nil {
		s.T.Fatalf("%s %v: %v %s", name, args, err, r)
	}
	return r
}

// CreateTwice runs a command that creates a cluster twice at the same moment. The creation is held until one has ended.
func (s *System) CreateTwice(args ...string) (winner, loser stack.Result) {
	s.T.Helper()
	s.HoldCreation()
	a, b := s.Background(args...), s.Background(args...)
	select {
	case loser = <-a:
		a = b
	case loser = <-b:
	}
	s.ClearFaults()
	return <-a, loser
}
