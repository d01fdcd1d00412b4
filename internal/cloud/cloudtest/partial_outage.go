package cloudtest

import (
	"fmt"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// testPartialOutage checks that machines which the cloud cannot read are neither taken as gone nor created again.
func testPartialOutage(t *testing.T, w Cloud) {
	if !possible(w, PartialOutage) {
		return
	}
	var refs []cloud.MachineRef
	for i := range 7 { // from one page of a simulator's list to two
		refs = append(refs, runs(t, w, create(t, w, w.Machine(owner("u1"), fmt.Sprint("m", i))).Ref).Ref)
		surviveOutage(t, w, refs)
	}
}

func surviveOutage(t *testing.T, w Cloud, refs []cloud.MachineRef) {
	t.Helper()
	machines := len(refs)
	for nth := range 3 { // the outage may begin between two pages
		w.Inject(t, Fault{On: ListMachines, Nth: nth + 1, Count: -1, Effect: PartialOutage})
		if list, err := w.Open(t).ListMachines(t.Context(), owner("u1")); err != nil {
			wantKind(t, err, fault.Unavailable)
		} else if nth == 0 || len(list) != machines {
			t.Errorf("with an outage from request %d on, a list of %d machines succeeded", nth+1, len(list))
		}
		w.Heal()
	}
	for _, call := range []Call{ListMachines, ReadMachine, DeleteMachine} {
		w.Inject(t, Fault{On: call, Count: -1, Effect: PartialOutage})
	}
	p, before := w.Open(t), w.WriteRequests()
	for _, ref := range []cloud.MachineRef{refs[0], {Owner: refs[0].Owner, ID: refs[0].ID}} {
		_, err := p.GetMachine(t.Context(), ref)
		wantKind(t, err, fault.Unavailable)
		gone, err := p.DeleteMachine(t.Context(), ref)
		if wantKind(t, err, fault.Unavailable); gone {
			t.Errorf("%+v is said to be gone", ref)
		}
	}
	for _, create := range []bool{false, true} {
		_, err := ensureMachine(p, w, w.Machine(owner("u1"), refs[0].ID))(t.Context(), create)
		wantKind(t, err, fault.Unavailable)
	}
	if n := w.WriteRequests() - before; n != 0 {
		t.Errorf("%d writes during the outage", n)
	}
	w.Heal()
	listed(t, w, owner("u1"), machines)
	wantPrepared(t, w, "u1", machines)
}
