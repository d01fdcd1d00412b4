package pools

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// The first run ends before it has recorded the lower min, and the second before it has told the group.
func TestRefusedApplyOnAPoolIsTerminated(t *testing.T) {
	twoWorkers(t, "", func(p *lives.Pool) {
		p.World.PowerBox("node2", false)
		p.Cluster.Datastore, p.Cluster.Talos = fixedWorkers(1, ""), lives.NewerTalos
		reached := stopAt(p, "UpdateRecord")
		for _, want := range []int{2, 1} {
			p.Does(lives.ApplyFile + " --detach")
			awaitClosely(p, "the worker stops", func() bool { return len(reached) > 0 })
			<-reached
			p.Must(p.Client.TerminateWorkflow(p.T.Context(), cluster.LifecycleID(lives.Demo), "", "test"))
			p.Worker.Kill()
			p.StartWorker()
			if got := p.Record().Spec.NodeGroups[0].Min; got != want {
				p.T.Fatalf("the recorded min is %d, not %d", got, want)
			}
		}
		advice.Follow(p.T, p.Reading(lives.ApplyFile, nil), "its state is not known", remedy.RemoveDead(lives.Demo, lives.Workers,
			p.Claim("node2").Use.MachineID))
		wantHealthy(p, lives.Workers, "node3")
	})
}

// The rest of an upgrade waits for a dead node, which can go only with another pool or a lower min.
func TestMachineOfAPoolDiesDuringAnUpgrade(t *testing.T) {
	const problem = "its state is not known"
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Datastore: fixedWorkers(3, "")}, lives.Boxes(4), func(p *lives.Pool) {
		p.Entry("node2").Disk = "serial:SYSTEM-2-A"
		p.Does(lives.ApplyFile)
		p.Cluster.Talos = lives.NewerTalos
		p.Does(lives.ApplyFile + " --detach")
		awaitClosely(p, "the control plane is upgraded", func() bool { return p.Machines(lives.Planes)[0].Talos == lives.NewerTalos })
		p.Run("cancel", lives.Demo)
		p.World.NewSystemDisk("node2", "SYSTEM-2-B", lives.OlderTalos)
		p.World.PowerBox("node3", false)
		p.Until("the upgrade ends", p.Idle)

		p.Entry("node2").Disk = "serial:SYSTEM-2-B"
		p.Says(false, "plan -f -", problem)
		p.LosingResults([]string{"UpdateRecord"}, func() { p.Says(false, lives.ApplyFile, "recorded only the pool;") })
		p.Does("replace " + lives.Demo + " node2")

		p.Cluster.Datastore = fixedWorkers(2, "")
		p.Says(false, lives.ApplyFile, "recorded only the lower min;")
		advice.Follow(p.T, p.Reading(lives.ApplyFile, nil), problem, remedy.RemoveDead(lives.Demo, lives.Workers, p.Claim("node3").Use.MachineID))
		wantHealthy(p, lives.Workers, "node2", "node4")
	})
}

// A source repeats such a change by itself.
func TestRecordedPoolLetsNoRefusedChangeThrough(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Datastore: fixedWorkers(1, "")}, lives.Boxes(4), func(p *lives.Pool) {
		p.Spec.Machines = p.Spec.Machines[:2]
		p.Does(lives.ApplyFile)
		p.Cluster.Datastore = fixedWorkers(1, ", labels: {judged: healthy}")
		p.Does(lives.ApplyFile)
		p.World.PowerBox("node2", false)
		addNode4(p)
		p.Cluster.Datastore = fixedWorkers(1, ", labels: {judged: untried}")
		wantNothingDone(p, func() {
			p.Says(false, lives.ApplyFile, "recorded only the pool")
			p.Says(false, lives.ApplyFile, "nothing was changed; if node2 does not come back")
		})
	})
}
