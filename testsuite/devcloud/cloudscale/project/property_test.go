package project

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
)

// Whatever is done in whatever order: addresses are never shared, groups never
// overfull, and an account from which everything was deleted is empty.
func TestAccountInvariants(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) { rapid.SyncTest(t, testAccountInvariants) })
}

func testAccountInvariants(t *rapid.T) {
	pr, err := New(Options{LoopbackPrefix: "127.205", Net: &memnet.Network{}})
	if err != nil {
		t.Fatal(err)
	}
	defer pr.Close()
	n, err := pr.Networks.Create("n", "", 0, true, nil)
	if err != nil {
		t.Fatal(err)
	}
	g, err := pr.Groups.Create("g", "anti-affinity", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	pick := func(t *rapid.T) string {
		all := pr.Servers.List()
		if len(all) == 0 {
			t.Skip("no server") // this random action only: rapid draws another one
		}
		return all[rapid.IntRange(0, len(all)-1).Draw(t, "server")].UUID
	}
	tolerate := func(t *rapid.T, err error, kinds ...Kind) {
		if err != nil && !slices.ContainsFunc(kinds, func(k Kind) bool { return IsKind(err, k) }) {
			t.Fatal(err)
		}
	}
	t.Repeat(map[string]func(*rapid.T){
		"create": func(t *rapid.T) {
			spec := ServerSpec{Name: "s", Flavor: "flex-4-1", Image: "flatcar", Interfaces: []InterfaceSpec{{Network: n.UUID}}}
			if rapid.Bool().Draw(t, "grouped") {
				spec.Groups = []string{g.UUID}
			}
			if rapid.Bool().Draw(t, "public") {
				spec.Interfaces = append(spec.Interfaces, InterfaceSpec{Network: PublicNetwork})
			}
			_, err := pr.Servers.Create(spec)
			tolerate(t, err, Quota)
		},
		"delete": func(t *rapid.T) { tolerate(t, pr.Servers.Delete(pick(t)), Busy, NotFound) },
		"stop":   func(t *rapid.T) { tolerate(t, pr.Servers.Stop(pick(t)), Busy, NotFound) },
		"start":  func(t *rapid.T) { tolerate(t, pr.Servers.Start(pick(t)), Busy, NotFound) },
		"vanish": func(t *rapid.T) { tolerate(t, pr.Servers.Vanish(pick(t)), NotFound) },
		"detach": func(t *rapid.T) {
			tolerate(t, pr.Servers.Update(pick(t), ServerPatch{Interfaces: []InterfaceSpec{{Network: PublicNetwork}}}), Busy, NotFound)
		},
		"": func(t *rapid.T) {
			invariants(t, pr, g.UUID)
			// The next action may come in the middle of a change, or after it.
			time.Sleep(rapid.SampledFrom([]time.Duration{0, 3 * time.Second, time.Minute}).Draw(t, "pause"))
			synctest.Wait()
			invariants(t, pr, g.UUID)
		},
	})
	for len(pr.Servers.List()) > 0 {
		for _, s := range pr.Servers.List() {
			tolerate(t, pr.Servers.Delete(s.UUID), Busy, NotFound)
		}
		time.Sleep(time.Second)
	}
	if err := pr.Networks.Delete(n.UUID); err != nil {
		t.Fatal(err)
	}
	if err := pr.Groups.Delete(g.UUID); err != nil {
		t.Fatal(err)
	}
	if s := pr.State(); s.Count != 0 || len(s.Volumes)+len(s.Subnets) != 0 {
		t.Fatalf("left: %+v", s)
	}
	if len(pr.addresses.used) != 0 {
		t.Fatalf("public addresses still taken: %v", pr.addresses.used)
	}
}

func invariants(t *rapid.T, pr *Project, group string) {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	loopbacks, private := map[netip.Addr]bool{}, map[string]bool{}
	members := 0
	for _, s := range pr.Servers.all() {
		if loopbacks[s.Loopback] || !pr.addresses.used[s.Loopback] {
			t.Fatalf("loopback address %s is shared or free", s.Loopback)
		}
		loopbacks[s.Loopback] = true
		if s.deleting {
			continue
		}
		for _, i := range s.Interfaces {
			for _, a := range i.Addresses {
				key := fmt.Sprint(a)
				if private[key] {
					t.Fatalf("address %s is shared", key)
				}
				private[key] = true
			}
		}
		if slices.Contains(s.Groups, group) {
			members++
		}
	}
	if members > defaultGroupSize {
		t.Fatalf("%d servers in a group of %d", members, defaultGroupSize)
	}
	if len(loopbacks) != len(pr.addresses.used) {
		t.Fatalf("%d addresses taken by %d servers", len(pr.addresses.used), len(loopbacks))
	}
}
