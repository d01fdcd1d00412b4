package cluster

import (
	"slices"
	"strings"
	"time"
)

// DrainSettings are the fields of a GroupStrategy that say how the group's nodes are drained. The zero value has the defaults.
type DrainSettings struct {
	Force          bool     `json:"force,omitempty"`
	DeleteEmptyDir *bool    `json:"deleteEmptyDir,omitempty"`
	Grace          Duration `json:"grace,omitempty"`
	// DeleteLocalVolumes is no option of the eviction: it lets the machine be deleted afterwards, whatever its disk has.
	DeleteLocalVolumes bool `json:"deleteLocalVolumes,omitempty"`
	// Recorded names the settings that a request has left out. They are those of the record.
	Recorded DrainFields `json:"recorded,omitzero"`
}

// DrainFields selects fields of DrainSettings.
type DrainFields struct {
	Force              bool `json:"force,omitempty"`
	DeleteEmptyDir     bool `json:"deleteEmptyDir,omitempty"`
	Grace              bool `json:"grace,omitempty"`
	DeleteLocalVolumes bool `json:"deleteLocalVolumes,omitempty"`
}

// DrainRequest overrides single settings of a group for one request.
type DrainRequest struct {
	Force              *bool     `json:"force,omitempty"`
	DeleteEmptyDir     *bool     `json:"deleteEmptyDir,omitempty"`
	Grace              *Duration `json:"grace,omitempty"`
	DeleteLocalVolumes *bool     `json:"deleteLocalVolumes,omitempty"`
}

// Settings returns what a request says; nil for none.
func (r *DrainRequest) Settings() *DrainSettings {
	if r == nil {
		return nil
	}
	out := &DrainSettings{
		Force: r.Force != nil && *r.Force, DeleteEmptyDir: r.DeleteEmptyDir, DeleteLocalVolumes: r.DeleteLocalVolumes != nil && *r.DeleteLocalVolumes,
		Recorded: DrainFields{r.Force == nil, r.DeleteEmptyDir == nil, r.Grace == nil, r.DeleteLocalVolumes == nil},
	}
	if r.Grace != nil {
		out.Grace = *r.Grace
	}
	return out
}

// Request returns the request that overrides all settings by these; nil for none.
func (s *DrainSettings) Request() *DrainRequest {
	if s == nil {
		return nil
	}
	return &DrainRequest{new(s.Force), new(s.Options().DeleteEmptyDir), new(s.Grace), new(s.DeleteLocalVolumes)}
}

// Over returns the settings of a drain in a group with recorded ones. Nil overrides none.
func (s *DrainSettings) Over(recorded DrainSettings) DrainSettings {
	if s == nil {
		return recorded
	}
	out := *s
	out.Recorded = DrainFields{}
	if s.Recorded.Force {
		out.Force = recorded.Force
	}
	if s.Recorded.DeleteEmptyDir {
		out.DeleteEmptyDir = recorded.DeleteEmptyDir
	}
	if s.Recorded.Grace {
		out.Grace = recorded.Grace
	}
	if s.Recorded.DeleteLocalVolumes {
		out.DeleteLocalVolumes = recorded.DeleteLocalVolumes
	}
	return out
}

// Of returns the entry of a group, and whether it has one. The strategy may be nil.
func (s *UpgradeStrategy) Of(group string) (GroupStrategy, bool) {
	if s == nil {
		return GroupStrategy{}, false
	}
	i := slices.IndexFunc(s.Groups, func(g GroupStrategy) bool { return g.Group == group })
	if i < 0 {
		return GroupStrategy{}, false
	}
	return s.Groups[i], true
}

// DrainOf returns the settings of a group. The strategy may be nil.
func (s *UpgradeStrategy) DrainOf(group string) DrainSettings {
	g, _ := s.Of(group)
	return DrainSettings{Force: g.Force, DeleteEmptyDir: g.DeleteEmptyDir, Grace: g.Grace, DeleteLocalVolumes: g.DeleteLocalVolumes}
}

// DrainOf returns the recorded settings of a group, also of one that is being removed.
func (r Record) DrainOf(group string) DrainSettings {
	if former, removed := r.Former.Drains[group]; removed {
		return former
	}
	return r.Spec.Updates.DrainOf(group)
}

// FormerDrains returns the field of a record for when its spec is replaced.
func FormerDrains(rec Record, next Spec) map[string]DrainSettings {
	var out map[string]DrainSettings
	for _, id := range rec.GroupWorkflows {
		name := strings.TrimPrefix(id, GroupID(rec.Ref.Name, ""))
		stays := name == ControlPlaneGroup || slices.ContainsFunc(next.NodeGroups, func(g NodeGroup) bool { return g.Name == name })
		if settings := rec.DrainOf(name); !stays && settings != (DrainSettings{}) {
			if out == nil {
				out = map[string]DrainSettings{}
			}
			out[name] = settings
		}
	}
	return out
}

// DrainOverride returns the settings of a group if they differ from those of the recorded spec, and else nil. A drain without
// settings of its own follows the record, so that a change of the spec reaches it while it waits.
func (s *UpgradeStrategy) DrainOverride(recorded Spec, group string) *DrainSettings {
	own, had := s.DrainOf(group), recorded.Updates.DrainOf(group)
	a, b := own.Options(), had.Options()
	if a.Force == b.Force && a.DeleteEmptyDir == b.DeleteEmptyDir && a.GraceSeconds == b.GraceSeconds && own.DeleteLocalVolumes == had.DeleteLocalVolumes {
		return nil
	}
	return &own
}

// Options returns the settings with their defaults. The grace period is rounded up, since Kubernetes takes 0 to mean that a pod is
// removed before it has ended.
func (s DrainSettings) Options() DrainOptions {
	out := DrainOptions{Force: s.Force, DeleteEmptyDir: s.DeleteEmptyDir == nil || *s.DeleteEmptyDir, GraceSeconds: -1}
	if s.Grace > 0 {
		out.GraceSeconds = int((time.Duration(s.Grace)-1)/time.Second) + 1
	}
	return out
}

// DrainOptions are those of `kubectl drain`; pods of DaemonSets always stay.
type DrainOptions struct {
	// Force also evicts pods without a controller, which are not started again.
	Force bool `json:"force,omitempty"`
	// DeleteEmptyDir also evicts pods with an emptyDir, whose data is lost.
	DeleteEmptyDir bool `json:"deleteEmptyDir,omitempty"`
	// GraceSeconds overrides the pods' own grace period; negative leaves it.
	GraceSeconds int `json:"graceSeconds"`
	// Taints limits the drain to the pods that would not stay on a node with these taints; empty means all pods.
	Taints []Taint `json:"taints,omitempty"`
}

// replacementHolder begins the name under which a new node is held while the one that it replaces is drained.
const replacementHolder = "replaces/"

// ReplacementHolder is the holder of the node that replaces an old one.
func ReplacementHolder(old string) string { return replacementHolder + old }

// AutoscalerTaint is the key of the taint on a node that the Cluster Autoscaler removes.
const AutoscalerTaint = "ToBeDeletedByClusterAutoscaler"

// VolumesHolder is the holder of a node that the Cluster Autoscaler has tried to remove, for as long as it has local volumes.
const VolumesHolder = "local-volumes"

// HolderYields reports whether any other holder may take over a node from this one, which does no work on it.
func HolderYields(holder string) bool {
	return strings.HasPrefix(holder, replacementHolder) || holder == VolumesHolder
}
