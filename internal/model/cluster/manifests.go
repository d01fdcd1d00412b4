package cluster

import "slices"

// FormerManifests returns the manifests that a cluster had and another spec lacks. Their objects may still be in the
// cluster.
func FormerManifests(rec Record, spec Spec) []Manifest {
	return formerOf(slices.Concat(rec.Former.Manifests, rec.Spec.Manifests), spec.Manifests)
}

// formerOf returns the manifests of a list whose content another one lacks, each content once.
func formerOf(had, has []Manifest) []Manifest {
	var out []Manifest
	for _, m := range had {
		same := func(o Manifest) bool { return o.SHA256 == m.SHA256 }
		if !slices.ContainsFunc(has, same) && !slices.ContainsFunc(out, same) {
			out = append(out, m)
		}
	}
	return out
}

// keptKinds are never deleted with the manifest that had them: all that they contain would go, too.
var keptKinds = []string{"Namespace", "CustomResourceDefinition", "PersistentVolume", "PersistentVolumeClaim"}

// IsKeptKind reports whether objects of a kind stay when the manifest that had them is removed.
func IsKeptKind(kind string) bool { return slices.Contains(keptKinds, kind) }
