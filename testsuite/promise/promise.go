// Package promise fails a test in a way that the runner never repeats. A check uses it when it has seen the product do
// what it must never do. That is a fault even if it happens once in a hundred runs.
package promise

import "testing"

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
)

// Errorf is t.Errorf for a broken promise.
func (p Promise) Errorf(t testing.TB, format string, args ...any) {
	t.Helper()
	t.Attr(Attribute, string(p))
	t.Errorf(format, args...)
}

// Fatalf is t.Fatalf for a broken promise.
func (p Promise) Fatalf(t testing.TB, format string, args ...any) {
	t.Helper()
	p.Errorf(t, format, args...)
	t.FailNow()
}
