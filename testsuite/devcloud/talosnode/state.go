package talosnode

// State returns "off", "booting" while the machine API does not answer, "maintenance" or "configured".
func (n *Node) State() string {
	s := n.session.Load()
	if s == nil {
		return "off"
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case s.apid.running == nil:
		return "booting"
	case s.config == nil:
		return "maintenance"
	}

	return "configured"
}
