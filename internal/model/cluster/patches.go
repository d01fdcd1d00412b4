package cluster

import "slices"

// PlanePatches are the config patches of a spec that reach its control planes.
type PlanePatches struct {
	// Talos are those for all nodes.
	Talos        []Source `json:"talos,omitempty"`
	ControlPlane []Source `json:"controlPlane,omitempty"`
	// References are those of the spec that has them.
	References []string `json:"references,omitempty"`
}

// WithPlanePatches returns the spec with other such patches.
func (s Spec) WithPlanePatches(p PlanePatches) Spec {
	s.Talos.Patches, s.ControlPlane.Patches = p.Talos, p.ControlPlane
	s.Talos.References = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Talos.References, p.References))))
	return s
}

// Patch is a strategic merge patch of a machine config and the spec field that it came from.
type Patch struct {
	Field string // for error messages, for example "spec.talos.patches[0]"
	Body  []byte // may hold secrets
}
