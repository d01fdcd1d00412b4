package lives

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const boardInstaller = "registry.example.com/boards/installer"

// schematic uploads one with an extension to the Image Factory.
func (p *pool) schematic(extension string) string {
	id, err := p.world.Factory().EnsureSchematic(p.t.Context(), []string{"siderolabs/" + extension})
	p.must(err)
	return id
}

func factoryImage(platform, schematic, version string) string {
	return "factory.invalid/" + platform + "-installer/" + schematic + ":" + version
}

func (p *pool) running(name string) world.Machine {
	p.t.Helper()
	all := p.world.Machines()
	i := slices.IndexFunc(all, func(m world.Machine) bool { return m.Name == name })
	if i < 0 {
		p.t.Fatalf("%s is no node", name)
	}
	return all[i]
}

// wantInstallers wants node1 and the following ones to run what some installers have written.
func (p *pool) wantInstallers(want ...string) {
	p.t.Helper()
	for i, b := range boxes(len(want)) {
		if m := p.running(b.Name); m.Installer != want[i] || !m.Ready {
			p.t.Fatalf("%s runs %q, want %q; ready: %t", b.Name, m.Installer, want[i], m.Ready)
		}
	}
}

// rebootsOnly wants a change to reboot some nodes once, and no other.
func (p *pool) rebootsOnly(change func(), names ...string) {
	p.t.Helper()
	before := p.world.Machines()
	change()
	for _, was := range before {
		if slices.Contains(names, was.Name) {
			was.Boots++
		}
		if m := p.running(was.Name); m.Boots != was.Boots {
			p.t.Fatalf("%s has booted %d times, want %d", m.Name, m.Boots, was.Boots)
		}
	}
}

// wantExported wants the page and the file of node1 and the following ones to name some installers.
func (p *pool) wantExported(want ...string) {
	p.t.Helper()
	out := export{Folder: p.t.TempDir()}
	p.does("export " + demo + " --out " + out.Folder)
	for i, b := range boxes(len(want)) {
		p.wantTexts("README.md", out.read(p.t, "README.md"), "| "+b.Name+" | `"+want[i]+"` |", "talosctl gen config")
		p.wantTexts(b.Name, out.read(p.t, "nodes/"+b.Name+".yaml"), "image: "+want[i]+"\n")
	}
}

const checkDrift = "status " + demo + " --drift"

func TestPoolWithMixedImages(t *testing.T) {
	onPool(t, poolCluster{planes: 3, workers: 2}, boxes(5), func(p *pool) {
		amd, gpu, plain := p.schematic("amd-ucode"), p.schematic("zfs"), cluster.PlainSchematic
		p.world.RunImage("node5", plain, "nocloud")
		p.entry("node2").Schematic, p.entry("node3").Installer = amd, boardInstaller
		systems := func(fourth, version string) []string {
			return []string{
				factoryImage("metal", plain, version), factoryImage("metal", amd, version), boardInstaller + ":" + version,
				factoryImage("metal", fourth, version), factoryImage("nocloud", plain, version),
			}
		}
		p.entry("node4").Schematic = strings.Repeat("a", 64)
		p.says(false, "plan -f -", "the schematic of node4", "upload")
		p.entry("node4").Schematic = ""
		p.does(applyFile)
		p.wantInstallers(systems(plain, olderTalos)...)
		p.does(checkDrift)

		p.entry("node4").Schematic = strings.Repeat("a", 64)
		p.rebootsOnly(func() { p.says(false, applyFile, "of node4", "nothing was changed") })
		p.entry("node4").Schematic = gpu
		p.does("plan -f -", "drains and reboots 1 node: changes node4; another image for node4",
			"drains and reboots node4", "gets another image than it runs: "+factoryImage("metal", gpu, olderTalos))
		p.rebootsOnly(func() { p.does(applyFile) }, "node4")
		p.wantInstallers(systems(gpu, olderTalos)...)

		p.does("rollback " + demo + " node4")
		p.says(false, checkDrift, "node4", "instead of the image that the pool gives it")
		p.entry("node4").Schematic = ""
		p.does("plan -f -", "at once: changes node4\n")
		p.entry("node4").Schematic = gpu
		p.rebootsOnly(func() { p.does(applyFile) }, "node4")

		p.cluster.talos = newerTalos
		p.rebootsOnly(func() { p.does(applyFile) }, "node1", "node2", "node3", "node4", "node5")
		p.wantInstallers(systems(gpu, newerTalos)...)
		p.wantExported(systems(gpu, newerTalos)...)
		p.does(checkDrift)

		p.entry("node4").Schematic = ""
		p.rebootsOnly(func() { p.does(applyFile) }, "node4")
		p.wantInstallers(systems(plain, newerTalos)...)
	})
}

// The entry's patches are recorded only after the upgrade of Talos.
func TestPoolChangesImagePatchesAndVersionAtOnce(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 1}, boxes(2), func(p *pool) {
		p.entry("node2").Schematic = p.schematic("amd-ucode")
		p.does(applyFile)
		gpu := p.schematic("zfs")
		p.entry("node2").Schematic, p.cluster.talos = gpu, nextTalos
		p.entry("node2").Patches = []cluster.Source{{Inline: "machine: {sysctls: {vm.swappiness: '10'}}"}}
		p.rebootsOnly(func() { p.does(applyFile) }, "node1", "node2")
		p.wantInstallers(factoryImage("metal", cluster.PlainSchematic, nextTalos), factoryImage("metal", gpu, nextTalos))
		p.does(checkDrift)

		p.cluster.more = ", extensions: [siderolabs/iscsi-tools]"
		p.does("plan -f -", "drains and reboots 0 nodes: the pool has the image of node2")
		p.rebootsOnly(func() { p.does(applyFile, "siderolabs/iscsi-tools", "check that the image of node2 includes them") })
	})
}

func TestPoolWithAFixedInstaller(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 1}, boxes(2), func(p *pool) {
		board, plain := p.entry("node2"), factoryImage("metal", cluster.PlainSchematic, olderTalos)
		board.Installer = boardInstaller + ":" + newerTalos + "-rpi5"
		first := boardInstaller + ":" + olderTalos + "-rpi5"
		p.follow("is not for Talos", remedy.SetInPool("node2", "installer", first), func() { board.Installer = first })
		p.does(applyFile)
		p.wantInstallers(plain, first)

		board.Installer = first + ".2"
		p.rebootsOnly(func() { p.does(applyFile) }, "node2")
		p.wantInstallers(plain, first+".2")
		p.does("rollback " + demo + " node2")
		p.wantExported(plain, first)
		p.says(false, checkDrift, "node2")
		board.Installer = first
		p.rebootsOnly(func() { p.does(applyFile) })

		p.cluster.talos = newerTalos
		p.rebootsOnly(func() { p.says(false, applyFile, "is not for Talos "+newerTalos) })
		next := boardInstaller + ":" + newerTalos + "-rpi5"
		p.follow("is not for Talos", remedy.SetInPool("node2", "installer", next), func() { board.Installer = next })
		p.does(applyFile)
		p.wantInstallers(factoryImage("metal", cluster.PlainSchematic, newerTalos), next)
		p.does(checkDrift)
	})
}

// An installed Talos ignores the installer in its config.
func TestPoolGivesInstalledMachinesTheirImages(t *testing.T) {
	onPool(t, poolCluster{planes: 1, workers: 2}, boxes(3), func(p *pool) {
		p.world.RunImage("node3", cluster.PlainSchematic, "nocloud")
		p.does(applyFile)
		p.does("delete " + demo + " --yes")
		agent := p.schematic("qemu-guest-agent")
		p.entry("node2").Installer, p.entry("node3").Schematic = boardInstaller, agent
		p.does(applyFile)
		p.wantInstallers(factoryImage("metal", cluster.PlainSchematic, olderTalos), boardInstaller+":"+olderTalos, factoryImage("nocloud", agent, olderTalos))
		p.does(checkDrift)
	})
}

func TestPoolRestoresOnMachinesWithTheirOwnImages(t *testing.T) {
	onPool(t, poolCluster{planes: 1}, boxes(1), func(p *pool) {
		p.does(applyFile)
		p.does("backup " + demo)
		p.world.PowerBox("node1", false)
		spare, amd := boxes(2)[1], p.schematic("amd-ucode")
		p.world.AddBox(spare)
		entry := cluster.PoolMachine{Name: spare.Name, Address: spare.Address, MAC: spare.MAC, Flavor: "small", Schematic: amd}
		p.spec.Machines = append(p.spec.Machines, entry)
		p.does("restore " + demo + " --snapshot latest --unreachable-is-lost --yes -f -")
		if m := p.running("node2"); m.Schematic != amd {
			p.t.Fatalf("node2 runs %s", m.Installer)
		}
	})
}

func TestPoolInitKeepsImages(t *testing.T) {
	named := boxes(2)
	named[0].Name, named[1].Name = "node-000001", "node-000002" // as init names them
	for name, second := range map[string]string{"the same": "iscsi-tools", "different": "amd-ucode"} {
		t.Run(name, func(t *testing.T) {
			onPool(t, poolCluster{planes: 1, workers: 1}, named, func(p *pool) {
				p.t.Chdir(p.t.TempDir())
				one, two := p.schematic("iscsi-tools"), p.schematic(second)
				p.world.RunImage(named[0].Name, one, "metal")
				p.world.RunImage(named[1].Name, two, "nocloud")
				p.does("machines inspect 10.0.0.11 10.0.0.12", "schematic: ", one, two)
				keep := remedy.SetInPool(named[1].Name, "schematic", two)
				p.follow(named[1].Name+" runs the schematic", keep, func() { p.entry(named[1].Name).Schematic = two })
				p.does("init " + demo + " --yes --cloud machines --machines 10.0.0.11,10.0.0.12 --vip 10.0.0.200" +
					" --admin-cidrs 127.0.0.0/8 --kubernetes v1.35.2")
				if spec, err := os.ReadFile(demo + ".yaml"); err != nil || strings.Contains(string(spec), one) != (one == two) {
					p.t.Fatalf("the spec is %s: %v", spec, err)
				}
				p.does("apply --yes -f " + demo + ".yaml")
				var runs []string
				for _, m := range p.world.Machines() {
					runs = append(runs, m.Installer)
				}
				if !slices.Contains(runs, factoryImage("metal", one, olderTalos)) || !slices.Contains(runs, factoryImage("nocloud", two, olderTalos)) {
					p.t.Fatalf("the nodes run %q", runs)
				}
			})
		})
	}
}

func boardPatch(world.Box, bool) string {
	return "machine: {install: {image: " + boardInstaller + ":v1.13.0}}"
}

func TestImportKeepsImages(t *testing.T) {
	onForeign(t, world.Foreign{Contract: "v1.13.0", Planes: 3, Patch: boardPatch}, 3, olderTalos, func(f *foreign) {
		intel, amd := f.schematic("iscsi-tools"), f.schematic("amd-ucode")
		f.world.RunImage("node1", intel, "metal")
		f.world.RunImage("node2", amd, "nocloud")
		f.does(f.first(demo), "node3", "runs its own build of Talos, from "+boardInstaller)
		f.does(f.second())
		f.does("apply --yes -f " + f.file())
		f.wantUntouched()
		systems := func(version string) []string {
			return []string{factoryImage("metal", intel, version), factoryImage("nocloud", amd, version), boardInstaller + ":" + version}
		}
		f.wantExported(systems(olderTalos)...)
		f.edit("cluster.yaml", olderTalos, newerTalos)
		f.does("apply --yes -f " + f.file())
		f.wantInstallers(systems(newerTalos)...)
	})
}

// An earlier release has written no installer into the pool.
func TestImportedBuildIsNotReplacedUnasked(t *testing.T) {
	onForeign(t, world.Foreign{Contract: "v1.13.0", Planes: 3, Patch: boardPatch}, 3, olderTalos, func(f *foreign) {
		f.does(f.first(demo))
		for range 3 {
			f.edit("pool.yaml", "installer: "+boardInstaller, "")
		}
		f.does(f.second())
		time.Sleep(5 * time.Minute) // until the leaders count as healthy
		apply := "apply --yes -f " + f.file()
		f.edit("cluster.yaml", olderTalos, newerTalos)
		f.says(false, apply, string(remedy.SetInPool("node1", "installer", boardInstaller)),
			string(remedy.SetInPool("node3", "schematic", cluster.PlainSchematic)))
		f.says(false, "replace "+demo+" node1", "is not reset", string(remedy.SetInPool("node1", "installer", boardInstaller)))
		f.wantUntouched()
		for name, field := range map[string]string{
			"node1": "installer: " + boardInstaller, "node2": "installer: " + boardInstaller, "node3": "schematic: " + cluster.PlainSchematic,
		} {
			f.edit("pool.yaml", "name: "+name+"\n", "name: "+name+"\n      "+field+"\n")
		}
		f.does(apply)
		own := boardInstaller + ":" + newerTalos
		f.wantInstallers(own, own, factoryImage("metal", cluster.PlainSchematic, newerTalos))
	})
}

func TestImportWritesStaticAddresses(t *testing.T) {
	patch := func(b world.Box, controlPlane bool) string {
		if controlPlane {
			return talhelperPatch(b, controlPlane)
		}
		return plainPatch(b, controlPlane)
	}
	onForeign(t, world.Foreign{Contract: "v1.11.0", Planes: 1, Patch: patch}, 2, olderTalos, func(f *foreign) {
		f.does(f.first(demo), "node1: has a static address", "change address to the one that the machine has in maintenance mode")
		text, err := os.ReadFile(filepath.Join(f.folder, "pool.yaml"))
		f.must(err)
		if !strings.Contains(string(text), "staticAddress: 10.0.0.11") || strings.Count(string(text), "staticAddress") != 1 {
			f.t.Fatalf("the pool is:\n%s", text)
		}
		f.edit("pool.yaml", " address: 10.0.0.11", " address: 10.0.0.151")
		f.does(f.second())
		f.does("apply --yes -f " + f.file())
		f.wantUntouched()
	})
}
