package source

import (
	"cmp"
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/preset"
)

// noteChanges notes for gitops.NoteFleetChanges what the files of a source with waves change. It comes before their specs are stored.
func noteChanges(ctx context.Context, store SourceStore, src gitops.GitSource, status *gitops.SourceStatus, files []SpecFile) error {
	valid, docs := validFiles(src, files), documents{store: store, known: map[string]decode.DocumentSettings{}}
	for i := range status.Clusters {
		c := &status.Clusters[i]
		f, has := valid[c.Name]
		if !has || c.Digest == "" || f.Spec.Digest() == c.Digest {
			continue
		}
		from := cmp.Or(c.Rollout.From, c.Digest)
		switch was, known, err := startingSpec(ctx, store, src, c.Name, from); {
		case err != nil:
			return err
		case f.Spec.Digest() == from:
			c.Rollout.Change = ""
		case known:
			read := func(d cluster.Source) decode.DocumentSettings { return docs.settings(ctx, c.Name, d) }
			c.Rollout.Change = gitops.ChangeOf(was, withoutNewPresetValues(was, f.Spec), read)
		default:
			c.Rollout.Change = f.Spec.Digest() // no other cluster proves it
		}
	}
	return docs.err
}

// documents reads the patches and values of a commit, each once.
type documents struct {
	store SourceStore
	known map[string]decode.DocumentSettings // by digest
	// err is the first error of the store. No result counts after it.
	err error
}

func (d *documents) settings(ctx context.Context, name string, of cluster.Source) decode.DocumentSettings {
	if of.Inline != "" { // a patch of a machine is a part of its pool
		return decode.SettingsOfDocument([]byte(of.Inline))
	}
	if known, ok := d.known[of.SHA256]; ok || d.err != nil {
		return known
	}
	switch body, err := d.store.Body(ctx, cluster.Ref{Name: name}, of.Ref, of.SHA256); {
	case err == nil:
		d.known[of.SHA256] = decode.SettingsOfDocument(body.Reveal())
		return d.known[of.SHA256]
	case !fault.Is(err, fault.NotFound, fault.Invalid, fault.Unsafe):
		d.err = err
	}
	return decode.DocumentSettings{"": of.SHA256}
}

// noteBases notes the bases of each cluster of a source with waves.
func noteBases(src gitops.GitSource, status *gitops.SourceStatus, files []SpecFile) {
	valid := validFiles(src, files)
	for i, c := range status.Clusters {
		if f, has := valid[c.Name]; has && c.State != gitops.FollowInvalid {
			status.Clusters[i].Bases = f.Bases
		}
	}
}

// validFiles returns files by their clusters; none without waves.
func validFiles(src gitops.GitSource, files []SpecFile) map[string]SpecFile {
	out := map[string]SpecFile{}
	for _, f := range files {
		if f.Problem == "" && src.Waves != "" {
			out[f.Spec.Metadata.Name] = f
		}
	}
	return out
}

// startingSpec returns the spec with which a cluster has joined a fleet rollout. It keeps a copy, since the next spec takes its place before
// the status is stored. A recovered cluster, and one that has joined under an older release, may have it in its record.
func startingSpec(ctx context.Context, store SourceStore, src gitops.GitSource, name, digest string) (cluster.Cluster, bool, error) {
	recorded := func(ctx context.Context, _ gitops.GitSource, name string) (cluster.Cluster, error) {
		rec, _, err := store.Record(ctx, name)
		return cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: name}, Spec: rec.Spec}, err
	}
	for i, read := range []func(context.Context, gitops.GitSource, string) (cluster.Cluster, error){store.StartingSpec, store.SourceSpec, recorded} {
		switch spec, err := read(ctx, src, name); {
		case fault.Is(err, fault.NotFound, fault.Invalid), err == nil && spec.Digest() != digest:
		case err != nil || i == 0:
			return spec, err == nil, err
		default:
			return spec, true, store.PutStartingSpec(ctx, src, spec)
		}
	}
	return cluster.Cluster{}, false, nil
}

// withoutNewPresetValues lets the name of an added preset stand for its values, which have the name and the networks of each cluster.
func withoutNewPresetValues(was, want cluster.Cluster) cluster.Cluster {
	want.Spec.Addons = slices.Clone(want.Spec.Addons)
	for i, a := range want.Spec.Addons {
		if a.Rendered.Preset == "" || slices.ContainsFunc(was.Spec.Addons, func(old cluster.Addon) bool { return old.Name == a.Name }) {
			continue
		}
		own := len(preset.All()[a.Rendered.Preset].Addon.Values)
		want.Spec.Addons[i].Values = a.Values[min(own, len(a.Values)):]
	}
	return want
}
