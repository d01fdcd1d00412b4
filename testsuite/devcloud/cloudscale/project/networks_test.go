package project

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestPrivateNetwork(t *testing.T) { synctest.Test(t, testPrivateNetwork) }

func testPrivateNetwork(t *testing.T) {
	pr, p, image := newProject(t, nil)
	n, err := pr.Networks.Create("n", "", 0, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	sub, err := pr.Subnets.Create(SubnetSpec{Network: n.UUID, CIDR: "10.1.0.0/24", Gateway: "10.1.0.2"})
	if err != nil {
		t.Fatal(err)
	}
	at := func(addr string) []InterfaceSpec {
		return []InterfaceSpec{{HasAddrs: true, Addresses: []AddressSpec{{Subnet: sub.UUID, Address: addr}}}}
	}
	a := mustServer(t, pr, ServerSpec{Name: "a", Image: image, Interfaces: append([]InterfaceSpec{{Network: "public"}}, InterfaceSpec{Network: n.UUID})})
	b := mustServer(t, pr, ServerSpec{Name: "b", Image: image, Interfaces: at("10.1.0.77")})
	for name, spec := range map[string][]InterfaceSpec{"taken": at("10.1.0.77"), "outside": at("10.2.0.1")} {
		if _, err := pr.Servers.Create(ServerSpec{Name: "c", Flavor: "flex-8-4", Image: image, Interfaces: spec}); !IsKind(err, Invalid) {
			t.Errorf("%s address: %v, want invalid", name, err)
		}
	}
	private := a.Interfaces[1].Addresses[0].Addr
	if !sub.CIDR.Contains(private) || private == sub.Gateway {
		t.Errorf("address %s", private)
	}
	addr := netip.MustParseAddr
	if got := pr.Identities(a.Loopback); !slices.Equal(got, []netip.Addr{a.Loopback, a.IPv6, private}) {
		t.Errorf("identities of a: %v", got)
	}
	if got := pr.Identities(b.Loopback); !slices.Equal(got, []netip.Addr{addr("10.1.0.77")}) {
		t.Errorf("identities of b, which is not public: %v", got)
	}
	if got := pr.Identities(addr("127.0.0.1")); !slices.Equal(got, []netip.Addr{addr("127.0.0.1")}) {
		t.Errorf("identities of a stranger: %v", got)
	}
	for from, to := range map[netip.Addr]netip.Addr{private: a.Loopback, addr("10.1.0.77"): b.Loopback, a.Loopback: a.Loopback} {
		if got, ok := pr.Loopback(from); !ok || got != to {
			t.Errorf("loopback of %s: %s %v, want %s", from, got, ok, to)
		}
	}
	if _, ok := pr.Loopback(b.Loopback); ok {
		t.Error("the loopback address of a private server is routed as a public one")
	}
	if err := pr.Networks.Delete(n.UUID); !IsKind(err, InUse) {
		t.Errorf("delete of a network in use: %v", err)
	}
	pr.lat.ServerDelete = 24 * time.Hour // longer than the test
	for _, s := range []Server{a, b} {
		eventually(t, "running", func() bool { return pr.status(s.UUID) == Running })
		if err := pr.Servers.Delete(s.UUID); err != nil {
			t.Fatal(err)
		}
	}
	if err := pr.Subnets.Delete(sub.UUID); !IsKind(err, InUse) {
		t.Errorf("delete of a subnet whose servers are being deleted: %v", err)
	}
	if err := pr.Networks.Delete(n.UUID); err != nil {
		t.Errorf("delete of a network whose servers are being deleted: %v", err)
	}
	eventually(t, "boot", func() bool { return strings.Contains(p.log("b"), "destroy") })
	if s := p.spec("b"); s.Public || !slices.Equal(s.Private, []netip.Addr{addr("10.1.0.77")}) {
		t.Errorf("b was told %+v", s)
	}
}
