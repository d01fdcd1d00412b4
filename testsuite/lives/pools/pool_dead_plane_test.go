package pools

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// A control plane dies in the middle of an upgrade, and there is no other machine.
func TestUpgradeOfAPoolEndsWithFewerControlPlanes(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 3}, lives.Boxes(3), func(p *lives.Pool) {
		upgraded := func(m world.Machine) bool { return m.Talos == lives.NewerTalos }
		p.Does(lives.ApplyFile)
		p.Cluster.Talos = lives.NewerTalos
		p.Does(lives.ApplyFile + " --detach")
		awaitClosely(p, "a control plane is upgraded", func() bool { return slices.ContainsFunc(p.Machines(lives.Planes), upgraded) })
		p.Run("cancel", lives.Demo)
		p.Until("the upgrade ends", p.Idle)
		p.World.PowerBox(slices.DeleteFunc(p.Machines(lives.Planes), upgraded)[0].Name, false)
		time.Sleep(10 * time.Minute)

		p.Cluster.Planes = 1
		p.Does(lives.ApplyFile)
		if left := p.Record().ControlPlanes; len(left) != 1 || !slices.ContainsFunc(p.Machines(lives.Planes), func(m world.Machine) bool {
			return m.Name == left[0].Name && m.Ready && upgraded(m)
		}) {
			p.T.Fatalf("the record has %v of %v", left, p.Names(lives.Planes))
		}
	})
}
