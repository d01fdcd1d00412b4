package live

import (
	"slices"
	"strings"
)

// A local volume is data that may be only on the disks of one node. Its name is NAMESPACE/CLAIM for a PersistentVolume, Talos' id for a
// user or raw volume, longhorn:VOLUME for a replica of Longhorn, and rook:DEPLOYMENT for an OSD or a monitor of Rook. Data that has no
// name is described in words.

// UnknownVolumes is the consent to the loss of whatever a node holds while its volumes cannot be listed.
const UnknownVolumes = "unknown"

// LossConsent is a consent to the loss of local volumes. Each entry is one of LossNames, for any node of the request, or one of LossesOn.
type LossConsent []string

// LossNames returns the sorted names by which people give up some local volumes. One name covers all replicas of a storage system.
func LossNames(volumes []string) (out []string) {
	for _, v := range volumes {
		if !strings.Contains(v, " ") {
			name, _, _ := strings.Cut(v, ":")
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// LossesOn returns LossNames as NODE=NAME, which holds for that node only. It is empty if one of the volumes has no name.
func LossesOn(node string, volumes []string) (out []string) {
	for _, name := range LossNames(volumes) {
		out = append(out, node+"="+name)
	}
	if len(LossConsent(out).Lacks(node, volumes)) > 0 {
		return nil
	}
	return out
}

// IsLossOn reports whether a text has the form of LossesOn.
func IsLossOn(text string) bool { return strings.Contains(text, "=") }

// Lacks returns the volumes of a node that the consent does not name.
func (l LossConsent) Lacks(node string, volumes []string) []string {
	return slices.DeleteFunc(slices.Clone(volumes), func(v string) bool {
		return slices.ContainsFunc(append(LossNames([]string{v}), v), func(name string) bool {
			return slices.Contains(l, name) || slices.Contains(l, node+"="+name)
		})
	})
}

// With returns both consents as one.
func (l LossConsent) With(more LossConsent) LossConsent {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(l, more))))
}
