package specfile

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"slices"

	"github.com/ichor-project/ichor/internal/check"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/preset"
)

// Charts fetches and renders Helm charts.
type Charts interface {
	// Fetch returns the archive of a chart, from its repository or from files. Errors say what to change, and have no
	// URL. Unavailable: it may succeed later.
	Fetch(ctx context.Context, c cluster.Chart, files fs.FS) ([]byte, error)
	// Render renders an archive. Errors are for the author of the values, and do not quote them.
	Render(archive []byte, r cluster.Release) (cluster.RenderedChart, error)
}

// Renderer renders the addons of a spec. What the cluster has of an addon is kept until something changes of which it
// was made.
type Renderer struct {
	Charts Charts
	// Recorded returns the recorded addons of a cluster, and the names of those that are not applied completely; none if there
	// is no such cluster.
	Recorded func(ctx context.Context, name string) (had []cluster.Addon, unfinished []string, err error)
	// Document reads a stored document of a cluster.
	Document func(ctx context.Context, s cluster.Source) ([]byte, error)
}

// addons renders the addons of a spec whose fields are valid, in their order.
func (r Reader) addons(ctx context.Context, l *Loaded, invalid func(field string) bool) cluster.Problems {
	var out cluster.Problems
	s := l.Cluster.Spec
	if len(s.Addons) == 0 || invalid("spec.kubernetes.version") || invalid("metadata.name") {
		return nil
	}
	run := rendering{Reader: r, Loaded: l, namespaces: map[string]bool{}}
	if err := run.begin(ctx); err != nil {
		out.Add("spec.addons", "cannot be rendered, since it is not known what the cluster has: %v", err)
		l.Unread = l.Unread || fault.Is(err, fault.Unavailable, fault.RateLimited)
		return out
	}
	for i := range s.Addons {
		field := fmt.Sprintf("spec.addons[%d]", i)
		a := &s.Addons[i]
		if invalid(field) {
			continue
		}
		if a.Rendered.From == "" { // otherwise it is published
			if err := run.addon(ctx, field, a); err != nil {
				out.Add(field, "%v", err)
				l.Unread = l.Unread || fault.Is(err, fault.Unavailable, fault.RateLimited)
			}
		}
		run.apis = append(run.apis, a.Rendered.APIs...)
	}
	return out
}

// presets replaces the presets of a spec by their settings.
func (r Reader) presets(ctx context.Context, c *cluster.Cluster) cluster.Problems {
	if !slices.ContainsFunc(c.Spec.Addons, func(a cluster.Addon) bool { return a.Preset != "" }) {
		return nil
	}
	has, _ := r.existing(ctx, c.Metadata.Name) // rendering reports a store that cannot be read
	return preset.Expand(c, cmp.Or(c.Spec.Talos.Contract, has.Spec.Talos.Contract, cluster.MinorOf(c.Spec.Talos.Version)))
}

// rendering is a run over the addons of a spec.
type rendering struct {
	Reader
	*Loaded
	had        []cluster.Addon
	unfinished []string
	// apis are those that manifests and addons before add, and namespaces the names of those in manifests.
	apis       []string
	namespaces map[string]bool
}

// begin reads what the cluster has of addons, and what the manifests of the spec add to its API.
func (r *rendering) begin(ctx context.Context) error {
	if r.Renderer == nil {
		return nil
	}
	var err error
	if r.had, r.unfinished, err = r.Renderer.Recorded(ctx, r.Cluster.Metadata.Name); err != nil {
		return err
	}
	for i, m := range r.Cluster.Spec.Manifests {
		body, err := r.document(ctx, fmt.Sprintf("spec.manifests[%d]", i), m.Source)
		if err != nil {
			return err
		}
		r.apis = append(r.apis, check.APIs(body)...)
		for _, name := range check.Namespaces(body) {
			r.namespaces[name] = true
		}
	}
	return nil
}

// document returns a document of the spec, also a stored one; nil if it has a problem, which is reported elsewhere.
func (r *rendering) document(ctx context.Context, field string, s cluster.Source) ([]byte, error) {
	if body, ok := r.Documents[field]; ok || s.Ref == "" {
		return body, nil
	}
	return r.Renderer.Document(ctx, s)
}

// addon renders one addon, or takes over what the cluster has of it.
func (r *rendering) addon(ctx context.Context, field string, a *cluster.Addon) error {
	const op = "render the chart"
	if r.Renderer == nil {
		return fault.New(fault.Invalid, op,
			"only the command line renders charts; write the output of `ichor addons render` into the repository, as a manifest")
	}
	release := cluster.Release{
		Name: a.Name, Namespace: a.Namespace, NamespaceLabels: a.NamespaceLabels, OwnNamespace: r.namespaces[a.Namespace],
		Kubernetes: r.Cluster.Spec.Kubernetes.Version, APIs: slices.Compact(slices.Sorted(slices.Values(r.apis))),
	}
	for i, v := range a.Values {
		body, err := r.document(ctx, fmt.Sprintf("%s.values[%d]", field, i), v)
		if err != nil {
			return err
		}
		release.Values = append(release.Values, body)
	}
	var was cluster.Addon
	if i := slices.IndexFunc(r.had, func(o cluster.Addon) bool { return o.Name == a.Name }); i >= 0 {
		was = r.had[i]
	}
	expected := a.Chart.SHA256
	if expected == "" && was.Chart.SameVersion(a.Chart) {
		expected = was.Chart.SHA256
	}
	if keep(a, was, expected, release) {
		return nil
	}
	if a.Chart.Repository == "" && a.Chart.File == "" {
		return fault.New(fault.Invalid, op, "the archive of chart %s came from a file; give the spec with -f, beside which that file is", a.Chart)
	}
	archive, err := r.Renderer.Charts.Fetch(ctx, a.Chart, r.Files)
	if err != nil {
		return err
	}
	sum := digestOf(archive)
	switch {
	case expected == "" || sum == expected:
	case a.Chart.SHA256 != "":
		return fault.New(fault.Invalid, op, "the archive of chart %s has another digest than sha256: %s", a.Chart, sum)
	default:
		return fault.New(fault.Invalid, op, "the repository has another archive of chart %s than the cluster, which has %s; if that is right, add sha256: %s",
			a.Chart, expected, sum)
	}
	if keep(a, was, sum, release) {
		return nil
	}
	release.Installed = was.Rendered.From != "" && (!was.Rendered.Installs || !slices.Contains(r.unfinished, a.Name))
	if was.Rendered.From != "" {
		// Without it, passwords and certificates that templates generate would be replaced.
		if release.Former, err = r.Renderer.Document(ctx, was.Rendered.Manifest); err != nil {
			return err
		}
	}
	made, err := r.Renderer.Charts.Render(archive, release)
	if err != nil {
		return err
	}
	if a.Chart.File != "" {
		a.Chart = cluster.Chart{Name: made.Name, Version: made.Version}
	}
	a.Chart.SHA256 = sum
	a.Rendered = cluster.Rendering{
		From: madeOf(sum, release), APIs: check.APIs(made.Manifest), Installs: !release.Installed, Kubernetes: cluster.MinorOf(release.Kubernetes),
		Preset: a.Rendered.Preset,
	}
	r.Documents[field+".rendered.manifest"] = made.Manifest
	return nil
}

// keep takes over what the cluster has of an addon if it was made of the same, and reports whether it did.
func keep(a *cluster.Addon, was cluster.Addon, chart string, release cluster.Release) bool {
	if chart == "" || was.Rendered.From != madeOf(chart, release) {
		return false
	}
	if a.Chart.File != "" {
		a.Chart = was.Chart
	}
	from := a.Rendered.Preset
	a.Chart.SHA256, a.Rendered = chart, was.Rendered
	a.Rendered.Preset = from
	return true
}

// madeOf is the digest of all of which an addon is made. Values count by their meaning, and of the version of Kubernetes
// its minor.
func madeOf(chart string, r cluster.Release) string {
	// Clusters have this digest in their records, so its parts keep their names and their order.
	parts := struct {
		Chart      string            `json:"chart"`
		Values     []string          `json:"values"`
		Name       string            `json:"name"`
		Namespace  string            `json:"namespace"`
		Labels     map[string]string `json:"labels,omitempty"`
		Own        bool              `json:"ownNamespace,omitempty"`
		Kubernetes string            `json:"kubernetes"`
		APIs       []string          `json:"apis,omitempty"`
	}{chart, nil, r.Name, r.Namespace, r.NamespaceLabels, r.OwnNamespace, cluster.MinorOf(r.Kubernetes), r.APIs}
	for _, body := range r.Values {
		said, ok := cluster.ContentDigest(body)
		if !ok {
			said = digestOf(body)
		}
		parts.Values = append(parts.Values, said)
	}
	body, err := json.Marshal(parts)
	if err != nil {
		panic("specfile: a release cannot be written as JSON: " + err.Error()) // strings, lists and maps of strings only
	}
	return digestOf(body)
}

func digestOf(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}

// ForKubernetes returns the recorded spec of a cluster with another version of Kubernetes, for which its addons are
// rendered again if it is another minor. Error: cluster.Problems when a chart is not made for that version.
func (r Reader) ForKubernetes(ctx context.Context, rec cluster.Record, version string) (Loaded, error) {
	c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: rec.Ref.Name}, Spec: rec.Spec}.Normalise()
	c.Spec.Kubernetes.Version = version
	for i := range c.Spec.Addons {
		c.Spec.Addons[i].Rendered = cluster.Rendering{Preset: c.Spec.Addons[i].Rendered.Preset}
	}
	l := Loaded{Cluster: c, Documents: map[string][]byte{}}
	return l, r.addons(ctx, &l, func(string) bool { return false }).Err()
}
