package talos_test

import (
	"context"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
)

// installs asks the first node for an installation until no installer runs there, and compares the result.
func (m *machines) installs(image, bootID string, want live.Installation) {
	m.t.Helper()
	var got live.Installation
	await(m.t, "install", func(ctx context.Context) (bool, string, error) {
		err := m.on(0, func(n *talos.Node) (err error) {
			got, err = n.Install(ctx, image, bootID, nil)
			return err
		})
		return err == nil, "", err
	})
	if got != want {
		m.t.Errorf("install %s: got %+v, want %+v", image, got, want)
	}
}

// TestInstallOnce interrupts and repeats an installation in each way, with both boot loaders, for a new version and for
// a new schematic. Afterwards a rollback must boot the old system.
func TestInstallOnce(t *testing.T) {
	type install func(ctx context.Context, progress func(string)) func(*talos.Node) error
	firsts := map[string]func(*machines, install){
		"the caller is killed after the reply": func(m *machines, install install) { m.must(0, "install", install(m.t.Context(), nil)) },
		"the caller is killed before the call": func(m *machines, install install) {
			m.lose(0, "install", fault.Unavailable, install(m.t.Context(), nil))
			m.must(0, "install", install(m.t.Context(), nil))
		},
		"the reply is lost": func(m *machines, install install) {
			m.nodes[0].Inject(talosnode.Faults{BreakInstallStream: true})
			m.refused(0, "install", fault.Ambiguous, "", install(m.t.Context(), nil))
		},
		"a second caller comes, and the first is killed during the call": func(m *machines, install install) {
			m.nodes[0].Inject(talosnode.Faults{InstallHangs: true})
			ctx, kill := context.WithCancel(m.t.Context())
			defer kill()
			m.refused(0, "install", fault.Ambiguous, "", install(ctx, func(string) {
				m.refused(0, "install at the same time", fault.Conflict, "", install(ctx, nil))
				kill()
			}))
			m.refused(0, "install while the installer continues", fault.Conflict, "", install(m.t.Context(), nil))
			m.nodes[0].Inject(talosnode.Faults{})
		},
	}
	for _, tc := range []struct {
		name, to string
		grub     bool
		shows    string // the version that the node tells of its installation
	}{
		{name: "sd-boot", to: "v1.13.9", shows: "v1.13.9"},
		{name: "sd-boot and the same version", to: "v1.13.5"},
		{name: "GRUB", to: "v1.13.9", grub: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := newMachines(t, "v1.13.5", 1)
			old := m.facts(0)
			now := old
			rebooted := func() {
				before := now.BootID
				now = m.awaitReady(0, func(f live.NodeFacts) bool { return f.BootID != before })
			}
			if tc.grub {
				m.nodes[0].UseGRUB()
				rebooted()
			}
			image, other := installer(newSchematic, tc.to), installer(newSchematic, "v1.13.7")
			for _, image := range []string{image, other} {
				m.must(0, "pull", func(n *talos.Node) error { return n.Pull(t.Context(), image, live.SystemImage, nil) })
			}
			for name, first := range firsts {
				boot := now.BootID
				first(m, func(ctx context.Context, progress func(string)) func(*talos.Node) error {
					return func(n *talos.Node) error { _, err := n.Install(ctx, image, boot, progress); return err }
				})
				m.installs(image, boot, live.Installation{Earlier: true, Version: tc.shows})
				m.installs(other, "", live.Installation{Earlier: true, Version: tc.shows})
				m.must(0, "reboot", func(n *talos.Node) error { return n.Reboot(t.Context(), live.RebootDefault) })
				if rebooted(); now.Version != tc.to || now.Schematic != newSchematic {
					t.Fatalf("%s: it has booted %s %s", name, now.Version, now.Schematic)
				}
				m.installs(image, boot, live.Installation{Earlier: true}) // a caller that comes late
				m.must(0, "rollback", func(n *talos.Node) error { return n.Rollback(t.Context()) })
				if rebooted(); now.Version != old.Version || now.Schematic != old.Schematic {
					t.Fatalf("%s: the rollback has booted %s %s", name, now.Version, now.Schematic)
				}
			}
		})
	}
}

// A full boot partition is no bug of Ichor, whichever exit code the installer has for it. sd-boot shows that
// nothing was installed, so the node can try again without a reboot.
func TestInstallOnAFullPartition(t *testing.T) {
	m := newMachines(t, "v1.13.5", 1)
	m.nodes[0].Inject(talosnode.Faults{BootPartitionFull: true})
	for version, code := range map[string]string{"v1.13.9": "exit code 1", "v1.14.1": "exit code 7 (installation)"} {
		image := installer(newSchematic, version)
		m.must(0, "pull", func(n *talos.Node) error { return n.Pull(t.Context(), image, live.SystemImage, nil) })
		m.refused(0, "install", fault.Unsafe, code+": failed to install bootloader: write /boot: no space left on device; remove the cause",
			func(n *talos.Node) error { _, err := n.Install(t.Context(), image, "", nil); return err })
	}
	m.nodes[0].Inject(talosnode.Faults{})
	image := installer(newSchematic, "v1.13.9")
	m.must(0, "pull", func(n *talos.Node) error { return n.Pull(t.Context(), image, live.SystemImage, nil) })
	m.installs(image, "", live.Installation{})
}

// An image whose files were lost must not fail each further attempt.
func TestInstallAfterADamagedPull(t *testing.T) {
	m := newMachines(t, "v1.13.5", 1)
	m.nodes[0].Inject(talosnode.Faults{DamagePull: true})
	image := installer(newSchematic, "v1.13.9")
	pull := func(n *talos.Node) error { return n.Pull(t.Context(), image, live.SystemImage, nil) }
	m.must(0, "pull", pull)
	m.refused(0, "install", fault.Ambiguous, "exec format error", func(n *talos.Node) error { _, err := n.Install(t.Context(), image, "", nil); return err })
	m.must(0, "pull", pull)
	if err := m.on(0, func(n *talos.Node) error { _, err := n.Install(t.Context(), image, "", nil); return err }); err != nil {
		t.Error(err)
	}
}
