package world

// BreakKubelet keeps the node of a machine from being ready, also after a reboot. Its machine API still answers.
func (w *World) BreakKubelet(name string) {
	w.strike(name, func(m *machine) { m.brokenKubelet = true })
}

// MendKubelet takes BreakKubelet back.
func (w *World) MendKubelet(name string) {
	w.changeNamed([]string{name}, func(m *machine) { m.brokenKubelet = false })
}

// Unroute takes the route to one address of a machine API from the worker, and not from commands. An empty one gives it back.
func (w *World) Unroute(address string) { w.change(func() { w.unrouted = address }) }

// RunPod starts a pod of the workload on a node that gets none by itself, such as a control plane.
func (w *World) RunPod(name string) {
	w.change(func() {
		for _, m := range w.existing() {
			if n := w.nodeObject(m); n != nil && m.Name == name {
				n.pod = true
			}
		}
	})
}
