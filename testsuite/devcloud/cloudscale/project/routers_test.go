package project

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
)

func TestPrivateServerBehindARouter(t *testing.T) { synctest.Test(t, testPrivateServerBehindARouter) }

func testPrivateServerBehindARouter(t *testing.T) {
	pr, _, image := newProject(t, func(o *Options) { o.Routed = netip.MustParsePrefix("10.0.0.0/8") })
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	n, err := pr.Networks.Create("n", "", 0, true, nil)
	must(err)
	subnet, err := pr.Subnets.Get(n.Subnets[0])
	must(err)
	private := mustServer(t, pr, ServerSpec{Name: "a", Image: image, Interfaces: []InterfaceSpec{{Network: n.UUID}}})
	public := mustServer(t, pr, ServerSpec{Name: "b", Image: image, Interfaces: []InterfaceSpec{{Network: PublicNetwork}, {Network: n.UUID}}})
	if !subnet.CIDR.Contains(private.Loopback) || !public.Loopback.IsLoopback() {
		t.Errorf("the private server listens at %s, and the public one at %s", private.Loopback, public.Loopback)
	}
	if seen := pr.Routers.translated(private.Loopback); len(seen) > 0 {
		t.Errorf("without a router, the private server connects from %v", seen)
	}
	r, err := pr.Routers.Create("r", "", true, nil)
	must(err)
	_, err = pr.Routers.Attach(r.UUID, n.UUID, []AddressSpec{{Subnet: subnet.UUID, Address: subnet.Gateway.String()}})
	must(err)
	if seen := pr.Routers.translated(private.Loopback); !slices.Equal(seen, []netip.Addr{r.Public}) {
		t.Errorf("the private server connects from %v, want %s", seen, r.Public)
	}
	if seen := pr.Routers.translated(public.Loopback); !slices.Contains(seen, public.Loopback) {
		t.Errorf("the public server connects from %v, want %s", seen, public.Loopback)
	}
}
