package pools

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
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// Five machines, of which all share a UUID. The last has a disk with data before its blank one, and other device names in each boot.
func TestLifeOnAPool(t *testing.T) {
	all := lives.Boxes(5)
	for i := range all {
		all[i].UUID = "03000200-0400-0500-0006-000700080010"
	}
	all[4].Disks, all[4].Shuffles = append([]world.Disk{{Serial: "DATA-5", Data: "xfs"}}, all[4].Disks...), true
	lives.OnPool(t, lives.PoolCluster{Planes: 3, Workers: 2}, all, func(p *lives.Pool) {
		p.Entry("node5").Disk = "serial:SYSTEM-5-A"
		p.Does(lives.ApplyFile)
		p.WantServing(lives.Planes, "node1", "node2", "node3")
		p.WantServing(lives.Workers, "node4", "node5")
		for _, m := range p.World.Machines() { // a kubelet with an external cloud provider taints its node until a controller initialises it
			if n := p.World.NodeObjects(lives.Demo)[m.Name]; strings.Contains(m.Config, "externalCloudProvider") || n.ProviderID != "ichor://"+m.Name {
				p.T.Fatalf("%s waits for a cloud controller manager, or has the provider ID %q", m.Name, n.ProviderID)
			}
		}
		p.Does("plan -f -", "No changes")
		p.Does("backup " + lives.Demo)
		p.Does("machines list", "node5", lives.WorkerPath)

		p.Does("scale " + lives.WorkerPath + " --delete node5 --wait")
		wantFree(p, "node5")
		if _, left := p.World.NodeObjects(lives.Demo)["node5"]; left {
			p.T.Fatal("the Node object of node5 is left")
		}
		p.Cluster.Talos = lives.NewerTalos
		p.Does(lives.ApplyFile)
		since := len(p.World.Events())
		p.Does("scale " + lives.WorkerPath + " --to 2 --wait")
		p.WantServing(lives.Workers, "node4", "node5")
		p.WantEvents(since, world.Installed, 1) // the promises fail if it had a pod by then
		if m := p.Machines(lives.Workers)[1]; m.Talos != lives.NewerTalos {
			p.T.Fatalf("%s has returned with Talos %s", m.Name, m.Talos)
		}
		p.Does("plan -f -", "No changes")
		p.Says(false, "scale "+lives.WorkerPath+" --delete node5 --wait", "an earlier node had this name", "--delete "+p.Claim("node5").Use.MachineID)

		member := p.Spec.Machines
		p.Spec.Machines = append(slices.Clone(member[:3]), member[4], cluster.PoolMachine{
			Name: "node6", Address: "10.0.0.16", MAC: "02:00:00:00:00:06", Flavor: "large",
		})
		p.Says(false, lives.ApplyFile, "node4", `"demo"`)
		p.Spec.Machines = member

		p.Does("delete " + lives.Demo + " --yes")
		wantFree(p, "node1", "node2", "node3", "node4", "node5")
		wantConfigs(p, 1, 1, 1, 1, 2)
		wantDisks(p, "node5", 0, 1)

		p.Cluster.Talos = lives.OlderTalos
		p.Says(false, lives.ApplyFile, "newer than the cluster's")
		p.Cluster.Talos = lives.NextTalos
		p.Cluster.Workers = 0
		p.Does(lives.ApplyFile)
		p.WantServing(lives.Planes, "node1", "node2", "node3")
	})
}

// One machine is a cluster. Nothing is sent to it until all is clear.
func TestPoolRefusesWhatIsUnclear(t *testing.T) {
	all := lives.Boxes(1)
	all[0].Disks, all[0].Talos = append(all[0].Disks, world.Disk{Serial: "SYSTEM-1-B"}), "v1.12.6"
	lives.OnPool(t, lives.PoolCluster{Planes: 1}, all, func(p *lives.Pool) {
		entry := p.Entry("node1")
		p.Says(false, lives.ApplyFile, "SYSTEM-1-A", "SYSTEM-1-B")
		p.Follow("choose one", remedy.SetInPool("node1", "disk", "serial:SYSTEM-1-A"), func() { entry.Disk = "serial:SYSTEM-1-A" })

		iso := "https://factory.invalid/image/376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba/" + lives.OlderTalos + "/metal-amd64.iso"
		p.Follow("cannot read configs", remedy.BootFrom("node1", iso, false), func() { p.World.BootISO("node1", lives.OlderTalos, nil) })

		entry.MAC = "02:00:00:00:00:99"
		p.Says(false, lives.ApplyFile, "02:00:00:00:00:99", all[0].MAC)
		entry.MAC = all[0].MAC

		data := map[string]string{"SYSTEM-1-A": "ext4", "SYSTEM-1-B": "xfs"}
		p.World.BootISO("node1", lives.OlderTalos, data)
		wantConfigs(p, 0)
		p.Follow("is not blank", remedy.SetInPool("node1", "erase", entry.Disk), func() { entry.Erase = entry.Disk })
		p.World.AllowErase("node1", "SYSTEM-1-A")
		p.Does(lives.ApplyFile)
		p.WantServing(lives.Planes, "node1")
		wantDisks(p, "node1", 1, 0)

		p.Cluster.Name = "other"
		p.Says(false, lives.ApplyFile, "needs 1 free machines")
		p.Does("delete " + lives.Demo + " --yes")
		p.Follow("may have left data", remedy.SetInPool("node1", "dataDisksFor", "other"), func() { entry.DataDisksFor = "other" })
		p.World.BootISO("node1", lives.OlderTalos, data)
		p.Follow("has served once", remedy.ForgetMachine("node1"), nil)
		wantConfigs(p, 1)
	})
}

func TestPublicMachineNeedsItsFingerprint(t *testing.T) {
	all := lives.Boxes(1)
	all[0].Address, all[0].Talos = "203.0.113.11", lives.NextTalos
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Talos: lives.NextTalos, Contract: "v1.14"}, all, func(p *lives.Pool) {
		p.Entry("node1").StaticAddress = "10.0.0.11"
		p.Follow("is a public address", remedy.TrustMachine("node1"), nil)
		p.World.BootISO("node1", lives.NextTalos, nil)
		p.Says(false, lives.ApplyFile, "does not have the fingerprint")
		wantConfigs(p, 0)

		p.Does(lives.ApplyFile + " --detach --fingerprint node1=" + p.World.Box("node1").Fingerprint)
		p.Until("it gets its config", func() bool { return p.World.Box("node1").Configs == 1 })
		p.World.MoveBoxes(map[string]string{"node1": "10.0.0.11"})
		p.Does("watch " + lives.Demo)
		p.WantServing(lives.Planes, "node1")
	})
}

func TestPoolLosesResults(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, lives.Boxes(4), func(p *lives.Pool) {
		p.LosingResults([]string{"EnsureMachine", "InstallMachine", "DeleteMachine"}, func() {
			p.Does(lives.ApplyFile)
			p.Does("scale " + lives.WorkerPath + " --to 0 --wait")
		})
		wantConfigs(p, 1, 1, 0, 0)

		// The worker dies after each write of the claim, and after each call that this announces.
		killAtEachStep := func(until cluster.ClaimState) {
			var last cluster.Claim
			var events int
			for end := time.Now().Add(time.Hour); last.State != until; time.Sleep(100 * time.Millisecond) {
				if c, n := p.Claim("node2"), len(p.World.Events()); c.Revision != last.Revision || n != events {
					last, events = c, n
					p.Worker.Kill()
					p.StartWorker()
				}
				if time.Now().After(end) {
					p.T.Fatalf("node2 is still %s", last.State)
				}
			}
		}
		p.Does("scale " + lives.WorkerPath + " --to 1")
		killAtEachStep(cluster.ClaimMember)
		p.Until("node2 is ready", func() bool { return p.World.NodeObjects(lives.Demo)["node2"].ProviderID != "" })
		p.Does("scale " + lives.WorkerPath + " --to 0")
		killAtEachStep(cluster.ClaimFree)
		wantFree(p, "node2", "node3", "node4")
		wantConfigs(p, 1, 2, 0, 0)
		wantDisks(p, "node2", 1)
	})
}

func TestTwoClustersWantTheLastMachine(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 2, Workers: 1}, lives.Boxes(5), func(p *lives.Pool) {
		p.Cluster.Planes = 1
		for _, name := range []string{lives.Demo, "other"} {
			p.Cluster.Name = name
			p.Does(lives.ApplyFile)
		}
		p.Cluster.Name = "twin" // the story derives the address from the length of the name
		p.Says(false, "plan -f -", `is that of cluster "demo"`)
		var twin cluster.Cluster // as Git and the temporal CLI start it, without a plan
		p.Must(json.Unmarshal([]byte(p.Run("spec", "publish", "-f", "-").Out), &twin))
		run, err := p.Client.ExecuteWorkflow(p.T.Context(), client.StartWorkflowOptions{ID: cluster.LifecycleID("twin"), TaskQueue: "ichor"},
			api.TypeProvisionCluster, twin)
		p.Must(err)
		p.WantTexts("the creation", fmt.Sprint(run.Get(p.T.Context(), nil)), `is that of cluster "demo"`)
		p.Worker.Stop()
		for _, name := range []string{lives.Demo, "other"} {
			autoscaler(p, name, api.SignalIncreaseSize, api.ScaleRequest{Delta: 1})
		}
		p.StartWorker()
		p.Until("one has it", func() bool { return p.Claim("node5").State == cluster.ClaimMember })
		loser := map[string]string{lives.Demo: "other", "other": lives.Demo}[p.Claim("node5").Use.Cluster.Name]
		p.Does("group "+loser+"/"+lives.Workers, "no free machine", "Capacity")
		wantConfigs(p, 1, 1, 1, 1, 1)

		p.Does("backup " + lives.Demo)
		p.Does("delete " + lives.Demo + " --yes")
		p.Does(lives.ApplyFile)
		p.Says(false, "recover "+lives.Demo+" --yes", `is that of cluster "twin"`)
	})
}

func TestMachinesOfAPoolMove(t *testing.T) {
	all := lives.Boxes(5)
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 3}, all, func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		p.World.MoveBoxes(map[string]string{"node2": all[2].Address, "node3": all[1].Address})
		p.Does("scale " + lives.WorkerPath + " --delete node2 --wait")
		wantFree(p, "node2")
		p.WantServing(lives.Workers, "node3", "node4")

		// node4 has the address of node5, which another cluster wants.
		p.World.MoveBoxes(map[string]string{"node4": all[4].Address, "node5": "10.0.0.98"})
		p.Cluster.Name, p.Entry("node5").Flavor = "other", "small"
		p.Says(false, lives.ApplyFile, all[4].MAC, "is the node node4")
		p.Cluster.Name, p.Entry("node5").Flavor = lives.Demo, "large"
		wantConfigs(p, 1, 1, 1, 1, 0)

		// node2 is free at the address of node3, and node4 gets one that the pool does not have.
		p.World.MoveBoxes(map[string]string{"node4": "10.0.0.99"})
		autoscaler(p, lives.Demo, api.SignalIncreaseSize, api.ScaleRequest{Delta: 1})
		p.Until("node2 is back", func() bool { return p.World.NodeObjects(lives.Demo)["node2"].ProviderID != "" })
		p.WantServing(lives.Workers, "node2", "node3", "node4")
		time.Sleep(20 * time.Minute)
		p.Cluster.Talos = lives.NewerTalos
		p.Does(lives.ApplyFile)
		for _, m := range p.Machines(lives.Workers) {
			if m.Talos != lives.NewerTalos || !strings.Contains(m.Config, "hostname: "+m.Name) {
				p.T.Fatalf("%s has Talos %s, or the config of another node", m.Name, m.Talos)
			}
		}

		// The request is late: the autoscaler has drained the earlier node2.
		time.Sleep(5 * time.Minute)
		p.World.RunPod("node2")
		since := len(p.World.Events())
		autoscaler(p, lives.Demo, api.SignalDeleteNodes, api.ScaleRequest{Nodes: []string{"ichor://node2"}})
		p.Until("node2 is free again", func() bool { return p.Claim("node2").Free() })
		p.WantEvents(since, world.Evicted, 1)
		p.WantServing(lives.Workers, "node3", "node4")
	})
}

func TestSilentMachinesOfAPool(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 3}, lives.Boxes(4), func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		p.World.PowerBox("node2", false)
		p.Does("scale " + lives.WorkerPath + " --delete node2 --wait")
		p.Does("machines list", "dirty")
		p.Says(false, "scale "+lives.WorkerPath+" --to 3 --wait", "no free machine")
		p.Does("scale " + lives.WorkerPath + " --to 2 --wait")
		p.World.PowerBox("node2", true) // it joins again, and gets a pod
		p.World.PinVolume("node2", lives.Claim)
		p.Until("its volume keeps node2", func() bool { return strings.Contains(p.Claim("node2").Note, lives.Claim) })
		p.World.DeleteClaims("node2")
		p.Until("node2 is free", func() bool { return p.Claim("node2").Free() })
		wantFree(p, "node2")
		if _, left := p.World.NodeObjects(lives.Demo)["node2"]; left {
			p.T.Fatal("the Node object of node2 is left")
		}

		since := len(p.World.Events())
		p.World.BreakKubelet("node3")
		time.Sleep(45 * time.Minute)
		p.WantEvents(since, world.Rebooted, 1)
		p.WantEvents(since, world.Deleted, 0)
		p.WantTexts("the status", p.Run("status", lives.Demo).Out, "node3", "a reboot did not help")

		p.World.PowerBox("node3", false)
		p.World.IgnoreResets("node4")
		p.StartByHand(api.TypeDeleteCluster, `{"name": "demo"}`)
		time.Sleep(45 * time.Minute)
		if rec := p.Record(); rec.Phase != cluster.PhaseDeleting || p.Claim("node3").State != cluster.ClaimDirty {
			p.T.Fatalf("the cluster is %s, and node3 %s", rec.Phase, p.Claim("node3").State)
		}
		p.WantTexts("the status", p.Run("status", lives.Demo).Out, "node3 still has the cluster's secrets", "switch it on")
		p.World.PowerBox("node3", true)
		p.Until("node3 is free", func() bool { return p.Claim("node3").Free() })
		advice.Follow(p.T, p.Reading("status "+lives.Demo, nil), "node4 still has the cluster's secrets", remedy.ForgetMachine("node4"))
		p.Until("the cluster is deleted", func() bool { return p.Record().Phase == cluster.PhaseDeleted })
		wantFree(p, "node1", "node2", "node3")
	})
}

func TestControlPlaneOfAPoolIsReplaced(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 4}, lives.Boxes(4), func(p *lives.Pool) {
		p.Cluster.Planes = 3
		p.Does(lives.ApplyFile)
		p.Does("replace "+lives.Demo+" node2", "node4 replaces node2")
		p.WantServing(lives.Planes, "node1", "node3", "node4")
		p.Until("node2 is free", func() bool { return p.Claim("node2").Free() })

		p.World.PowerBox("node2", false) // so that there is no spare one
		p.Does("replace "+lives.Demo+" node1", "node1 replaces node1")
		p.WantServing(lives.Planes, "node1", "node3", "node4")

		second := cluster.MachineName(lives.Demo, cluster.ControlPlaneGroup, p.Claim("node1").Use.MachineID)
		p.Says(false, "replace "+lives.Demo+" node1", "an earlier node was named node1", string(remedy.Replace(lives.Demo, second)))
		wantConfigs(p, 2)
		p.Does("replace "+lives.Demo+" "+second, "node1 replaces node1")
		p.Does("replace "+lives.Demo+" "+second, "nothing was changed")
		p.WantServing(lives.Planes, "node1", "node3", "node4")
		wantConfigs(p, 3)

		p.Entry("node3").Patches = []cluster.Source{{Inline: "machine: {sysctls: {vm.swappiness: '7'}}"}}
		since := len(p.World.Events())
		p.Does(lives.ApplyFile)
		p.WantEvents(since, world.Applied, 1)
		patched := func(m world.Machine) bool { return m.Name == "node3" && strings.Contains(m.Config, "swappiness") }
		if m := p.Machines(lives.Planes); !slices.ContainsFunc(m, patched) {
			p.T.Fatal("node3 lacks its patch")
		}

		// Repair replaces a node whose name ichor replace would refuse.
		p.Cluster.MorePlanes = ", repair: auto"
		p.Does(lives.ApplyFile)
		p.World.PowerBox("node2", true)
		p.World.PowerBox("node1", false)
		p.Until("node2 replaces node1", func() bool { return p.Claim("node2").State == cluster.ClaimMember && p.Idle() })
		p.Until("node1 is dirty", func() bool { return p.Claim("node1").State == cluster.ClaimDirty })
		p.WantServing(lives.Planes, "node2", "node3", "node4")
	})
}

// Names of nodes return with their machines: in the same cluster, and in a later one of the same name.
func TestOldInputReplacesNoLaterNodeOfAPool(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, lives.Boxes(3), func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		p.Does("replace "+lives.Demo+" node2", "node3 replaces node2")
		started, err := p.Client.GetWorkflowHistory(p.T.Context(), cluster.LifecycleID(lives.Demo), "", false,
			enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT).Next()
		p.Must(err)
		old := string(started.GetWorkflowExecutionStartedEventAttributes().GetInput().GetPayloads()[0].GetData())
		start := func(input string) error {
			p.StartByHand(api.TypeReplaceNode, input)
			return p.Client.GetWorkflow(p.T.Context(), cluster.LifecycleID(lives.Demo), "").Get(p.T.Context(), nil)
		}
		refused := func(why string) {
			p.WantServing(lives.Workers, "node2")
			since := len(p.World.Events())
			p.WantTexts("the run with the old input", fmt.Sprint(start(old)), why)
			p.WantUntouched(since)
		}
		p.Until("node2 is free", func() bool { return p.Claim("node2").Free() })
		p.Does("replace "+lives.Demo+" node3", "node2 replaces node3")
		refused("an earlier node was named node2")

		p.Does("delete " + lives.Demo + " --yes")
		p.Does(lives.ApplyFile)
		refused("a different cluster")
		p.Must(start(`{"cluster": "demo", "node": "node2"}`))
		p.WantServing(lives.Workers, "node3")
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
			lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1, More: c.more}, lives.Boxes(2), func(p *lives.Pool) {
				p.Does(lives.ApplyFile + " --detach")
				time.Sleep(30 * time.Second)
				p.Must(p.Client.CancelWorkflow(p.T.Context(), cluster.LifecycleID(lives.Demo), ""))
				p.Until("the run ends", p.Idle)
				wantFree(p, "node1", "node2")
				wantConfigs(p, 1, c.configs)
			})
		})
	}
}

// A creation whose config Talos refuses gives all machines back.
func TestRefusedConfigOnAPool(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, lives.Boxes(2), func(p *lives.Pool) {
		p.Entry("node1").Patches = []cluster.Source{{Inline: "machine: {env: {WHY: " + world.Refused + "}}"}}
		p.Says(false, lives.ApplyFile, "the config is not valid")
		wantFree(p, "node1", "node2")
		wantConfigs(p, 0, 0) // a worker node without a control plane could not be reset
		wantDisks(p, "node1", 0)
	})
}
