package talosnode

import (
	"errors"
	"fmt"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/config/types/block/blockhelpers"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// runtimeMode is what the validation of a config knows about the machine.
type runtimeMode struct{ metal, installed bool }

func (m runtimeMode) String() string {
	if m.metal {
		return platformMetal
	}

	return "cloud"
}

func (m runtimeMode) RequiresInstall() bool { return m.metal && !m.installed }
func (runtimeMode) InContainer() bool       { return false }

func (n *Node) mode() runtimeMode {
	return runtimeMode{metal: n.platform() == platformMetal, installed: n.read().drives.system() != nil}
}

// install puts Talos on a machine that has booted from the ISO and has got its config. A failure of machine.install reboots the machine, which
// loses the config. The document of Talos 1.14 is tried again and again, and leaves the stage at booting.
//
// Source: the sequence Install and UnattendedInstallController of Talos.
func (b *bootProcess) install() {
	reboot := sequence{end: endReboot, name: "install", stage: machine.MachineStatusEvent_REBOOTING}

	for b.s.ctx.Err() == nil {
		config := b.s.current()
		doc := config.provider.UnattendedInstallConfig()

		err := b.installOnce(config)
		if err != nil {
			b.s.node.console.onChange("install", "failed: %v", err)
		}

		switch {
		case doc != nil && err != nil:
			b.s.sleep(time.Minute)

			continue
		case doc == nil, doc.RebootAfterInstall() == nil && doc.InstallerImage() != "", doc.RebootAfterInstall() != nil && *doc.RebootAfterInstall():
			b.s.sequencer.request(reboot)
		default:
			b.s.resources.publishConfig(config)
			b.publishInstall(runtime.UnattendedInstallPhaseInstalled)
			b.installing.Store(false)
		}

		return
	}
}

func (b *bootProcess) publishInstall(phase runtime.UnattendedInstallPhase) {
	publish(b.s, runtime.NewUnattendedInstallStatus(), func(r *runtime.UnattendedInstallStatus) { r.TypedSpec().Phase = phase })
}

// installOnce overwrites the first disk that the config selects, whatever is on it.
func (b *bootProcess) installOnce(c *nodeConfig) error {
	path, image, err := b.installTarget(c)
	if err != nil {
		return err
	}

	next := b.s.slot

	if image != "" {
		if next, _, err = installer(image); err != nil {
			return err
		}

		if err := b.s.images.pull(b.s.ctx, image); err != nil {
			return err
		}
	}

	b.s.node.console.onChange("install", "installing Talos %s to disk %s", next.version, path)

	for first := true; first || b.s.node.Faults().InstallHangs; first = false {
		if !b.s.sleep(installDelay) {
			return b.s.ctx.Err()
		}
	}

	if code := b.s.node.Faults().InstallExitCode; code != 0 {
		return fmt.Errorf("installer ended with exit code %d", code)
	}

	b.s.node.write(func(d *disk) {
		target := d.drives.named(path)
		if target == nil || target.ReadOnly || target.CDROM {
			err = fmt.Errorf("cannot write to %q", path)

			return
		}

		*target = target.WithTalos()
		d.bootLoader, d.images = bootLoader{grub: d.grub, slots: [2]slot{next}, chosen: true}, nil
	})

	return err
}

// installTarget returns the disk and the installer that a config names, in either form.
func (b *bootProcess) installTarget(c *nodeConfig) (path, image string, err error) {
	var selector *cel.Expression

	if doc := c.provider.UnattendedInstallConfig(); doc != nil {
		selector, image = new(doc.VolumeSelector()), doc.InstallerImage()
	} else {
		install := c.provider.Machine().Install()
		path, image = install.Disk(), install.Image()

		if selector, err = install.DiskMatchExpression(); err != nil || selector == nil {
			return path, image, err
		}
	}

	disks, err := blockhelpers.MatchDisks(b.s.ctx, b.s.cosi, selector)
	if err != nil {
		return "", "", err
	}

	if len(disks) == 0 {
		return "", "", errors.New("no disk matched the selector")
	}

	return disks[0].TypedSpec().DevPath, image, nil
}
