package activitytest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func watchingTalos(known seen, nodes ...wire.UpgradeTarget) watch.WatchNodesInput {
	in := watching(known)
	in.Nodes = nil
	for _, t := range nodes {
		in.Nodes, in.Addresses = append(in.Nodes, t.Node.MachineID), append(in.Addresses, t.Node.Address)
	}
	return in
}

func TestWatchNodesReadsTalos(t *testing.T) {
	small.run(t, "silence is unknown once it lasts, and ends no fault", func(c *scene) {
		c.Set(world.AgentWaits, true)
		act(c, c.WatchNodes, watchingTalos(seen{}, w1, w2), notYet())
		time.Sleep(10 * time.Minute)
		stuck := act(c, c.WatchNodes, watchingTalos(seen{}, w1, w2))
		c.want(len(stuck.Faults) == 2 && strings.Contains(stuck.Faults[0].What, "ext-qemu-guest-agent"), stuck)

		c.Set(world.AgentWaits, false)
		c.Fail("Health", w2.Node.Name, failure(fault.Unavailable))
		one := act(c, c.WatchNodes, watchingTalos(stuck, w1, w2))
		equal(c, stuck.Faults[1:], one.Faults)
		equal(c, nil, one.Unread)
		time.Sleep(2 * time.Minute)
		equal(c, []string{w2.Node.Name}, act(c, c.WatchNodes, watchingTalos(one, w1, w2)).Unread)
	})
	small.run(t, "another node has its address", func(c *scene) {
		c.Set(world.AgentWaits, true)
		time.Sleep(10 * time.Minute)
		in := watchingTalos(seen{}, w1)
		in.Addresses[0] = w2.Node.Address
		act(c, c.WatchNodes, in, notYet())
	})
	small.run(t, "a large group is read in turns", func(c *scene) {
		var nodes targets
		var objects []live.KubeNode
		for i := range 90 {
			n := target(cluster.RoleWorker, "worker", fmt.Sprintf("n%02d", i), i)
			nodes, objects = append(nodes, n), append(objects, live.KubeNode{Name: n.Node.Name, Ready: true, BootID: "boot"})
		}
		onlyNodes(objects...)(c)
		c.Fail("Health", "", failure(fault.Unavailable))
		asked := map[string]bool{}
		for turn := range 3 {
			act(c, c.WatchNodes, watchingTalos(seen{}, nodes...), notYet())
			for _, call := range c.calls {
				if call.Method == "Health" {
					asked[call.Target] = true
				}
			}
			equal(c, 30*(turn+1), len(asked))
			time.Sleep(5 * time.Minute)
		}
	})
}

func TestWatchNodesJudgesImages(t *testing.T) {
	small.run(t, "only while no change is on its way", func(c *scene) {
		c.BootOtherTalos(w1.Node.Name, "v1.12.7")
		time.Sleep(time.Minute)
		behind := act(c, c.WatchNodes, watchingTalos(seen{}, w1, w2))
		c.want(len(behind.Faults) == 1 && strings.Contains(behind.Faults[0].What, "Talos v1.12.7 instead of "+talosVersion), behind)

		act(c, c.CommitLeg, c.commit(c.stage("v1.14.1", kubernetesVersion)))
		equal(c, nil, act(c, c.WatchNodes, watchingTalos(behind, w1, w2)).Faults)
	})
}

func TestWatchNodesFindsNodesOfNoGroup(t *testing.T) {
	small.test(t, func(c *scene) {
		moreNodes(live.KubeNode{Name: "laptop", Ready: true})(c)
		in := watching(seen{})
		act(c, c.WatchNodes, in, notYet())
		in.Etcd = true
		found := act(c, c.WatchNodes, in).Found
		c.want(len(found) == 1 && found[0].Reason == health.UnknownNodes && strings.Contains(found[0].Message, "laptop"), found)
	})
}

// The correction of the firewall, which follows, may be what brings them back.
func TestCompareCloudDoesNotWaitForAllSilentNodes(t *testing.T) {
	small.test(t, func(c *scene) {
		in := drift.CompareCloudInput{Ref: ref}
		for range 320 {
			in.Members = append(in.Members, driftplan.GroupMachine{ID: w1.Node.MachineID, Name: w1.Node.Name, Group: w1.Group, Joined: true})
		}
		killed(w1)(c)
		began := time.Now()
		act(c, c.CompareCloud, in)
		c.want(time.Since(began) < 30*time.Second, time.Since(began))
	})
}
