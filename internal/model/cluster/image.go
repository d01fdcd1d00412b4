package cluster

import (
	"slices"
	"strings"
)

// SameImage reports whether two settings name the same image of Talos.
func (t Talos) SameImage(o Talos) bool {
	return t.Version == o.Version && t.Schematic == o.Schematic && slices.Equal(t.Extensions, o.Extensions) && slices.Equal(t.KernelArgs, o.KernelArgs)
}

// WithImageOf returns t with the schematic, extensions and kernel arguments of another.
func (t Talos) WithImageOf(o Talos) Talos {
	t.Schematic, t.Extensions, t.KernelArgs = o.Schematic, slices.Clone(o.Extensions), slices.Clone(o.KernelArgs)
	return t
}

// Contents lists the extensions and kernel arguments, or the schematic that stands for them.
func (t Talos) Contents() []string {
	return slices.Concat(strings.Fields(t.Schematic), t.Extensions, t.KernelArgs)
}

// Talos returns what the group itself says about its image.
func (g NodeGroup) Talos() Talos {
	return Talos{Schematic: g.Schematic, Extensions: g.Extensions, KernelArgs: g.KernelArgs}
}

// WithTalos returns the group with the schematic, extensions and kernel arguments of t.
func (g NodeGroup) WithTalos(t Talos) NodeGroup {
	g.Schematic, g.Extensions, g.KernelArgs = t.Schematic, t.Extensions, t.KernelArgs
	return g
}

// Inherits reports whether a field of spec.talos, "schematic", "extensions" or "kernelArgs", reaches the group's image.
func (g NodeGroup) Inherits(field string) bool {
	if field == "kernelArgs" {
		return g.Schematic == "" && len(g.KernelArgs) == 0
	}
	return g.Schematic == "" && len(g.Extensions) == 0
}

// IsImageField reports whether a field of spec.talos, or of a group, says what an image contains.
func IsImageField(field string) bool {
	return field == "schematic" || field == "extensions" || field == "kernelArgs"
}

// TalosOf returns the Talos settings of a group: those of the cluster, with the group's own schematic, extensions or kernel arguments.
func (s Spec) TalosOf(group string) Talos {
	t := s.Talos
	for _, g := range s.NodeGroups {
		if g.Name == group && !g.Inherits("extensions") {
			t.Schematic, t.Extensions = g.Schematic, slices.Clone(g.Extensions)
		}
		if g.Name == group && !g.Inherits("kernelArgs") {
			t.KernelArgs = slices.Clone(g.KernelArgs)
		}
	}
	return t
}

// HasOwnImage reports whether a group boots an image of the cloud whose contents are not known.
func (s Spec) HasOwnImage(group string) bool {
	return slices.ContainsFunc(s.NodeGroups, func(g NodeGroup) bool { return g.Name == group && g.Image != "" })
}
