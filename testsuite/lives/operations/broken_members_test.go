package operations

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

func withPlaneRepair(s *cluster.Spec) { s.ControlPlane.Repair = "auto" }

func TestControlPlaneWithoutAMachineIsRepaired(t *testing.T) {
	on(t, 3, 0, func(o *operator) {
		for _, unnoticed := range []bool{false, true} {
			o.mark()
			time.Sleep(5 * time.Minute)
			if unnoticed {
				o.terminate(rig.Planes)
			} else { // a machine of another cluster gets its address
				o.hook("ObserveNodes "+cluster.RepairID("demo"), refusesToAnswer)
			}
			o.World.Vanish(o.plane)
			o.Await("another one is created", func() bool { return len(o.got(world.Created)) > 0 })
			o.Await("the replacement ends", func() bool { return !o.Runs(rig.Lock) })
			o.wantPlanes(3)
		}
	}, withPlaneRepair)
}

// The group starts again, and the node of one machine is not there.
func TestAdoptedMachineWithoutANodeIsRepaired(t *testing.T) {
	on(t, 1, 2, func(o *operator) {
		o.terminate(rig.Workers)
		o.World.Kill(o.nodes[0])
		o.On("WatchGroup", edited(func(out *watch.WatchGroupResult) {
			for i, m := range out.Members {
				out.Members[i].Joined = m.Joined && m.Name != o.nodes[0]
			}
		}))
		o.Await("it is replaced", func() bool { return slices.Contains(o.got(world.Deleted), o.nodes[0]) })
		o.settles(2)
	}, withRepair)
}

// A new group gets only one of its first two machines.
func TestFailedFirstMachineLeavesTheOthersWatched(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		o.On("EnsureMachine", func(c rig.Call) (any, error) {
			if c.N > 1 {
				return nil, fault.New(fault.Quota, c.Name, "the quota is reached")
			}
			return c.Run()
		})
		o.spec.NodeGroups = append(o.spec.NodeGroups, group("other", 2))
		o.apply(api.ApplyInput{})
		o.blocked("quota")
		o.cancelled()
		has := func(is func(api.MemberStatus) bool) func() bool {
			return func() bool {
				return slices.ContainsFunc(o.group("other").Members, func(m api.GroupMember) bool { return is(m.MemberStatus) })
			}
		}
		o.Await("the other one is ready", has(api.MemberStatus.Ready))
		o.World.Kill(o.names("other")[0])
		o.Await("its death is noticed", has(api.MemberStatus.Degraded))
	})
}
