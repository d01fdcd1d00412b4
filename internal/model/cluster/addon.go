package cluster

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// Addon is a Helm release that belongs to the cluster. The worker installs and upgrades it, waits until its
// objects are healthy, and uninstalls it when the spec lacks the addon.
type Addon struct {
	// Preset is a chart with settings for clusters of Ichor; "ichor addons list" shows all. The other fields override
	// its own, and the values here win over its values.
	Preset string `json:"preset,omitempty"`
	// Name is a DNS label of at most 53 characters, unique in the cluster; default: that of the preset. It is the name
	// of the release.
	Name  string `json:"name,omitempty" jsonschema:"maxLength=53,pattern=^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"`
	Chart Chart  `json:"chart,omitzero"`
	// Namespace of the release; required without a preset. It is created unless it exists.
	Namespace string `json:"namespace,omitempty"`
	// NamespaceLabels are labels of the namespace, such as that of its pod security.
	NamespaceLabels map[string]string `json:"namespaceLabels,omitempty"`
	// Values are documents with values for the chart. They are merged, and later ones win.
	Values []Source `json:"values,omitempty"`
	// Addresses are those that the preset metallb gives to Services, as ranges such as 192.168.1.240-192.168.1.250.
	Addresses []string `json:"addresses,omitempty" text:"free"`
	// SkipCRDs leaves out the CustomResourceDefinitions in the chart's folder crds.
	SkipCRDs bool `json:"skipCRDs,omitempty"`
	// Permanent says that a cluster keeps the addon from its creation to its end, such as its CNI. An apply cannot add
	// or remove it.
	Permanent bool      `json:"permanent,omitempty"`
	Rendered  Rendering `json:"rendered,omitzero"`
}

// Chart names the archive of a Helm chart, in a repository or in a file.
type Chart struct {
	// Repository is the URL of a chart repository, or of a folder of charts in an OCI registry (oci://).
	Repository string `json:"repository,omitempty" text:"free"`
	// Name of the chart in the repository.
	Name string `json:"name,omitempty"`
	// Version is complete, as the repository writes it.
	Version string `json:"version,omitempty"`
	// File is an archive (.tgz) instead of a repository: a path, relative to the spec file.
	File string `json:"file,omitempty" text:"free"`
	// SHA256 is the digest of the archive in hexadecimal. Another archive is refused.
	SHA256 string `json:"sha256,omitempty" jsonschema:"pattern=^[0-9a-f]{64}$"`
	// Login is for a private repository: env: and the name of an environment variable with user:password, or with a
	// token. The name begins with CHARTS_LOGIN. The command line reads it. A spec from a source has any reference that the
	// source allows.
	Login string `json:"login,omitempty"`
}

func (c Chart) String() string { return strings.TrimSpace(cmp.Or(c.Name, c.File) + " " + c.Version) }

// SameVersion reports whether two charts are the same version in the same repository.
func (c Chart) SameVersion(o Chart) bool {
	return c.File == "" && c.Repository == o.Repository && c.Name == o.Name && c.Version == o.Version
}

// Rendering is what Ichor adds to an addon when it publishes the spec.
type Rendering struct {
	// Archive is the chart.
	Archive Source `json:"archive,omitzero"`
	// Manifest has the objects that an earlier Ichor has rendered for this chart and these values. Without
	// Archive it takes the place of the chart.
	Manifest Source `json:"manifest,omitzero"`
	// From is the digest of the chart, the values and the minor version of Kubernetes. The release is upgraded when it changes.
	From string `json:"from"`
	// APIs are the versions and kinds of APIs that its definitions add, such as monitoring.coreos.com/v1.
	APIs []string `json:"apis,omitempty"`
	// Installs says that an earlier Ichor has rendered it for an installation, not for an upgrade.
	Installs bool `json:"installs,omitempty"`
	// Kubernetes is the minor version it is for.
	Kubernetes string `json:"kubernetes,omitempty"`
	// Preset is the one of which the addon has its settings.
	Preset string `json:"preset,omitempty"`
	// Patches are the preset's strategic merge patches for the chart's objects. Each applies to all objects of its kind.
	Patches string `json:"patches,omitempty" text:"verbatim"`
	// ServiceAccount is that of the controller, if the preset has permissions in the cloud.
	ServiceAccount string `json:"serviceAccount,omitempty"`
}

// OfPreset returns the part that comes from the preset.
func (r Rendering) OfPreset() Rendering { return Rendering{Preset: r.Preset, Patches: r.Patches} }

// Release is an addon with its documents.
type Release struct {
	Name, Namespace string
	NamespaceLabels map[string]string
	SkipCRDs        bool
	// Digest, Patches, Archive and Manifest are From, Patches, Archive and Manifest of its Rendering. Of Values, later ones win.
	Digest, Patches   string
	Archive, Manifest []byte
	Values            [][]byte
	Earlier           EarlierAddon
	// Others are manifests whose objects are not deleted with the release. SharedNamespace says that another addon has its namespace.
	Others          [][]byte
	SharedNamespace bool
	// Kubernetes, APIs and OwnNamespace stand for the cluster when it is rendered: its version, what it serves beside its
	// own APIs, and that a manifest has the namespace.
	Kubernetes   string
	APIs         []string
	OwnNamespace bool
}

// EarlierAddon is what an Ichor without releases may have applied of an addon.
type EarlierAddon struct {
	Manifest []byte
	// Same says that it is of the present chart and values, and Installing that its installation has not ended.
	Same, Installing bool
}

// ReleaseOptions change what is done with a release.
type ReleaseOptions struct {
	DryRun bool
	// Prepare only creates its namespaces and CustomResourceDefinitions, as far as they are missing.
	Prepare bool
	// Restore also upgrades an unchanged release, if its objects have drifted or its chart now renders others.
	Restore bool
	// Coming are the APIs whose definitions other addons are about to install or upgrade. An object of one that is refused waits for that.
	Coming []string
	// Behind says that the cluster may lack what an earlier Ichor has applied, as after a restore of etcd. It is applied when it is adopted.
	Behind bool
}

// RenderedChart is the result of a chart.
type RenderedChart struct {
	Manifest []byte
	// Name and Version are those in the archive.
	Name, Version string
	// Undecided, instead of Manifest, is the error of templates that have looked for objects in the cluster.
	Undecided string
	// AskedAPIs are those for which its templates ask by name.
	AskedAPIs []string
}

// LabelAddon names the addon of an object, for kubectl get --selector.
const LabelAddon = "ichor.dev/addon"

// HookAnnotation marks the hooks of Helm charts.
const HookAnnotation = "helm.sh/hook"

// RunsOnce reports whether hooks of a kind do work and end. Other hooks are objects, such as generated passwords.
func RunsOnce(kind string) bool { return kind == "Job" || kind == "Pod" }

// AddonManifests returns what an earlier Ichor has rendered of the addons of a spec.
func (s Spec) AddonManifests() []Manifest {
	var out []Manifest
	for _, a := range s.Addons {
		if a.Rendered.Manifest != (Source{}) {
			out = append(out, a.former().Manifest)
		}
	}
	return out
}

// Addon returns the addon with a name, and whether there is one.
func (s Spec) Addon(name string) (Addon, bool) {
	if i := slices.IndexFunc(s.Addons, func(a Addon) bool { return a.Name == name }); i >= 0 {
		return s.Addons[i], true
	}
	return Addon{}, false
}

// FormerAddon is an addon of an earlier spec: a release to uninstall, or a manifest of an earlier Ichor to prune, or both.
type FormerAddon struct {
	// Manifest has the name of the addon.
	Manifest
	// Namespace is that of the release; empty if an earlier Ichor has removed the addon.
	Namespace string `json:"namespace,omitempty"`
	// Problem is why its removal has failed.
	Problem string `json:"problem,omitempty"`
}

// ID tells former addons apart. Histories of workflows have this form.
func (f FormerAddon) ID() string { return cmp.Or(f.SHA256, f.Namespace+"/addon/"+f.Name) }

// StaysIn reports whether a spec has the same release.
func (f FormerAddon) StaysIn(spec Spec) bool {
	a, has := spec.Addon(f.Name)
	return has && cmp.Or(f.Namespace, a.Namespace) == a.Namespace
}

func (a Addon) former() FormerAddon {
	return FormerAddon{Manifest: Manifest{Name: a.Name, Source: a.Rendered.Manifest}, Namespace: a.Namespace}
}

// FormerAddons returns what a cluster had of addons and another spec lacks. Their objects may still be in the cluster.
func FormerAddons(rec Record, spec Spec) []FormerAddon {
	all := slices.Clone(rec.Former.Addons)
	for _, a := range rec.Spec.Addons {
		all = append(all, a.former())
	}
	var out []FormerAddon
	for _, f := range all {
		a, _ := spec.Addon(f.Name)
		stays := f.StaysIn(spec) && (f.SHA256 == "" || f.SHA256 == a.Rendered.Manifest.SHA256)
		if !stays && !slices.ContainsFunc(out, func(o FormerAddon) bool { return o.ID() == f.ID() && o.Namespace == f.Namespace }) {
			out = append(out, f)
		}
	}
	return out
}

// LacksAddon reports whether the cluster may not have an addon of its record yet.
func (r Record) LacksAddon(name string) bool {
	return slices.Contains(r.Pending, Work{Kind: WorkAddon, Name: name}) || r.Phase != PhaseReady && r.Recovery == nil
}

// Installing reports whether an earlier Ichor may have left the installation of an addon unfinished. A manifest gets its archive only after that.
func (r Record) Installing(a Addon) bool {
	return a.Rendered.Installs && r.LacksAddon(a.Name) && (a.Rendered.Manifest == Source{} || a.Rendered.Archive == Source{})
}

// AddonBaseline says how an addon was before a change.
type AddonBaseline string

// Baselines of addons.
const (
	// AddonExcused was not known to be healthy, and may stay so.
	AddonExcused AddonBaseline = "excused"
	// AddonUnverified was healthy or absent, and has not been seen healthy since. Until then it fails each apply.
	AddonUnverified AddonBaseline = "unverified"
	// AddonVerified was healthy or absent, and healthy at the end of the change.
	AddonVerified AddonBaseline = "verified"
)

// FailedAddons says of each addon whose installation, upgrade or removal has failed why that was.
func (r Record) FailedAddons() []string {
	var out []string
	for _, a := range r.Spec.Addons {
		if why := r.AddonProblems[a.Name]; why != "" && r.LacksAddon(a.Name) {
			out = append(out, "addon "+a.Name+" has failed: "+why)
		}
	}
	for _, f := range r.Former.Addons {
		if f.Problem != "" {
			out = append(out, "addon "+f.Name+" is not removed: "+f.Problem)
		}
	}
	return out
}

func (s Spec) normaliseAddons() []Addon {
	out := copyList(s.Addons)
	for i := range out {
		a := &out[i]
		a.NamespaceLabels, a.Values, a.Rendered.APIs = copyMap(a.NamespaceLabels), copyList(a.Values), copyList(a.Rendered.APIs)
	}
	return out
}

// addonSources returns the documents of all addons.
func (s *Spec) addonSources() []NamedSource {
	var out []NamedSource
	for i := range s.Addons {
		a, field := &s.Addons[i], input.Indexed("spec.addons", i)
		for j := range a.Values {
			out = append(out, NamedSource{Field: input.Indexed(field+".values", j), Chart: true, Source: &a.Values[j]})
		}
		if a.Rendered.Archive != (Source{}) {
			out = append(out, NamedSource{Field: field + ".rendered.archive", Chart: true, Archive: true, Source: &a.Rendered.Archive})
		}
		if a.Rendered.Manifest != (Source{}) {
			out = append(out, NamedSource{Field: field + ".rendered.manifest", Manifest: true, Source: &a.Rendered.Manifest})
		}
	}
	return out
}

// ObjectProblem is an object that is not healthy.
type ObjectProblem struct {
	// Object names it as messages do: "Deployment monitoring/grafana".
	Object  string `json:"object,omitempty"`
	Problem string `json:"problem"`
	// Command shows more.
	Command remedy.Remedy `json:"command,omitempty"`
}

func (p ObjectProblem) String() string {
	out := strings.TrimPrefix(p.Object+": "+p.Problem, ": ")
	if p.Command != "" {
		out += " (see: " + string(p.Command) + ")"
	}
	return out
}
