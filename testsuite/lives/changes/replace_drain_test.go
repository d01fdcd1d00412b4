package changes

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestReplacedControlPlaneIsDrained(t *testing.T) {
	lives.AfterCreation(t, "within its budget", lives.File{Planes: 3, Max: 3}, func(l *lives.Life) {
		all, since := l.Names(lives.Planes), len(l.World.Events())
		l.World.RunPod(all[0])
		l.Disturb()
		lives.Lasting(world.BudgetBlocks)(l)
		l.Ichor("replace", lives.Demo, all[0], "--detach")
		l.Pass(15 * time.Minute)
		l.Says("drain node "+all[0], "status", lives.Demo)
		l.WantEvents(since, world.MemberRemoved, 0)
		l.Cancel()
		l.WantServing(lives.Planes, all...)

		l.Heal()
		l.Floor[lives.Planes]--
		staysOutOfTheEndpoint(l, all[0])
		l.Ichor("replace", lives.Demo, all[0])
		l.WantEvents(since, world.Evicted, 1)
		l.WantGroupOfPlanesWithout(all[0])
	})
}

// staysOutOfTheEndpoint ends a replacement when its control plane has left etcd. An apply puts only the others into the load balancer.
func staysOutOfTheEndpoint(l *lives.Life, node string) {
	since := len(l.World.Events())
	l.Ichor("replace", lives.Demo, node, "--detach")
	l.Soon("the member is removed", func() bool {
		return slices.ContainsFunc(l.World.Events()[since:], func(e world.Event) bool { return e.Kind == world.MemberRemoved })
	})
	l.Worker.Kill()
	l.Must(l.Client.TerminateWorkflow(l.T.Context(), cluster.LifecycleID(lives.Demo), "", "by a person"))
	l.StartWorker()
	for _, before := range []func(){func() {}, l.EmptyEndpoint} {
		before()
		l.Says("ichor replace demo "+node, "apply", "-f", "-", "--yes")
		if members := l.World.EndpointMembers(l.Record().Ref); len(members) != 2 {
			l.T.Fatalf("the load balancer forwards to %v", members)
		}
	}
}
