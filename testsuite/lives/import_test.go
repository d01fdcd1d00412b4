package lives

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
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
		if r.ID == cluster.GroupID(demo, "workers") {
			f.t.Fatalf("%s was started", r.ID)
		}
	}
	if c := f.claim("node1"); !c.Free() {
		f.t.Fatalf("node1 is %s", c.State)
	}
}

func (f *foreign) wantNoPassword() {
	f.t.Helper()
	var seen strings.Builder
	folder := os.DirFS(f.folder)
	f.must(fs.WalkDir(folder, ".", func(path string, _ fs.DirEntry, err error) error {
		text, _ := fs.ReadFile(folder, path) // a folder has none
		seen.Write(text)
		return err
	}))
	for _, r := range f.temporal.Runs() {
		fmt.Fprint(&seen, f.temporal.History(r.RunID))
	}
	if strings.Contains(seen.String(), password) {
		f.t.Fatal("a file or a history has the password")
	}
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
			f.does(f.first(demo), "5 nodes", "Withheld")
			f.losingResults([]string{"OpenImport", "ClaimImported", "FinishImport"}, func() {
				advice.Follow(f.t, f.person(func() string { return "plan -f " + f.file() }), "runs already", remedy.Import(remedy.File, remedy.TalosconfigFile))
			})
			f.wantSettled()
			f.wantNoPassword()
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
				f.does("export demo --release --yes --out " + f.t.TempDir())
				f.says(false, f.second(), "released")
				f.does("delete demo --forget --yes")
				f.does(f.second())
				f.wantSettled()
				f.world.BreakKubelet("node2")
				time.Sleep(30 * time.Minute)
				f.wantTexts("the status", f.run("status", demo).out, "node2")
				f.wantUntouched()
			})
		})
	}
}

func TestImportNeedsTheWorkersRoute(t *testing.T) {
	onForeign(t, world.Foreign{Contract: "v1.11.0", Planes: 1, Patch: talhelperPatch}, 2, olderTalos, func(f *foreign) {
		f.does(f.first(demo))
		f.dial = []grpc.DialOption{grpc.WithChainUnaryInterceptor(
			func(ctx context.Context, method string, in, out any, c *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
				if r, ok := in.(interface{ GetWorkflowId() string }); ok && r.GetWorkflowId() == cluster.LifecycleID(demo) {
					f.world.Kill("node2")
				}
				return next(ctx, method, in, out, c, opts...)
			})}
		a := f.runWith("", strings.Fields(f.second())...)
		f.wantTexts("the import", a.errOut, "the worker does not reach node node2", "nothing was imported")
		f.dial = nil
		f.wantNothingLeft()
		f.says(false, f.second(), "node node2", "does not answer")
	})
}

func TestImportIsInterrupted(t *testing.T) {
	onForeign(t, world.Foreign{Contract: "v1.11.0", Planes: 1, Patch: talhelperPatch}, 2, olderTalos, func(f *foreign) {
		f.does(f.first(demo))
		id := cluster.LifecycleID(demo)
		untilClaimed := func() {
			f.does(f.second() + " --detach")
			for range 1000 {
				if time.Sleep(10 * time.Millisecond); !f.claim("node2").Free() {
					break
				}
			}
			f.worker.Kill()
			if !f.record().Importing() || f.claim("node2").Free() {
				f.t.Fatalf("the import is not between its claims and its end: %s", f.record().Phase)
			}
		}
		untilClaimed()
		f.must(f.client.CancelWorkflow(f.t.Context(), id, ""))
		f.startWorker()
		f.until("the run ends", f.idle)
		f.wantNothingLeft()

		untilClaimed()
		f.must(f.client.TerminateWorkflow(f.t.Context(), id, "", "by hand"))
		f.startWorker()
		f.says(false, "apply --yes -f "+f.file(), "its import has not finished")
		f.does("delete demo --yes")
		f.wantNothingLeft()
		f.startAgain(id)
		f.until("the run ends", f.idle)
		f.wantNothingLeft()

		untilClaimed()
		f.startWorker()
		f.until("the run ends", f.idle)
		f.wantSettled()
	})
}
