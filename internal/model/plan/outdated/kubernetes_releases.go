package outdated

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// kubernetesPatches has the newest known patch of each minor of Kubernetes that a known Talos runs. The source is
// go list -m -versions k8s.io/api, whose v0.35.2 is released with Kubernetes v1.35.2.
var kubernetesPatches = map[uint64]uint64{30: 14, 31: 14, 32: 13, 33: 13, 34: 13, 35: 12, 36: 8, 37: 4}

// kubernetesEnds has the last day of support of each minor since firstKubernetesEnd, from kubernetes.io/releases. Older ones have none either.
var kubernetesEnds = map[uint64]string{33: "2026-06-28", 34: "2026-10-27", 35: "2027-02-28", 36: "2027-06-28", 37: "2027-10-28"}

const firstKubernetesEnd = 33

// mostKubernetesPatches is more than any minor gets: it has about one a month, for 14 months.
const mostKubernetesPatches = 30

// NewestKubernetes returns the newest known release of a minor of Kubernetes, such as v1.36.8 for 36.
func NewestKubernetes(minor uint64) string {
	return fmt.Sprintf("v1.%d.%d", minor, kubernetesPatches[minor])
}

// UnknownKubernetes says why a version may be no release of Kubernetes, and whether that is certain. It is empty for a known
// release, and for a version whose minor is not known.
func UnknownKubernetes(version string) (why string, certain bool) {
	v, ok := cluster.ParseRelease(version)
	newest, known := kubernetesPatches[v.Minor]
	switch {
	case !ok || v.Major != 1 || !known || v.Patch <= newest:
		return "", false
	case v.Patch > mostKubernetesPatches:
		return fmt.Sprintf("Kubernetes has no release %s; the newest of v1.%d that this Ichor knows is %s", version, v.Minor, NewestKubernetes(v.Minor)), true
	}
	return fmt.Sprintf("%s is newer than %s, the newest release of v1.%d that this Ichor knows; if it does not exist, nodes cannot pull its images",
		version, NewestKubernetes(v.Minor), v.Minor), false
}
