package pools

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// fixedWorkers is a node group as ichor init and ichor import write it.
func fixedWorkers(n int, more string) string {
	return fmt.Sprintf("  nodeGroups: [{name: worker, flavor: large, min: %d, max: %[1]d%s}]\n", n, more)
}

// withoutSpare tells a story about node2 twice: as one of two worker nodes, and as one of three control planes. The world has a node4, which the
// pool lacks.
func withoutSpare(t *testing.T, story func(p *lives.Pool, group string, nodes []string)) {
	for group, c := range map[string]lives.PoolCluster{lives.Workers: {Planes: 1, Datastore: fixedWorkers(2, "")}, lives.Planes: {Planes: 3}} {
		t.Run(group, func(t *testing.T) {
			lives.OnPool(t, c, lives.Boxes(4), func(p *lives.Pool) {
				p.Spec.Machines = p.Spec.Machines[:3]
				p.Entry("node2").Disk = "serial:SYSTEM-2-A"
				p.Does(lives.ApplyFile)
				story(p, group, p.Names(group))
			})
		})
	}
}

// failsToReplace types what the status advises for node2, which is refused for a cause. It then carries out what that error advises.
func failsToReplace(p *lives.Pool, cause string, edit func()) {
	p.T.Helper()
	p.Until("the status advises a replacement", func() bool {
		return strings.Contains(p.Run("status", lives.Demo).Out, string(remedy.Replace(lives.Demo, "node2")))
	})
	claim := p.Claim("node2")
	p.Says(false, "replace "+lives.Demo+" node2", "node2 stays", cause, "ichor apply -f")
	if now := p.Claim("node2"); now.Use.MachineID != claim.Use.MachineID || now.Use.Resets > 0 || now.State != cluster.ClaimMember {
		p.T.Fatalf("node2 is %s", now.State)
	}
	edit()
	p.Does(lives.ApplyFile)
}

// followReplace types the replacement that the status advises for node2.
func followReplace(p *lives.Pool, name string) {
	p.T.Helper()
	advice.Follow(p.T, p.Reading("status "+lives.Demo, nil), "node2: ", remedy.Replace(lives.Demo, name))
}

// problemMark begins each problem in the status, whose exit code is 0 all the same.
const problemMark = "✘"

func wantHealthy(p *lives.Pool, group string, nodes ...string) {
	p.T.Helper()
	var ready []string
	for _, m := range p.Machines(group) {
		if m.Ready && !m.Cordoned {
			ready = append(ready, m.Name)
		}
	}
	if slices.Sort(ready); !slices.Equal(ready, nodes) {
		p.T.Fatalf("group %s has the ready nodes %s, not %s", group, ready, nodes)
	}
	p.Does("plan -f -", "No changes")
	p.Does(lives.ApplyFile)
	p.Until("the status is healthy", func() bool {
		a := p.Run("status", lives.Demo)
		return a.Code == 0 && !strings.Contains(a.Out, problemMark)
	})
}

// addNode4 adds an entry with the flavor of node2.
func addNode4(p *lives.Pool) {
	b := p.World.Box("node4")
	p.Spec.Machines = append(p.Spec.Machines, cluster.PoolMachine{Name: b.Name, Address: b.Address, MAC: b.MAC, Flavor: p.Entry("node2").Flavor})
}

func removeEntry(p *lives.Pool, name string) {
	p.Spec.Machines = slices.DeleteFunc(slices.Clone(p.Spec.Machines), func(m cluster.PoolMachine) bool { return m.Name == name })
}

func TestDeadMachineOfAPoolIsSucceeded(t *testing.T) {
	withoutSpare(t, func(p *lives.Pool, group string, nodes []string) {
		p.World.PowerBox("node2", false)
		failsToReplace(p, "does not answer", func() {
			addNode4(p)
			p.Entry("node4").Patches = []cluster.Source{{Inline: "machine: {sysctls: {vm.swappiness: '7'}}"}}
			removeEntry(p, "node2")
		})
		followReplace(p, "node2")
		wantHealthy(p, group, append(slices.DeleteFunc(nodes, func(n string) bool { return n == "node2" }), "node4")...)
	})
}

func TestDeadMachineOfAPoolIsGivenUp(t *testing.T) {
	withoutSpare(t, func(p *lives.Pool, group string, _ []string) {
		p.World.PowerBox("node2", false)
		if group == lives.Workers {
			failsToReplace(p, "lower min and max of group worker", func() { p.Cluster.Datastore = fixedWorkers(1, "") })
		} else {
			failsToReplace(p, "lower spec.controlPlane.replicas", func() { p.Cluster.Planes = 1 })
		}
		removeEntry(p, "node2")
		p.Does(lives.ApplyFile)
		left := slices.DeleteFunc(p.Machines(group), func(m world.Machine) bool { return !m.Ready })
		wantHealthy(p, group, left[0].Name)
	})
}

func TestMachineOfAPoolGetsANewSystemDisk(t *testing.T) {
	withoutSpare(t, func(p *lives.Pool, group string, nodes []string) {
		p.World.NewSystemDisk("node2", "SYSTEM-2-B", lives.OlderTalos)
		failsToReplace(p, "SYSTEM-2-B", func() { p.Entry("node2").Disk = "serial:SYSTEM-2-B" })
		p.Entry("node2").Disk = ""
		p.Does(lives.ApplyFile, "node2", "is unreachable")
		followReplace(p, "node2")
		wantHealthy(p, group, nodes...)

		// The name of the node is refused by now.
		p.World.NewSystemDisk("node2", "SYSTEM-2-C", lives.OlderTalos)
		followReplace(p, cluster.MachineName(lives.Demo, group, p.Claim("node2").Use.MachineID))
		wantHealthy(p, group, nodes...)
		wantConfigs(p, 1, 3, 1, 0)
	})
}

const newMAC, newUUID = "02:00:00:00:01:02", "03000200-0400-0500-0006-000700080102"

func TestMachineOfAPoolGetsANewMainboardAndDisk(t *testing.T) {
	withoutSpare(t, func(p *lives.Pool, group string, nodes []string) {
		p.World.NewMainboard("node2", newMAC, newUUID)
		p.World.NewSystemDisk("node2", "SYSTEM-2-B", lives.OlderTalos)
		failsToReplace(p, newMAC, func() { e := p.Entry("node2"); e.MAC, e.UUID, e.Disk = newMAC, newUUID, "" })
		followReplace(p, "node2")
		wantHealthy(p, group, nodes...)
		p.Does("delete " + lives.Demo + " --yes") // no claim is left dirty
	})
}

func TestMachineOfAPoolGetsANewMainboard(t *testing.T) {
	withoutSpare(t, func(p *lives.Pool, group string, nodes []string) {
		p.World.NewMainboard("node2", newMAC, newUUID)
		time.Sleep(10 * time.Minute)
		if p.Does("status "+lives.Demo, "node2: its entry has", newMAC, "correct its entry"); group == lives.Planes {
			p.Does("status "+lives.Demo, lacksVIP)
		}
		p.Says(false, "replace "+lives.Demo+" node2", "node2 stays", newMAC)
		p.Entry("node2").MAC, p.Entry("node2").UUID = newMAC, newUUID
		p.Does(lives.ApplyFile)
		time.Sleep(10 * time.Minute)
		wantHealthy(p, group, nodes...)
		p.Does("replace " + lives.Demo + " node2")
		time.Sleep(time.Hour) // in which nothing resets it for its first claim
		wantHealthy(p, group, nodes...)
		wantConfigs(p, 1, 2, 1, 0)
		p.Does("delete " + lives.Demo + " --yes")
	})
}

// A group without a ready node reads none, so it still has the fault when the next node of that name is ready.
func TestFaultEndsWithItsNode(t *testing.T) {
	const problem = "node2: its entry has"
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Datastore: fixedWorkers(1, "")}, lives.Boxes(2), func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		newBoards(p, "node2")
		p.Until("the status shows the mainboard", func() bool { return strings.Contains(p.Run("status", lives.Demo).Out, problem) })
		p.World.NewSystemDisk("node2", "SYSTEM-2-B", lives.OlderTalos)
		time.Sleep(5 * time.Minute)
		p.Does(lives.ApplyFile)
		p.Does("replace " + lives.Demo + " node2")
		if status := p.Run("status", lives.Demo).Out; strings.Contains(status, problem) {
			p.T.Fatal(status)
		}
	})
}

// Only what makes up for a dead machine passes over it, and a node that returns gets no config without the patches of its entry.
func TestUnreachableNodeOfAPoolReturns(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Datastore: fixedWorkers(2, "")}, lives.Boxes(4), func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		all := p.Spec.Machines
		removeEntry(p, "node2")
		p.Says(false, lives.ApplyFile, "removes node2")
		p.World.PowerBox("node2", false)
		had := p.Record().SpecDigest
		p.Entry("node3").Patches = []cluster.Source{{Inline: "machine: {sysctls: {vm.swappiness: '7'}}"}}
		if p.Says(false, lives.ApplyFile, "nothing was changed"); p.Record().SpecDigest != had {
			p.T.Fatal("the record has a patch that no node has tried")
		}
		p.Entry("node3").Patches, p.Cluster.Talos = nil, lives.NewerTalos
		p.Says(false, lives.ApplyFile, "recorded only the pool", "its state is not known")
		p.Cluster.Talos = lives.OlderTalos

		p.World.PowerBox("node2", true)
		time.Sleep(5 * time.Minute)
		p.Says(false, lives.ApplyFile, "lacks node2", "put its entry back")
		p.Spec.Machines = all
		p.Does(lives.ApplyFile)
		wantHealthy(p, lives.Workers, "node2", "node3")
		wantConfigs(p, 1, 1, 1)
	})
}

// The only control plane has no other way back.
func TestRestoreOnANewMainboard(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1}, lives.Boxes(1), func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		p.Does("backup " + lives.Demo)
		p.World.NewMainboard("node1", newMAC, newUUID)
		p.World.NewSystemDisk("node1", "SYSTEM-1-B", lives.OlderTalos)
		p.Entry("node1").MAC = newMAC
		time.Sleep(10 * time.Minute)
		p.Does("status "+lives.Demo, "ichor restore "+lives.Demo+" -f FILE")
		followUntilItWorks(p, "restore "+lives.Demo+" -f FILE")
		p.Does(lives.ApplyFile)
		wantHealthy(p, lives.Planes, "node1")
		p.Does("delete " + lives.Demo + " --yes") // no claim is left dirty
	})
}

func TestFixedAddressOnANewMainboard(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Datastore: fixedWorkers(1, "")}, lives.Boxes(2), func(p *lives.Pool) {
		p.Spec.Network, p.Entry("node2").StaticAddress = &cluster.PoolNetwork{Gateway: "10.0.0.1"}, "10.0.0.102"
		p.Does(lives.ApplyFile)
		p.World.NewMainboard("node2", newMAC, newUUID)
		advice.Follow(p.T, p.Reading("replace "+lives.Demo+" node2", func() { p.World.ResetAtConsole("node2") }), "does not answer", remedy.ResetAtConsole())
		failsToReplace(p, newMAC, func() { p.Entry("node2").MAC = newMAC })
		followReplace(p, "node2")
		wantHealthy(p, lives.Workers, "node2")
	})
}

// The zone of an entry reaches its node. What cannot is named.
func TestEntryOfAMemberChanges(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 2, More: ", zones: [r1, r2]"}, lives.Boxes(4), func(p *lives.Pool) {
		entry := p.Entry("node3")
		wantZone := func() {
			p.T.Helper()
			if got := p.World.NodeObjects(lives.Demo)["node3"].Labels["topology.kubernetes.io/zone"]; got != entry.Zone {
				p.T.Fatalf("node3 has the zone %s, not %s", got, entry.Zone)
			}
		}
		p.Entry("node2").Zone, entry.Zone = "r1", "r2"
		p.Does(lives.ApplyFile)
		entry.Zone, entry.Disk = "r3", "serial:OTHER"
		rebootsOnly(p, func() {
			p.Does(lives.ApplyFile, "in the zone r3, which its group does not have", `has the disk "serial:OTHER"`)
		})
		wantZone()
		p.Says(false, checkDrift, string(remedy.SetInPool("node3", "disk", "serial:SYSTEM-3-A")))

		entry.Zone, entry.Disk, p.Cluster.Talos = "r1", "serial:SYSTEM-3-A", lives.NewerTalos
		p.Does(lives.ApplyFile)
		wantZone()
		p.Does(checkDrift)
	})
}
