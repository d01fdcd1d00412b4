package cluster

import (
	"slices"
	"strings"
)

// Values of Spec.CloudControllerManager.
const (
	ControllerBuiltin = "builtin"
	ControllerNone    = "none"
)

// ControllerManifest is the name of the manifest with the built-in cloud controller manager.
const ControllerManifest = "cloud-controller-manager"

// IsBuiltin reports whether a manifest is the built-in cloud controller manager.
func (m Manifest) IsBuiltin() bool { return m.BuiltinFor != "" }

// InApplyOrder returns manifests in the order in which they are applied. The built-in cloud controller manager comes first: until
// it has initialised the nodes, no pod runs that another manifest may wait for, such as a webhook.
func InApplyOrder(list []Manifest) []Manifest {
	i := slices.IndexFunc(list, Manifest.IsBuiltin)
	if i <= 0 {
		return list
	}
	return slices.Concat(list[i:i+1], list[:i], list[i+1:])
}

func (s Spec) validateController(p *Problems) {
	if !slices.Contains([]string{"", ControllerBuiltin, ControllerNone}, s.CloudControllerManager) {
		p.Add("spec.cloudControllerManager", "must be builtin or none")
	}
	first := slices.IndexFunc(s.Manifests, Manifest.IsBuiltin)
	for i, m := range s.Manifests {
		switch field := Indexed("spec.manifests", i); {
		case !m.IsBuiltin():
		case s.CloudControllerManager == ControllerNone:
			p.Add(field, "is the built-in cloud controller manager, but spec.cloudControllerManager is none; remove one of the two")
		case i != first:
			p.Add(field+".builtinFor", "is set by Ichor, and only on one manifest; remove it")
		}
	}
}

// FromCloud begins the reference of a Secret that the cloud's provider writes for its controllers. A reference to credentials follows, so
// that other credentials change the Secret, too.
const FromCloud = "cloud:"

// CloudCredentials returns the reference that follows FromCloud. For another Secret it returns From and false.
func (s KubeSecret) CloudCredentials() (string, bool) { return strings.CutPrefix(s.From, FromCloud) }
