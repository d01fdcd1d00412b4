package stack

import (
	"context"
	"errors"
	"iter"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/promise"
)

// Patience limits each wait of a test. It is far above what a step takes on a busy machine, so that only a hang
// reaches it.
const Patience = 10 * time.Minute

// Polls runs the body of a loop again and again until limit has passed. The pause between two runs grows from 200 ms
// to a second, since polling takes the processor time that a slow system needs.
func Polls(limit time.Duration) iter.Seq[struct{}] {
	return func(yield func(struct{}) bool) {
		for began := time.Now(); yield(struct{}{}) && time.Since(began) <= limit; {
			time.Sleep(min(200*time.Millisecond+time.Since(began)/5, time.Second))
		}
	}
}

// Eventually polls until try returns no error. After Patience it fails the test with the last one.
func Eventually(t testing.TB, what string, try func(context.Context) error) {
	t.Helper()
	var err error
	for range Polls(Patience) {
		if err = try(t.Context()); err == nil {
			return
		}
	}
	promise.Of(err).Fatalf(t, "%s: after %s: %v", what, Patience, err)
}

// Until is Eventually for a condition.
func Until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	Eventually(t, what, func(context.Context) error {
		if !ok() {
			return errors.New("still not so")
		}
		return nil
	})
}

// Step runs a subtest on a system that later steps use, too, and ends the test if it fails. They would take what it has
// left for a broken promise.
func Step(t *testing.T, name string, step func(t *testing.T)) {
	t.Helper()
	if !t.Run(name, step) {
		t.FailNow()
	}
}

// Test starts a system when the pool has a slot for it, and stops it when the test ends. The test fails if one of
// our programs has logged a panic or a data race by then. An empty Options.Dir means a temporary folder.
func Test(t testing.TB, o Options) *Stack {
	t.Helper()
	TakeSlot(t)
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	// Beside other systems, a server that uses one core takes a tenth less processor time. Ichor's own programs use all.
	o.serverEnv = []string{"GOMAXPROCS=1"}
	s, err := Start(t.Context(), o)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("workflows that have not completed:\n%s", s.workflows())
			t.Logf("the last lines of the logs:\n%s", s.Tail(25))
		}
		if err := s.Close(); err != nil {
			t.Errorf("stop the system: %v", err)
		}
		s.wantNoCrash(t)
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Dir is the folder with the system's files.
func (s *Stack) Dir() string { return s.opts.Dir }
