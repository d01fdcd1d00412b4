package lives

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// Five machines, of which all share a UUID. The last has a disk with data before its blank one, and other device names in each boot.
func TestLifeOnAPool(t *testing.T) {
	all := boxes(5)
	for i := range all {
		all[i].UUID = "03000200-0400-0500-0006-000700080010"
	}
	all[4].Disks, all[4].Shuffles = append([]world.Disk{{Serial: "DATA-5", Data: "xfs"}}, all[4].Disks...), true
	onPool(t, poolCluster{planes: 3, workers: 2}, all, func(p *pool) {
		p.entry("node5").Disk = "serial:SYSTEM-5-A"
		p.does(applyFile)
		p.wantServing(planes, "node1", "node2", "node3")
		p.wantServing(workers, "node4", "node5")
		for _, m := range p.world.Machines() { // a kubelet with an external cloud provider taints its node until a controller initialises it
			if n := p.world.NodeObjects(demo)[m.Name]; strings.Contains(m.Config, "externalCloudProvider") || n.ProviderID != "ichor://"+m.Name {
				p.t.Fatalf("%s waits for a cloud controller manager, or has the provider ID %q", m.Name, n.ProviderID)
			}
		}
		p.does("plan -f -", "No changes")
		p.does("backup " + demo)
		p.does("machines list", "node5", workerPath)

		p.does("scale " + workerPath + " --delete node5 --wait")
		p.wantFree("node5")
		if _, left := p.world.NodeObjects(demo)["node5"]; left {
			p.t.Fatal("the Node object of node5 is left")
		}
		p.cluster.talos = newerTalos
		p.does(applyFile)
		since := len(p.world.Events())
		p.does("scale " + workerPath + " --to 2 --wait")
		p.wantServing(workers, "node4", "node5")
		p.wantEvents(since, world.Installed, 1) // the promises fail if it had a pod by then
		if m := p.machines(workers)[1]; m.Talos != newerTalos {
			p.t.Fatalf("%s has returned with Talos %s", m.Name, m.Talos)
		}
		p.does("plan -f -", "No changes")
		p.says(false, "scale "+workerPath+" --delete node5 --wait", "an earlier node had this name", "--delete "+p.claim("node5").Use.MachineID)

		member := p.spec.Machines
		p.spec.Machines = append(slices.Clone(member[:3]), member[4], cluster.PoolMachine{
			Name: "node6", Address: "10.0.0.16", MAC: "02:00:00:00:00:06", Flavor: "large",
		})
		p.says(false, applyFile, "node4", `"demo"`)
		p.spec.Machines = member

		p.does("delete " + demo + " --yes")
		p.wantFree("node1", "node2", "node3", "node4", "node5")
		p.wantConfigs(1, 1, 1, 1, 2)
		p.wantDisks("node5", 0, 1)

		p.cluster.talos = olderTalos
		p.says(false, applyFile, "newer than the cluster's")
		p.cluster.talos = nextTalos
		p.cluster.workers = 0
		p.does(applyFile)
		p.wantServing(planes, "node1", "node2", "node3")
	})
}

// One machine is a cluster. Nothing is sent to it until all is clear.
func TestPoolRefusesWhatIsUnclear(t *testing.T) {
	all := boxes(1)
	all[0].Disks, all[0].Talos = append(all[0].Disks, world.Disk{Serial: "SYSTEM-1-B"}), "v1.12.6"
	onPool(t, poolCluster{planes: 1}, all, func(p *pool) {
		entry := p.entry("node1")
		p.says(false, applyFile, "SYSTEM-1-A", "SYSTEM-1-B")
		p.follow("choose one", remedy.SetInPool("node1", "disk", "serial:SYSTEM-1-A"), func() { entry.Disk = "serial:SYSTEM-1-A" })

		iso := "https://factory.invalid/image/376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba/" + olderTalos + "/metal-amd64.iso"
		p.follow("cannot read configs", remedy.BootFrom("node1", iso, false), func() { p.world.BootISO("node1", olderTalos, nil) })

		entry.MAC = "02:00:00:00:00:99"
		p.says(false, applyFile, "02:00:00:00:00:99", all[0].MAC)
		entry.MAC = all[0].MAC

		data := map[string]string{"SYSTEM-1-A": "ext4", "SYSTEM-1-B": "xfs"}
		p.world.BootISO("node1", olderTalos, data)
		p.wantConfigs(0)
		p.follow("is not blank", remedy.SetInPool("node1", "erase", entry.Disk), func() { entry.Erase = entry.Disk })
		p.world.AllowErase("node1", "SYSTEM-1-A")
		p.does(applyFile)
		p.wantServing(planes, "node1")
		p.wantDisks("node1", 1, 0)

		p.cluster.name = "other"
		p.says(false, applyFile, "needs 1 free machines")
		p.does("delete " + demo + " --yes")
		p.follow("may have left data", remedy.SetInPool("node1", "dataDisksFor", "other"), func() { entry.DataDisksFor = "other" })
		p.world.BootISO("node1", olderTalos, data)
		p.follow("has served once", remedy.ForgetMachine("node1"), nil)
		p.wantConfigs(1)
	})
}

func TestPublicMachineNeedsItsFingerprint(t *testing.T) {
	all := boxes(1)
	all[0].Address, all[0].Talos = "203.0.113.11", nextTalos
	onPool(t, poolCluster{planes: 1, talos: nextTalos, contract: "v1.14"}, all, func(p *pool) {
		p.entry("node1").StaticAddress = "10.0.0.11"
		p.follow("is a public address", remedy.TrustMachine("node1"), nil)
		p.world.BootISO("node1", nextTalos, nil)
		p.says(false, applyFile, "does not have the fingerprint")
		p.wantConfigs(0)

		p.does(applyFile + " --detach --fingerprint node1=" + p.world.Box("node1").Fingerprint)
		p.until("it gets its config", func() bool { return p.world.Box("node1").Configs == 1 })
		p.world.MoveBoxes(map[string]string{"node1": "10.0.0.11"})
		p.does("watch " + demo)
		p.wantServing(planes, "node1")
	})
}

func TestPoolLosesResults(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 1}, boxes(4), func(p *pool) {
		p.losingResults([]string{"EnsureMachine", "InstallMachine", "DeleteMachine"}, func() {
			p.does(applyFile)
			p.does("scale " + workerPath + " --to 0 --wait")
		})
		p.wantConfigs(1, 1, 0, 0)

		// The worker dies after each write of the claim, and after each call that this announces.
		killAtEachStep := func(until cluster.ClaimState) {
			var last cluster.Claim
			var events int
			for end := time.Now().Add(time.Hour); last.State != until; time.Sleep(100 * time.Millisecond) {
				if c, n := p.claim("node2"), len(p.world.Events()); c.Revision != last.Revision || n != events {
					last, events = c, n
					p.worker.Kill()
					p.startWorker()
				}
				if time.Now().After(end) {
					p.t.Fatalf("node2 is still %s", last.State)
				}
			}
		}
		p.does("scale " + workerPath + " --to 1")
		killAtEachStep(cluster.ClaimMember)
		p.until("node2 is ready", func() bool { return p.world.NodeObjects(demo)["node2"].ProviderID != "" })
		p.does("scale " + workerPath + " --to 0")
		killAtEachStep(cluster.ClaimFree)
		p.wantFree("node2", "node3", "node4")
		p.wantConfigs(1, 2, 0, 0)
		p.wantDisks("node2", 1)
	})
}

func TestTwoClustersWantTheLastMachine(t *testing.T) {
	onPool(t, poolCluster{planes: 2, workers: 1}, boxes(5), func(p *pool) {
		p.cluster.planes = 1
		for _, name := range []string{demo, "other"} {
			p.cluster.name = name
			p.does(applyFile)
		}
		p.cluster.name = "twin" // the story derives the address from the length of the name
		p.says(false, "plan -f -", `is that of cluster "demo"`)
		var twin cluster.Cluster // as Git and the temporal CLI start it, without a plan
		p.must(json.Unmarshal([]byte(p.run("spec", "publish", "-f", "-").out), &twin))
		run, err := p.client.ExecuteWorkflow(p.t.Context(), client.StartWorkflowOptions{ID: cluster.LifecycleID("twin"), TaskQueue: "ichor"},
			api.TypeProvisionCluster, twin)
		p.must(err)
		p.wantTexts("the creation", fmt.Sprint(run.Get(p.t.Context(), nil)), `is that of cluster "demo"`)
		p.worker.Stop()
		for _, name := range []string{demo, "other"} {
			p.autoscaler(name, api.SignalIncreaseSize, api.ScaleRequest{Delta: 1})
		}
		p.startWorker()
		p.until("one has it", func() bool { return p.claim("node5").State == cluster.ClaimMember })
		loser := map[string]string{demo: "other", "other": demo}[p.claim("node5").Use.Cluster.Name]
		p.does("group "+loser+"/"+workers, "no free machine", "Capacity")
		p.wantConfigs(1, 1, 1, 1, 1)

		p.does("backup " + demo)
		p.does("delete " + demo + " --yes")
		p.does(applyFile)
		p.says(false, "recover "+demo+" --yes", `is that of cluster "twin"`)
	})
}

func TestMachinesOfAPoolMove(t *testing.T) {
	all := boxes(5)
	onPool(t, poolCluster{planes: 1, workers: 3}, all, func(p *pool) {
		p.does(applyFile)
		p.world.MoveBoxes(map[string]string{"node2": all[2].Address, "node3": all[1].Address})
		p.does("scale " + workerPath + " --delete node2 --wait")
		p.wantFree("node2")
		p.wantServing(workers, "node3", "node4")

		// node4 has the address of node5, which another cluster wants.
		p.world.MoveBoxes(map[string]string{"node4": all[4].Address, "node5": "10.0.0.98"})
		p.cluster.name, p.entry("node5").Flavor = "other", "small"
		p.says(false, applyFile, all[4].MAC, "is the node node4")
		p.cluster.name, p.entry("node5").Flavor = demo, "large"
		p.wantConfigs(1, 1, 1, 1, 0)

		// node2 is free at the address of node3, and node4 gets one that the pool does not have.
		p.world.MoveBoxes(map[string]string{"node4": "10.0.0.99"})
		p.autoscaler(demo, api.SignalIncreaseSize, api.ScaleRequest{Delta: 1})
		p.until("node2 is back", func() bool { return p.world.NodeObjects(demo)["node2"].ProviderID != "" })
		p.wantServing(workers, "node2", "node3", "node4")
		time.Sleep(20 * time.Minute)
		p.cluster.talos = newerTalos
		p.does(applyFile)
		for _, m := range p.machines(workers) {
			if m.Talos != newerTalos || !strings.Contains(m.Config, "hostname: "+m.Name) {
				p.t.Fatalf("%s has Talos %s, or the config of another node", m.Name, m.Talos)
			}
		}

		// The request is late: the autoscaler has drained the earlier node2.
		time.Sleep(5 * time.Minute)
		p.world.RunPod("node2")
		since := len(p.world.Events())
		p.autoscaler(demo, api.SignalDeleteNodes, api.ScaleRequest{Nodes: []string{"ichor://node2"}})
		p.until("node2 is free again", func() bool { return p.claim("node2").Free() })
		p.wantEvents(since, world.Evicted, 1)
		p.wantServing(workers, "node3", "node4")
	})
}

func TestSilentMachinesOfAPool(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 3}, boxes(4), func(p *pool) {
		p.does(applyFile)
		p.world.PowerBox("node2", false)
		p.does("scale " + workerPath + " --delete node2 --wait")
		p.does("machines list", "dirty")
		p.says(false, "scale "+workerPath+" --to 3 --wait", "no free machine")
		p.does("scale " + workerPath + " --to 2 --wait")
		p.world.PowerBox("node2", true) // it joins again, and gets a pod
		p.world.PinVolume("node2", claim)
		p.until("its volume keeps node2", func() bool { return strings.Contains(p.claim("node2").Note, claim) })
		p.world.DeleteClaims("node2")
		p.until("node2 is free", func() bool { return p.claim("node2").Free() })
		p.wantFree("node2")
		if _, left := p.world.NodeObjects(demo)["node2"]; left {
			p.t.Fatal("the Node object of node2 is left")
		}

		since := len(p.world.Events())
		p.world.BreakKubelet("node3")
		time.Sleep(45 * time.Minute)
		p.wantEvents(since, world.Rebooted, 1)
		p.wantEvents(since, world.Deleted, 0)
		p.wantTexts("the status", p.run("status", demo).out, "node3", "a reboot did not help")

		p.world.PowerBox("node3", false)
		p.world.IgnoreResets("node4")
		p.startByHand(api.TypeDeleteCluster, `{"name": "demo"}`)
		time.Sleep(45 * time.Minute)
		if rec := p.record(); rec.Phase != cluster.PhaseDeleting || p.claim("node3").State != cluster.ClaimDirty {
			p.t.Fatalf("the cluster is %s, and node3 %s", rec.Phase, p.claim("node3").State)
		}
		p.wantTexts("the status", p.run("status", demo).out, "node3 still has the cluster's secrets", "switch it on")
		p.world.PowerBox("node3", true)
		p.until("node3 is free", func() bool { return p.claim("node3").Free() })
		advice.Follow(p.t, p.reading("status "+demo, nil), "node4 still has the cluster's secrets", remedy.ForgetMachine("node4"))
		p.until("the cluster is deleted", func() bool { return p.record().Phase == cluster.PhaseDeleted })
		p.wantFree("node1", "node2", "node3")
	})
}

func TestControlPlaneOfAPoolIsReplaced(t *testing.T) {
	onPool(t, poolCluster{planes: 4}, boxes(4), func(p *pool) {
		p.cluster.planes = 3
		p.does(applyFile)
		p.does("replace "+demo+" node2", "node4 replaces node2")
		p.wantServing(planes, "node1", "node3", "node4")
		p.until("node2 is free", func() bool { return p.claim("node2").Free() })

		p.world.PowerBox("node2", false) // so that there is no spare one
		p.does("replace "+demo+" node1", "node1 replaces node1")
		p.wantServing(planes, "node1", "node3", "node4")

		second := cluster.MachineName(demo, cluster.ControlPlaneGroup, p.claim("node1").Use.MachineID)
		p.says(false, "replace "+demo+" node1", "an earlier node was named node1", string(remedy.Replace(demo, second)))
		p.wantConfigs(2)
		p.does("replace "+demo+" "+second, "node1 replaces node1")
		p.does("replace "+demo+" "+second, "nothing was changed")
		p.wantServing(planes, "node1", "node3", "node4")
		p.wantConfigs(3)

		p.entry("node3").Patches = []cluster.Source{{Inline: "machine: {sysctls: {vm.swappiness: '7'}}"}}
		since := len(p.world.Events())
		p.does(applyFile)
		p.wantEvents(since, world.Applied, 1)
		patched := func(m world.Machine) bool { return m.Name == "node3" && strings.Contains(m.Config, "swappiness") }
		if m := p.machines(planes); !slices.ContainsFunc(m, patched) {
			p.t.Fatal("node3 lacks its patch")
		}

		// Repair replaces a node whose name ichor replace would refuse.
		p.cluster.morePlanes = ", repair: auto"
		p.does(applyFile)
		p.world.PowerBox("node2", true)
		p.world.PowerBox("node1", false)
		p.until("node2 replaces node1", func() bool { return p.claim("node2").State == cluster.ClaimMember && p.idle() })
		p.until("node1 is dirty", func() bool { return p.claim("node1").State == cluster.ClaimDirty })
		p.wantServing(planes, "node2", "node3", "node4")
	})
}

// Names of nodes return with their machines: in the same cluster, and in a later one of the same name.
func TestOldInputReplacesNoLaterNodeOfAPool(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 1}, boxes(3), func(p *pool) {
		p.does(applyFile)
		p.does("replace "+demo+" node2", "node3 replaces node2")
		started, err := p.client.GetWorkflowHistory(p.t.Context(), cluster.LifecycleID(demo), "", false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT).Next()
		p.must(err)
		old := string(started.GetWorkflowExecutionStartedEventAttributes().GetInput().GetPayloads()[0].GetData())
		start := func(input string) error {
			p.startByHand(api.TypeReplaceNode, input)
			return p.client.GetWorkflow(p.t.Context(), cluster.LifecycleID(demo), "").Get(p.t.Context(), nil)
		}
		refused := func(why string) {
			p.wantServing(workers, "node2")
			since := len(p.world.Events())
			p.wantTexts("the run with the old input", fmt.Sprint(start(old)), why)
			p.wantUntouched(since)
		}
		p.until("node2 is free", func() bool { return p.claim("node2").Free() })
		p.does("replace "+demo+" node3", "node2 replaces node3")
		refused("an earlier node was named node2")

		p.does("delete " + demo + " --yes")
		p.does(applyFile)
		refused("a different cluster")
		p.must(start(`{"cluster": "demo", "node": "node2"}`))
		p.wantServing(workers, "node3")
	})
}

// A creation is cancelled while the control plane installs Talos. Without the discovery service, a worker node that had its config by then
// would get no certificate, and could not be reset.
func TestCancelledCreationOnAPool(t *testing.T) {
	for name, c := range map[string]struct {
		more    string
		configs int
	}{
		"with discovery":    {"", 1},
		"without discovery": {", patches: [{inline: 'cluster: {discovery: {enabled: false}}'}]", 0},
	} {
		t.Run(name, func(t *testing.T) {
			onPool(t, poolCluster{planes: 1, workers: 1, more: c.more}, boxes(2), func(p *pool) {
				p.does(applyFile + " --detach")
				time.Sleep(30 * time.Second)
				p.must(p.client.CancelWorkflow(p.t.Context(), cluster.LifecycleID(demo), ""))
				p.until("the run ends", p.idle)
				p.wantFree("node1", "node2")
				p.wantConfigs(1, c.configs)
			})
		})
	}
}

// A creation whose config Talos refuses gives all machines back.
func TestRefusedConfigOnAPool(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 1}, boxes(2), func(p *pool) {
		p.entry("node1").Patches = []cluster.Source{{Inline: "machine: {env: {WHY: " + world.Refused + "}}"}}
		p.says(false, applyFile, "the config is not valid")
		p.wantFree("node1", "node2")
		p.wantConfigs(0, 0) // a worker node without a control plane could not be reset
		p.wantDisks("node1", 0)
	})
}
