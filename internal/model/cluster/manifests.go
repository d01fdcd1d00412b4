package cluster

import "slices"

// FormerManifests returns the manifests that a cluster had and another spec lacks, each content once. Their objects may still be in
// the cluster.
func FormerManifests(rec Record, spec Spec) []Manifest {
	var out []Manifest
	for _, m := range slices.Concat(rec.Former.Manifests, rec.Spec.Manifests) {
		same := func(o Manifest) bool { return o.SHA256 == m.SHA256 }
		if !slices.ContainsFunc(spec.Manifests, same) && !slices.ContainsFunc(out, same) {
			out = append(out, m)
		}
	}
	return out
}

// keptKinds are never deleted with the manifest that had them: all that they contain would go, too.
var keptKinds = []string{"Namespace", "CustomResourceDefinition", "PersistentVolume", "PersistentVolumeClaim"}

// IsKeptKind reports whether objects of a kind stay when the manifest that had them is removed.
func IsKeptKind(kind string) bool { return slices.Contains(keptKinds, kind) }
