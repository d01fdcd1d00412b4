package wire

import (
	"cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// UpgradeChange is a change by the operator. Empty fields change nothing. Single fields replace
// those of Spec.
type UpgradeChange struct {
	// Spec is a published spec of the same cluster.
	Spec              *cluster.Spec `json:"spec,omitempty"`
	TalosVersion      string        `json:"talosVersion,omitempty"`
	KubernetesVersion string        `json:"kubernetesVersion,omitempty"`
	Schematic         string        `json:"schematic,omitempty"`
	// Extensions replaces the list of system extensions unless it is nil.
	Extensions []string `json:"extensions,omitzero"`
	// Addons are the recorded ones, checked for KubernetesVersion.
	Addons []cluster.Addon `json:"addons,omitempty"`
	// RemoveGroups are node groups that Spec lacks and whose deletion the operator has confirmed.
	// Unknown names are ignored.
	RemoveGroups []string `json:"removeGroups,omitempty"`
	// From is the digest of the recorded spec for which the change was reviewed. Another recorded spec is a
	// Conflict.
	From string `json:"from,omitempty"`
}

// PinnedStage has the contents of the record after a stage.
type PinnedStage struct {
	Spec       cluster.Spec   `json:"spec,omitzero"`
	SpecDigest string         `json:"specDigest"`
	Pinned     cluster.Pinned `json:"frozen"`
	// Record has these contents instead, if the fields above are only for nodes that lag behind.
	Record *PinnedStage `json:"record,omitempty"`
	// Stored is the store key of the part that nodes get, if it was stored. It ends with the digest of that object, from which
	// configs are rendered then.
	Stored string `json:"stored,omitempty"`
}

// Recorded returns the part of a stage that is recorded.
func (s *PinnedStage) Recorded() *PinnedStage { return cmp.Or(s.Record, s) }

// ForNodes returns the part of a stage that nodes get.
func (s PinnedStage) ForNodes() PinnedStage {
	s.Record = nil
	return s
}

// ForNode returns what the work on a node needs of a stage, in a size that does not depend on the spec: the key of
// the stored stage, and the node's versions, installer and update settings. A stage that is not stored stays whole.
func (s PinnedStage) ForNode(group, node string) PinnedStage {
	if s.Stored == "" {
		return s
	}
	p := s.Pinned.ForNode(group, node)
	out := PinnedStage{Stored: s.Stored, Pinned: cluster.Pinned{
		TalosVersion: p.TalosVersion, KubernetesVersion: p.KubernetesVersion, Schematic: p.Schematic, InstallerImage: p.InstallerImage,
	}}
	if own, ok := s.Spec.Updates.Of(group); ok {
		out.Spec.Updates = &cluster.UpgradeStrategy{Groups: []cluster.GroupStrategy{own}}
	}
	return out
}
