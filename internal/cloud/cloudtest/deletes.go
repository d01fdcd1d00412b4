package cloudtest

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

func testNotFound(t *testing.T, w Cloud) {
	m := create(t, w, w.Machine(owner("u1"), "m1"))
	p := w.Open(t)
	remove(t, p, m.Ref)
	_, err := p.GetMachine(t.Context(), m.Ref)
	wantKind(t, err, fault.NotFound) // this provider has confirmed the deletion
	wantAbsent(t, p, cloud.MachineRef{Owner: m.Ref.Owner, ID: m.Ref.ID})
}

func testDelete(t *testing.T, w Cloud) {
	m := create(t, w, w.Machine(owner("u1"), "m1"))
	keep := create(t, w, w.Machine(owner("u1"), "m2"))
	p := w.Open(t)
	remove(t, p, m.Ref)
	wantCount(t, w, "u1", "machine", 1)
	for range 2 { // deleting a missing machine succeeds
		if gone, err := p.DeleteMachine(t.Context(), m.Ref); !gone || err != nil {
			t.Errorf("delete of what is gone = %t, %v", gone, err)
		}
	}
	// By the machine id only, as after a create without an answer.
	remove(t, p, cloud.MachineRef{Owner: keep.Ref.Owner, ID: keep.Ref.ID})
	wantCount(t, w, "u1", "machine", 0)
}

func testDeleteBusy(t *testing.T, w Cloud) {
	if !possible(w, Busy) {
		return
	}
	m := create(t, w, w.Machine(owner("u1"), "m1"))
	p := w.Open(t)
	runs(t, w, m.Ref)
	w.Inject(t, Fault{On: DeleteMachine, Effect: Busy})
	gone, err := p.DeleteMachine(t.Context(), m.Ref)
	if gone {
		t.Error("a refused deletion was reported as done")
	}
	wantKind(t, err, fault.Conflict)
	remove(t, w.Open(t), m.Ref)
	wantCount(t, w, "u1", "machine", 0)
}

// runs waits until a machine runs, as the watch of a node group does. Then it has its addresses, and the next delete is sent and gets the fault.
func runs(t *testing.T, w Cloud, ref cloud.MachineRef) (now cloud.Machine) {
	t.Helper()
	install(t, w, ref, func(string) {})
	p := w.Open(t)
	until(t, "the machine runs", func() (bool, error) {
		err := cloud.Connect(t.Context(), p, ref.Owner)
		if err == nil {
			now, err = p.GetMachine(t.Context(), ref)
		}
		return now.State == cloud.MachineRunning, err
	})
	until(t, "the machine is connected", func() (bool, error) { return true, cloud.Connect(t.Context(), p, ref.Owner) })
	return now
}

func testDeleteLost(t *testing.T, w Cloud) {
	for _, e := range []Effect{LostReply, Dropped, ServerError, Maintenance} {
		m := create(t, w, w.Machine(owner("u1"), "m-"+strings.ReplaceAll(string(e), " ", "-")))
		p := w.Open(t)
		runs(t, w, m.Ref)
		w.Inject(t, Fault{On: DeleteMachine, Effect: e})
		gone, err := p.DeleteMachine(t.Context(), m.Ref)
		if gone || err != nil && !fault.KindOf(err).Retryable() {
			t.Errorf("%s: DeleteMachine = %t, %v of kind %s", e, gone, err, fault.KindOf(err))
		}
		remove(t, p, m.Ref)
		w.Heal()
	}
	wantCount(t, w, "u1", "machine", 0)
}

func testDeleteForeign(t *testing.T, w Cloud) {
	foreign := create(t, w, w.Machine(owner("u2"), "m9"))
	listed(t, w, owner("u2"), 1)
	ref := cloud.MachineRef{Owner: owner("u1"), ID: "m1", Cloud: foreign.Ref.Cloud}
	p := w.Open(t)
	runs(t, w, foreign.Ref) // before, some clouds refuse its deletion for another reason
	// A pool hands a machine out again, so there such a reference is one to an earlier use, which is gone.
	pool := p.Capabilities().Pool
	if gone, err := p.DeleteMachine(t.Context(), ref); gone != pool || (err == nil) != pool {
		t.Errorf("delete of a machine of another cluster = %t, %v", gone, err)
	}
	runs(t, w, foreign.Ref)
	if m, err := p.GetMachine(t.Context(), ref); err == nil {
		t.Errorf("a machine of another cluster was read: %+v", m)
	}
	wantCount(t, w, "u2", "machine", 1)
}

func testVanished(t *testing.T, w Cloud) {
	spec := w.Machine(owner("u1"), "m1")
	m := create(t, w, spec)
	w.Vanish(t, m.Ref.Cloud)
	p := w.Open(t)
	wantAbsent(t, p, m.Ref)
	if gone, err := p.DeleteMachine(t.Context(), m.Ref); !gone || err != nil {
		t.Errorf("delete of a vanished machine = %t, %v", gone, err)
	}
	if again := create(t, w, spec); again.Ref.Cloud == m.Ref.Cloud {
		t.Error("the vanished machine came back")
	}
}

// testWithoutOwner checks that requests without an owner fail. An empty list would mean that the
// machines do not exist.
func testWithoutOwner(t *testing.T, w Cloud) {
	p := w.Open(t)
	none := cloud.Owner{}
	_, err := p.ListMachines(t.Context(), none)
	wantKind(t, err, fault.Internal)
	for _, ref := range []cloud.MachineRef{{Owner: none, ID: "m1"}, {Owner: owner("u1")}} {
		_, err := p.GetMachine(t.Context(), ref)
		wantKind(t, err, fault.Internal)
		gone, err := p.DeleteMachine(t.Context(), ref)
		if wantKind(t, err, fault.Internal); gone {
			t.Errorf("%+v is said to be gone", ref)
		}
	}
	if i, ok := p.(cloud.Infrastructure); ok {
		_, err := i.ListResources(t.Context(), none)
		wantKind(t, err, fault.Internal)
	}
	if n := w.WriteRequests(); n != 0 {
		t.Errorf("%d writes", n)
	}
}
