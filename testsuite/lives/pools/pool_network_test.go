package pools

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

func labNetwork() *cluster.PoolNetwork {
	return &cluster.PoolNetwork{Gateway: "10.0.0.1", Nameservers: []string{"10.0.0.2"}}
}

// wantNode wants a node at an address, with some texts in its config.
func wantNode(p *lives.Pool, name, address string, texts ...string) {
	p.T.Helper()
	all := slices.Concat(p.Machines(lives.Planes), p.Machines(lives.Workers))
	i := slices.IndexFunc(all, func(m world.Machine) bool { return m.Name == name })
	if i < 0 || !all[i].Ready || p.Claim(name).Use.Address != address {
		p.T.Fatalf("%s is no ready node at %s: %+v", name, address, p.Claim(name))
	}
	p.WantTexts("the config of "+name, all[i].Config, texts...)
}

// appliesTo applies the spec, which must give exactly some nodes a config, each with a trial.
func appliesTo(p *lives.Pool, names ...string) {
	p.T.Helper()
	since := len(p.World.Events())
	p.Does(lives.ApplyFile)
	if got := slices.Sorted(slices.Values(p.Configured(since))); !slices.Equal(got, names) {
		p.T.Fatalf("%v have got a config, want %v", got, names)
	}
	p.WantEvents(since, world.Tried, len(names))
	p.WantEvents(since, world.Rebooted, 0)
	p.Does("status " + lives.Demo + " --drift")
}

func TestFixedAddressesOnAPool(t *testing.T) {
	for name, c := range map[string]lives.PoolCluster{"v1.13": {}, "v1.14": {Talos: lives.NextTalos, Contract: "v1.14"}} {
		t.Run(name, func(t *testing.T) {
			all := lives.Boxes(4)
			for i := 0; c.Talos != "" && i < len(all); i++ {
				all[i].Talos = c.Talos
			}
			c.Planes, c.Workers = 1, 2
			lives.OnPool(t, c, all, func(p *lives.Pool) {
				p.Spec.Network = labNetwork()
				p.Spec.Network.VLAN = 20
				p.Entry("node1").StaticAddress, p.Entry("node2").StaticAddress, p.Entry("node4").StaticAddress = "10.0.0.51", "10.0.0.52", "10.0.0.54"
				p.Does(lives.ApplyFile)
				wantNode(p, "node1", "10.0.0.51", "address: 10.0.0.51/24", "gateway: 10.0.0.1", "link: ichor0.20")
				wantNode(p, "node2", "10.0.0.52")
				wantNode(p, "node3", "10.0.0.13")

				p.Does("replace " + lives.Demo + " node2")
				p.Until("node2 is free at its lease", func() bool { return p.Claim("node2").Free() })
				wantNode(p, "node4", "10.0.0.54")

				p.Spec.Network.Nameservers = []string{"10.0.0.3"}
				p.WantTexts("the plan", p.Run("plan", "-f", "-").Out, "changes spec.network", "node4", "ResolverConfig", "tries the network settings first")
				appliesTo(p, "node1", "node4")
				wantNode(p, "node4", "10.0.0.54", "address: 10.0.0.3\n")

				p.Entry("node2").StaticAddress, p.Entry("node3").StaticAddress = "10.0.0.62", "10.0.0.53"
				p.Says(false, lives.ApplyFile, "moves the node node3 from 10.0.0.13 to 10.0.0.53")
				p.Follow("moves the node", remedy.SetInPool("node3", "staticAddress", "10.0.0.13"), func() { p.Entry("node3").StaticAddress = "10.0.0.13" })
				appliesTo(p, "node3")
				p.Does("scale " + lives.WorkerPath + " --to 3 --wait")
				wantNode(p, "node2", "10.0.0.62")
			})
		})
	}
}

func TestPoolWithPatchesGainsANetwork(t *testing.T) {
	folder := t.TempDir()
	lives.OnPool(t, lives.PoolCluster{Planes: 1}, lives.Boxes(1), func(p *lives.Pool) {
		entry := p.Entry("node1")
		entry.Patches = []cluster.Source{{Inline: "machine: {network: {interfaces: [{interface: eth0, addresses: [10.0.0.51/24]}]}}"}}
		p.Follow("Ichor looks for it at", remedy.SetInPool("node1", "staticAddress", "10.0.0.51"), func() { entry.StaticAddress = "10.0.0.51" })
		p.Does(lives.ApplyFile)
		p.Spec.Network = labNetwork()
		appliesTo(p)
		entry.Patches = nil
		appliesTo(p, "node1")
		wantNode(p, "node1", "10.0.0.51", "address: 10.0.0.51/24", "link: ichor0\n")
		exported := p.Export(folder, map[string]int{"confirmed": 1})
		p.WantTexts("the export", exported.Read(p.T, "patches/node/node1.yaml"), "10.0.0.51/24", "10.0.0.2", entry.MAC)
	})
}

func TestAdviceOnPatchesBesideAFixedAddress(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1}, lives.Boxes(1), func(p *lives.Pool) {
		entry := p.Entry("node1")
		patch := func(fields string) {
			entry.Patches = []cluster.Source{{Inline: "{apiVersion: v1alpha1, " + fields + "}"}}
		}
		entry.StaticAddress, p.Spec.Network = "10.0.0.51", labNetwork()
		const public = "kind: LinkConfig, name: eth1, addresses: [{address: 203.0.113.5/24}], routes: [{gateway: 203.0.113.1"
		patch(public + "}]")
		p.Follow("the same metric", remedy.SetMetric(), func() { patch(public + ", metric: 512}]") })
		patch("kind: BridgeConfig, name: br0, links: [ichor0]")
		p.Follow("does not work", remedy.AddressMaster("br0"), func() {
			patch("kind: BridgeConfig, name: br0, links: [eth0], addresses: [{address: 10.0.0.51/24}], routes: [{gateway: 10.0.0.1}]")
		})
		p.Does(lives.ApplyFile)
		wantNode(p, "node1", "10.0.0.51", "link: br0")
	})
}

func TestAdviceOnTheNetworkOfAPool(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1}, lives.Boxes(1), func(p *lives.Pool) {
		entry := p.Entry("node1")
		add := func(patch string) { entry.Patches = append(entry.Patches, cluster.Source{Inline: patch}) }
		advised := func(r remedy.Remedy) string {
			text := string(r)
			return text[strings.Index(text, "{") : strings.Index(text, "}")+1]
		}
		const storage = "{apiVersion: v1alpha1, kind: LinkConfig, name: eth1, addresses: [{address: 10.9.0.1/24}]}"
		add(storage)
		p.Follow("default DHCP off", remedy.UseFixedAddresses(), func() { entry.StaticAddress, p.Spec.Network = entry.Address, labNetwork() })
		entry.Patches, entry.StaticAddress, p.Spec.Network = nil, "10.0.0.51", nil
		p.Follow("has no effect", remedy.AddPoolNetwork(), func() { p.Spec.Network = labNetwork() })

		p.Spec.Network.Bond, entry.BondMACs = "active-backup", []string{"02:00:00:00:09:09"}
		p.Says(false, lives.ApplyFile, "no link with the MAC address 02:00:00:00:09:09")

		entry.StaticAddress, entry.BondMACs, p.Spec.Network = "", nil, nil
		add("{apiVersion: v1alpha1, kind: BondConfig, name: bond0, links: [eth0], bondMode: active-backup}")
		p.Follow("default DHCP off", remedy.AddDHCP(), func() { add(strings.Replace(advised(remedy.AddDHCP()), "LINK", "bond0", 1)) })
		p.Follow("would put spec.endpoint.vip", remedy.AddVIP("10.0.0.204", "bond0"), func() { add(advised(remedy.AddVIP("10.0.0.204", "bond0"))) })
		p.Does(lives.ApplyFile)
		wantNode(p, "node1", "10.0.0.11", "link: bond0")
	})
}

// The worker is behind NAT, so only the machines know its address.
func TestNoMachineIsInstalledThatWouldLockTheWorkerOut(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1, Admins: "192.168.178.0/24"}, lives.Boxes(3), func(p *lives.Pool) {
		p.World.MoveWorker(lives.OldOffice)
		p.Says(false, lives.ApplyFile, "it sees the worker at "+lives.OldOffice)
		p.StartByHand(api.TypeProvisionCluster, p.Run("spec", "publish", "-f", "-").Out) // as Git starts it, without a plan
		p.WantTexts("the creation", fmt.Sprint(p.Client.GetWorkflow(p.T.Context(), cluster.LifecycleID(lives.Demo), "").Get(p.T.Context(), nil)),
			lives.OldOffice+"/32")
		wantConfigs(p, 0, 0, 0)
		p.Follow("would lock out", remedy.AddAdminRange(lives.OldOffice+"/32"), func() { p.Cluster.Admins = lives.OldOffice + "/32" })
		p.Does(lives.ApplyFile)
		p.WantServing(lives.Workers, "node2")

		p.World.MoveWorker(lives.NewOffice)
		time.Sleep(time.Minute)
		p.Says(false, "scale "+lives.WorkerPath+" --to 2 --wait", lives.NewOffice+"/32")
		wantConfigs(p, 1, 1, 0)
	})
}

// A file with the worker's new address brings back a cluster whose control plane was wiped.
func TestPoolIsRestoredFromANewAddress(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1}, lives.Boxes(1), func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		p.Does("backup " + lives.Demo)
		p.World.BootISO("node1", lives.OlderTalos, map[string]string{"SYSTEM-1-A": ""})
		p.World.MoveWorker(lives.NewOffice)
		p.Cluster.Admins = lives.NewOffice + "/32"
		p.Does("restore " + lives.Demo + " -f - --unreachable-is-lost --yes")
		p.WantServing(lives.Planes, "node1")
	})
}

// A document for any link ends Talos' default DHCP, so only its console would reach the machine.
func TestNoMachineGetsItsAddressOnAMissingLink(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1}, lives.Boxes(1), func(p *lives.Pool) {
		applies := func(succeeds bool, link string, texts ...string) {
			p.Entry("node1").StaticAddress, p.Entry("node1").Patches = "10.0.0.51", []cluster.Source{{
				Inline: "{apiVersion: v1alpha1, kind: LinkConfig, name: " + link + ", addresses: [{address: 10.0.0.51/24}], routes: [{gateway: 10.0.0.1}]}",
			}}
			p.Says(succeeds, lives.ApplyFile, texts...)
		}
		applies(false, "ens18", "on the link ens18", "has only eth0")
		wantConfigs(p, 0)
		applies(true, "eth0")
		wantNode(p, "node1", "10.0.0.51")
	})
}
