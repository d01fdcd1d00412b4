package world

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/cloud"
)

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

// AddStray is AddOrphan for a machine that runs and joins, as one that its group has made after the last copy of Temporal's database.
func (w *World) AddStray(like string) (name string) {
	name = w.AddOrphan(like)
	w.change(func() {
		of, m := firstOf(w.existing(), func(m *machine) bool { return m.Name == like }), w.machines[len(w.machines)-1]
		n := w.next()
		m.Public, m.Private, m.ProviderID = publicAddress(n), fmt.Sprintf("10.0.%d.%d", n/254, 1+n%254), of.ProviderID+"-stray"
		m.system, m.built, m.pulled = of.system, of.built, map[string]bool{}
	})
	w.SwitchOn(name)
	return name
}
