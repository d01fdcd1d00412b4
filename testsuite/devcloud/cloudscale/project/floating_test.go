package project

import (
	"testing"
	"testing/synctest"
)

func TestFloatingIPs(t *testing.T) { synctest.Test(t, testFloatingIPs) }

func testFloatingIPs(t *testing.T) {
	pr, _, image := newProject(t, nil)
	s := mustServer(t, pr, ServerSpec{Name: "a", Zone: "rma1", Image: image})
	b, err := pr.Balancers.Create("lb", "rma1", BalancerFlavor, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	f, err := pr.FloatingIPs.Create(FloatingSpec{IPVersion: 4, Server: s.UUID})
	if err != nil {
		t.Fatal(err)
	}
	if f.Region != "rma" || f.NextHop != s.Loopback.String() {
		t.Errorf("region %s, next hop %s; want those of the server", f.Region, f.NextHop)
	}
	if err := pr.FloatingIPs.Update(f.UUID, FloatingPatch{LoadBalancer: &b.UUID}); err != nil {
		t.Fatal(err)
	}
	got, err := pr.FloatingIPs.Get(f.UUID)
	if err != nil || got.Server != "" || got.LoadBalancer != b.UUID || got.NextHop != b.VIPs[0].Addr.String() {
		t.Errorf("moved to %+v, %v", got, err)
	}
	for name, spec := range map[string]FloatingSpec{
		"version": {IPVersion: 5}, "prefix": {IPVersion: 6, PrefixLength: 64}, "region": {IPVersion: 4, Region: "lpg", Server: s.UUID},
		"two targets": {IPVersion: 4, Server: s.UUID, LoadBalancer: b.UUID}, "unknown server": {IPVersion: 4, Server: "x"},
		"type": {IPVersion: 4, Type: "local"},
	} {
		if _, err := pr.FloatingIPs.Create(spec); !IsKind(err, Invalid) {
			t.Errorf("%s: %v, want invalid", name, err)
		}
	}
	eventually(t, "running", func() bool { v, err := pr.Balancers.Get(b.UUID); return err == nil && v.Status == Running })
	if err := pr.Balancers.Delete(b.UUID); err != nil {
		t.Fatal(err)
	}
	if got, err := pr.FloatingIPs.Get(f.UUID); err != nil || got.LoadBalancer != "" {
		t.Errorf("after its target is gone: %+v, %v", got, err)
	}
	if err := pr.FloatingIPs.Delete(f.UUID); err != nil {
		t.Error(err)
	}
}
