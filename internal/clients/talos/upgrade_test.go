package talos_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
)

// TestFacts compares what a node says with what it was given.
func TestFacts(t *testing.T) {
	for _, version := range []string{"v1.12.8", "v1.13.5", "v1.14.1"} {
		t.Run(version, func(t *testing.T) {
			m := newMachines(t, version, 1)
			got := m.facts(0)
			digest, err := machineconfig.Digest(m.config(0))
			if err != nil {
				t.Fatal(err)
			}
			if got.Version != version || got.Schematic != oldSchematic || got.ConfigSHA256 != digest || len(got.BootID) != 36 || got.FreeBytes <= 0 {
				t.Errorf("%+v", got)
			}
			if got.Hostname != m.name(0) {
				t.Errorf("its host name is %q", got.Hostname)
			}
			want, err := machineconfig.ReadImages(m.config(0))
			if err != nil {
				t.Fatal(err)
			}
			images := live.Images{
				Kubelet: got.Kubelet, APIServer: got.APIServer, ControllerManager: got.ControllerManager, Scheduler: got.Scheduler,
				Proxy: want.Proxy,
			}
			if images != want || want.Scheduler != "registry.k8s.io/kube-scheduler:v1.36.3" {
				t.Errorf("images %+v, want %+v", images, want)
			}

			waiting := m.lab.Server("demo-cp-9", nil, image(version))
			m.lab.Boot(waiting)
			await(t, "maintenance mode", func(ctx context.Context) (bool, string, error) {
				f, err := machineAPI.Facts(ctx, m.bundle, waiting.Loopback.String())
				return f.Stage == talos.MaintenanceStage && f.FreeBytes == -1, f.Stage, err
			})
			signed := m.lab.Server("demo-cp-8", m.config(0).Reveal(), image(version), func(s *guest.Server) { s.Image.SecureBoot = true })
			m.lab.Boot(signed)
			await(t, "secure boot", func(ctx context.Context) (bool, string, error) {
				f, err := machineAPI.Facts(ctx, m.bundle, signed.Loopback.String())
				// The name in the config counts, not that of the server.
				return f.SecureBoot && !got.SecureBoot && f.Hostname == m.name(0), f.Stage + " " + f.Hostname, err
			})
		})
	}
}

// TestInstallAndReboot goes through an upgrade of one node step by step, on every
// version whose upgrades are streamed.
func TestInstallAndReboot(t *testing.T) {
	for _, version := range []string{"v1.13.5", "v1.14.0"} {
		t.Run(version, func(t *testing.T) {
			m := newMachines(t, version, 1)
			before := m.facts(0)
			image := installer(newSchematic, "v1.14.1")
			var lines []string
			note := func(line string) { lines = append(lines, line) }
			install := func(image string) func(*talos.Node) error {
				return func(n *talos.Node) error { _, err := n.Install(t.Context(), image, "", note); return err }
			}
			pull := func(image string) func(*talos.Node) error {
				return func(n *talos.Node) error { return n.Pull(t.Context(), image, live.SystemImage, note) }
			}

			m.refused(0, "pull of no image", fault.Invalid, "", pull("factory.talos.dev/nothing"))
			m.refused(0, "pull into no space", fault.Internal, "no image space", func(n *talos.Node) error {
				return n.Pull(t.Context(), image, "attic", nil)
			})
			m.refused(0, "install before pull", fault.NotFound, "pull it first", install(image))
			m.must(0, "pull", pull(image))
			m.must(0, "pull again", pull(image))
			m.must(0, "pull for Kubernetes", func(n *talos.Node) error {
				return n.Pull(t.Context(), "registry.k8s.io/kube-apiserver:v1.36.3", live.KubernetesImage, nil)
			})
			tooNew := installer(newSchematic, "v1.18.0")
			m.must(0, "pull", pull(tooNew))
			m.refused(0, "install of a version too far", fault.Unsafe, "pre-flight checks failed", install(tooNew))
			noInstaller := "registry.k8s.io/pause:3.10"
			m.must(0, "pull", pull(noInstaller))
			m.refused(0, "install of something else", fault.Ambiguous, "failed to create task", install(noInstaller))
			m.refused(0, "rollback before any upgrade", fault.Unsafe, "", func(n *talos.Node) error { return n.Rollback(t.Context()) })
			if now := m.facts(0); now.BootID != before.BootID || now.Version != version {
				t.Errorf("something happened: %+v", now)
			}

			lines = nil
			m.must(0, "install", install(image))
			if !slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, "v1.14.1") }) {
				t.Errorf("progress: %q", lines)
			}
			m.must(0, "install again", install(image))
			m.must(0, "reboot", func(n *talos.Node) error { return n.Reboot(t.Context(), live.RebootDefault) })
			after := m.awaitReady(0, func(f live.NodeFacts) bool { return f.BootID != before.BootID })
			if after.Version != "v1.14.1" || after.Schematic != newSchematic {
				t.Errorf("after the reboot: %s %s", after.Version, after.Schematic)
			}
			if after.ConfigSHA256 != before.ConfigSHA256 {
				t.Error("the config changed its digest in a reboot")
			}

			// The new slot does not come up, and the boot loader falls back.
			other := installer(oldSchematic, "v1.14.1")
			m.must(0, "pull", pull(other))
			m.must(0, "install", install(other))
			m.nodes[0].Inject(talosnode.Faults{BootOldSlot: true})
			m.must(0, "reboot", func(n *talos.Node) error { return n.Reboot(t.Context(), live.RebootPowerCycle) })
			fell := m.awaitReady(0, func(f live.NodeFacts) bool { return f.BootID != after.BootID })
			if fell.Schematic != newSchematic {
				t.Errorf("the silent fall-back shows schematic %s", fell.Schematic)
			}

			m.must(0, "install", install(other))
			m.must(0, "reboot", func(n *talos.Node) error { return n.Reboot(t.Context(), live.RebootDefault) })
			third := m.awaitReady(0, func(f live.NodeFacts) bool { return f.Schematic == oldSchematic })
			m.must(0, "rollback", func(n *talos.Node) error { return n.Rollback(t.Context()) })
			back := m.awaitReady(0, func(f live.NodeFacts) bool { return f.BootID != third.BootID })
			if back.Version != "v1.14.1" || back.Schematic != newSchematic {
				t.Errorf("rolled back to %s %s", back.Version, back.Schematic)
			}
			m.refused(0, "reboot in no way", fault.Internal, "", func(n *talos.Node) error { return n.Reboot(t.Context(), "sideways") })
		})
	}
}

// TestUpgradeBefore113 is the old way: the node does everything behind one answer.
func TestUpgradeBefore113(t *testing.T) {
	m := newMachines(t, "v1.12.8", 2)
	image := installer(newSchematic, "v1.13.5")
	upgrade := func(image string) func(*talos.Node) error {
		return func(n *talos.Node) error { return n.UpgradeWhole(t.Context(), image) }
	}
	before := m.facts(0)
	m.must(0, "old pull", func(n *talos.Node) error { return n.Pull(t.Context(), image, live.SystemImage, nil) })
	m.refused(0, "install the new way", fault.Invalid, "", func(n *talos.Node) error { _, err := n.Install(t.Context(), image, "", nil); return err })
	m.refused(0, "two members", fault.Unsafe, "2 members", upgrade(image))
	m.boot("v1.12.8")
	m.awaitVoters(0, 3)
	// Old Talos gives this no code: surely not begun, whatever the reason.
	m.refused(0, "no installer", fault.Unavailable, "validating installer image", upgrade("registry.k8s.io/pause:3.10"))
	m.must(0, "upgrade", upgrade(image))
	after := m.awaitReady(0, func(f live.NodeFacts) bool { return f.BootID != before.BootID })
	if after.Version != "v1.13.5" || after.Schematic != newSchematic {
		t.Errorf("after the upgrade: %s %s", after.Version, after.Schematic)
	}
	m.awaitVoters(1, 3)
}

// TestApply changes configs with and without a reboot.
func TestApply(t *testing.T) {
	patched := func(body string) func(*machineconfig.RenderRequest) {
		return func(r *machineconfig.RenderRequest) {
			r.Patches = []cluster.Patch{{Field: "spec.talos.patches[0]", Body: []byte(body)}}
		}
	}
	atOnce := patched("machine:\n  sysctls:\n    vm.max_map_count: \"262144\"\n")
	// Talos 1.13 takes this with a reboot only, and shows the change when it
	// refuses.
	deep := patched("machine:\n  env:\n    TOKEN: s3cr3t\n")
	for _, version := range []string{"v1.12.8", "v1.13.5", "v1.14.1"} {
		t.Run(version, func(t *testing.T) {
			m := newMachines(t, version, 1)
			apply := func(config secrets.Value, staged bool) func(*talos.Node) error {
				return func(n *talos.Node) error { return n.Apply(t.Context(), config, staged) }
			}
			digest := func(config secrets.Value) string {
				d, err := machineconfig.Digest(config)
				if err != nil {
					t.Fatal(err)
				}
				return d
			}
			m.must(0, "apply the same", apply(m.config(0), false))
			m.must(0, "apply", apply(m.config(0, atOnce), false))
			if got := m.facts(0).ConfigSHA256; got != digest(m.config(0, atOnce)) {
				t.Error("the applied config is not the running one")
			}
			compressed := func(r *machineconfig.RenderRequest) { atOnce(r); r.Gzip = true }
			m.must(0, "apply compressed", apply(m.config(0, compressed), false))

			try := func(back time.Duration) func(*talos.Node) error {
				return func(n *talos.Node) error { return n.Try(t.Context(), m.config(0), back) }
			}
			runs := func(want secrets.Value) {
				m.awaitReady(0, func(f live.NodeFacts) bool { return f.ConfigSHA256 == digest(want) })
			}
			m.must(0, "try", try(1000*time.Hour))
			runs(m.config(0))
			m.must(0, "back by hand", apply(m.config(0, atOnce), false))
			m.must(0, "try for a moment", try(time.Millisecond))
			runs(m.config(0, atOnce)) // it has gone back

			m.nodes[0].Inject(talosnode.Faults{LoseApplyResponse: true})
			m.refused(0, "answer lost", fault.Unavailable, "", apply(m.config(0), false))
			if got := m.awaitReady(0, func(live.NodeFacts) bool { return true }).ConfigSHA256; got != digest(m.config(0)) {
				t.Error("the config whose answer was lost does not run")
			}

			before := m.facts(0)
			if version == "v1.14.1" {
				m.must(0, "deep change", apply(m.config(0, deep), false))
				m.must(0, "and back", apply(m.config(0), false))
			} else {
				m.refused(0, "deep change", fault.Invalid, "needs a reboot", apply(m.config(0, deep), false))
				err := m.on(0, apply(m.config(0, deep), false))
				if f, ok := errors.AsType[*fault.Error](err); !ok || f.Code != talos.NeedsReboot || strings.Contains(err.Error(), "s3cr3t") {
					t.Errorf("deep change: %v", err)
				}
			}
			m.must(0, "stage", apply(m.config(0, deep), true))
			if now := m.facts(0); now.ConfigSHA256 != before.ConfigSHA256 || now.BootID != before.BootID {
				t.Error("a staged config is in effect before the reboot")
			}
			if m.facts(0).NextConfigSHA256 != digest(m.config(0, deep)) {
				t.Error("the staged config is not reported")
			}
			m.must(0, "take it back", apply(m.config(0), false))
			if m.facts(0).NextConfigSHA256 != "" {
				t.Error("the running config has not replaced the staged one")
			}
			m.must(0, "stage again", apply(m.config(0, deep), true))
			m.must(0, "reboot", func(n *talos.Node) error { return n.Reboot(t.Context(), live.RebootDefault) })
			after := m.awaitReady(0, func(f live.NodeFacts) bool { return f.BootID != before.BootID })
			if after.ConfigSHA256 != digest(m.config(0, deep)) {
				t.Error("the staged config is not in effect after the reboot")
			}

			m.refused(0, "another type", fault.Invalid, "", apply(render(t, m.bundle, m.rendered, "demo-w-1", func(r *machineconfig.RenderRequest) {
				r.Role, r.Group = cluster.RoleWorker, "w"
				r.Spec.NodeGroups = []cluster.NodeGroup{{Name: "w"}}
			}), false))
			m.refused(0, "no config", fault.Invalid, "", apply(secrets.NewValue([]byte("machine:\n  tokken: s3cr3t\n")), false))
			m.refused(0, "nothing", fault.Internal, "", apply(secrets.Value{}, false))
		})
	}
}
