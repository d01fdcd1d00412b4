package e2e

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// Store opens the store of the system.
func (s *System) Store() *store.Store {
	s.T.Helper()
	st, err := store.Open(s.T.Context(), store.Options{URL: "file://" + filepath.Join(s.Dir(), "store")})
	if err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(func() {
		if err := st.Close(); err != nil {
			s.T.Error(err)
		}
	})
	return st
}

// LoseAll destroys all machines but some, Temporal with its database, and the worker. Then it starts a new Temporal and a new worker.
func (s *System) LoseAll(but ...string) {
	s.T.Helper()
	s.KillWorker()
	err := s.StopTemporal(true)
	for _, m := range s.Account().Machines() {
		if slices.Contains(but, m.Name) {
			continue
		}
		err = errors.Join(err, s.Stack.ByHand(s.T.Context(), m, stack.Delete))
	}
	if err := errors.Join(err, s.StartTemporal(s.T.Context())); err != nil {
		s.T.Fatal(err)
	}
	s.StartWorker()
	s.Connect()
}
