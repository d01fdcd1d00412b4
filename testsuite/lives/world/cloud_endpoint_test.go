package world_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestFormerMembersStayWhileOnlyTheyAreHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		infra, req := f.provider.(cloud.Infrastructure), cloud.SyncMembersRequest{Owner: cloud.Owner{Cluster: f.rec.Ref}}
		for _, s := range must(infra.PlanInfrastructure(cloud.InfrastructureSpec{
			Owner: req.Owner, Zone: "lpg1", CIDR: "10.0.0.0/24", LoadBalancer: &cluster.LoadBalancer{}, AllowedCIDRs: []string{"127.0.0.0/8"},
		})) {
			made := must(infra.EnsureResource(t.Context(), cloud.EnsureResourceRequest{Owner: req.Owner, Step: s, Have: req.Have, Create: true}))
			req.Have = append(req.Have, *made.Resource)
		}
		sync := func(id string, want ...string) error {
			t.Helper()
			req.Members = []cloud.Member{{MachineID: id}}
			_, err := infra.SyncMembers(t.Context(), req)
			if got := f.EndpointMembers(f.rec.Ref); !slices.Equal(got, want) {
				t.Fatalf("the members are %v, want %v; %v", got, want, err)
			}
			return err
		}
		f.ok(sync("cp0", "cp0"))
		f.Kill("cp1")
		if err := sync("cp1", "cp0", "cp1"); !fault.Is(err, fault.NotYet) {
			t.Fatalf("the new member hangs: %v, want NotYet", err)
		}
		f.ok(sync("cp2", "cp2"))
	})
}
