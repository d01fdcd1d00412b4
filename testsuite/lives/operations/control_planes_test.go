package operations

import (
	"sync"
	"testing"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// loseTasks lets the first attempt of each step time out before its work, as if its worker had been killed.
func (o *operator) loseTasks() {
	var lost sync.Map
	o.On("", func(c rig.Call) (any, error) {
		if _, again := lost.LoadOrStore(c.Name+inputOf(c), true); again || !isStep(c, c.Name) {
			return c.Run()
		}
		return nil, activity.ErrResultPending
	})
}

// A worker is lost in each step, and no machine too many is created. The world watches the quorum and the endpoint.
func TestControlPlanesChange(t *testing.T) {
	for name, lose := range map[string]func(*operator){
		"before the work": (*operator).loseTasks,
		"after the work":  func(o *operator) { o.Temporal.LoseResults() },
	} {
		t.Run(name, func(t *testing.T) {
			on(t, 1, 0, func(o *operator) {
				bootstrap := o.Record().BootstrapMachine
				lose(o)
				for _, to := range []struct {
					replicas int
					flavor   string
					creates  int
				}{{3, larger, 3}, {5, larger, 2}, {1, "flex-4-2", 1}} {
					o.mark()
					o.hook("CommitLeg", edited(func(r *cluster.Record) {
						o.want(r.Spec.ControlPlane.Replicas <= len(o.Machines(planes)), "a group that starts again would create control planes")
					}))
					o.spec.ControlPlane.Replicas, o.spec.ControlPlane.Flavor = to.replicas, to.flavor
					o.applied("spec.controlPlane.")
					o.wantPlanes(to.replicas)
					o.equal(len(o.got(world.Created)), to.creates)
				}
				o.equal(o.Record().BootstrapMachine, bootstrap)
				o.want(o.applied().Unchanged, "the same file changes something again")
			})
		})
	}
}

// Control planes are added before nodes are upgraded, which then needs no consent to an outage.
func TestControlPlanesAreAddedFirst(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		o.spec.Updates, o.spec.ControlPlane.Replicas, o.spec.Talos.Version = nil, 3, newerTalos
		o.once("RebootNode", before(func() { o.equal(len(o.got(world.MemberAdded)), 2) }))
		o.applied()
		o.wantOrder("SnapshotEtcd", "JoinControlPlane", "RebootNode")
	})
}

// If the cloud has no machine left, the change waits. After a cancellation the former file leads back.
func TestControlPlanesAreSoldOut(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		grow := func() {
			o.spec.ControlPlane.Replicas = 3
			o.apply(api.ApplyInput{})
			o.blocked("no host has room")
		}
		o.World.Set(world.NoCapacity, true)
		grow()
		o.cancelled("control planes: 1 instead of 3")
		o.spec.ControlPlane.Replicas = 1
		o.applied()
		o.wantPlanes(1)

		grow()
		o.heal()
		o.resume()
		o.met()
		o.wantPlanes(3)
	})
}

// Two members of etcd need each other, so a cancelled change does not end before there are three. Only a file removes them again.
func TestCancelLeavesNoTwoControlPlanes(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		o.spec.ControlPlane.Replicas = 5
		o.apply(api.ApplyInput{})
		o.until("a second one exists", func() bool { return len(o.names(planes)) == 2 })
		o.cancelled("control planes: 3 instead of 5")
		o.wantPlanes(3)
		o.upgrade("", "", strategy{})
		o.ends("done: ")
		o.wantPlanes(3)
		o.spec.ControlPlane.Replicas = 1
		o.applied()
		o.wantPlanes(1)
	})
}

// The removal of a control plane that has left etcd is finished first, even if another one would go before it by now.
func TestInterruptedRemovalOfAControlPlane(t *testing.T) {
	on(t, 5, 0, func(o *operator) {
		o.spec.ControlPlane.Replicas = 3
		o.hook("LeaveControlPlane", givesUp(fault.Conflict, "it stays"))
		o.apply(api.ApplyInput{})
		o.blocked("it stays")
		o.cancelled()
		o.heal()
		o.hook("ObserveNodes", edited(func(out *talosact.ObserveNodesResult) {
			for i, n := range out.Nodes {
				out.Nodes[i].Leader = n.LeftEtcd // a leader goes last
			}
		}))
		o.applied()
		o.wantPlanes(3)
		o.equal(o.got(world.Deleted), o.got(world.MemberRemoved))
	})
}

// A control plane may vote in etcd though its node does not become ready. The former file removes it all the same.
func TestControlPlaneThatFailedAfterItJoined(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		o.spec.ControlPlane.Replicas = 3
		o.apply(api.ApplyInput{})
		o.until("a second one exists", func() bool { return len(o.names(planes)) == 2 })
		time.Sleep(15 * time.Second) // it runs, and has not booted
		o.World.BreakKubelet(o.Machines(planes)[1].Name)
		o.blocked()
		o.cancelled()
		o.spec.ControlPlane.Replicas = 1
		o.applied()
		o.wantPlanes(1)
		o.equal(o.fate(o.got(world.Created)[0]), "created, joined etcd, left etcd, cordoned, deleted")
	})
}

// People change their own load balancer when the new control planes serve, and before others leave.
func TestOwnLoadBalancer(t *testing.T) {
	on(t, 1, 0, func(o *operator) {
		for _, to := range []struct {
			replicas int
			asks     string
		}{{3, "; add 10.0.0."}, {1, "; remove 10.0.0."}} {
			o.spec.ControlPlane.Replicas = to.replicas
			o.apply(api.ApplyInput{})
			o.blocked("your load balancer api.example.com has to forward port 6443 to", to.asks)
			o.wantPlanes(3)
			o.resume()
			o.met()
			o.wantPlanes(to.replicas)
		}
	}, func(s *cluster.Spec) {
		s.Endpoint, s.Network.AllowWorld = cluster.Endpoint{Address: "api.example.com"}, true
	})
}

func (o *operator) replace(node string) {
	o.T.Helper()
	o.start(api.TypeReplaceNode, api.ReplaceNodeInput{Cluster: "demo", Node: node})
}

// After a failure in any step the same request continues, and creates no second machine.
func TestReplacementContinues(t *testing.T) {
	on(t, 3, 0, func(o *operator) {
		for _, step := range []string{
			"CordonNode", "DrainNode", "RemoveEtcdMember", "ReplaceMember", "SyncEndpoint", "UpdateRecord", "WaitMachineAPI", "WaitEtcdGate", "DeleteNode",
		} {
			o.hook(step, givesUp(fault.Unsafe, "not now"))
			o.replace(o.plane)
			o.ends("Unsafe: ", "not now")
			if o.heal(); len(o.got(world.MemberRemoved)) == 0 { // it serves as before
				o.wantPlanes(3)
				o.wantReleased()
			}
		}
		for _, says := range []string{"done: ", "nothing was changed"} {
			o.replace(o.plane)
			o.ends(says)
		}
		o.wantPlanes(3)
		o.equal(o.got(world.Deleted), []string{o.plane})
		o.equal(len(o.got(world.Created)), 1)
	})
}

func TestReplacementIsRefused(t *testing.T) {
	on(t, 3, 1, func(o *operator) {
		for node, refusal := range map[string]string{"": "node: is required", "other-cp-abcde": "has no node", "demo-cp-abcde": "NotFound: "} {
			o.replace(node)
			o.ends(refusal)
		}
		// The group replaces a member only after its removal from etcd.
		in := temporalact.ReplaceInput{Ref: o.Record().Ref, Group: planes, Machine: o.machine(o.plane).ID}
		_, err := rig.Update[temporalact.ReplaceResult](o.Rig, rig.Planes, api.UpdateReplace, in)
		o.equal(runbook.KindOf(err), fault.Unsafe)
		o.wantUntouched()

		// The wait for the replacement of a worker node is one for its new machine, too.
		o.replace(o.nodes[0])
		o.ends("done: ")
		o.wantTimes("WaitReplaced "+o.names(workers)[0], 1)
	})
}

// The workflow of the group was started again after the machine was lost. The record is enough to replace it.
func TestControlPlaneThatItsGroupLacksIsReplaced(t *testing.T) {
	on(t, 3, 0, func(o *operator) {
		lost := o.machine(o.plane)
		o.terminate(rig.Planes)
		o.World.Vanish(lost.Name)
		o.Await("the group is started again", func() bool { return o.Runs(rig.Planes) })
		o.replace(lost.ID)
		o.ends("done: ", "replaces "+lost.Name)
		o.wantPlanes(3)
	})
}
