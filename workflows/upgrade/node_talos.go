package upgrade

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// installBoots limits the boots of one node's upgrade: one to get rid of an earlier installation, one that
// comes unasked during the drain, and the one into the new system.
const installBoots = 3

// talosUpgrade is the work of installing another version or schematic.
type talosUpgrade struct {
	*nodeUpgrade
	image string
	want  plan.Versions
}

// talos installs another version or schematic, unless an earlier attempt has done that, or the node has got a newer one.
func (n *nodeUpgrade) talos(ctx workflow.Context) error {
	pinned := n.in.Stage.Pinned.ForNode(n.in.Target.Group, n.name())
	t := talosUpgrade{nodeUpgrade: n, image: pinned.InstallerImage, want: activities.VersionsOf(pinned)}
	if t.ahead(n.in.Seen) {
		t.want = plan.Versions{Talos: n.in.Seen.Talos, Schematic: runsSchematic(n.in.Seen)}
	}
	boot := func(ctx workflow.Context) error { return t.waitFor(ctx, true, t.want) }
	if !t.wanted(n.in.Seen) {
		var err error
		if boot, err = t.prepare(ctx); err != nil {
			return err
		}
	}
	// From here on a cancellation does not stop the work on the node.
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	if err := boot(detached); err != nil {
		return err
	}
	return n.steps(detached, []nodeStep{{"all etcd members are healthy again", n.waitEtcdHealthy}, {"health gates", n.healthGates}})
}

func (t talosUpgrade) wanted(n upgradeplan.UpgradeNode) bool {
	return n.Talos == t.want.Talos && runsSchematic(n) == t.want.Schematic
}

// ahead reports whether a node runs a newer Talos than the work would install.
func (t talosUpgrade) ahead(n upgradeplan.UpgradeNode) bool {
	return plan.Newer(n.Talos, t.want.Talos)
}

// prepare does all that can be cancelled, and returns the function that boots the new system.
func (t talosUpgrade) prepare(ctx workflow.Context) (boot func(workflow.Context) error, err error) {
	if err := t.step(ctx, "etcd has quorum without it", t.waitQuorumWithout); err != nil {
		return nil, err
	}
	if err := t.handOver(ctx); err != nil {
		return nil, err
	}
	boot = func(ctx workflow.Context) error { return t.restart(ctx, t.upgradeWhole, t.want) }
	drain := t.drain
	if installsApart(t.in.Seen.Talos) {
		if err := t.step(ctx, "pull the installer", t.pull); err != nil {
			return nil, err
		}
		boot = t.installAndBoot
		if !t.controlPlane() { // a control plane's checks of etcd follow its drain
			drain = t.drainEarly // the installer runs while the evicted pods terminate
		}
	}
	return boot, t.steps(ctx, []nodeStep{
		{"drain", drain},
		// A drain may take hours, so etcd is checked again.
		{"move etcd leadership", t.moveLeadership},
		{"etcd still has quorum without it", t.waitQuorumWithout},
	})
}

// installsApart reports whether a version of Talos pulls, installs and reboots by separate calls. Before 1.13 one call does it all.
func installsApart(talos string) bool {
	v, ok := cluster.ParseVersion(talos)
	return !ok || v.Major > 1 || v.Minor >= 13
}

// installAndBoot installs the new system and boots it. A node can install only once in a boot without losing the
// system to roll back to. If it has an earlier installation, it boots first, and installs only if it does not run
// the new system then. An earlier installation that is known to be of another version is taken back instead of booted.
func (t talosUpgrade) installAndBoot(ctx workflow.Context) error {
	for range installBoots {
		found, err := t.install(ctx, t.in.Seen.BootID)
		if err != nil {
			return err
		}
		if err := t.finishDrain(ctx); err != nil {
			return err
		}
		// An installation takes minutes.
		if err := t.step(ctx, "etcd has quorum for the reboot", t.waitQuorumWithout); err != nil {
			return err
		}
		if err := t.stageExtensionSettings(ctx); err != nil {
			return err
		}
		if !found.Earlier {
			return t.restart(ctx, t.reboot, t.want)
		}
		send := t.reboot
		if found.Version != "" && found.Version != t.want.Talos {
			send = t.bootOtherSlot
		}
		if err := t.restart(ctx, send, plan.Versions{}); err != nil || t.wanted(t.booted) || t.ahead(t.booted) {
			return err
		}
		t.in.Seen.BootID = t.booted.BootID
	}
	return runbook.Fail(fault.Unsafe, "%s runs %s after %d reboots, and each boot seemed to have an installation already; replace the node",
		t.name(), SystemOf(t.booted), installBoots)
}

// stageExtensionSettings lets the new system boot with the config that its extensions need. Without their kernel modules the boot does not end,
// and a kubelet exits if it is told of a credential provider that the image lacks.
func (t talosUpgrade) stageExtensionSettings(ctx workflow.Context) error {
	if !t.in.Seen.ExtensionSettings {
		return nil
	}
	const name = "stage the settings of its extensions"
	return t.step(ctx, name, func(ctx workflow.Context) error {
		_, err := runbook.CallDisruptive(ctx, t.disruption(), t.Waiting(name, t.Timing().Bootstrap), runbook.A.Talos.ApplyMachineConfig,
			talosact.ApplyConfigInput{NodeWorkInput: t.work(), Stage: &t.in.Stage, KeepVersions: true, NextBoot: true})
		return err
	})
}

func (t talosUpgrade) pull(ctx workflow.Context) error {
	return runbook.Do(ctx, &t.Caller, t.Refusable("pull "+t.image, t.Timing().Image), runbook.A.Talos.PullImage,
		talosact.PullImageInput{NodeWorkInput: t.work(), Image: t.image, Space: live.SystemImage})
}

func (t talosUpgrade) install(ctx workflow.Context, bootID string) (found live.Installation, err error) {
	err = t.step(ctx, "install "+t.want.Talos, func(ctx workflow.Context) (err error) {
		t.note = "its installation did not finish cleanly, and may take effect with its next reboot"
		found, err = runbook.Call(ctx, &t.Caller, t.Waiting("install "+t.image, t.Timing().Image), runbook.A.Talos.InstallTalos,
			talosact.InstallInput{NodeWorkInput: t.work(), Image: t.image, BootID: bootID})
		return err
	})
	if err == nil {
		t.note = "installed; it takes effect with its next reboot"
	}
	return found, err
}

func (t talosUpgrade) upgradeWhole(ctx workflow.Context) error {
	t.disturbed = true
	return runbook.DoDisruptive(ctx, t.disruption(), t.Waiting("upgrade "+t.name(), t.Timing().Joined), runbook.A.Talos.UpgradeTalosWhole,
		talosact.WholeUpgradeInput{NodeWorkInput: t.work(), Image: t.image, BootID: t.in.Seen.BootID})
}

// restart ends the node's boot with send, and waits for the next one. Without versions any system will do.
func (t talosUpgrade) restart(ctx workflow.Context, send func(workflow.Context) error, want plan.Versions) error {
	t.note = "the reboot was sent"
	if err := t.step(ctx, "reboot", send); err != nil {
		return err
	}
	return t.waitFor(ctx, false, want)
}

func (t talosUpgrade) waitFor(ctx workflow.Context, already bool, want plan.Versions) error {
	return t.step(ctx, "wait for "+t.want.Talos, func(ctx workflow.Context) error { return t.waitBooted(ctx, already, want) })
}
