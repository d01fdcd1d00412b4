// Package promise fails a test in a way that the runner never repeats. A check uses it when it has seen the product do
// what it must never do. That is a fault even if it happens once in a hundred runs.
package promise

import (
	"errors"
	"fmt"
	"testing"
)

// Attribute is the key of the test attribute that the runner reads. Its value is the Promise.
const Attribute = "broken-promise"

// Promise is something that holds in every run, however slow the machine is.
type Promise string

// The promises.
const (
	NoDuplicate Promise = "no machine or other resource is created twice"
	NoLeak      Promise = "no machine or other resource is left behind"
	Quorum      Promise = "etcd keeps its quorum"
	Budget      Promise = "disruption budgets and limits of unavailable nodes hold"
	Secret      Promise = "no secret is in a history, log or output"
	NoPanic     Promise = "no program panics or has a data race"
	Consistency Promise = "the datastore loses no write, and its lists and watches are complete"
	// NoSurplus is for a count that is too high, which does not tell NoDuplicate from NoLeak.
	NoSurplus Promise = "no machine or other resource is created twice or left behind"
	// None fails a test in the ordinary way.
	None Promise = ""
)

// If returns p if it is broken, and None otherwise. It is for a check that can fail for other reasons, too.
func (p Promise) If(broken bool) Promise {
	if broken {
		return p
	}
	return None
}

// Broken is fmt.Errorf for a broken promise. The test reports the error with Of(err).Errorf or Of(err).Fatalf.
func (p Promise) Broken(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if p == None {
		return err
	}
	return &brokenError{err, p}
}

type brokenError struct {
	error
	promise Promise
}

func (e *brokenError) Unwrap() error { return e.error }

// Of returns the promise of the first error of Broken that err wraps or joins, or None.
func Of(err error) Promise {
	if e, ok := errors.AsType[*brokenError](err); ok {
		return e.promise
	}
	return None
}

// Errorf is t.Errorf for a broken promise.
func (p Promise) Errorf(t testing.TB, format string, args ...any) {
	t.Helper()
	if p != None {
		t.Attr(Attribute, string(p))
	}
	t.Errorf(format, args...)
}

// Fatalf is t.Fatalf for a broken promise.
func (p Promise) Fatalf(t testing.TB, format string, args ...any) {
	t.Helper()
	p.Errorf(t, format, args...)
	t.FailNow()
}
