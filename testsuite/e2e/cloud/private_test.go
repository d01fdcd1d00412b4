//go:build systems

package cloud

import (
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// routed has the subnets of private clusters, and the private address of the worker.
var routed = netip.MustParsePrefix("10.200.255.1/16")

// TestPrivateClusters creates a cluster with private nodes behind a public endpoint, and one that is all private. The latter is
// scaled, upgraded and recovered.
func TestPrivateClusters(t *testing.T) {
	t.Parallel()
	e2e.InNamespace(t, routed, func() {
		s := e2e.Start(t, e2e.Options{Settings: e2e.UpgradeSettings, CloudArgs: []string{"--routed", routed.Masked().String()}})
		network := ownNetwork(s)
		var before int // resources of the network
		specOf := func(name string, lb cluster.LoadBalancer) cluster.Cluster {
			spec := s.Upgradable(name, 1)
			// No range admits the nodes, their NAT or a load balancer.
			admins := []string{routed.Addr().String() + "/32", "127.0.0.1/32"}
			spec.Spec.Network = cluster.Network{Existing: &network.existing, PrivateNodes: true, AdminCIDRs: admins}
			spec.Spec.Endpoint.LoadBalancer = &lb
			return spec
		}
		remove := func(name string) {
			s.Ichor(e2e.OK, nil, "delete", "--yes", name)
			stack.Eventually(s.T, "only the network is left", func(context.Context) error {
				if now := s.Account(); now.Count != before {
					return promise.NoLeak.If(now.Count > before).Broken("the network had %d resources, and the account has: %s", before, now)
				}
				return nil
			})
		}

		spec := specOf("closed", cluster.LoadBalancer{Private: true})
		// A change of the network may not be visible at once.
		plans := func(code int, text string) {
			stack.Eventually(t, "ichor plan says "+text, func(context.Context) error {
				if r := <-s.Background("plan", "-f", s.Write(spec)); r.Code != code || !strings.Contains(r.Stdout, text) {
					return fmt.Errorf("want exit code %d, got %s", code, r)
				}
				return nil
			})
		}
		plans(e2e.Invalid, "has no NAT")
		network.addNAT()
		plans(e2e.OK, "machines have no public address")
		before = s.Account().Count

		stack.Step(t, "public endpoint", func(t *testing.T) {
			s := s.On(t)
			s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(specOf("open", cluster.LoadBalancer{Subnets: network.public})))
			wantPrivate(s, "open", 2, false)
			remove("open")
		})
		stack.Step(t, "private endpoint", func(t *testing.T) {
			s := s.On(t)
			s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
			spec.Spec.Talos.Version = e2e.NewTalos
			spec.Spec.Updates = &cluster.UpgradeStrategy{SingleControlPlane: true, Stable: e2e.Briefly}
			s.Ichor(e2e.OK, nil, "apply", "-f", s.Write(spec), "--yes")
			s.WantVersions("closed", e2e.NewTalos, e2e.OldKubernetes)
			s.Ichor(e2e.OK, nil, "backup", "closed")
			left := s.NodesOf("closed", "general")
			s.LoseAll(left...)
			s.Ichor(e2e.OK, []string{"is back: 2 nodes"}, "recover", "closed", "--yes")
			if now := s.NodesOf("closed", "general"); !slices.Equal(now, left) {
				t.Errorf("the worker nodes are %v, want the one that was left, %v", now, left)
			}
			s.Ichor(e2e.OK, nil, "scale", "closed/general", "--to", "2", "--wait")
			wantPrivate(s, "closed", 3, true)
			remove("closed")
		})
	})
}

// wantPrivate requires ready nodes that listen at private addresses, as only those without a public one do.
func wantPrivate(s *e2e.System, name string, nodes int, endpoint bool) {
	s.T.Helper()
	s.WantNodes(name, nodes)
	for _, m := range s.MachinesOf(name) {
		if !routed.Contains(netip.MustParseAddr(m.Address)) {
			s.T.Errorf("%s has the public address %s", m.Name, m.Address)
		}
	}
	u, err := url.Parse(s.Status(name).Endpoint)
	if err != nil || routed.Contains(netip.MustParseAddr(u.Hostname())) != endpoint {
		s.T.Errorf("the endpoint is %v (%v); it should be private: %t", u, err, endpoint)
	}
}
