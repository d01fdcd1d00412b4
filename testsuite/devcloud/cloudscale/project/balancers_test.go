package project

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestPoolOfAChangingBalancer(t *testing.T) { synctest.Test(t, testPoolOfAChangingBalancer) }

func testPoolOfAChangingBalancer(t *testing.T) {
	pr, _, _ := newProject(t, nil)
	pr.lat.LoadBalancer = 24 * time.Hour // longer than the test
	b, err := pr.Balancers.Create("lb", "", BalancerFlavor, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := pr.Pools.Create("p", b.UUID, "round_robin", "tcp", nil); !IsKind(err, Busy) {
		t.Errorf("%v, want busy", err)
	}
}

// A load balancer in front of a stock server shows health, and its connections
// come from its address in the members' subnet.
func TestLoadBalancer(t *testing.T) { synctest.Test(t, testLoadBalancer) }

func testLoadBalancer(t *testing.T) {
	pr, _, image := newProject(t, nil)
	n, err := pr.Networks.Create("n", "", 0, true, nil)
	if err != nil {
		t.Fatal(err)
	}
	s := mustServer(t, pr, ServerSpec{Name: "a", Image: image, Interfaces: []InterfaceSpec{{Network: n.UUID}}})
	seen := make(chan netip.Addr, 1)
	l, err := pr.net.Listen(t.Context(), netip.AddrPortFrom(s.Loopback, 0).String())
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte("hello")) // a health check does not listen
			select {
			case seen <- netip.MustParseAddrPort(c.RemoteAddr().String()).Addr():
			default: // health checks
			}
			if err := c.Close(); err != nil {
				t.Error(err)
			}
		}
	}()
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
		<-served
	})
	b, err := pr.Balancers.Create("lb", "", BalancerFlavor, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	status := func(want string) {
		t.Helper()
		eventually(t, "balancer "+want, func() bool { got, err := pr.Balancers.Get(b.UUID); return err == nil && got.Status == want })
	}
	status(Running)
	p, err := pr.Pools.Create("p", b.UUID, "round_robin", "tcp", nil)
	if err != nil {
		t.Fatal(err)
	}
	name := "m"
	port := int(netip.MustParseAddrPort(l.Addr().String()).Port())
	spec := MemberSpec{
		MetaPatch: MetaPatch{Name: &name}, Subnet: n.Subnets[0], Address: s.Interfaces[0].Addresses[0].Addr.String(), Port: port,
	}
	m, err := pr.Members.Create(p.UUID, spec)
	if err != nil {
		t.Fatal(err)
	}
	if m.Status != MemberNoMonitor {
		t.Errorf("member status %s", m.Status)
	}
	if _, err := pr.Members.Create(p.UUID, spec); !IsKind(err, Invalid) {
		t.Errorf("second member of the same address: %v", err)
	}
	if _, err := pr.Listeners.Create(ListenerSpec{MetaPatch: MetaPatch{Name: &name}, Pool: p.UUID, Protocol: "tcp", Port: port}); err != nil {
		t.Fatal(err)
	}
	c, err := pr.net.Dial(t.Context(), netip.Addr{}, netip.AddrPortFrom(b.VIPs[0].Bind, uint16(port)))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
	from := <-seen
	ids := pr.Identities(from)
	if len(ids) != 1 || !netip.MustParsePrefix("10.100.0.0/24").Contains(ids[0]) {
		t.Errorf("the member sees %s, known as %v; want an address of its subnet", from, ids)
	}
	if _, err := pr.Monitors.Create(MonitorSpec{Pool: p.UUID, Type: "tcp"}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "member up", func() bool { got, err := pr.Members.Get(p.UUID, m.UUID); return err == nil && got.Status == MemberUp })
	down := spec
	down.Port = 1
	if _, err := pr.Members.Create(p.UUID, down); err != nil {
		t.Fatal(err)
	}
	status(Degraded)
	if err := pr.Members.Delete(p.UUID, m.UUID); err != nil {
		t.Fatal(err)
	}
	status(Failed)
	if err := pr.Networks.Delete(n.UUID); !IsKind(err, InUse) {
		t.Errorf("network with a member: %v", err)
	}
	if err := pr.Balancers.Delete(b.UUID); err != nil {
		t.Fatal(err)
	}
	eventually(t, "gone", func() bool { return len(pr.Balancers.List()) == 0 })
	if st := pr.State(); len(st.Pools)+len(st.Members)+len(st.Listeners)+len(st.Monitors) != 0 {
		t.Errorf("left of a deleted balancer: %+v", st)
	}
}
