package pools

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/sdk/log"
	"google.golang.org/protobuf/proto"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/canary"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const password = "hunter2-of-the-owner"

// talhelperPatch has a host name, a bond with a static address, a virtual IP address, and passwords.
func talhelperPatch(b world.Box, controlPlane bool) string {
	vip, manifests := "", ""
	if controlPlane {
		vip, manifests = ", vip: {ip: 10.0.0.200}", "cluster: {inlineManifests: [{name: login, contents: '# "+password+"'}]}\n"
	}
	return fmt.Sprintf(`machine:
  network:
    hostname: %s
    interfaces:
      - {interface: bond0, bond: {mode: active-backup, interfaces: [eth0]}, addresses: [%s/24], routes: [{network: 0.0.0.0/0, gateway: 10.0.0.1}]%s}
  registries: {config: {registry.example.com: {auth: {username: me, password: %[4]s}}}}
  files: [{path: /var/login, op: create, permissions: 0o600, content: %[4]s}]
%s`, b.Name, b.Address, vip, password, manifests)
}

// wantUntouched wants that no node was changed or has rebooted.
func wantUntouched(f *lives.Foreign) {
	f.T.Helper()
	if events := f.World.Events()[f.Before:]; len(events) > 0 {
		f.T.Fatalf("Ichor has changed the cluster: %v", events)
	}
	for _, m := range f.World.Machines() {
		if m.Boots != 1 || m.NextConfig != m.BootConfig || m.Config != m.BootConfig {
			f.T.Fatalf("%s has booted %d times, or has another config", m.Name, m.Boots)
		}
	}
}

// wantNothingLeft wants no keys, no claims and no groups.
func wantNothingLeft(f *lives.Foreign) {
	f.T.Helper()
	wantUntouched(f)
	for _, key := range f.World.StoreKeys() {
		if strings.Contains(key, "instances/") || strings.Contains(key, cluster.BodyPrefix(lives.Demo)) {
			f.T.Fatalf("the store still has %s", key)
		}
	}
	for _, r := range f.Temporal.Runs() {
		if r.ID == cluster.GroupID(lives.Demo, "workers") || r.ID == cluster.GroupID(lives.Demo, cluster.ControlPlaneGroup) {
			f.T.Fatalf("%s was started", r.ID)
		}
	}
	for _, c := range f.Claims() {
		if !c.Free() {
			f.T.Fatalf("%s is %s", c.Name, c.State)
		}
	}
}

// wantNoSecret searches the description, the histories and some texts for the passwords and the cluster's keys, also encoded.
func wantNoSecret(f *lives.Foreign, texts ...string) {
	f.T.Helper()
	var set canary.Set
	set.Add("the password", password)
	bundle, err := f.World.Observed().GetObject(f.T.Context(), f.Record().Pinned.Bundle)
	f.Must(err)
	set.AddDocument("the PKI bundle", bundle.Reveal())
	if len(set.Scan("a config", []byte(f.World.Machines()[0].Config))) < 5 {
		f.T.Fatal("the search does not find the secrets in a config")
	}
	files, found, err := set.ScanDir(f.Folder, nil)
	if f.Must(err); files < 3 || slices.Contains(texts, "") {
		f.T.Fatalf("there are only %d files, or a text is empty", files)
	}
	for i, text := range texts {
		found = append(found, set.Scan(fmt.Sprint("text ", i), []byte(text))...)
	}
	for _, r := range f.Temporal.Runs() {
		history, err := proto.Marshal(&historypb.History{Events: f.Temporal.History(r.RunID)})
		f.Must(err)
		found = append(found, set.Scan(r.ID, history)...)
	}
	f.Must(canary.Error(found))
}

// logWorker starts the worker anew, and returns a function that reads its log.
func logWorker(f *lives.Foreign) func() string {
	file, err := os.Create(filepath.Join(f.T.TempDir(), "worker.log"))
	f.Must(err)
	f.T.Cleanup(func() { _ = file.Close() }) // nothing is buffered
	f.Options.Logger = log.NewStructuredLogger(slog.New(slog.NewTextHandler(file, &slog.HandlerOptions{Level: slog.LevelDebug})))
	f.Worker.Kill()
	f.StartWorker()
	return func() string {
		text, err := os.ReadFile(file.Name())
		f.Must(err)
		return string(text)
	}
}

// wantLeftAlone lets nodes fail for longer than any repair waits. Ichor must say so, and change nothing.
func wantLeftAlone(f *lives.Foreign, nodes ...string) {
	f.T.Helper()
	for _, name := range nodes {
		f.World.BreakKubelet(name)
	}
	time.Sleep(time.Hour)
	status := f.Run("status", lives.Demo).Out
	for _, name := range nodes {
		f.WantTexts("the status", status, "✘ "+name+": the node is not Ready", "repair is off")
	}
	wantUntouched(f)
}

// wantSettled wants that the spec changes nothing.
func wantSettled(f *lives.Foreign) {
	f.T.Helper()
	f.Does("plan -f "+f.File(), "No changes")
	f.Does("status demo --drift")
	f.Does("apply --yes -f " + f.File())
	time.Sleep(20 * time.Minute)
	wantUntouched(f)
}

func TestImport(t *testing.T) {
	old := world.Foreign{Contract: "v1.6.7", Planes: 3, Patch: talhelperPatch, ProviderIDs: map[string]string{"node4": "proxmox://home/104"}}
	t.Run("an old cluster of talhelper is imported and upgraded", func(t *testing.T) {
		lives.OnForeign(t, old, 5, lives.OlderTalos, func(f *lives.Foreign) {
			logged := logWorker(f)
			described := f.Run(strings.Fields(f.First(lives.Demo))...)
			f.WantTexts("the first step", described.Out, "5 nodes", "Withheld")
			f.LosingResults([]string{"OpenImport", "ClaimImported", "FinishImport"}, func() {
				advice.Follow(f.T, f.Person(func() string { return "plan -f " + f.File() }), "runs already", remedy.Import(remedy.File, remedy.TalosconfigFile))
			})
			wantSettled(f)
			wantNoSecret(f, logged(), described.Out+described.ErrOut, f.Run("status", lives.Demo, "-o", "json").Out)
			if nodes := f.World.NodeObjects(lives.Demo); nodes["node4"].ProviderID != old.ProviderIDs["node4"] || nodes["node5"].ProviderID != "" {
				f.T.Fatalf("provider IDs have changed: %v", nodes)
			}
			own := f.Folder
			f.Does(f.First("second"))
			f.Says(false, f.Second(), "Ichor manages it already")
			f.Folder = own
			f.Edit("cluster.yaml", lives.OlderTalos, lives.NewerTalos)
			f.Does("apply --yes -f " + f.File())
			for _, m := range f.World.Machines() {
				f.WantTexts(m.Name, m.Talos+m.Config, lives.NewerTalos, "hostname: "+m.Name, "bond0", m.Private+"/24", password)
				if m.ControlPlane {
					f.WantTexts(m.Name, m.Config, "ip: 10.0.0.200")
				}
			}
		})
	})

	t.Run("it grows and is deleted only with consent", func(t *testing.T) {
		lives.OnForeign(t, world.Foreign{Contract: "v1.13.0", Planes: 1, Patch: lives.PlainPatch}, 2, lives.OlderTalos, func(f *lives.Foreign) {
			f.Does(f.First(lives.Demo))
			f.Does(f.Second(), "is imported")
			f.World.AddBox(lives.Boxes(3)[2])
			f.Edit("pool.yaml", "  machines:\n", "  machines:\n    - {name: node3, address: 10.0.0.13, mac: '02:00:00:00:00:03', flavor: workers}\n")
			f.Edit("cluster.yaml", "min: 1", "min: 2")
			f.Edit("cluster.yaml", "max: 1", "max: 2")
			f.Does("apply --yes -f " + f.File())
			f.Until("node3 is ready", func() bool { return f.World.NodeObjects(lives.Demo)["node3"].Ready })
			f.WantTexts("the version of node3", f.World.Machines()[2].Talos, lives.OlderTalos)
			advice.Follow(f.T, f.Person(func() string { return "delete demo --yes" }), "it was imported", remedy.DeleteImported(lives.Demo))
			wantFree(f.Pool, "node1", "node2", "node3")
		})
	})

	for _, contract := range []string{"v1.6.7", "v1.14.0"} {
		t.Run("a cluster from "+contract+" is imported again after a release", func(t *testing.T) {
			lives.OnForeign(t, world.Foreign{Contract: contract, Planes: 1, Patch: lives.PlainPatch}, 2, "v1.14.1", func(f *lives.Foreign) {
				f.Does(f.First(lives.Demo))
				f.Does(f.Second())
				f.WantTexts("the contract", f.Record().Spec.Talos.Contract, map[string]string{"v1.6.7": "v1.13", "v1.14.0": "v1.14"}[contract])
				f.Does("export demo --unmanage --yes --out " + f.T.TempDir())
				f.Says(false, f.Second(), "is unmanaged")
				f.Does("delete demo --forget --yes")
				f.Does(f.Second())
				wantSettled(f)
				f.Edit("patches/all.yaml", "vm.swappiness", "vm.dirty_ratio")
				f.Does("apply --yes -f " + f.File())
				for _, m := range f.World.Machines() { // they have no schematic, which is no reason for an upgrade
					if m.Boots != 1 || !strings.Contains(m.Config, "vm.dirty_ratio") {
						f.T.Fatalf("%s has booted %d times, or lacks the change", m.Name, m.Boots)
					}
				}
				if contract == "v1.14.0" {
					changeAndReboot(f)
				}
			})
		})
	}
}

// changeAndReboot makes changes that leave nodes without a schematic on their system.
func changeAndReboot(f *lives.Foreign) {
	f.T.Helper()
	f.Edit("cluster.yaml", "v1.35.2", "v1.35.3")
	f.Edit("cluster.yaml", "  controlPlane:", "  updates: {singleControlPlane: true}\n  controlPlane:")
	f.Edit("patches/all.yaml", "machine:\n", "machine:\n  env: {ZONE: cellar}\n")
	f.Does("apply --yes -f " + f.File())
	for _, m := range f.World.Machines() {
		f.WantTexts(m.Name, fmt.Sprint(m.Boots, " boots ", m.Config), "2 boots", "kubelet:v1.35.3", "cellar")
	}
	f.Does("status demo --drift")
}

func TestImportedNodesAreNotRepaired(t *testing.T) {
	lives.OnForeign(t, world.Foreign{Contract: "v1.13.0", Planes: 3, Patch: lives.PlainPatch}, 5, lives.OlderTalos, func(f *lives.Foreign) {
		f.Does(f.First(lives.Demo))
		f.Does(f.Second())
		wantLeftAlone(f, "node2", "node5")
	})
}

func TestImportNeedsTheWorkersRoute(t *testing.T) {
	lives.OnForeign(t, world.Foreign{Contract: "v1.11.0", Planes: 1, Patch: talhelperPatch}, 2, lives.OlderTalos, func(f *lives.Foreign) {
		f.World.Unroute(addressOfNode2)
		f.Does(f.First(lives.Demo))
		f.Says(false, f.Second(), "the worker does not reach node node2 on "+addressOfNode2, "give the worker a route", "nothing was imported")
		wantNothingLeft(f)
		f.World.Unroute("")
		f.World.Kill("node2")
		f.Says(false, f.Second(), "node node2", "does not answer")
		wantNothingLeft(f)
	})
}
