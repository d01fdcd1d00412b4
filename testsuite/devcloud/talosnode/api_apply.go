package talosnode

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/configdiff"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	configres "github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/role"

	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/apid"
)

// trial is a config applied in TRY mode, which reverts by itself.
type trial struct {
	timer  *time.Timer
	before *nodeConfig
}

// configChanges applies new machine configs.
type configChanges struct {
	s     *session
	lock  sync.Mutex // held while a config is applied
	trial *trial     // guarded by the session's mu
}

// ApplyConfiguration implements the machine service: in maintenance it makes
// the machine a node, later it changes the node's config by the semantics of
// its version.
func (a *machineAPI) ApplyConfiguration(ctx context.Context, in *machine.ApplyConfigurationRequest) (*machine.ApplyConfigurationResponse, error) {
	s := a.s
	current := s.current()

	// Readers come this far because of maintenance alone.
	if current != nil && !apid.Roles(ctx).Includes(role.Admin) {
		return nil, status.Error(codes.PermissionDenied, "not authorized")
	}

	if !s.changes.lock.TryLock() {
		return nil, status.Error(codes.FailedPrecondition, "another apply configuration is already in progress")
	}
	defer s.changes.lock.Unlock()

	var (
		reply *machine.ApplyConfiguration
		err   error
	)

	if current == nil {
		reply, err = s.changes.applyInMaintenance(ctx, in)
	} else {
		reply, err = s.changes.applyRunning(ctx, in, current)
	}

	if err != nil {
		return nil, err
	}

	if !in.GetDryRun() && s.node.takeFault(func(f *Faults) *bool { return &f.LoseApplyResponse }) {
		return nil, s.changes.breakConnections()
	}

	return &machine.ApplyConfigurationResponse{Messages: []*machine.ApplyConfiguration{reply}}, nil
}

// breakConnections closes the connections, so that the caller does not get its response.
func (c *configChanges) breakConnections() error {
	c.s.mu.Lock()
	running := c.s.apid.running
	c.s.apid.running = nil
	c.s.mu.Unlock()

	if running != nil {
		// Stop does not wait for handlers; the reply of this one is lost.
		running.server.Stop()
		<-running.done
		c.s.trigger()
	}

	return status.Error(codes.Unavailable, "connection lost")
}

func (c *configChanges) applyInMaintenance(ctx context.Context, in *machine.ApplyConfigurationRequest) (*machine.ApplyConfiguration, error) {
	c.s.mu.Lock()
	pending := c.s.boot.pending != nil
	c.s.mu.Unlock()

	// With a complete config, a reader may apply no other.
	if pending {
		return nil, status.Error(codes.PermissionDenied, "not authorized")
	}

	if in.GetMode() == machine.ApplyConfigurationRequest_TRY || in.GetMode() == machine.ApplyConfigurationRequest_STAGED {
		if c.s.version.atLeast(14) || in.GetMode() == machine.ApplyConfigurationRequest_TRY {
			return nil, status.Errorf(codes.Unimplemented, "apply configuration --mode=%s is not supported in maintenance mode", in.GetMode())
		}
	}

	config, err := parseConfig(ctx, in.GetData(), c.s)
	if errors.Is(err, errIncomplete) {
		return &machine.ApplyConfiguration{Mode: in.GetMode(), ModeDetails: "Applied partial configuration; the machine stays in maintenance mode"}, nil
	}

	if err != nil {
		c.s.logf("[talos] apply-config refused: %v", err)
		c.s.emitConfigError(err)

		return nil, status.Error(codes.InvalidArgument, err.Error())
	}

	if in.GetDryRun() {
		return &machine.ApplyConfiguration{
			Mode: in.GetMode(), Warnings: config.warnings,
			ModeDetails: "Dry run summary:\nNode is running in maintenance mode and does not have a config yet.",
		}, nil
	}

	c.s.logf("[talos] machine configuration applied in maintenance")
	c.s.node.write(func(d *disk) { d.config = config.raw })

	c.s.mu.Lock()
	c.s.boot.pending = config
	c.s.mu.Unlock()
	c.s.trigger()

	return &machine.ApplyConfiguration{Mode: in.GetMode(), Warnings: config.warnings, ModeDetails: "Applied configuration without a reboot"}, nil
}

// chooseMode applies the version's rules to the requested mode.
func (c *configChanges) chooseMode(in *machine.ApplyConfigurationRequest, live bool) (machine.ApplyConfigurationRequest_Mode, error) {
	mode := in.GetMode()

	switch mode {
	case machine.ApplyConfigurationRequest_REBOOT:
		if c.s.version.atLeast(14) {
			return mode, status.Error(codes.Unimplemented, "apply configuration with reboot mode is not supported, use auto or no-reboot mode")
		}
	case machine.ApplyConfigurationRequest_AUTO:
		if c.s.version.atLeast(14) || live {
			return machine.ApplyConfigurationRequest_NO_REBOOT, nil
		}

		return machine.ApplyConfigurationRequest_REBOOT, nil
	case machine.ApplyConfigurationRequest_NO_REBOOT, machine.ApplyConfigurationRequest_TRY:
		if !c.s.version.atLeast(14) && !live {
			return mode, status.Error(codes.InvalidArgument, "this config change can't be applied in immediate mode")
		}
	case machine.ApplyConfigurationRequest_STAGED:
	}

	return mode, nil
}

func (c *configChanges) applyRunning(ctx context.Context, in *machine.ApplyConfigurationRequest, current *nodeConfig) (*machine.ApplyConfiguration, error) {
	// Talos does this first, so a config that it refuses or only checks ends a trial, too.
	if in.GetMode() != machine.ApplyConfigurationRequest_TRY {
		c.endTrial()
	}

	next, err := parseConfig(ctx, in.GetData(), c.s)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}

	mode, err := c.chooseMode(in, appliesLive(current, next))
	if err != nil {
		return nil, err
	}

	if next.machineType != current.machineType {
		return nil, status.Error(codes.InvalidArgument, "machine type can't be changed without a reset")
	}

	if in.GetDryRun() {
		diff, err := configdiff.DiffConfigs(current.provider, next.provider)
		if err != nil {
			return nil, status.Error(codes.Internal, err.Error())
		}

		return &machine.ApplyConfiguration{
			Mode: mode, Warnings: next.warnings,
			ModeDetails: fmt.Sprintf("Dry run summary:\n%s (skipped in dry-run).\nConfig diff:\n\n%s", applied(mode), diff),
		}, nil
	}

	if err := c.apply(in, mode, current, next); err != nil {
		return nil, err
	}

	c.s.logf("[talos] machine configuration applied, mode %s", mode)

	return &machine.ApplyConfiguration{Mode: mode, Warnings: next.warnings, ModeDetails: applied(mode)}, nil
}

func (c *configChanges) apply(in *machine.ApplyConfigurationRequest, mode machine.ApplyConfigurationRequest_Mode, current, next *nodeConfig) error {
	c.endTrial()

	if mode != machine.ApplyConfigurationRequest_TRY {
		c.s.resources.replaceConfig(configres.PersistentID, next)
	}

	switch mode {
	case machine.ApplyConfigurationRequest_STAGED:
		c.s.node.write(func(d *disk) { d.staged = next.raw })
	case machine.ApplyConfigurationRequest_TRY:
		timeout := constants.ConfigTryTimeout
		if t := in.GetTryModeTimeout(); t != nil && t.AsDuration() > 0 {
			timeout = t.AsDuration()
		}

		c.use(next)
		c.s.mu.Lock()
		c.trial = &trial{before: current, timer: time.AfterFunc(c.s.scale(timeout), func() { c.revert(next) })}
		c.s.mu.Unlock()
	case machine.ApplyConfigurationRequest_REBOOT:
		c.s.node.write(func(d *disk) { d.staged = next.raw })

		if !c.s.sequencer.start(sequence{end: endReboot, name: "applyConfiguration", stage: machine.MachineStatusEvent_REBOOTING}) {
			return status.Error(codes.FailedPrecondition, "another sequence is in progress")
		}
	default:
		c.s.node.write(func(d *disk) { d.config, d.staged = next.raw, nil })
		c.use(next)
	}

	return nil
}

// use makes a config the active one.
func (c *configChanges) use(next *nodeConfig) {
	c.s.mu.Lock()
	c.s.config = next
	c.s.mu.Unlock()
	c.s.resources.publishConfig(next)
	c.s.trigger()
}

// endTrial confirms or drops a config in trial: any other apply does.
func (c *configChanges) endTrial() {
	c.s.mu.Lock()
	t := c.trial
	c.trial = nil
	c.s.mu.Unlock()

	if t != nil {
		t.timer.Stop()
	}
}

// revert puts the config from before a trial back.
func (c *configChanges) revert(tried *nodeConfig) {
	c.s.mu.Lock()
	t := c.trial
	current := c.trial != nil && c.s.config == tried
	c.trial = nil
	c.s.mu.Unlock()

	if current && c.s.ctx.Err() == nil {
		c.s.logf("[talos] configuration in trial was not confirmed: reverting")
		c.use(t.before)
	}
}

// appliesLive says whether Talos 1.13 takes the change without a reboot: the
// v1alpha1 documents may differ only in what its runtime lists.
//
// Source: CanApplyImmediate of machined, Talos 1.13.
func appliesLive(current, next *nodeConfig) bool {
	a, b := current.provider.RawV1Alpha1(), next.provider.RawV1Alpha1()

	return a != nil && b != nil && reflect.DeepEqual(fixedPart(a), fixedPart(b))
}

// fixedPart is a copy without everything that may change at run time.
func fixedPart(c *v1alpha1.Config) *v1alpha1.Config {
	c = c.DeepCopy()
	c.ConfigDebug, c.ClusterConfig = nil, nil

	if m := c.MachineConfig; m != nil {
		kept := &v1alpha1.MachineConfig{
			MachineType: m.MachineType, MachineToken: m.MachineToken, MachineDisks: m.MachineDisks, MachineFiles: m.MachineFiles,
			MachineEnv: m.MachineEnv, MachineSystemDiskEncryption: m.MachineSystemDiskEncryption, MachineUdev: m.MachineUdev,
			MachineBaseRuntimeSpecOverrides: m.MachineBaseRuntimeSpecOverrides,
		}

		if f := m.MachineFeatures; f != nil {
			kept.MachineFeatures = &v1alpha1.FeaturesConfig{
				RBAC: f.RBAC, StableHostname: f.StableHostname, ApidCheckExtKeyUsage: f.ApidCheckExtKeyUsage, DiskQuotaSupport: f.DiskQuotaSupport,
			}
		}

		c.MachineConfig = kept
	}

	return c
}

func applied(mode machine.ApplyConfigurationRequest_Mode) string {
	switch mode {
	case machine.ApplyConfigurationRequest_REBOOT:
		return "Applied configuration with a reboot"
	case machine.ApplyConfigurationRequest_STAGED:
		return "Staged configuration to be applied after the next reboot"
	case machine.ApplyConfigurationRequest_TRY:
		return "Applied configuration in try mode, it reverts unless it is applied again"
	default:
		return "Applied configuration without a reboot"
	}
}
