package lives

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

func labNetwork() *cluster.PoolNetwork {
	return &cluster.PoolNetwork{Gateway: "10.0.0.1", Nameservers: []string{"10.0.0.2"}}
}

// wantNode wants a node at an address, with some texts in its config.
func (p *pool) wantNode(name, address string, texts ...string) {
	p.t.Helper()
	all := slices.Concat(p.machines(planes), p.machines(workers))
	i := slices.IndexFunc(all, func(m world.Machine) bool { return m.Name == name })
	if i < 0 || !all[i].Ready || p.claim(name).Use.Address != address {
		p.t.Fatalf("%s is no ready node at %s: %+v", name, address, p.claim(name))
	}
	p.wantTexts("the config of "+name, all[i].Config, texts...)
}

// appliesTo applies the spec, which must give exactly some nodes a config, each with a trial.
func (p *pool) appliesTo(names ...string) {
	p.t.Helper()
	since := len(p.world.Events())
	p.does(applyFile)
	if got := slices.Sorted(slices.Values(p.configured(since))); !slices.Equal(got, names) {
		p.t.Fatalf("%v have got a config, want %v", got, names)
	}
	p.wantEvents(since, world.Tried, len(names))
	p.wantEvents(since, world.Rebooted, 0)
	p.does("status " + demo + " --drift")
}

func TestFixedAddressesOnAPool(t *testing.T) {
	for name, c := range map[string]poolCluster{"v1.13": {}, "v1.14": {talos: nextTalos, contract: "v1.14"}} {
		t.Run(name, func(t *testing.T) {
			all := boxes(4)
			for i := 0; c.talos != "" && i < len(all); i++ {
				all[i].Talos = c.talos
			}
			c.planes, c.workers = 1, 2
			onPool(t, c, all, func(p *pool) {
				p.spec.Network = labNetwork()
				p.spec.Network.VLAN = 20
				p.entry("node1").StaticAddress, p.entry("node2").StaticAddress, p.entry("node4").StaticAddress = "10.0.0.51", "10.0.0.52", "10.0.0.54"
				p.does(applyFile)
				p.wantNode("node1", "10.0.0.51", "address: 10.0.0.51/24", "gateway: 10.0.0.1", "link: ichor0.20")
				p.wantNode("node2", "10.0.0.52")
				p.wantNode("node3", "10.0.0.13")

				p.does("replace " + demo + " node2")
				p.until("node2 is free at its lease", func() bool { return p.claim("node2").Free() })
				p.wantNode("node4", "10.0.0.54")

				p.spec.Network.Nameservers = []string{"10.0.0.3"}
				p.wantTexts("the plan", p.run("plan", "-f", "-").out, "changes spec.network", "node4", "ResolverConfig", "tries the network settings first")
				p.appliesTo("node1", "node4")
				p.wantNode("node4", "10.0.0.54", "address: 10.0.0.3\n")

				p.entry("node2").StaticAddress, p.entry("node3").StaticAddress = "10.0.0.62", "10.0.0.53"
				p.says(false, applyFile, "moves the node node3 from 10.0.0.13 to 10.0.0.53")
				p.follow("moves the node", remedy.SetInPool("node3", "staticAddress", "10.0.0.13"), func() { p.entry("node3").StaticAddress = "10.0.0.13" })
				p.appliesTo("node3")
				p.does("scale " + workerPath + " --to 3 --wait")
				p.wantNode("node2", "10.0.0.62")
			})
		})
	}
}

func TestPoolWithPatchesGainsANetwork(t *testing.T) {
	folder := t.TempDir()
	onPool(t, poolCluster{planes: 1}, boxes(1), func(p *pool) {
		entry := p.entry("node1")
		entry.Patches = []cluster.Source{{Inline: "machine: {network: {interfaces: [{interface: eth0, addresses: [10.0.0.51/24]}]}}"}}
		p.follow("Ichor looks for it at", remedy.SetInPool("node1", "staticAddress", "10.0.0.51"), func() { entry.StaticAddress = "10.0.0.51" })
		p.does(applyFile)
		p.spec.Network = labNetwork()
		p.appliesTo()
		entry.Patches = nil
		p.appliesTo("node1")
		p.wantNode("node1", "10.0.0.51", "address: 10.0.0.51/24", "link: ichor0\n")
		exported := p.export(folder, map[string]int{"confirmed": 1})
		p.wantTexts("the export", exported.read(p.t, "patches/node/node1.yaml"), "10.0.0.51/24", "10.0.0.2", entry.MAC)
	})
}

func TestAdviceOnPatchesBesideAFixedAddress(t *testing.T) {
	onPool(t, poolCluster{planes: 1}, boxes(1), func(p *pool) {
		entry := p.entry("node1")
		patch := func(fields string) {
			entry.Patches = []cluster.Source{{Inline: "{apiVersion: v1alpha1, " + fields + "}"}}
		}
		entry.StaticAddress, p.spec.Network = "10.0.0.51", labNetwork()
		const public = "kind: LinkConfig, name: eth1, addresses: [{address: 203.0.113.5/24}], routes: [{gateway: 203.0.113.1"
		patch(public + "}]")
		p.follow("the same metric", remedy.SetMetric(), func() { patch(public + ", metric: 512}]") })
		patch("kind: BridgeConfig, name: br0, links: [ichor0]")
		p.follow("does not work", remedy.AddressMaster("br0"), func() {
			patch("kind: BridgeConfig, name: br0, links: [eth0], addresses: [{address: 10.0.0.51/24}], routes: [{gateway: 10.0.0.1}]")
		})
		p.does(applyFile)
		p.wantNode("node1", "10.0.0.51", "link: br0")
	})
}

func TestAdviceOnTheNetworkOfAPool(t *testing.T) {
	onPool(t, poolCluster{planes: 1}, boxes(1), func(p *pool) {
		entry := p.entry("node1")
		add := func(patch string) { entry.Patches = append(entry.Patches, cluster.Source{Inline: patch}) }
		advised := func(r remedy.Remedy) string {
			text := string(r)
			return text[strings.Index(text, "{") : strings.Index(text, "}")+1]
		}
		const storage = "{apiVersion: v1alpha1, kind: LinkConfig, name: eth1, addresses: [{address: 10.9.0.1/24}]}"
		add(storage)
		p.follow("default DHCP off", remedy.UseFixedAddresses(), func() { entry.StaticAddress, p.spec.Network = entry.Address, labNetwork() })
		entry.Patches, entry.StaticAddress, p.spec.Network = nil, "10.0.0.51", nil
		p.follow("has no effect", remedy.AddPoolNetwork(), func() { p.spec.Network = labNetwork() })

		p.spec.Network.Bond, entry.BondMACs = "active-backup", []string{"02:00:00:00:09:09"}
		p.says(false, applyFile, "no link with the MAC address 02:00:00:00:09:09")

		entry.StaticAddress, entry.BondMACs, p.spec.Network = "", nil, nil
		add("{apiVersion: v1alpha1, kind: BondConfig, name: bond0, links: [eth0], bondMode: active-backup}")
		p.follow("default DHCP off", remedy.AddDHCP(), func() { add(strings.Replace(advised(remedy.AddDHCP()), "LINK", "bond0", 1)) })
		p.follow("would put spec.endpoint.vip", remedy.AddVIP("10.0.0.204", "bond0"), func() { add(advised(remedy.AddVIP("10.0.0.204", "bond0"))) })
		p.does(applyFile)
		p.wantNode("node1", "10.0.0.11", "link: bond0")
	})
}

// The worker is behind NAT, so only the machines know its address.
func TestNoMachineIsInstalledThatWouldLockTheWorkerOut(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 1, admins: "192.168.178.0/24"}, boxes(3), func(p *pool) {
		p.world.MoveWorker(oldOffice)
		p.says(false, applyFile, "it sees the worker at "+oldOffice)
		p.startByHand(api.TypeProvisionCluster, p.run("spec", "publish", "-f", "-").out) // as Git starts it, without a plan
		p.wantTexts("the creation", fmt.Sprint(p.client.GetWorkflow(p.t.Context(), cluster.LifecycleID(demo), "").Get(p.t.Context(), nil)), oldOffice+"/32")
		p.wantConfigs(0, 0, 0)
		p.follow("would lock out", remedy.AddAdminRange(oldOffice+"/32"), func() { p.cluster.admins = oldOffice + "/32" })
		p.does(applyFile)
		p.wantServing(workers, "node2")

		p.world.MoveWorker(newOffice)
		time.Sleep(time.Minute)
		p.says(false, "scale "+workerPath+" --to 2 --wait", newOffice+"/32")
		p.wantConfigs(1, 1, 0)
	})
}

// A file with the worker's new address brings back a cluster whose control plane was wiped.
func TestPoolIsRestoredFromANewAddress(t *testing.T) {
	onPool(t, poolCluster{planes: 1}, boxes(1), func(p *pool) {
		p.does(applyFile)
		p.does("backup " + demo)
		p.world.BootISO("node1", olderTalos, map[string]string{"SYSTEM-1-A": ""})
		p.world.MoveWorker(newOffice)
		p.cluster.admins = newOffice + "/32"
		p.does("restore " + demo + " -f - --unreachable-is-lost --yes")
		p.wantServing(planes, "node1")
	})
}
