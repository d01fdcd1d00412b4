package world

import (
	"context"
	"strings"

	"github.com/ichor-project/ichor/internal/cloud"
)

// restartTime is for how long the cloud shows a machine as changing after a request to restart it.
const restartTime = startTime

// SwitchOff stops a machine, as a person does in the cloud's panel.
func (w *World) SwitchOff(name string) {
	w.strike(name, func(m *machine) {
		w.halt(m)
		m.State = cloud.MachineStopped
	})
}

// HangAtBoot makes the next machines whose names contain a text hang in their first boots, each in as many as its number says.
// The cloud shows them as running, and only a restart through the cloud begins the next boot.
func (w *World) HangAtBoot(name string, boots ...int) {
	w.change(func() { w.hangs = hangs{name, boots} })
}

// hangs is the request of HangAtBoot.
type hangs struct {
	name  string
	boots []int
}

// take returns in how many boots a new machine hangs.
func (h *hangs) take(name string) (n int) {
	if len(h.boots) > 0 && strings.Contains(name, h.name) {
		n, h.boots = h.boots[0], h.boots[1:]
	}
	return n
}

// powerOn makes a machine run, and boots it unless it hangs.
func (w *World) powerOn(m *machine) {
	m.State = cloud.MachineRunning
	if m.hangs > 0 {
		m.hangs--
	} else if m.first != noConfig {
		w.restart(m)
	}
}

// RestartMachine implements cloud.Restarter.
func (a account) RestartMachine(ctx context.Context, ref cloud.MachineRef) error {
	if _, err := a.get(ctx, ref); err != nil {
		return err
	}
	return a.write(ctx, func() error {
		if m := a.w.byCloudID(ref.Cloud); m != nil && m.running() {
			a.w.stops(ctx, Restarted, m)
			a.w.halt(m)
			m.State = cloud.MachineCreating
			a.w.later(m, a.w.scaled(restartTime), func() { a.w.powerOn(m) })
		}
		return nil
	})
}

// StartMachine implements cloud.Starter.
func (a account) StartMachine(ctx context.Context, ref cloud.MachineRef) error {
	found, err := a.GetMachine(ctx, ref)
	if err != nil || found.State != cloud.MachineStopped {
		return err
	}
	accepted := false
	err = a.write(ctx, func() error {
		accepted = true
		return nil
	})
	if accepted {
		a.w.SwitchOn(found.Name)
	}
	return err
}
