package lives

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestReplacedControlPlaneIsDrained(t *testing.T) {
	afterCreation(t, "within its budget", file{planes: 3, max: 3}, func(l *life) {
		all, since := l.names(planes), len(l.world.Events())
		l.world.RunPod(all[0])
		l.disturb()
		lasting(world.BudgetBlocks)(l)
		l.ichor("replace", demo, all[0], "--detach")
		l.pass(15 * time.Minute)
		l.says("drain node "+all[0], "status", demo)
		l.wantEvents(since, world.MemberRemoved, 0)
		l.cancel()
		l.wantServing(planes, all...)

		l.heal()
		l.floor[planes]--
		l.staysOutOfTheEndpoint(all[0])
		l.ichor("replace", demo, all[0])
		l.wantEvents(since, world.Evicted, 1)
		l.wantGroupOfPlanesWithout(all[0])
	})
}

// staysOutOfTheEndpoint ends a replacement when its control plane has left etcd. An apply puts only the others into the load balancer.
func (l *life) staysOutOfTheEndpoint(node string) {
	since := len(l.world.Events())
	l.ichor("replace", demo, node, "--detach")
	l.soon("the member is removed", func() bool {
		return slices.ContainsFunc(l.world.Events()[since:], func(e world.Event) bool { return e.Kind == world.MemberRemoved })
	})
	l.worker.Kill()
	l.must(l.client.TerminateWorkflow(l.t.Context(), cluster.LifecycleID(demo), "", "by a person"))
	l.startWorker()
	for _, before := range []func(){func() {}, l.emptyEndpoint} {
		before()
		l.says("ichor replace demo "+node, "apply", "-f", "-", "--yes")
		if members := l.world.EndpointMembers(l.record().Ref); len(members) != 2 {
			l.t.Fatalf("the load balancer forwards to %v", members)
		}
	}
}

// emptyEndpoint removes all members of the load balancer, without Ichor.
func (l *life) emptyEndpoint() {
	rec, ctx := l.record(), l.t.Context()
	p, _, err := l.world.Clouds().Open(ctx, rec.Spec.Cloud)
	l.must(err)
	infra, _ := p.(cloud.Infrastructure)
	have, err := infra.ListResources(ctx, cloud.Owner{Cluster: rec.Ref})
	l.must(err)
	_, err = infra.SyncMembers(ctx, cloud.SyncMembersRequest{Owner: cloud.Owner{Cluster: rec.Ref}, Have: have})
	l.must(err)
}
