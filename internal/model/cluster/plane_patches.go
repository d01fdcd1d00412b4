package cluster

// PlanePatches are the config patches of a spec that reach its control planes.
type PlanePatches struct {
	// Talos are those for all nodes.
	Talos        []Source `json:"talos,omitempty"`
	ControlPlane []Source `json:"controlPlane,omitempty"`
}

// WithPlanePatches returns the spec with other such patches.
func (s Spec) WithPlanePatches(p PlanePatches) Spec {
	s.Talos.Patches, s.ControlPlane.Patches = p.Talos, p.ControlPlane
	return s
}
