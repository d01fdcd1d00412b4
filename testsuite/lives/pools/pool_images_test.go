package pools

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const boardInstaller = "registry.example.com/boards/installer"

// schematic uploads one with an extension to the Image Factory.
func schematic(p *lives.Pool, extension string) string {
	id, err := p.World.Factory().EnsureSchematic(p.T.Context(), []string{"siderolabs/" + extension})
	p.Must(err)
	return id
}

func factoryImage(platform, schematic, version string) string {
	return "factory.invalid/" + platform + "-installer/" + schematic + ":" + version
}

func running(p *lives.Pool, name string) world.Machine {
	p.T.Helper()
	all := p.World.Machines()
	i := slices.IndexFunc(all, func(m world.Machine) bool { return m.Name == name })
	if i < 0 {
		p.T.Fatalf("%s is no node", name)
	}
	return all[i]
}

// wantInstallers wants node1 and the following ones to run what some installers have written.
func wantInstallers(p *lives.Pool, want ...string) {
	p.T.Helper()
	for i, b := range lives.Boxes(len(want)) {
		if m := running(p, b.Name); m.Installer != want[i] || !m.Ready {
			p.T.Fatalf("%s runs %q, want %q; ready: %t", b.Name, m.Installer, want[i], m.Ready)
		}
	}
}

// rebootsOnly wants a change to reboot some nodes once, and no other.
func rebootsOnly(p *lives.Pool, change func(), names ...string) {
	p.T.Helper()
	before := p.World.Machines()
	change()
	for _, was := range before {
		if slices.Contains(names, was.Name) {
			was.Boots++
		}
		if m := running(p, was.Name); m.Boots != was.Boots {
			p.T.Fatalf("%s has booted %d times, want %d", m.Name, m.Boots, was.Boots)
		}
	}
}

// wantExported wants the page and the file of node1 and the following ones to name some installers.
func wantExported(p *lives.Pool, want ...string) {
	p.T.Helper()
	out := lives.Export{Folder: p.T.TempDir()}
	p.Does("export " + lives.Demo + " --out " + out.Folder)
	for i, b := range lives.Boxes(len(want)) {
		p.WantTexts("README.md", out.Read(p.T, "README.md"), "| "+b.Name+" | `"+want[i]+"` |", "talosctl gen config")
		p.WantTexts(b.Name, out.Read(p.T, "nodes/"+b.Name+".yaml"), "image: "+want[i]+"\n")
	}
}

const checkDrift = "status " + lives.Demo + " --drift"

func TestPoolWithMixedImages(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 3, Workers: 2}, lives.Boxes(5), func(p *lives.Pool) {
		amd, gpu, plain := schematic(p, "amd-ucode"), schematic(p, "zfs"), cluster.PlainSchematic
		p.World.RunImage("node5", plain, "nocloud")
		p.Entry("node2").Schematic, p.Entry("node3").Installer = amd, boardInstaller
		systems := func(fourth, version string) []string {
			return []string{
				factoryImage("metal", plain, version), factoryImage("metal", amd, version), boardInstaller + ":" + version,
				factoryImage("metal", fourth, version), factoryImage("nocloud", plain, version),
			}
		}
		p.Entry("node4").Schematic = strings.Repeat("a", 64)
		p.Says(false, "plan -f -", "the schematic of node4", "upload")
		p.Entry("node4").Schematic = ""
		p.Does(lives.ApplyFile)
		wantInstallers(p, systems(plain, lives.OlderTalos)...)
		p.Does(checkDrift)

		p.Entry("node4").Schematic = strings.Repeat("a", 64)
		rebootsOnly(p, func() { p.Says(false, lives.ApplyFile, "of node4", "nothing was changed") })
		p.Entry("node4").Schematic = gpu
		p.Does("plan -f -", "drains and reboots 1 node: changes node4; another image for node4",
			"drains and reboots node4", "gets another image than it runs: "+factoryImage("metal", gpu, lives.OlderTalos))
		rebootsOnly(p, func() { p.Does(lives.ApplyFile) }, "node4")
		wantInstallers(p, systems(gpu, lives.OlderTalos)...)

		p.Does("rollback " + lives.Demo + " node4")
		p.Says(false, checkDrift, "node4", "instead of the image that the pool gives it")
		p.Entry("node4").Schematic = ""
		p.Does("plan -f -", "at once: changes node4\n")
		p.Entry("node4").Schematic = gpu
		rebootsOnly(p, func() { p.Does(lives.ApplyFile) }, "node4")

		p.Cluster.Talos = lives.NewerTalos
		rebootsOnly(p, func() { p.Does(lives.ApplyFile) }, "node1", "node2", "node3", "node4", "node5")
		wantInstallers(p, systems(gpu, lives.NewerTalos)...)
		wantExported(p, systems(gpu, lives.NewerTalos)...)
		p.Does(checkDrift)

		p.Entry("node4").Schematic = ""
		rebootsOnly(p, func() { p.Does(lives.ApplyFile) }, "node4")
		wantInstallers(p, systems(plain, lives.NewerTalos)...)
	})
}

// The entry's patches are recorded only after the upgrade of Talos.
func TestPoolChangesImagePatchesAndVersionAtOnce(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, lives.Boxes(2), func(p *lives.Pool) {
		p.Entry("node2").Schematic = schematic(p, "amd-ucode")
		p.Does(lives.ApplyFile)
		gpu := schematic(p, "zfs")
		p.Entry("node2").Schematic, p.Cluster.Talos = gpu, lives.NextTalos
		p.Entry("node2").Patches = []cluster.Source{{Inline: "machine: {sysctls: {vm.swappiness: '10'}}"}}
		rebootsOnly(p, func() { p.Does(lives.ApplyFile) }, "node1", "node2")
		wantInstallers(p, factoryImage("metal", cluster.PlainSchematic, lives.NextTalos), factoryImage("metal", gpu, lives.NextTalos))
		p.Does(checkDrift)

		p.Cluster.More = ", extensions: [siderolabs/iscsi-tools]"
		p.Does("plan -f -", "drains and reboots 0 nodes: the pool has the image of node2")
		rebootsOnly(p, func() {
			p.Does(lives.ApplyFile, "siderolabs/iscsi-tools", "check that the image of node2 includes them")
		})
	})
}

func TestPoolWithAFixedInstaller(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, lives.Boxes(2), func(p *lives.Pool) {
		board, plain := p.Entry("node2"), factoryImage("metal", cluster.PlainSchematic, lives.OlderTalos)
		board.Installer = boardInstaller + ":" + lives.NewerTalos + "-rpi5"
		first := boardInstaller + ":" + lives.OlderTalos + "-rpi5"
		p.Follow("is not for Talos", remedy.SetInPool("node2", "installer", first), func() { board.Installer = first })
		p.Does(lives.ApplyFile)
		wantInstallers(p, plain, first)

		board.Installer = first + ".2"
		rebootsOnly(p, func() { p.Does(lives.ApplyFile) }, "node2")
		wantInstallers(p, plain, first+".2")
		p.Does("rollback " + lives.Demo + " node2")
		wantExported(p, plain, first)
		p.Says(false, checkDrift, "node2")
		board.Installer = first
		rebootsOnly(p, func() { p.Does(lives.ApplyFile) })

		p.Cluster.Talos = lives.NewerTalos
		rebootsOnly(p, func() { p.Says(false, lives.ApplyFile, "is not for Talos "+lives.NewerTalos) })
		next := boardInstaller + ":" + lives.NewerTalos + "-rpi5"
		p.Follow("is not for Talos", remedy.SetInPool("node2", "installer", next), func() { board.Installer = next })
		p.Does(lives.ApplyFile)
		wantInstallers(p, factoryImage("metal", cluster.PlainSchematic, lives.NewerTalos), next)
		p.Does(checkDrift)
	})
}

// An installed Talos ignores the installer in its config.
func TestPoolGivesInstalledMachinesTheirImages(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 2}, lives.Boxes(3), func(p *lives.Pool) {
		p.World.RunImage("node3", cluster.PlainSchematic, "nocloud")
		p.Does(lives.ApplyFile)
		p.Does("delete " + lives.Demo + " --yes")
		agent := schematic(p, "qemu-guest-agent")
		p.Entry("node2").Installer, p.Entry("node3").Schematic = boardInstaller, agent
		p.Does(lives.ApplyFile)
		wantInstallers(p, factoryImage("metal", cluster.PlainSchematic, lives.OlderTalos), boardInstaller+":"+lives.OlderTalos, factoryImage("nocloud", agent,
			lives.OlderTalos))
		p.Does(checkDrift)
	})
}

func TestPoolRestoresOnMachinesWithTheirOwnImages(t *testing.T) {
	lives.OnPool(t, lives.PoolCluster{Planes: 1}, lives.Boxes(1), func(p *lives.Pool) {
		p.Does(lives.ApplyFile)
		p.Does("backup " + lives.Demo)
		p.World.PowerBox("node1", false)
		spare, amd := lives.Boxes(2)[1], schematic(p, "amd-ucode")
		p.World.AddBox(spare)
		entry := cluster.PoolMachine{Name: spare.Name, Address: spare.Address, MAC: spare.MAC, Flavor: "small", Schematic: amd}
		p.Spec.Machines = append(p.Spec.Machines, entry)
		p.Does("restore " + lives.Demo + " --snapshot latest --unreachable-is-lost --yes -f -")
		if m := running(p, "node2"); m.Schematic != amd {
			p.T.Fatalf("node2 runs %s", m.Installer)
		}
	})
}

func TestPoolInitKeepsImages(t *testing.T) {
	named := lives.Boxes(2)
	named[0].Name, named[1].Name = "node-000001", "node-000002" // as init names them
	for name, second := range map[string]string{"the same": "iscsi-tools", "different": "amd-ucode"} {
		t.Run(name, func(t *testing.T) {
			lives.OnPool(t, lives.PoolCluster{Planes: 1, Workers: 1}, named, func(p *lives.Pool) {
				p.T.Chdir(p.T.TempDir())
				one, two := schematic(p, "iscsi-tools"), schematic(p, second)
				p.World.RunImage(named[0].Name, one, "metal")
				p.World.RunImage(named[1].Name, two, "nocloud")
				p.Does("machines inspect 10.0.0.11 10.0.0.12", "schematic: ", one, two)
				keep := remedy.SetInPool(named[1].Name, "schematic", two)
				p.Follow(named[1].Name+" runs the schematic", keep, func() { p.Entry(named[1].Name).Schematic = two })
				p.Does("init " + lives.Demo + " --yes --cloud machines --machines 10.0.0.11,10.0.0.12 --vip 10.0.0.200" +
					" --admin-cidrs 127.0.0.0/8 --kubernetes v1.35.2")
				if spec, err := os.ReadFile(lives.Demo + ".yaml"); err != nil || strings.Contains(string(spec), one) != (one == two) {
					p.T.Fatalf("the spec is %s: %v", spec, err)
				}
				p.Does("apply --yes -f " + lives.Demo + ".yaml")
				var runs []string
				for _, m := range p.World.Machines() {
					runs = append(runs, m.Installer)
				}
				if !slices.Contains(runs, factoryImage("metal", one, lives.OlderTalos)) || !slices.Contains(runs, factoryImage("nocloud", two,
					lives.OlderTalos)) {
					p.T.Fatalf("the nodes run %q", runs)
				}
			})
		})
	}
}

func boardPatch(world.Box, bool) string {
	return "machine: {install: {image: " + boardInstaller + ":v1.13.0}}"
}

func TestImportKeepsImages(t *testing.T) {
	lives.OnForeign(t, world.Foreign{Contract: "v1.13.0", Planes: 3, Patch: boardPatch}, 3, lives.OlderTalos, func(f *lives.Foreign) {
		intel, amd := schematic(f.Pool, "iscsi-tools"), schematic(f.Pool, "amd-ucode")
		f.World.RunImage("node1", intel, "metal")
		f.World.RunImage("node2", amd, "nocloud")
		f.Does(f.First(lives.Demo), "node3", "runs its own build of Talos, from "+boardInstaller)
		f.Does(f.Second())
		f.Does("apply --yes -f " + f.File())
		wantUntouched(f)
		systems := func(version string) []string {
			return []string{factoryImage("metal", intel, version), factoryImage("nocloud", amd, version), boardInstaller + ":" + version}
		}
		wantExported(f.Pool, systems(lives.OlderTalos)...)
		f.Edit("cluster.yaml", lives.OlderTalos, lives.NewerTalos)
		f.Does("apply --yes -f " + f.File())
		wantInstallers(f.Pool, systems(lives.NewerTalos)...)
	})
}

// An earlier release has written no installer into the pool.
func TestImportedBuildIsNotReplacedUnasked(t *testing.T) {
	lives.OnForeign(t, world.Foreign{Contract: "v1.13.0", Planes: 3, Patch: boardPatch}, 3, lives.OlderTalos, func(f *lives.Foreign) {
		f.Does(f.First(lives.Demo))
		for range 3 {
			f.Edit("pool.yaml", "installer: "+boardInstaller, "")
		}
		f.Does(f.Second())
		time.Sleep(5 * time.Minute) // until the leaders count as healthy
		apply := "apply --yes -f " + f.File()
		f.Edit("cluster.yaml", lives.OlderTalos, lives.NewerTalos)
		f.Says(false, apply, string(remedy.SetInPool("node1", "installer", boardInstaller)),
			string(remedy.SetInPool("node3", "schematic", cluster.PlainSchematic)))
		f.Says(false, "replace "+lives.Demo+" node1", "is not reset", string(remedy.SetInPool("node1", "installer", boardInstaller)))
		wantUntouched(f)
		for name, field := range map[string]string{
			"node1": "installer: " + boardInstaller, "node2": "installer: " + boardInstaller, "node3": "schematic: " + cluster.PlainSchematic,
		} {
			f.Edit("pool.yaml", "name: "+name+"\n", "name: "+name+"\n      "+field+"\n")
		}
		f.Does(apply)
		own := boardInstaller + ":" + lives.NewerTalos
		wantInstallers(f.Pool, own, own, factoryImage("metal", cluster.PlainSchematic, lives.NewerTalos))
	})
}

func TestImportWritesStaticAddresses(t *testing.T) {
	patch := func(b world.Box, controlPlane bool) string {
		if controlPlane {
			return talhelperPatch(b, controlPlane)
		}
		return lives.PlainPatch(b, controlPlane)
	}
	lives.OnForeign(t, world.Foreign{Contract: "v1.11.0", Planes: 1, Patch: patch}, 2, lives.OlderTalos, func(f *lives.Foreign) {
		f.Does(f.First(lives.Demo), "node1: has a static address", "change address to the one that the machine has in maintenance mode")
		text, err := os.ReadFile(filepath.Join(f.Folder, "pool.yaml"))
		f.Must(err)
		if !strings.Contains(string(text), "staticAddress: 10.0.0.11") || strings.Count(string(text), "staticAddress") != 1 {
			f.T.Fatalf("the pool is:\n%s", text)
		}
		f.Edit("pool.yaml", " address: 10.0.0.11", " address: 10.0.0.151")
		f.Does(f.Second())
		f.Does("apply --yes -f " + f.File())
		wantUntouched(f)
	})
}
