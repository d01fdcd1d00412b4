package cloudtest

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// testLateRefusals checks that a machine which the cloud does not start has the kind of a refused create, gives way to a younger
// duplicate that runs, and leaves nothing behind.
func testLateRefusals(t *testing.T, w Cloud) {
	kinds := map[Effect]fault.Kind{LateQuotaFull: fault.Quota, LateOutOfStock: fault.Capacity}
	for _, e := range among(w, LateQuotaFull, LateOutOfStock) {
		id := strings.ReplaceAll(string(e), " ", "-")
		spec := w.Machine(owner("u-"+id), id)
		refuse(t, w, spec, e, kinds[e])
		endsWithNone(t, w, id)

		refuse(t, w, spec, e, kinds[e])
		w.Inject(t, Fault{On: ListMachines, Count: -1, Effect: Hidden})
		spec.Attempt++
		twin := create(t, w, spec)
		w.Heal()
		if kept := create(t, w, spec); kept.Ref != twin.Ref {
			t.Errorf("%s: kept %+v, want %s, which has not failed", e, kept, twin.Ref.Cloud)
		}
		if m := runs(t, w, twin.Ref); m.Refusal != (cloud.Refusal{}) {
			t.Errorf("%s: a machine that runs has the refusal %+v", e, m.Refusal)
		}
		wantCount(t, w, "u-"+id, "machine", 1)
		endsWithNone(t, w, id)
	}
}

// refuse creates a machine under a fault, and waits for its refusal.
func refuse(t *testing.T, w Cloud, spec cloud.MachineSpec, e Effect, want fault.Kind) {
	t.Helper()
	w.Inject(t, Fault{On: CreateMachine, Effect: e})
	ref, p := create(t, w, spec).Ref, w.Open(t)
	w.Heal()
	var why cloud.Refusal
	until(t, string(e)+": the machine fails", func() (bool, error) {
		m, err := p.GetMachine(t.Context(), ref)
		if fault.Is(err, fault.NotFound) {
			why = cloud.RefusalIn(err)
			return true, nil
		}
		why = m.Refusal
		return m.State != cloud.MachineCreating, err
	})
	if why.Kind != want || why.Message == "" || strings.Contains(why.Message, "\n") {
		t.Errorf("%s: got the refusal %+v, want one line of kind %s", e, why, want)
	}
	list, err := p.ListMachines(t.Context(), spec.Owner)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list {
		if m.State != cloud.MachineFailed || m.Refusal != why {
			t.Errorf("%s: the list has %+v, want it failed with %+v", e, m, why)
		}
	}
}
