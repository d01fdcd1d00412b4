package cluster

import (
	"slices"
	"strings"
)

// WorkKind says what pending work is about.
type WorkKind string

// Kinds of work.
const (
	WorkGroups     WorkKind = "groups"              // groups have to be told their settings; every recorded stage adds it
	WorkBootstrap  WorkKind = "bootstrap-manifests" // the manifests that Talos renders have to be applied and rolled out
	WorkFirstNodes WorkKind = "first-nodes"         // the nodes that a corrected creation has not waited for have to become ready
	WorkPorts      WorkKind = "ports"               // the cloud's firewall has to follow the open ports
	WorkDNSName    WorkKind = "dns-name"            // control planes may lack the endpoint's DNS name in their certificates
	WorkManifest   WorkKind = "manifest"
	WorkAddon      WorkKind = "addon"
	WorkSecret     WorkKind = "secret" // its name is NAMESPACE/NAME#KEY
)

// Kinds of work that replace machines of a group.
const (
	WorkFlavor WorkKind = "flavor"
	WorkZone   WorkKind = "zone"
	WorkImage  WorkKind = "image"  // without a name, the cluster's image
	WorkSpread WorkKind = "spread" // control planes get other zones, so each zone has another share of them
	// WorkPatches follows a patch of a setting that only new machines get. Only while it is pending, machines that lack such a setting are
	// replaced. Otherwise no one has agreed to that: people edit nodes, and an older release has recorded such patches.
	WorkPatches WorkKind = "patches"
)

// Work is something that a recorded spec demands.
type Work struct {
	Kind WorkKind `json:"kind"`
	// Group is set if machines of a group have to be replaced.
	Group string `json:"group,omitempty"`
	// Name is that of the manifest, addon or Secret to apply, or of the flavor, zone or image that the group has lost.
	Name string `json:"name,omitempty"`
}

// String names the work for people.
func (w Work) String() string {
	text := string(w.Kind)
	if w.Group != "" {
		text = "replace/" + w.Group + "/" + text
	}
	return strings.TrimSuffix(text+"/"+w.Name, "/")
}

// WorkOn returns work of a kind for each name.
func WorkOn(kind WorkKind, names ...string) (out []Work) {
	for _, name := range names {
		out = append(out, Work{Kind: kind, Name: name})
	}
	return out
}

// WorkList is the pending work of a record.
type WorkList []Work

// Has reports whether there is work of a kind.
func (l WorkList) Has(kind WorkKind) bool {
	return slices.ContainsFunc(l, func(w Work) bool { return w.Kind == kind })
}

// Add adds work that the list lacks, and sorts all of it. Copies of the list do not change.
func (l *WorkList) Add(work ...Work) {
	all := slices.Concat(*l, work)
	slices.SortStableFunc(all, func(a, b Work) int { return strings.Compare(a.String(), b.String()) })
	*l = slices.Compact(all)
}
