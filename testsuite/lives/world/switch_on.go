package world

import "github.com/ichor-project/ichor/internal/cloud"

// SwitchOn starts a stopped machine, as a person does in the cloud's panel.
func (w *World) SwitchOn(name string) {
	w.change(func() {
		for _, m := range w.existing() {
			if m.Name == name && m.State == cloud.MachineStopped {
				m.State = cloud.MachineRunning
				w.restart(m)
			}
		}
	})
}
