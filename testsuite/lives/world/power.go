package world

import "github.com/ichor-project/ichor/internal/cloud"

// SwitchOff stops a machine, as a person does in the cloud's panel.
func (w *World) SwitchOff(name string) {
	w.strike(name, func(m *machine) {
		w.halt(m)
		m.State = cloud.MachineStopped
	})
}
