package lives

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// fixedWorkers is a node group as ichor init and ichor import write it.
func fixedWorkers(n int, more string) string {
	return fmt.Sprintf("  nodeGroups: [{name: worker, flavor: large, min: %d, max: %[1]d%s}]\n", n, more)
}

// withoutSpare tells a story about node2 twice: as one of two worker nodes, and as one of three control planes. The world has a node4, which the
// pool lacks.
func withoutSpare(t *testing.T, story func(p *pool, group string, nodes []string)) {
	for group, c := range map[string]poolCluster{workers: {planes: 1, datastore: fixedWorkers(2, "")}, planes: {planes: 3}} {
		t.Run(group, func(t *testing.T) {
			onPool(t, c, boxes(4), func(p *pool) {
				p.spec.Machines = p.spec.Machines[:3]
				p.entry("node2").Disk = "serial:SYSTEM-2-A"
				p.does(applyFile)
				story(p, group, p.names(group))
			})
		})
	}
}

// failsToReplace types what the status advises for node2, which is refused for a cause. It then carries out what that error advises.
func (p *pool) failsToReplace(cause string, edit func()) {
	p.t.Helper()
	p.until("the status advises a replacement", func() bool {
		return strings.Contains(p.run("status", demo).out, string(remedy.Replace(demo, "node2")))
	})
	claim := p.claim("node2")
	p.says(false, "replace "+demo+" node2", "node2 stays", cause, "ichor apply -f")
	if now := p.claim("node2"); now.Use.MachineID != claim.Use.MachineID || now.Use.Resets > 0 || now.State != cluster.ClaimMember {
		p.t.Fatalf("node2 is %s", now.State)
	}
	edit()
	p.does(applyFile)
}

// followReplace types the replacement that the status advises for node2.
func (p *pool) followReplace(name string) {
	p.t.Helper()
	advice.Follow(p.t, p.reading("status "+demo, nil), "node2: ", remedy.Replace(demo, name))
}

// problemMark begins each problem in the status, whose exit code is 0 all the same.
const problemMark = "✘"

func (p *pool) wantHealthy(group string, nodes ...string) {
	p.t.Helper()
	var ready []string
	for _, m := range p.machines(group) {
		if m.Ready && !m.Cordoned {
			ready = append(ready, m.Name)
		}
	}
	if slices.Sort(ready); !slices.Equal(ready, nodes) {
		p.t.Fatalf("group %s has the ready nodes %s, not %s", group, ready, nodes)
	}
	p.does("plan -f -", "No changes")
	p.does(applyFile)
	p.until("the status is healthy", func() bool {
		a := p.run("status", demo)
		return a.code == 0 && !strings.Contains(a.out, problemMark)
	})
}

// addNode4 adds an entry with the flavor of node2.
func (p *pool) addNode4() {
	b := p.world.Box("node4")
	p.spec.Machines = append(p.spec.Machines, cluster.PoolMachine{Name: b.Name, Address: b.Address, MAC: b.MAC, Flavor: p.entry("node2").Flavor})
}

func (p *pool) removeEntry(name string) {
	p.spec.Machines = slices.DeleteFunc(slices.Clone(p.spec.Machines), func(m cluster.PoolMachine) bool { return m.Name == name })
}

func TestDeadMachineOfAPoolIsSucceeded(t *testing.T) {
	withoutSpare(t, func(p *pool, group string, nodes []string) {
		p.world.PowerBox("node2", false)
		p.failsToReplace("does not answer", func() {
			p.addNode4()
			p.entry("node4").Patches = []cluster.Source{{Inline: "machine: {sysctls: {vm.swappiness: '7'}}"}}
			p.removeEntry("node2")
		})
		p.followReplace("node2")
		p.wantHealthy(group, append(slices.DeleteFunc(nodes, func(n string) bool { return n == "node2" }), "node4")...)
	})
}

func TestDeadMachineOfAPoolIsGivenUp(t *testing.T) {
	withoutSpare(t, func(p *pool, group string, _ []string) {
		p.world.PowerBox("node2", false)
		if group == workers {
			p.failsToReplace("lower min and max of group worker", func() { p.cluster.datastore = fixedWorkers(1, "") })
		} else {
			p.failsToReplace("lower spec.controlPlane.replicas", func() { p.cluster.planes = 1 })
		}
		p.removeEntry("node2")
		p.does(applyFile)
		left := slices.DeleteFunc(p.machines(group), func(m world.Machine) bool { return !m.Ready })
		p.wantHealthy(group, left[0].Name)
	})
}

func TestMachineOfAPoolGetsANewSystemDisk(t *testing.T) {
	withoutSpare(t, func(p *pool, group string, nodes []string) {
		p.world.NewSystemDisk("node2", "SYSTEM-2-B", olderTalos)
		p.failsToReplace("SYSTEM-2-B", func() { p.entry("node2").Disk = "serial:SYSTEM-2-B" })
		p.entry("node2").Disk = ""
		p.does(applyFile, "node2", "is unreachable")
		p.followReplace("node2")
		p.wantHealthy(group, nodes...)

		// The name of the node is refused by now.
		p.world.NewSystemDisk("node2", "SYSTEM-2-C", olderTalos)
		p.followReplace(cluster.MachineName(demo, group, p.claim("node2").Use.MachineID))
		p.wantHealthy(group, nodes...)
		p.wantConfigs(1, 3, 1, 0)
	})
}

const newMAC, newUUID = "02:00:00:00:01:02", "03000200-0400-0500-0006-000700080102"

func TestMachineOfAPoolGetsANewMainboardAndDisk(t *testing.T) {
	withoutSpare(t, func(p *pool, group string, nodes []string) {
		p.world.NewMainboard("node2", newMAC, newUUID)
		p.world.NewSystemDisk("node2", "SYSTEM-2-B", olderTalos)
		p.failsToReplace(newMAC, func() { e := p.entry("node2"); e.MAC, e.UUID, e.Disk = newMAC, newUUID, "" })
		p.followReplace("node2")
		p.wantHealthy(group, nodes...)
		p.does("delete " + demo + " --yes") // no claim is left dirty
	})
}

func TestMachineOfAPoolGetsANewMainboard(t *testing.T) {
	withoutSpare(t, func(p *pool, group string, nodes []string) {
		p.world.NewMainboard("node2", newMAC, newUUID)
		time.Sleep(10 * time.Minute)
		p.does("status "+demo, "node2: its entry has", newMAC, "correct its entry")
		p.says(false, "replace "+demo+" node2", "node2 stays", newMAC)
		p.entry("node2").MAC, p.entry("node2").UUID = newMAC, newUUID
		p.does(applyFile)
		if time.Sleep(10 * time.Minute); group == planes {
			p.does("status "+demo, "node2: "+lacksVIP)
			p.followReplace(cluster.MachineName(demo, group, p.claim("node2").Use.MachineID))
		} else {
			p.wantHealthy(group, nodes...)
			p.does("replace " + demo + " node2")
		}
		time.Sleep(time.Hour) // in which nothing resets it for its first claim
		p.wantHealthy(group, nodes...)
		p.wantConfigs(1, 2, 1, 0)
		p.does("delete " + demo + " --yes")
	})
}

// A group without a ready node reads none, so it still has the fault when the next node of that name is ready.
func TestFaultEndsWithItsNode(t *testing.T) {
	const problem = "node2: its entry has"
	onPool(t, poolCluster{planes: 1, datastore: fixedWorkers(1, "")}, boxes(2), func(p *pool) {
		p.does(applyFile)
		p.newBoards("node2")
		p.until("the status shows the mainboard", func() bool { return strings.Contains(p.run("status", demo).out, problem) })
		p.world.NewSystemDisk("node2", "SYSTEM-2-B", olderTalos)
		time.Sleep(5 * time.Minute)
		p.does(applyFile)
		p.does("replace " + demo + " node2")
		if status := p.run("status", demo).out; strings.Contains(status, problem) {
			p.t.Fatal(status)
		}
	})
}

// Only what makes up for a dead machine passes over it, and a node that returns gets no config without the patches of its entry.
func TestUnreachableNodeOfAPoolReturns(t *testing.T) {
	onPool(t, poolCluster{planes: 1, datastore: fixedWorkers(2, "")}, boxes(4), func(p *pool) {
		p.does(applyFile)
		all := p.spec.Machines
		p.removeEntry("node2")
		p.says(false, applyFile, "removes node2")
		p.world.PowerBox("node2", false)
		had := p.record().SpecDigest
		p.entry("node3").Patches = []cluster.Source{{Inline: "machine: {sysctls: {vm.swappiness: '7'}}"}}
		if p.says(false, applyFile, "nothing was changed"); p.record().SpecDigest != had {
			p.t.Fatal("the record has a patch that no node has tried")
		}
		p.entry("node3").Patches, p.cluster.talos = nil, newerTalos
		p.says(false, applyFile, "recorded only the pool", "its state is not known")
		p.cluster.talos = olderTalos

		p.world.PowerBox("node2", true)
		time.Sleep(5 * time.Minute)
		p.says(false, applyFile, "lacks node2", "put its entry back")
		p.spec.Machines = all
		p.does(applyFile)
		p.wantHealthy(workers, "node2", "node3")
		p.wantConfigs(1, 1, 1)
	})
}

// The only control plane has no other way back.
func TestRestoreOnANewMainboard(t *testing.T) {
	onPool(t, poolCluster{planes: 1}, boxes(1), func(p *pool) {
		p.does(applyFile)
		p.does("backup " + demo)
		p.world.NewMainboard("node1", newMAC, newUUID)
		p.world.NewSystemDisk("node1", "SYSTEM-1-B", olderTalos)
		p.entry("node1").MAC = newMAC
		time.Sleep(10 * time.Minute)
		p.does("status "+demo, "ichor restore "+demo+" -f FILE")
		p.followUntilItWorks("restore " + demo + " -f FILE")
		p.does(applyFile)
		p.wantHealthy(planes, "node1")
		p.does("delete " + demo + " --yes") // no claim is left dirty
	})
}

func TestFixedAddressOnANewMainboard(t *testing.T) {
	onPool(t, poolCluster{planes: 1, datastore: fixedWorkers(1, "")}, boxes(2), func(p *pool) {
		p.spec.Network, p.entry("node2").StaticAddress = &cluster.PoolNetwork{Gateway: "10.0.0.1"}, "10.0.0.102"
		p.does(applyFile)
		p.world.NewMainboard("node2", newMAC, newUUID)
		advice.Follow(p.t, p.reading("replace "+demo+" node2", func() { p.world.ResetAtConsole("node2") }), "does not answer", remedy.ResetAtConsole())
		p.failsToReplace(newMAC, func() { p.entry("node2").MAC = newMAC })
		p.followReplace("node2")
		p.wantHealthy(workers, "node2")
	})
}
