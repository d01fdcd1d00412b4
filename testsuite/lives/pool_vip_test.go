package lives

import (
	"fmt"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const lacksVIP = "it cannot take the virtual IP address"

// newBoards gives machines another mainboard, and corrects their entries in the file.
func (p *pool) newBoards(names ...string) {
	for i, name := range names {
		p.entry(name).MAC = fmt.Sprintf("02:00:00:00:01:%02x", i)
		p.world.NewMainboard(name, p.entry(name).MAC, "")
		time.Sleep(5 * time.Minute)
	}
}

// patchByHand is talosctl patch machineconfig.
func (p *pool) patchByHand(m world.Machine, patch string) {
	loaded, err := configpatcher.LoadPatches([]string{patch})
	p.must(err)
	patched, err := configpatcher.Apply(configpatcher.WithBytes([]byte(m.Config)), loaded)
	p.must(err)
	config, err := patched.Bytes()
	p.must(err)
	bundle, err := p.world.Observed().GetObject(p.t.Context(), p.record().Pinned.Bundle)
	p.must(err)
	p.must(p.world.Talos().Apply(p.t.Context(), bundle, m.Private, secrets.NewValue(config), false))
}

// The disks are the old ones, so etcd works, but nothing has the address of the endpoint.
func TestAllControlPlanesGetNewMainboards(t *testing.T) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			onPool(t, poolCluster{planes: n}, boxes(n), func(p *pool) {
				p.does(applyFile)
				p.newBoards(p.names(planes)...)
				p.does("status "+demo, "the Kubernetes API has not answered")
				for _, m := range p.machines(planes) {
					person := p.reading("status "+demo, nil)
					person.Types = func(words []string) string {
						patch := words[len(words)-1]
						p.patchByHand(m, patch)
						p.entry(m.Name).Patches = []cluster.Source{{Inline: patch}}
						return ""
					}
					advice.Follow(p.t, person, p.entry(m.Name).MAC+"; "+lacksVIP, remedy.MoveVIP(m.Private, "10.0.0.204", "eth0"))
				}
				p.does("status "+demo, "add that patch to its entry")
				p.does(applyFile)
				p.wantHealthy(planes, p.names(planes)...)
				p.wantEvents(0, world.Deleted, 0)
			})
		})
	}
}

func TestControlPlaneThatCanTakeTheVIPStays(t *testing.T) {
	for stays, others := range map[string][]string{"node2": {"node1", "node3"}, "node3": {"node2", "node1"}} {
		t.Run(stays, func(t *testing.T) {
			onPool(t, poolCluster{planes: 3}, boxes(3), func(p *pool) {
				p.does(applyFile)
				p.newBoards(others...)
				p.does(applyFile)
				p.world.PowerBox(stays, false) // so that it does not lead etcd
				time.Sleep(time.Minute)
				p.world.PowerBox(stays, true)
				time.Sleep(10 * time.Minute)
				p.cluster.planes = 1
				p.does(applyFile)
				p.wantHealthy(planes, stays)
			})
		})
	}
}
