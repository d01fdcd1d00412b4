package project

import (
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
)

func TestSaveAndLoad(t *testing.T) { synctest.Test(t, testSaveAndLoad) }

func testSaveAndLoad(t *testing.T) {
	pr, booted, image := newProject(t, nil)
	n, err := pr.Networks.Create("n", "", 0, true, nil)
	if err != nil {
		t.Fatal(err)
	}
	spec := ServerSpec{Name: "a", Image: image, UserData: []byte("config"), Interfaces: []InterfaceSpec{{Network: n.UUID}}}
	a := mustServer(t, pr, spec)
	b, err := pr.Balancers.Create("lb", "", BalancerFlavor, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "both run", func() bool {
		got, err := pr.Balancers.Get(b.UUID)
		return err == nil && got.Status == Running && booted.log("a") == "boot"
	})
	data, err := pr.Save()
	if err != nil {
		t.Fatal(err)
	}

	again := &fakeBooter{specs: map[string]guest.Server{}}
	loaded, err := New(Options{Speed: 5000, LoopbackPrefix: "127.202", Booter: again, Net: &memnet.Network{}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(loaded.Close)
	if err := loaded.Load(data); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(pr.State(), loaded.State()); diff != "" {
		t.Errorf("state (-saved +loaded):\n%s", diff)
	}

	// Both projects go on alike: the next server gets the same addresses and image.
	spec.Name = "b"
	mustServer(t, pr, spec)
	mustServer(t, loaded, spec)
	for _, name := range []string{a.Name, spec.Name} {
		eventually(t, name+" boots", func() bool { return booted.log(name) == "boot" && again.log(name) == "boot" })
		options := cmp.Options{cmpopts.EquateComparable(netip.Addr{}), cmpopts.IgnoreFields(guest.Server{}, "UUID")}
		if diff := cmp.Diff(booted.spec(name), again.spec(name), options); diff != "" {
			t.Errorf("server %s (-saved +loaded):\n%s", name, diff)
		}
	}
}

func TestSaveRefusesATransition(t *testing.T) { synctest.Test(t, testSaveRefusesATransition) }

func testSaveRefusesATransition(t *testing.T) {
	pr, _, image := newProject(t, nil)
	mustServer(t, pr, ServerSpec{Name: "a", Image: image, Fault: CreationFault{Stuck: true}})
	if _, err := pr.Save(); !IsKind(err, Busy) {
		t.Errorf("%v, want busy", err)
	}
}
