package lives

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
)

// The first run ends before it has recorded the lower min, and the second before it has told the group.
func TestRefusedApplyOnAPoolIsTerminated(t *testing.T) {
	twoWorkers(t, "", func(p *pool) {
		p.world.PowerBox("node2", false)
		p.cluster.datastore, p.cluster.talos = fixedWorkers(1, ""), newerTalos
		reached := p.stopAt("UpdateRecord")
		for _, want := range []int{2, 1} {
			p.does(applyFile + " --detach")
			p.awaitClosely("the worker stops", func() bool { return len(reached) > 0 })
			<-reached
			p.must(p.client.TerminateWorkflow(p.t.Context(), cluster.LifecycleID(demo), "", "test"))
			p.worker.Kill()
			p.startWorker()
			if got := p.record().Spec.NodeGroups[0].Min; got != want {
				p.t.Fatalf("the recorded min is %d, not %d", got, want)
			}
		}
		advice.Follow(p.t, p.reading(applyFile, nil), "its state is not known", remedy.RemoveDead(demo, workers, p.claim("node2").Use.MachineID))
		p.wantHealthy(workers, "node3")
	})
}

// The rest of an upgrade waits for a dead node, which can go only with another pool or a lower min.
func TestMachineOfAPoolDiesDuringAnUpgrade(t *testing.T) {
	const problem = "its state is not known"
	onPool(t, poolCluster{planes: 1, datastore: fixedWorkers(3, "")}, boxes(4), func(p *pool) {
		p.entry("node2").Disk = "serial:SYSTEM-2-A"
		p.does(applyFile)
		p.cluster.talos = newerTalos
		p.does(applyFile + " --detach")
		p.awaitClosely("the control plane is upgraded", func() bool { return p.machines(planes)[0].Talos == newerTalos })
		p.run("cancel", demo)
		p.world.NewSystemDisk("node2", "SYSTEM-2-B", olderTalos)
		p.world.PowerBox("node3", false)
		p.until("the upgrade ends", p.idle)

		p.entry("node2").Disk = "serial:SYSTEM-2-B"
		p.says(false, "plan -f -", problem)
		p.losingResults([]string{"UpdateRecord"}, func() { p.says(false, applyFile, "recorded only the pool;") })
		p.does("replace " + demo + " node2")

		p.cluster.datastore = fixedWorkers(2, "")
		p.says(false, applyFile, "recorded only the lower min;")
		advice.Follow(p.t, p.reading(applyFile, nil), problem, remedy.RemoveDead(demo, workers, p.claim("node3").Use.MachineID))
		p.wantHealthy(workers, "node2", "node4")
	})
}

// A source repeats such a change by itself.
func TestRecordedPoolLetsNoRefusedChangeThrough(t *testing.T) {
	onPool(t, poolCluster{planes: 1, datastore: fixedWorkers(1, "")}, boxes(4), func(p *pool) {
		p.spec.Machines = p.spec.Machines[:2]
		p.does(applyFile)
		p.cluster.datastore = fixedWorkers(1, ", labels: {judged: healthy}")
		p.does(applyFile)
		p.world.PowerBox("node2", false)
		p.addNode4()
		p.cluster.morePlanes = `, patches: [{inline: "machine: {sysctls: {vm.swappiness: '7'}}"}]`
		p.wantNothingDone(func() {
			p.says(false, applyFile, "recorded only the pool")
			p.says(false, applyFile, "nothing was changed; if node2 does not come back")
		})
	})
}
