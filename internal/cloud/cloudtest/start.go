package cloudtest

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// A stopped machine of the owner is started, and a running one gets no request.
func testStart(t *testing.T, w Cloud) {
	p := w.Open(t)
	starter, ok := p.(cloud.Starter)
	if !ok {
		return
	}
	person, ok := w.(Stopper)
	if !ok {
		t.Fatal("the provider starts machines, but its Cloud is no Stopper")
	}
	before := runs(t, w, create(t, w, w.Machine(owner("u1"), "m1")).Ref)
	person.Stop(t, before.Ref.Cloud)
	time.Sleep(waitTimeout)
	if m, err := p.GetMachine(t.Context(), before.Ref); err != nil || m.State != cloud.MachineStopped {
		t.Fatalf("after a stop: %+v, %v", m, err)
	}
	writes, foreign := w.WriteRequests(), before.Ref
	foreign.Owner = owner("u2")
	if err := starter.StartMachine(t.Context(), foreign); !fault.Is(err, fault.Conflict, fault.NotFound) || w.WriteRequests() != writes {
		t.Errorf("the start by another cluster = %v, with %d writes", err, w.WriteRequests()-writes)
	}
	for range 2 {
		if err := starter.StartMachine(t.Context(), before.Ref); err != nil {
			t.Fatal(err)
		}
		if after := runs(t, w, before.Ref); after.Private != before.Private {
			t.Errorf("the private address %s has become %s", before.Private, after.Private)
		}
	}
	if got := w.WriteRequests() - writes; got != 1 {
		t.Errorf("two starts made %d writes, want 1", got)
	}
}
