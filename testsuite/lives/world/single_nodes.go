package world

// BreakKubelet keeps the node of a machine from being ready, also after a reboot. Its machine API still answers.
func (w *World) BreakKubelet(name string) {
	w.strike(name, func(m *machine) { m.brokenKubelet = true })
}
