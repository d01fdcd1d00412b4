package lives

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
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// foreign is a story about a cluster that talosctl has made.
type foreign struct {
	*pool
	talosconfig func(role string) []byte
	// login is the file of the talosconfig, and folder the one with the newest description.
	login, folder string
	// before is the number of events before Ichor came.
	before int
}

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

func plainPatch(world.Box, bool) string { return "machine: {sysctls: {vm.swappiness: '10'}}" }

// onForeign tells a story about a cluster of some nodes, which runs a version of Talos.
func onForeign(t *testing.T, c world.Foreign, nodes int, version string, story func(*foreign)) {
	onPool(t, poolCluster{}, nil, func(p *pool) {
		c.Kubernetes, c.Endpoint, c.Boxes = "1.35.2", "https://10.0.0.200:6443", boxes(nodes)
		for i := range c.Boxes {
			c.Boxes[i].Talos = version
		}
		f := &foreign{pool: p, talosconfig: p.world.AddForeign(c), login: filepath.Join(p.t.TempDir(), "talosconfig")}
		f.logIn("os:admin")
		f.imports, f.before = p.world.Reader(), len(p.world.Events())
		story(f)
	})
}

func (f *foreign) logIn(role string) { f.must(os.WriteFile(f.login, f.talosconfig(role), 0o600)) }
func (f *foreign) file() string      { return filepath.Join(f.folder, "cluster.yaml") }
func (f *foreign) second() string    { return "import -f " + f.file() + " --talosconfig " + f.login }

// first returns the first step, with a new folder.
func (f *foreign) first(name string) string {
	f.folder = f.t.TempDir()
	return "import " + name + " --talosconfig " + f.login + " --out " + f.folder
}

func (f *foreign) edit(name, from, to string) {
	f.t.Helper()
	path := filepath.Join(f.folder, name)
	text, err := os.ReadFile(path)
	f.must(err)
	f.wantTexts(name, string(text), from)
	f.must(os.WriteFile(path, []byte(strings.Replace(string(text), from, to, 1)), 0o600))
}

// person repeats a command, and types those of ichor with the placeholders filled in.
func (f *foreign) person(command func() string) advice.Person {
	return advice.Person{
		Sees: func() string {
			a := f.run(strings.Fields(command())...)
			return a.out + a.errOut
		},
		Types: func(words []string) string {
			if slices.Contains(words, "DIR") {
				f.folder = f.t.TempDir()
			}
			if words[1] == "delete" {
				words = append(words, "--yes")
			}
			f.does(strings.NewReplacer(remedy.File, f.file(), remedy.TalosconfigFile, f.login, "DIR", f.folder).Replace(strings.Join(words[1:], " ")))
			return ""
		},
	}
}

// wantUntouched wants that no node was changed or has rebooted.
func (f *foreign) wantUntouched() {
	f.t.Helper()
	if events := f.world.Events()[f.before:]; len(events) > 0 {
		f.t.Fatalf("Ichor has changed the cluster: %v", events)
	}
	for _, m := range f.world.Machines() {
		if m.Boots != 1 || m.NextConfig != m.BootConfig || m.Config != m.BootConfig {
			f.t.Fatalf("%s has booted %d times, or has another config", m.Name, m.Boots)
		}
	}
}

// wantNothingLeft wants no keys, no claims and no groups.
func (f *foreign) wantNothingLeft() {
	f.t.Helper()
	f.wantUntouched()
	for _, key := range f.world.StoreKeys() {
		if strings.Contains(key, "instances/") || strings.Contains(key, cluster.BodyPrefix(demo)) {
			f.t.Fatalf("the store still has %s", key)
		}
	}
	for _, r := range f.temporal.Runs() {
		if r.ID == cluster.GroupID(demo, "workers") || r.ID == cluster.GroupID(demo, cluster.ControlPlaneGroup) {
			f.t.Fatalf("%s was started", r.ID)
		}
	}
	for _, c := range f.claims() {
		if !c.Free() {
			f.t.Fatalf("%s is %s", c.Name, c.State)
		}
	}
}

// wantNoSecret searches the description, the histories and some texts for the passwords and the cluster's keys, also encoded.
func (f *foreign) wantNoSecret(texts ...string) {
	f.t.Helper()
	var set canary.Set
	set.Add("the password", password)
	bundle, err := f.world.Observed().GetObject(f.t.Context(), f.record().Pinned.Bundle)
	f.must(err)
	set.AddDocument("the PKI bundle", bundle.Reveal())
	if len(set.Scan("a config", []byte(f.world.Machines()[0].Config))) < 5 {
		f.t.Fatal("the search does not find the secrets in a config")
	}
	files, found, err := set.ScanDir(f.folder, nil)
	if f.must(err); files < 3 || slices.Contains(texts, "") {
		f.t.Fatalf("there are only %d files, or a text is empty", files)
	}
	for i, text := range texts {
		found = append(found, set.Scan(fmt.Sprint("text ", i), []byte(text))...)
	}
	for _, r := range f.temporal.Runs() {
		history, err := proto.Marshal(&historypb.History{Events: f.temporal.History(r.RunID)})
		f.must(err)
		found = append(found, set.Scan(r.ID, history)...)
	}
	f.must(canary.Error(found))
}

// logWorker starts the worker anew, and returns a function that reads its log.
func (f *foreign) logWorker() func() string {
	file, err := os.Create(filepath.Join(f.t.TempDir(), "worker.log"))
	f.must(err)
	f.t.Cleanup(func() { _ = file.Close() }) // nothing is buffered
	f.options.Logger = log.NewStructuredLogger(slog.New(slog.NewTextHandler(file, &slog.HandlerOptions{Level: slog.LevelDebug})))
	f.worker.Kill()
	f.startWorker()
	return func() string {
		text, err := os.ReadFile(file.Name())
		f.must(err)
		return string(text)
	}
}

// wantLeftAlone lets nodes fail for longer than any repair waits. Ichor must say so, and change nothing.
func (f *foreign) wantLeftAlone(nodes ...string) {
	f.t.Helper()
	for _, name := range nodes {
		f.world.BreakKubelet(name)
	}
	time.Sleep(time.Hour)
	status := f.run("status", demo).out
	for _, name := range nodes {
		f.wantTexts("the status", status, "✘ "+name+": the node is not Ready", "repair is off")
	}
	f.wantUntouched()
}

// wantSettled wants that the spec changes nothing.
func (f *foreign) wantSettled() {
	f.t.Helper()
	f.does("plan -f "+f.file(), "No changes")
	f.does("status demo --drift")
	f.does("apply --yes -f " + f.file())
	time.Sleep(20 * time.Minute)
	f.wantUntouched()
}

func TestImport(t *testing.T) {
	old := world.Foreign{Contract: "v1.6.7", Planes: 3, Patch: talhelperPatch, ProviderIDs: map[string]string{"node4": "proxmox://home/104"}}
	t.Run("an old cluster of talhelper is imported and upgraded", func(t *testing.T) {
		onForeign(t, old, 5, olderTalos, func(f *foreign) {
			logged := f.logWorker()
			described := f.run(strings.Fields(f.first(demo))...)
			f.wantTexts("the first step", described.out, "5 nodes", "Withheld")
			f.losingResults([]string{"OpenImport", "ClaimImported", "FinishImport"}, func() {
				advice.Follow(f.t, f.person(func() string { return "plan -f " + f.file() }), "runs already", remedy.Import(remedy.File, remedy.TalosconfigFile))
			})
			f.wantSettled()
			f.wantNoSecret(logged(), described.out+described.errOut, f.run("status", demo, "-o", "json").out)
			if nodes := f.world.NodeObjects(demo); nodes["node4"].ProviderID != old.ProviderIDs["node4"] || nodes["node5"].ProviderID != "" {
				f.t.Fatalf("provider IDs have changed: %v", nodes)
			}
			own := f.folder
			f.does(f.first("second"))
			f.says(false, f.second(), "Ichor manages it already")
			f.folder = own
			f.edit("cluster.yaml", olderTalos, newerTalos)
			f.does("apply --yes -f " + f.file())
			for _, m := range f.world.Machines() {
				f.wantTexts(m.Name, m.Talos+m.Config, newerTalos, "hostname: "+m.Name, "bond0", m.Private+"/24", password)
				if m.ControlPlane {
					f.wantTexts(m.Name, m.Config, "ip: 10.0.0.200")
				}
			}
		})
	})

	t.Run("it grows and is deleted only with consent", func(t *testing.T) {
		onForeign(t, world.Foreign{Contract: "v1.13.0", Planes: 1, Patch: plainPatch}, 2, olderTalos, func(f *foreign) {
			f.does(f.first(demo))
			f.does(f.second(), "is imported")
			f.world.AddBox(boxes(3)[2])
			f.edit("pool.yaml", "  machines:\n", "  machines:\n    - {name: node3, address: 10.0.0.13, mac: '02:00:00:00:00:03', flavor: workers}\n")
			f.edit("cluster.yaml", "min: 1", "min: 2")
			f.edit("cluster.yaml", "max: 1", "max: 2")
			f.does("apply --yes -f " + f.file())
			f.until("node3 is ready", func() bool { return f.world.NodeObjects(demo)["node3"].Ready })
			f.wantTexts("the version of node3", f.world.Machines()[2].Talos, olderTalos)
			advice.Follow(f.t, f.person(func() string { return "delete demo --yes" }), "it was imported", remedy.DeleteImported(demo))
			f.wantFree("node1", "node2", "node3")
		})
	})

	for _, contract := range []string{"v1.6.7", "v1.14.0"} {
		t.Run("a cluster from "+contract+" is imported again after a release", func(t *testing.T) {
			onForeign(t, world.Foreign{Contract: contract, Planes: 1, Patch: plainPatch}, 2, "v1.14.1", func(f *foreign) {
				f.does(f.first(demo))
				f.does(f.second())
				f.wantTexts("the contract", f.record().Spec.Talos.Contract, map[string]string{"v1.6.7": "v1.13", "v1.14.0": "v1.14"}[contract])
				f.does("export demo --unmanage --yes --out " + f.t.TempDir())
				f.says(false, f.second(), "is unmanaged")
				f.does("delete demo --forget --yes")
				f.does(f.second())
				f.wantSettled()
				f.edit("patches/all.yaml", "vm.swappiness", "vm.dirty_ratio")
				f.does("apply --yes -f " + f.file())
				for _, m := range f.world.Machines() { // they have no schematic, which is no reason for an upgrade
					if m.Boots != 1 || !strings.Contains(m.Config, "vm.dirty_ratio") {
						f.t.Fatalf("%s has booted %d times, or lacks the change", m.Name, m.Boots)
					}
				}
				if contract == "v1.14.0" {
					f.changeAndReboot()
				}
			})
		})
	}
}

// changeAndReboot makes changes that leave nodes without a schematic on their system.
func (f *foreign) changeAndReboot() {
	f.t.Helper()
	f.edit("cluster.yaml", "v1.35.2", "v1.35.3")
	f.edit("cluster.yaml", "  controlPlane:", "  updates: {singleControlPlane: true}\n  controlPlane:")
	f.edit("patches/all.yaml", "machine:\n", "machine:\n  env: {ZONE: cellar}\n")
	f.does("apply --yes -f " + f.file())
	for _, m := range f.world.Machines() {
		f.wantTexts(m.Name, fmt.Sprint(m.Boots, " boots ", m.Config), "2 boots", "kubelet:v1.35.3", "cellar")
	}
	f.does("status demo --drift")
}

func TestImportedNodesAreNotRepaired(t *testing.T) {
	onForeign(t, world.Foreign{Contract: "v1.13.0", Planes: 3, Patch: plainPatch}, 5, olderTalos, func(f *foreign) {
		f.does(f.first(demo))
		f.does(f.second())
		f.wantLeftAlone("node2", "node5")
	})
}

func TestImportNeedsTheWorkersRoute(t *testing.T) {
	onForeign(t, world.Foreign{Contract: "v1.11.0", Planes: 1, Patch: talhelperPatch}, 2, olderTalos, func(f *foreign) {
		f.world.Unroute(addressOfNode2)
		f.does(f.first(demo))
		f.says(false, f.second(), "the worker does not reach node node2 on "+addressOfNode2, "give the worker a route", "nothing was imported")
		f.wantNothingLeft()
		f.world.Unroute("")
		f.world.Kill("node2")
		f.says(false, f.second(), "node node2", "does not answer")
		f.wantNothingLeft()
	})
}
