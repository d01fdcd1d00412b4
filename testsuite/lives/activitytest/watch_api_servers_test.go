package activitytest

import (
	"context"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

type lateLeases struct{ activities.KubeAPI }

func (l lateLeases) APIServerLease(ctx context.Context, node string) (live.Lease, error) {
	lease, err := l.KubeAPI.APIServerLease(ctx, node)
	lease.Renewed = lease.Renewed.Add(-90 * time.Second)
	return lease, err
}

func TestWatchNodesJudgesAPIServers(t *testing.T) {
	name := cp2.Node.Name
	broken := func(c *scene) { c.RefuseWrites(name, true) }
	beyondReach := func(c *scene) { c.apis.beyondReach = cp2.Node.Address }
	etcdSilent := func(c *scene) { c.Fail("EtcdHealth", name, failure(fault.Unavailable)) }
	slowClock := wrapKube(func(api activities.KubeAPI) activities.KubeAPI { return lateLeases{api} })
	unready := func(c *scene) { c.apis.unready = cp2.Node.Address }
	for title, tc := range map[string]struct {
		set       change
		was, down bool
	}{
		"it commits nothing":                      {broken, false, true},
		"it works again":                          {asIs, true, false},
		"it works beyond the worker's reach":      {beyondReach, false, false},
		"it fails beyond the worker's reach":      {both(broken, beyondReach), false, true},
		"only the endpoint answers":               {both(broken, set(world.OnlyEndpoint)), true, true},
		"the endpoint shows that it works again":  {set(world.OnlyEndpoint), true, false},
		"its etcd is silent":                      {both(broken, etcdSilent), true, true},
		"a silent etcd is no fault of the server": {etcdSilent, false, false},
		"it works again beside a silent etcd":     {etcdSilent, true, false},
		"it works again with a slow clock":        {both(slowClock, set(world.OnlyEndpoint)), true, false},
		"it renews its Lease and is not ready":    {unready, false, true},
		"its node has died":                       {both(broken, killed(cp2)), true, false},
	} {
		running.run(t, title, func(c *scene) {
			tc.set(c)
			in := watch.WatchNodesInput{Cluster: ref, Group: cluster.ControlPlaneGroup, Kube: ofCluster, Nodes: names(planes), Etcd: true}
			if tc.was {
				in.Known.Found = health.Conditions{health.OfAPIServer(name)}
			}
			for range 3 { // a failure has to last
				time.Sleep(5 * time.Minute)
				if now, err := try(c, c.WatchNodes, in); err == nil {
					in.Known = now
				}
			}
			equal(c, map[bool][]string{true: {name}}[tc.down], in.Known.APIServersDown())
		})
	}
}
