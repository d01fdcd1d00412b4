package talosnode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/apid"
)

// bootProcess brings the machine from power-on to a running config.
type bootProcess struct {
	s       *session
	pending *nodeConfig // accepted in maintenance, the next config; guarded by the session's mu
	// installing says that the machine has a config, and its services wait for the installation.
	installing atomic.Bool
}

// run brings the machine to the point where its machine API exists: running,
// or in maintenance. False means that it never will.
func (b *bootProcess) run() bool {
	if !b.firmware() {
		return false
	}

	if !b.chooseSlot() {
		return false
	}

	b.s.logf("[talos] booting Talos %s (schematic %s), boot id %s", b.s.slot.version, b.s.slot.schematic, b.s.bootID)
	b.s.status.setStage(machine.MachineStatusEvent_BOOTING)

	if err := b.startMachined(); err != nil {
		b.s.logf("[talos] machined: %v", err)

		return false
	}

	if !b.s.sleep(bootDelay + b.s.node.Faults().BootDelay) {
		return false
	}

	config, err := b.acquireConfig()
	if err != nil {
		b.s.logf("[talos] %v", err) // it retries for ever; only the console shows it
		b.s.emitConfigError(err)

		return false
	}

	b.s.mu.Lock()
	b.s.config = config
	b.s.mu.Unlock()

	if config == nil {
		b.s.logf("[talos] this machine is reachable in maintenance mode at %v:%d", b.s.addresses(), PortAPID)
		b.s.status.setStage(machine.MachineStatusEvent_MAINTENANCE)
	} else {
		b.started(config)
	}

	return b.s.ctx.Err() == nil
}

// firmware is what happens before any Talos code.
func (b *bootProcess) firmware() bool {
	image := b.s.node.server.Image
	faults := b.s.node.Faults()

	switch {
	case faults.NeverBoots, b.s.node.takeFault(func(f *Faults) *bool { return &f.HangsAtFirstBoot }):
		return false
	case image.TalosVersion == "":
		b.s.logf("[firmware] booting image %s: not Talos Linux, no machine API on this machine", image.UUID)

		return false
	case !b.s.node.iso && !b.s.node.mode().installed:
		b.s.logf("[firmware] no bootable device: the disk has no Talos")

		return false
	case image.Firmware == "bios":
		b.s.logf("[firmware] SeaBIOS: no bootable device: the machine has firmware type bios, Talos needs uefi")

		return false
	case image.Platform != "" && image.Platform != b.s.node.platform():
		b.s.logf("[firmware] image is built for platform %q: it finds no metadata service here", image.Platform)
	}

	return true
}

// chooseSlot picks the boot entry, with Talos' fallback to the other one after
// an upgrade that was never ready.
func (b *bootProcess) chooseSlot() bool {
	old := b.s.node.takeFault(func(f *Faults) *bool { return &f.BootOldSlot })

	b.s.node.write(func(d *disk) {
		if image := b.s.node.server.Image; d.drives.system() == nil { // the ISO, and a config was only in memory
			d.bootLoader = bootLoader{grub: d.grub, slots: [2]slot{{version: image.TalosVersion, schematic: image.Schematic}}}
			d.config, d.staged = nil, nil
		}

		if old && d.revert() == nil {
			b.s.logf("[boot] entry failed, falling back to the previous one")
		}

		b.s.slot = d.slots[d.active]
	})

	version, err := parseVersion(b.s.slot.version)
	if err != nil {
		b.s.logf("[boot] %v", err)

		return false
	}

	b.s.version = version

	return true
}

// startMachined starts the machine service behind apid.
func (b *bootProcess) startMachined() error {
	cosi, err := newResourceState(b.s.ctx)
	if err != nil {
		return err
	}

	b.s.cosi = cosi
	b.s.pipe = bufconn.Listen(256 << 10)
	b.s.machined = grpc.NewServer(append(apid.Authorize(),
		grpc.MaxRecvMsgSize(constants.GRPCMaxMessageSize),
		grpc.MaxSendMsgSize(constants.GRPCMaxMessageSize))...)
	b.s.register(b.s.machined)

	b.s.background(func() {
		if err := b.s.machined.Serve(b.s.pipe); err != nil && b.s.ctx.Err() == nil {
			b.s.logf("[talos] machined: %v", err)
		}
	})

	b.s.local, err = grpc.NewClient("passthrough:///machined",
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return b.s.pipe.DialContext(ctx) }),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}

	b.s.resources.publishBoot()

	return nil
}

func (s *session) stopServers() {
	s.apid.stop()

	if s.machined != nil {
		s.machined.Stop()
	}

	if s.local != nil {
		closeQuietly(s.local)
	}

	if s.pipe != nil {
		closeQuietly(s.pipe)
	}
}

// acquireConfig finds the machine config in the order Talos does: the STATE partition, then
// the platform. nil means maintenance: there is none, or one that is not complete. After a
// refused one the machine does not continue.
func (b *bootProcess) acquireConfig() (*nodeConfig, error) {
	d := b.s.node.read()

	raw, source := d.config, "state"
	if d.staged != nil {
		raw, source = d.staged, "state (staged)"
	}

	if raw == nil {
		if delay := b.s.node.Faults().UserDataDelay; delay > 0 {
			b.s.logf("[talos] waiting for the metadata service")

			if !b.s.sleep(delay) {
				return nil, nil
			}
		}

		data, err := decodeUserData(b.s.node.server.UserData, b.s.node.server.Image.UserDataHandling)
		if errors.Is(err, errNoUserData) {
			b.s.logf("[talos] platform openstack: %v; going to maintenance", err)

			return nil, nil
		}

		if err != nil {
			return nil, err
		}

		raw, source = data, "platform openstack"
	}

	config, err := parseConfig(b.s.ctx, raw, b.s)
	if errors.Is(err, errIncomplete) {
		b.s.logf("[talos] machine configuration from %s: %v; going to maintenance", source, err)

		return nil, nil
	}

	if err != nil {
		return nil, fmt.Errorf("machine configuration from %s refused: %w", source, err)
	}

	b.s.logf("[talos] machine configuration loaded from %s, machine type %s", source, config.machineType)
	b.s.node.write(func(d *disk) { d.config, d.staged = raw, nil })

	return config, nil
}

// configure turns a maintenance machine into a running one.
func (b *bootProcess) configure() {
	b.s.mu.Lock()
	next := b.pending
	b.pending = nil
	b.s.mu.Unlock()

	if next == nil {
		return
	}

	if !b.s.sleep(configureDelay) {
		return
	}

	b.s.apid.awaitReplies()
	b.s.apid.stop()

	b.s.mu.Lock()
	b.s.config = next
	b.s.mu.Unlock()
	b.started(next)
}

// started begins with the config; the machine is running when its services are up.
func (b *bootProcess) started(config *nodeConfig) {
	for _, w := range config.warnings {
		b.s.logf("[talos] config: %s", w)
	}

	b.s.status.setStage(machine.MachineStatusEvent_BOOTING)
	b.s.node.write(func(d *disk) { d.writeFiles(config) })
	b.s.resources.publishConfig(config)
	b.s.logf("[talos] booting as %s, host name %s", config.machineType, b.s.hostname())

	// Talos that is installed ignores the disk and the installer of a config.
	if !b.s.node.mode().installed {
		if config.provider.UnattendedInstallConfig() == nil {
			b.s.status.setStage(machine.MachineStatusEvent_INSTALLING)
		} else {
			b.publishInstall(runtime.UnattendedInstallPhaseInstalling)
		}

		b.installing.Store(true)
		b.s.background(b.install)
	}
}

// reconcileTime lets the clock come into sync some time after boot.
func (s *session) reconcileTime() {
	config := s.current()
	if config == nil {
		return
	}

	faulty := s.node.Faults().NTPNeverSyncs && !config.timeSyncDisabled

	s.mu.Lock()
	before := s.timeSync
	s.timeSync = !faulty && (before || config.timeSyncDisabled || s.elapsed(s.booted, timeSyncDelay))
	now := s.timeSync
	s.mu.Unlock()

	if now != before {
		s.logf("[talos] time in sync: %v", now)
	} else if faulty {
		s.node.console.onChange("time", "no answer from time.cloudflare.com")
	}
}

func (s *session) timeSynced() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.timeSync
}
