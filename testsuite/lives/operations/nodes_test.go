package operations

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// install puts a system into the other slot of a node, as a person or a killed attempt does.
func (o *operator) install(node, version, schematic string) {
	ctx, pinned, address := o.T.Context(), o.Record().Pinned, o.machine(node).Public
	bundle, err := o.World.Observed().GetObject(ctx, pinned.Bundle)
	o.Must(err)
	image := strings.NewReplacer(pinned.TalosVersion, version, pinned.Schematic, schematic).Replace(pinned.InstallerImage)
	o.Must(o.World.Talos().Pull(ctx, bundle, address, image, live.SystemImage, nil))
	_, err = o.World.Talos().Install(ctx, bundle, address, image, "", nil)
	o.Must(err)
}

// A node installs at most once in a boot, or it would lose the system to roll back to.
func TestUpgradeInstallsOnce(t *testing.T) {
	on(t, 1, 6, func(o *operator) {
		w := o.nodes
		o.install(w[0], newestTalos, o.Record().Pinned.Schematic)
		o.install(w[1], newerTalos, o.Record().Pinned.Schematic)
		o.install(w[2], newestTalos, "other")
		o.install(w[3], talos, "other") // the node cannot tell its version
		o.mark()
		o.once("InstallTalos "+w[4], func(c rig.Call) (any, error) {
			o.World.Crash(w[4]) // during the drain
			c.Sleep(time.Minute)
			o.hook("InstallTalos "+w[5], func(rig.Call) (any, error) { return live.Installation{Earlier: true}, nil })
			return c.Run()
		})
		o.upgrade(newestTalos, "", strategy{})
		o.blocked(w[5], "after 3 reboots")
		o.skip(w[5])
		o.ends("6 nodes were upgraded")
		for i, want := range []string{
			"rebooted", "rolled back, installed, rebooted", "rebooted, installed, rebooted", "rebooted, installed, rebooted", "installed, rebooted",
			"rebooted, rebooted, rebooted",
		} {
			o.equal(o.fate(w[i]), "cordoned, evicted, "+want)
			m := o.machine(w[i])
			o.want(i == 5 || m.Talos == newestTalos && m.Schematic == o.Record().Pinned.Schematic, "%s runs %s %s", m.Name, m.Talos, m.Schematic)
		}
	})
}

// The next node pulls its installer once, before the node in progress reboots, and a failure of that stops nothing. Only the activities that
// take nodes in batches are told of several.
func TestInstallersArePulledAhead(t *testing.T) {
	on(t, 1, 3, func(o *operator) {
		w, ahead := o.nodes, "PullImage "+rig.Lock+" "
		o.hook(ahead+w[1], rig.Fails(fault.Unavailable, "the registry gives no answer"))
		o.upgrade(newerTalos, newerKubernetes, strategy{})
		o.ends("4 nodes were upgraded")
		o.wantOrder(ahead+w[0], "RebootNode "+o.plane, ahead+w[1], "RebootNode "+w[0], ahead+w[2], "RebootNode "+w[1])
		o.wantTimes(ahead, 3)
		for _, c := range o.Calls()[o.calls:] {
			batched := c.Name == "ObserveNodes" || c.Name == "CheckUpgrade"
			o.want(batched || !isStep(c, c.Name+" "+w[0]+" "+w[2]), "the input of %s grows with the cluster", c.Name)
		}

		o.mark()
		o.upgrade(newestTalos, "", strategy{Groups: []cluster.GroupStrategy{{Group: workers, Surge: 1}}})
		o.ends("4 nodes were upgraded")
		o.wantTimes(ahead, 0)
	})
}

// Temporal limits the size of an input, so no step of a plan is told of more nodes than a batch has.
func TestPlanReadsNodesInBatches(t *testing.T) {
	const size = runbook.NodesPerCall + 1
	on(t, 1, size, func(o *operator) {
		o.start(api.TypeRollingUpgrade, api.UpgradeInput{Cluster: "demo", PlanOnly: true, UpgradeChange: wire.UpgradeChange{TalosVersion: newerTalos}})
		o.ends("done: ")
		o.equal(len(result[api.UpgradeResult](o).Plan.DrainedNodes()), 1+size)
		for _, c := range o.Calls()[o.calls:] {
			o.want(!isStep(c, c.Name+" "+strings.Join(o.nodes, " ")), "the input of %s grows with the cluster", c.Name)
		}
	}, func(s *cluster.Spec) { s.NodeGroups[0].Max = size })
}

func TestOldTalosPullsDuringItsUpgrade(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.World.SetTalos("v1.12.8")
		o.upgrade("", "", strategy{})
		o.ends("2 nodes were upgraded")
		o.wantTimes("PullImage", 0)
	})
}

// A worker node installs while its evicted pods terminate, and does not reboot before they are gone.
func TestUpgradeInstallsWhilePodsTerminate(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		node := o.nodes[0]
		o.hook("DrainForWork "+node, edited(func(out *kubeact.DrainResult) {
			out.Terminating = true
			o.once("DrainForWork", givesUp(fault.NotYet, "web is ending"))
		}))
		o.upgrade(newerTalos, "", strategy{})
		o.blocked("web is ending")
		o.equal(o.fate(node), "cordoned, evicted, installed")
		o.resume()
		o.ends("2 nodes were upgraded")
		o.wantTimes(`DrainForWork "early":true`, 1) // the checks of etcd follow the drain of a control plane
	})
}

// A DaemonSet that the new system has broken does not count as broken before when the node is resumed.
func TestResumedNodeAwaitsWhatWorkedAtFirst(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		node := o.nodes[0]
		o.once("ObserveNodes "+cluster.NodeWorkID("demo", node), edited(func(out *talosact.ObserveNodesResult) {
			out.Nodes[0].Working = append(out.Nodes[0].Working, "cni")
		}))
		o.once("WaitBooted "+node, givesUp(fault.Unsafe, "not ready"))
		o.hook(`WaitGates "cni"`, givesUp(fault.NotYet, "cni does not work"))
		o.upgrade(newerTalos, "", strategy{})
		o.blocked("not ready")
		time.Sleep(time.Minute)
		o.resume()
		o.blocked("cni does not work")
		o.cancelled()
	})
}

// A config that needs a reboot is staged after the drain, also if it comes with a new kubelet. A cancelled drain leaves none.
func TestConfigIsStagedAfterTheDrain(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.spec.NodeGroups[0].Patches = patches(env)
		o.World.Set(world.BudgetBlocks, true)
		o.apply(api.ApplyInput{})
		o.blocked("PodDisruptionBudget")
		o.cancelled()
		o.equal(o.fate(o.nodes[0]), "cordoned")

		o.mark()
		o.upgrade("", newerKubernetes, strategy{})
		o.ends("2 nodes were upgraded")
		o.equal(o.fate(o.nodes[0]), "cordoned, evicted, staged, rebooted")
	})
}

// Pods that would end with a new taint are evicted before. While a budget prevents that, the node does not get the taint.
func TestPodsAreEvictedBeforeATaint(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		node, taint := o.nodes[0], cluster.Taint{Key: "example.com/db", Effect: "NoExecute"}
		tainted := func() bool { return slices.Contains(o.World.NodeObjects("demo")[node].Taints, taint) }
		o.spec.NodeGroups[0].Taints = []cluster.Taint{taint}
		o.World.Set(world.BudgetBlocks, true)
		o.apply(api.ApplyInput{})
		o.blocked("PodDisruptionBudget")
		o.want(!tainted(), "it has the taint")
		o.heal()
		o.resume()
		o.met()
		o.want(tainted(), "it lacks the taint")
		o.equal(o.fate(node), "cordoned, evicted, applied")
		o.wantOrder("ApplyMachineConfig "+node, "ReleaseNode "+node)
	})
}

// The lease of a node that does not answer is returned, so that its group can replace it.
func TestUpgradeGoesOnWithoutADeletedMachine(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		node := o.nodes[0]
		o.once("LeaseMember "+node, before(func() { o.World.Kill(node) }))
		o.upgrade(newerTalos, "", strategy{})
		o.blocked(node + " does not answer")
		o.want(o.group(workers).Members[0].Lease == nil, "its group cannot replace it")
		o.World.Vanish(node)
		o.ends("done: ", "1 node was upgraded")
	})
}

// A change waits only so long for the workflow of a node that is out of service.
func TestWorkOfAnotherRunHoldsUpNoChangeForEver(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.World.Kill(o.nodes[0])
		o.hook("FindHolder "+o.nodes[0], edited(func(out *temporalact.FindHolderResult) { out.RunID = "another" }))
		began := time.Now()
		o.upgrade(newerTalos, "", strategy{})
		o.ends("Unsafe: ", o.nodes[0], "nothing was changed")
		o.want(time.Since(began) >= 2*runbook.CancelGrace, "it has waited for %s", time.Since(began))
	})
}

func TestRollback(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		node := o.nodes[0]
		rollBack := func(s strategy) {
			o.start(api.TypeRollbackNode, api.RollbackInput{Cluster: "demo", Node: node, Strategy: s})
		}
		o.upgrade(newerTalos, "", strategy{})
		o.ends("done: ")
		o.mark()

		o.World.Set(world.BudgetBlocks, true)
		rollBack(strategy{})
		o.blocked("PodDisruptionBudget")
		o.cancelled()
		o.equal(o.fate(node), "cordoned")

		o.World.FallBack(node)
		rollBack(strategy{})
		o.blocked("PodDisruptionBudget")
		o.heal()
		o.resume()
		o.ends("Unsafe: ", "did not start")

		// Only changes check their strategy. A rollback uses the defaults for times that make no sense.
		o.mark()
		rollBack(strategy{DrainTimeout: cluster.Duration(-time.Minute), Stable: cluster.Duration(-time.Second)})
		o.ends("done: ", "runs Talos "+talos)
		o.equal(o.fate(node), "cordoned, evicted, rolled back")
		o.equal(o.fate(o.plane), "")
		o.equal(o.World.DrainOptions(node), carefully)

		o.World.Kill(node)
		rollBack(strategy{})
		o.ends("Unavailable: ", "ichor replace demo "+node)
		o.ChangeRecord(func(r *cluster.Record) { r.Phase = cluster.PhaseDeleting })
		rollBack(strategy{})
		o.ends("Conflict: ", "is deleting")
	}, carefulWith(workers))
}
