package machineconfig

import (
	"bytes"
	"slices"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	netdoc "github.com/siderolabs/talos/pkg/machinery/config/types/network"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// sourcesOf are the ranges that a rule of a config lets in.
func sourcesOf(t *testing.T, config secrets.Value, name string) []string {
	t.Helper()
	cfg, err := configloader.NewFromBytes(config.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, doc := range cfg.Documents() {
		if r, ok := doc.(*netdoc.RuleConfigV1Alpha1); ok && r.MetaName == name {
			for _, i := range r.Ingress {
				out = append(out, i.Subnet.String())
			}
		}
	}
	return out
}

func TestReadmit(t *testing.T) {
	const office = "198.51.100.0/24"
	for _, v := range versions {
		for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
			t.Run(v.contract+" "+string(role), func(t *testing.T) {
				req, _, _ := upgraded(t, v, role)
				same, err := ReplaceAdmins(req.Base, req.Spec, nil)
				if err != nil || !bytes.Equal(same.Reveal(), req.Base.Reveal()) {
					t.Fatalf("the same administrators give other bytes, %v", err)
				}
				was := req.Spec.Network.AdminCIDRs
				moved := req.Spec
				moved.Network.AdminCIDRs = []string{office}
				now, err := ReplaceAdmins(req.Base, moved, append([]string{req.Spec.Network.PrivateCIDR()}, was...))
				if err != nil {
					t.Fatal(err)
				}
				for _, rule := range []string{ruleMachineAPI, ruleKubernetesAPI} {
					before, after := sourcesOf(t, req.Base, rule), sourcesOf(t, now, rule)
					want := slices.DeleteFunc(slices.Clone(before), func(s string) bool { return slices.Contains(was, s) })
					if len(before) > 0 {
						want = append(want, office)
					}
					if !slices.Equal(after, want) {
						t.Errorf("%s lets in %v, want %v", rule, after, want)
					}
				}
				if other := sourcesOf(t, now, "ichor-kubelet"); !slices.Equal(other, sourcesOf(t, req.Base, "ichor-kubelet")) {
					t.Errorf("another rule was changed: %v", other)
				}
				back, err := ReplaceAdmins(now, req.Spec, []string{office})
				if err != nil || !slices.Equal(sourcesOf(t, back, ruleMachineAPI), sourcesOf(t, req.Base, ruleMachineAPI)) {
					t.Errorf("back again it lets in %v, %v", sourcesOf(t, back, ruleMachineAPI), err)
				}
			})
		}
	}
	req, _, _ := upgraded(t, versions[0], cluster.RoleWorker)
	if _, err := ReplaceAdmins(req.Base, req.Spec, []string{"the office"}); fault.KindOf(err) != fault.Invalid {
		t.Errorf("no range: %v", err)
	}
	if _, err := ReplaceAdmins(secrets.NewValue([]byte("machine: [")), req.Spec, nil); fault.KindOf(err) != fault.Internal {
		t.Errorf("no base: %v", err)
	}
}

// Behind a public load balancer that keeps the addresses of clients, nodes come from public addresses.
func TestFirewallBehindTransparentBalancer(t *testing.T) {
	const everywhere = "0.0.0.0/0"
	for _, tc := range []struct {
		balancer cluster.LoadBalancer
		open     bool
	}{
		{cluster.LoadBalancer{Provider: "ovn"}, true},
		{cluster.LoadBalancer{Provider: "ovn", Private: true}, false},
		{cluster.LoadBalancer{Provider: "amphora"}, false},
	} {
		req := testRequest(t, versions[0], cluster.RoleControlPlane)
		req.Spec.Cloud.Provider, req.Spec.Endpoint.LoadBalancer = "openstack", &tc.balancer
		base, err := RenderBase(req)
		if err != nil {
			t.Fatal(err)
		}
		kubernetes, talos := sourcesOf(t, base, ruleKubernetesAPI), sourcesOf(t, base, ruleMachineAPI)
		if slices.Contains(kubernetes, everywhere) != tc.open || slices.Contains(talos, everywhere) {
			t.Errorf("%+v: the Kubernetes API admits %v, the machine API %v", tc.balancer, kubernetes, talos)
		}
	}
}
