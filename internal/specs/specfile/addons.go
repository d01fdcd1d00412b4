package specfile

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/internal/specs/check"
)

// Charts fetches and renders Helm charts.
type Charts struct {
	// Fetch returns the archive of a chart, from files or from the URLs that are allowed. Errors say what to change.
	// Unavailable: it may succeed later.
	Fetch func(ctx context.Context, c cluster.Chart, files fs.FS, allows func(*url.URL) bool) ([]byte, error)
	// Render renders a release without a cluster. Errors are for the author of the values, and do not quote them.
	Render func(ctx context.Context, r cluster.Release) (cluster.RenderedChart, error)
}

const (
	opChart = "read the chart"
	// archiveField ends the field of a chart's archive.
	archiveField = ".rendered.archive"
)

// addons pins the charts of the addons whose fields are valid, and checks those that change by rendering them.
func (r Reader) addons(ctx context.Context, l *Loaded, invalid func(field string) bool) (out input.Problems) {
	if len(l.Cluster.Spec.Addons) == 0 || invalid("spec.kubernetes.version") || invalid("metadata.name") {
		return nil
	}
	incomplete := l.Unread // a chart may need the values or the APIs of a document that is missing
	add := func(field string, err error) {
		if r.SkipUnreachable && field != "spec.addons" && (incomplete || fault.Is(err, fault.Unavailable)) {
			l.Warnings.Add(field, "was not checked: %v", err)
		} else {
			out.Add(field, "%v", err)
		}
		l.Unread = l.Unread || fault.Retryable(err)
	}
	rec, err := r.liveRecord(ctx, l.Cluster.Metadata.Name)
	if err != nil {
		add("spec.addons", fmt.Errorf("it is not known what the cluster has: %w", err))
		return out
	}
	var pinned []int
	rendered := map[int][]byte{}
	for i, a := range l.Cluster.Spec.Addons {
		if field := fmt.Sprintf("spec.addons[%d]", i); !invalid(field) && needsPin(a, rec) {
			if err := r.addon(ctx, l, i, rec, rendered); err != nil {
				add(field, err)
				if isOverrun(err) {
					return out // a second one would use up the time of a read
				}
			}
			pinned = append(pinned, i)
		}
	}
	if len(out) == 0 && !invalid("spec.manifests") {
		if err := r.followAPIs(ctx, l, pinned, rec); err != nil {
			add("spec.addons", err)
		}
		if rec.Phase != cluster.PhaseReady && !l.Unread {
			warnOfUndefinedKinds(l, rendered)
		}
	}
	return out
}

// needsPin reports whether an addon is still to be published. A published one stays as it is, unless it is the cluster's and lacks its archive.
func needsPin(a cluster.Addon, rec cluster.Record) bool {
	was, _ := rec.Spec.Addon(a.Name)
	return a.Rendered.From == "" || a.Rendered.From == was.Rendered.From && a.Rendered.Archive == cluster.Source{}
}

// liveRecord returns the record of a cluster; it is empty if there is none, or the cluster is deleted.
func (r Reader) liveRecord(ctx context.Context, name string) (none cluster.Record, _ error) {
	if r.Record == nil {
		return none, nil
	}
	rec, err := r.Record(ctx, name)
	if fault.Is(err, fault.NotFound) || err == nil && rec.Phase == cluster.PhaseDeleted {
		return none, nil
	}
	return rec, err
}

// addon publishes one addon. It stays as the cluster has it until its chart, its values or the minor version of Kubernetes change.
// If it is rendered, rendered gets its objects.
func (r Reader) addon(ctx context.Context, l *Loaded, i int, rec cluster.Record, rendered map[int][]byte) error {
	a, field := &l.Cluster.Spec.Addons[i], fmt.Sprintf("spec.addons[%d]", i)
	if preset.IsBuiltIn(a.Chart) && a.Rendered.Preset == "" {
		return fault.New(fault.Invalid, opChart, "%s works only with its preset; name that instead", a.Chart.File)
	}
	was, _ := rec.Spec.Addon(a.Name)
	values, err := r.documents(ctx, l.Documents, field+".values", a.Values)
	had, hadErr := r.documents(ctx, nil, "", was.Values)
	if err := cmp.Or(err, hadErr); err != nil {
		return err
	}
	sum, archive, err := r.archive(ctx, l, field, a.Chart, was)
	from := a.Rendered.OfPreset()
	from.Kubernetes, from.Installs = cluster.MinorOf(l.Cluster.Spec.Kubernetes.Version), rec.Installing(was)
	from.From = madeOf(sum, a.SkipCRDs, from, values)
	same := was.Rendered.From != "" && from.From == madeOf(was.Chart.SHA256, was.SkipCRDs, was.Rendered, had)
	if err != nil && (!same || isOtherVersion(a.Chart, was.Chart)) {
		return err
	}
	if same {
		from = was.Rendered
		from.Preset = a.Rendered.Preset
		if a.Chart.File != "" {
			a.Chart = was.Chart
		}
	}
	a.Chart.SHA256, a.Rendered = sum, from
	switch { // what an earlier Ichor has rendered takes the place of the chart
	case err != nil:
		l.Warnings.Add(field, "its Helm release cannot get its chart: %v", err)
		return nil
	case same && (from.Archive != cluster.Source{} || rec.LacksAddon(a.Name)):
		return nil
	}
	a.Rendered.Archive, l.Documents[field+archiveField] = cluster.Source{Ref: cluster.BodyPrefix(l.Cluster.Metadata.Name) + sum, SHA256: sum}, archive
	if same {
		return nil
	}
	made, err := r.Render(ctx, *l, i)
	rendered[i] = made.Manifest
	if a.Rendered.APIs = check.APIs(made.Manifest); a.Chart.File != "" {
		a.Chart = cluster.Chart{Name: made.Name, Version: made.Version, SHA256: sum}
	}
	if preset.Controller(*a) != "" {
		a.Rendered.ServiceAccount = check.ServiceAccount(made.Manifest)
	}
	if made.Undecided != "" {
		l.Warnings.Add(field, "it needs objects or APIs of the cluster, so only a worker can check it: %s", made.Undecided)
	}
	return blameValues(err, values)
}

// blameValues replaces the error of a rendering by its likely cause, if that is a file of another tool.
func blameValues(err error, values [][]byte) error {
	for i := 0; err != nil && i < len(values); i++ {
		if why := decode.ForeignFile(values[i]); why != "" {
			return fault.New(fault.Invalid, "read the values", "values[%d]: %s", i, why)
		}
	}
	return err
}

// archive returns the archive of a chart with its digest: from the store, if the digest is known and the store has it. With an error the
// digest is the expected one.
func (r Reader) archive(ctx context.Context, l *Loaded, field string, c cluster.Chart, was cluster.Addon) (sum string, archive []byte, err error) {
	if sum = c.SHA256; sum == "" && was.Chart.SameVersion(c) && c.File == "" {
		sum = was.Chart.SHA256
	}
	if sum != "" && r.Stored != nil && (sum != was.Chart.SHA256 || !isOtherVersion(c, was.Chart)) { // else the digest may be left over
		if archive, err := r.Stored(ctx, cluster.Source{Ref: cluster.BodyPrefix(l.Cluster.Metadata.Name) + sum, SHA256: sum}); err == nil {
			return sum, archive, nil
		}
	}
	if c.Repository == "" && c.File == "" {
		return sum, nil, fault.New(fault.Invalid, opChart, "the archive of chart %s came from a file; give the spec with -f, beside which that file is", c)
	}
	if archive, err = r.fetchChart(ctx, c); err != nil {
		return sum, nil, err
	}
	switch got, why := cluster.Digest(archive), decode.ForeignFile(archive); {
	case why != "":
		err = fault.New(fault.Invalid, opChart, "its archive %s", why)
	case sum == "" || got == sum:
		if sum == "" && isOfPreset(c) {
			l.Warnings.Add(field+".chart", "its preset has no digest for chart %s, so Ichor trusts this download, and the cluster then keeps it; "+
				"once you have verified it, %s", c, remedy.PinChart(got))
		}
		return got, archive, nil
	case c.SHA256 != "":
		err = fault.New(fault.Invalid, opChart, "the archive of chart %s has another digest than sha256: %s", c, got)
	default:
		err = fault.New(fault.Invalid, opChart,
			"the repository has another archive of chart %s than the cluster, which has %s; if that is right, add sha256: %s", c, sum, got)
	}
	return sum, nil, err
}

// isOtherVersion reports whether a chart of a repository names another version than the cluster has.
func isOtherVersion(c, was cluster.Chart) bool { return c.Repository != "" && c.Version != was.Version }

// isOfPreset reports whether a chart is the version that Ichor has chosen for a preset.
func isOfPreset(c cluster.Chart) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(preset.All())), func(p preset.Preset) bool { return c.SameVersion(p.Addon.Chart) })
}

// fetchChart reads an archive from a file, or downloads it.
func (r Reader) fetchChart(ctx context.Context, c cluster.Chart) ([]byte, error) {
	if preset.IsBuiltIn(c) {
		return preset.Archive(c)
	} else if c.File != "" {
		return r.Charts.Fetch(ctx, c, r.Files, nil)
	}
	c.SHA256 = "" // each spec checks its own
	return r.Shared.download(ctx, downloadKey{chart: c, policy: r.Policy.key()}, func() ([]byte, error) { return r.downloadChart(ctx, c) })
}

// downloadChart downloads an archive. A repository that hangs leaves time for the specs after this one.
func (r Reader) downloadChart(ctx context.Context, c cluster.Chart) ([]byte, error) {
	if r.Shared.isSilent(c.Repository) {
		return nil, fault.New(fault.Unavailable, opChart, "its repository does not answer in time")
	}
	if end, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(end)/5)
		defer cancel()
	}
	// An allowed URL ends with a slash, and that of a registry's tokens does not.
	archive, err := r.Charts.Fetch(ctx, c, r.Files, func(u *url.URL) bool { return r.Policy.allowsURL(u) || r.Policy.allowsURL(withSlash(*u)) })
	if err != nil && ctx.Err() != nil {
		r.Shared.noteSilent(c.Repository)
	}
	return archive, err
}

func withSlash(u url.URL) *url.URL {
	u.Path += "/"
	return &u
}

// documents returns a list of documents of a spec, from those at hand or from the store. One with a problem is nil.
func (r Reader) documents(ctx context.Context, have map[string][]byte, field string, list []cluster.Source) (out [][]byte, err error) {
	for i, s := range list {
		body, ok := have[fmt.Sprintf("%s[%d]", field, i)]
		if !ok && s.Ref != "" {
			if body, err = r.Stored(ctx, s); err != nil {
				return nil, err
			}
		}
		out = append(out, body)
	}
	return out, nil
}

// Render returns the objects of an addon of a spec as far as they are known without a cluster. Templates see the APIs of manifests and of
// earlier addons.
func (r Reader) Render(ctx context.Context, l Loaded, i int) (cluster.RenderedChart, error) {
	s, field := l.Cluster.Spec, fmt.Sprintf("spec.addons[%d]", i)
	a := s.Addons[i]
	if a.Rendered.Manifest != (cluster.Source{}) {
		body, err := r.Stored(ctx, a.Rendered.Manifest)
		return cluster.RenderedChart{Manifest: body}, err
	}
	release := cluster.Release{
		Name: a.Name, Namespace: a.Namespace, NamespaceLabels: a.NamespaceLabels, SkipCRDs: a.SkipCRDs, Kubernetes: s.Kubernetes.Version,
		Archive: l.Documents[field+archiveField], Patches: a.Rendered.Patches,
	}
	var sources []cluster.Source
	for _, m := range s.Manifests {
		sources = append(sources, m.Source)
	}
	manifests, err := r.documents(ctx, l.Documents, "spec.manifests", sources)
	for _, body := range manifests {
		release.APIs = append(release.APIs, check.APIs(body)...)
		release.OwnNamespace = release.OwnNamespace || slices.Contains(check.Namespaces(body), a.Namespace)
	}
	for _, earlier := range s.Addons[:i] {
		release.APIs = append(release.APIs, earlier.Rendered.APIs...)
	}
	if err == nil && release.Archive == nil {
		release.Archive, err = r.Stored(ctx, a.Rendered.Archive)
	}
	if err == nil {
		release.Values, err = r.documents(ctx, l.Documents, field+".values", a.Values)
	}
	if err != nil {
		return cluster.RenderedChart{}, err
	}
	return r.Shared.render(ctx, release, r.Charts)
}

// madeOf is the digest of all for which a release is upgraded. Values count by their meaning. Clusters have it in their records.
func madeOf(chart string, skipCRDs bool, r cluster.Rendering, values [][]byte) string {
	parts := append(fmt.Appendln(nil, chart, skipCRDs, r.Kubernetes), r.Patches...)
	for _, body := range values {
		said, _ := decode.ContentDigest(body)
		parts = fmt.Appendln(parts, cmp.Or(said, cluster.Digest(body)))
	}
	return cluster.Digest(parts)
}

// ForKubernetes returns the recorded spec of a cluster with another version of Kubernetes, for which its addons are
// upgraded if it is another minor. Error: input.Problems when a chart is not made for that version.
func (r Reader) ForKubernetes(ctx context.Context, rec cluster.Record, version string) (Loaded, error) {
	c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: rec.Ref.Name}, Spec: rec.Spec}.Normalise()
	c.Spec.Kubernetes.Version = version
	for i := range c.Spec.Addons {
		c.Spec.Addons[i].Rendered = c.Spec.Addons[i].Rendered.OfPreset()
	}
	l := Loaded{Cluster: c, Documents: map[string][]byte{}}
	return l, r.addons(ctx, &l, func(string) bool { return false }).Err()
}
