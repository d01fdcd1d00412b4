package pools

import (
	"fmt"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const lacksVIP = "it cannot take the virtual IP address"

// newBoards gives machines another mainboard, and corrects their entries in the file.
func newBoards(p *lives.Pool, names ...string) {
	for i, name := range names {
		p.Entry(name).MAC = fmt.Sprintf("02:00:00:00:01:%02x", i)
		p.World.NewMainboard(name, p.Entry(name).MAC, "")
		time.Sleep(5 * time.Minute)
	}
}

// patchByHand is talosctl patch machineconfig.
func patchByHand(p *lives.Pool, m world.Machine, patch string) {
	loaded, err := configpatcher.LoadPatches([]string{patch})
	p.Must(err)
	patched, err := configpatcher.Apply(configpatcher.WithBytes([]byte(m.Config)), loaded)
	p.Must(err)
	config, err := patched.Bytes()
	p.Must(err)
	bundle, err := p.World.Observed().GetObject(p.T.Context(), p.Record().Pinned.Bundle)
	p.Must(err)
	p.Must(p.World.Talos().Apply(p.T.Context(), bundle, m.Private, secrets.NewValue(config), false))
}

// The disks are the old ones, so etcd works, but nothing has the address of the endpoint.
func TestAllControlPlanesGetNewMainboards(t *testing.T) {
	for _, n := range []int{1, 3} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			lives.OnPool(t, lives.PoolCluster{Planes: n}, lives.Boxes(n), func(p *lives.Pool) {
				p.Does(lives.ApplyFile)
				newBoards(p, p.Names(lives.Planes)...)
				p.Does("status "+lives.Demo, "the Kubernetes API has not answered")
				for _, m := range p.Machines(lives.Planes) {
					person := p.Reading("status "+lives.Demo, nil)
					person.Types = func(words []string) string {
						patchByHand(p, m, words[len(words)-1])
						return ""
					}
					advice.Follow(p.T, person, p.Entry(m.Name).MAC+"; "+lacksVIP, remedy.MoveVIP(m.Private, "10.0.0.204", "eth0"))
				}
				p.Does(lives.ApplyFile)
				for _, m := range p.Machines(lives.Planes) {
					p.WantTexts("the config of "+m.Name, m.Config, p.Entry(m.Name).MAC, "link: ichor0")
				}
				wantHealthy(p, lives.Planes, p.Names(lives.Planes)...)
				p.WantEvents(0, world.Deleted, 0)
			})
		})
	}
}

// Whichever stays, the same change has given it its new link.
func TestLastControlPlaneCanTakeTheVIP(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 3}, lives.Boxes(3), func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		newBoards(p, "node1", "node2")
		p.World.PowerBox("node3", false) // so that it does not lead etcd
		time.Sleep(time.Minute)
		p.World.PowerBox("node3", true)
		time.Sleep(10 * time.Minute)
		p.Cluster.Planes = 1
		p.Does(lives.ApplyFile)
		wantHealthy(p, lives.Planes, p.Names(lives.Planes)[0])
	})
}
