package world

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Times of an upgrade.
const (
	pullTime    = 8 * time.Second
	installTime = 12 * time.Second
)

func (a machineAPI) Pull(ctx context.Context, bundle secrets.Value, address, image string, _ live.ImageSpace, _ func(string)) error {
	has, err := readNode(ctx, a, bundle, address, func(m *machine) bool { return m.pulled[image] })
	if has || err != nil {
		return err
	}
	if err := sleep(ctx, pullTime); err != nil {
		return fault.Wrap(fault.Unavailable, "pull "+image, err)
	}
	return a.read(ctx, bundle, address, func(m *machine) error {
		m.pulled[image] = true
		return nil
	})
}

// Install continues when its caller is gone.
func (a machineAPI) Install(
	ctx context.Context, bundle secrets.Value, address, image, bootID string, _ func(string),
) (out live.Installation, err error) {
	const op = "install"
	to, done := systemOf(image), false
	err = a.write(ctx, bundle, address, func(m *machine) error {
		switch {
		case m.upgradesWhole():
			return fault.New(fault.Invalid, op, "Talos %s has no such call", m.system.version)
		case m.installing:
			return fault.New(fault.Conflict, op, "an installer runs")
		case m.switches && m.other.version != m.system.version:
			out = live.Installation{Earlier: true, Version: m.other.version}
		case m.switches || bootID != "" && bootID != m.bootID():
			out.Earlier = true
		case !m.pulled[image]:
			return fault.New(fault.NotFound, op, "the node does not have %s", image)
		default:
			a.w.note(callerOf(ctx), Installed, m)
			a.w.notDown(m, "Talos", m.system.version, to.version)
			m.installing = true
			a.w.later(m, installTime, func() { m.other, m.switches, m.installing, done = to, true, false, true })
		}
		return nil
	})
	if err != nil || out.Earlier {
		return out, err
	}
	_ = sleep(ctx, installTime) // an installer that has not ended by then has no exit code
	a.w.mu.Lock()
	defer a.w.mu.Unlock()
	if !done {
		return out, fault.New(fault.Ambiguous, op, "the installer's stream ended without an exit code")
	}
	return out, nil
}

// upgradesWhole reports whether one call installs and reboots, as before Talos 1.13.
func (m *machine) upgradesWhole() bool { return plan.Newer("v1.13.0", m.system.version) }

// UpgradeWhole neither checks etcd nor drains the node, although Talos does, so that the promises depend on Ichor alone.
func (a machineAPI) UpgradeWhole(ctx context.Context, bundle secrets.Value, address, image string) error {
	return a.write(ctx, bundle, address, func(m *machine) error {
		if !m.upgradesWhole() {
			return fault.New(fault.Invalid, "upgrade", "this call is simulated only for Talos before 1.13")
		}
		to := systemOf(image)
		a.w.note(callerOf(ctx), Installed, m)
		a.w.notDown(m, "Talos", m.system.version, to.version)
		a.w.stops(ctx, Rebooted, m)
		m.other, m.switches = to, true
		a.w.restart(m)
		return nil
	})
}

func (a machineAPI) Reboot(ctx context.Context, bundle secrets.Value, address string, _ live.RebootMode) error {
	return a.write(ctx, bundle, address, func(m *machine) error {
		a.w.stops(ctx, Rebooted, m)
		a.w.restart(m)
		return nil
	})
}

// Rollback swaps the default of the boot loader, which is the running system again after an installation that was not booted.
func (a machineAPI) Rollback(ctx context.Context, bundle secrets.Value, address string) error {
	return a.write(ctx, bundle, address, func(m *machine) error {
		if m.other == (system{}) {
			return fault.New(fault.Unsafe, "roll back", "the other slot is empty")
		}
		a.w.stops(ctx, RolledBack, m)
		m.switches = !m.switches
		a.w.restart(m)
		return nil
	})
}

// readsConfig reports whether the system of a node knows all of its saved config. Only an older one than before may not.
func (m *machine) readsConfig() bool {
	if !plan.Newer(m.other.version, m.system.version) {
		return true
	}
	unknown, err := machineconfig.UnknownTo(secrets.NewValue([]byte(m.saved.text)), m.system.version)
	return err == nil && len(unknown) == 0
}

func (a machineAPI) Shutdown(ctx context.Context, bundle secrets.Value, address string) error {
	return a.write(ctx, bundle, address, func(m *machine) error {
		a.w.stops(ctx, ShutDown, m)
		a.w.halt(m)
		m.State = cloud.MachineStopped
		return nil
	})
}
