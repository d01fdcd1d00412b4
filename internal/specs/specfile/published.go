package specfile

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/specs/check"
)

// Store has the stored documents of specs.
type Store interface {
	// GetBody reads a document and checks its digest.
	GetBody(ctx context.Context, ref, sha256 string) (secrets.Value, error)
	// PutBody stores a document of a cluster. Safe to repeat.
	PutBody(ctx context.Context, clusterName string, body secrets.Value) (ref, sha256 string, err error)
	// PutObject stores an object in place of an older one.
	PutObject(ctx context.Context, key string, v secrets.Value) (sha256 string, err error)
}

// ReuseRecorded replaces documents by the recorded ones with the same meaning: other line ends, comments or
// another order of keys are no change. A recorded document that cannot be read is compared by its digest only. The
// config contract that follows from the version of Talos is replaced, too: an upgrade keeps that of the cluster.
func (l *Loaded) ReuseRecorded(ctx context.Context, rec cluster.Record, st Store) {
	t := &l.Cluster.Spec.Talos
	if exists := rec.Ref.Name != "" && rec.Phase != cluster.PhaseDeleted; exists && (t.Contract == "" || t.Contract == cluster.MinorOf(t.Version)) {
		t.Contract = rec.Spec.Talos.Contract
	}
	made := map[string]string{} // references by digest
	was := cluster.Cluster{Spec: rec.Spec}
	for _, s := range was.Sources() {
		if !s.Archive {
			made[s.Source.SHA256] = s.Source.Ref
		}
	}
	var meanings map[string][]byte
	for field, body := range l.Documents {
		if strings.HasSuffix(field, archiveField) {
			continue
		}
		exact := false
		// A document that was read is text.
		l.Documents[field], _ = cluster.CanonicalBody(body, func(sum string) bool { _, exact = made[sum]; return exact })
		if exact || len(made) == 0 {
			continue
		}
		if meanings == nil {
			meanings = recordedContents(ctx, made, st)
		}
		if said, ok := decode.ContentDigest(body); ok && meanings[said] != nil {
			l.Documents[field] = meanings[said]
		}
	}
}

// recordedContents returns the documents of a record by their meaning.
func recordedContents(ctx context.Context, made map[string]string, st Store) map[string][]byte {
	out := map[string][]byte{}
	for _, sum := range slices.Sorted(maps.Keys(made)) {
		v, err := st.GetBody(ctx, made[sum], sum)
		if err != nil {
			continue
		}
		if said, ok := decode.ContentDigest(v.Reveal()); ok {
			out[said] = v.Reveal()
		}
	}
	return out
}

// WithDigests is the spec as it would be published, without storing anything.
func (l Loaded) WithDigests() cluster.Cluster {
	c := l.Cluster.Normalise()
	for _, s := range c.Sources() {
		if body, ok := l.Documents[s.Field]; ok {
			sum := cluster.Digest(body)
			*s.Source = cluster.Source{Ref: cluster.BodyPrefix(c.Metadata.Name) + sum, SHA256: sum}
		}
	}
	return c
}

// Wanted is the spec to compare with a recorded one.
func (l Loaded) Wanted() cluster.Spec {
	want := l.WithDigests().Spec
	for i, g := range l.Cluster.Spec.NodeGroups {
		want.NodeGroups[i].Count = g.Count // without a default, which is no change
	}
	return want
}

// Publish stores the documents and returns the spec with references to them, which may be sent to Temporal. rec
// is the record of the cluster, if there is one. It is safe to repeat, since the keys are digests.
func (l Loaded) Publish(ctx context.Context, rec cluster.Record, st Store) (cluster.Cluster, error) {
	c, err := clone(l.Cluster)
	if err != nil {
		return c, err
	}
	l.ReuseRecorded(ctx, rec, st)
	for _, s := range c.Sources() {
		body, ok := l.Documents[s.Field]
		if !ok {
			continue
		}
		ref, sum, err := st.PutBody(ctx, c.Metadata.Name, secrets.NewValue(body))
		if err == nil && sum == s.Source.SHA256 && slices.Contains(l.Downloaded, s.Field) {
			_, err = st.PutObject(ctx, cluster.OriginKey(ref), secrets.NewValue(origin(s.Source.URL)))
		}
		if err != nil {
			return c, fmt.Errorf("store %s: %w", s.Field, err)
		}
		*s.Source = cluster.Source{Ref: ref, SHA256: sum}
	}
	return c, check.Error(check.Spec(c, check.Options{FromTemporal: true}))
}

// clone copies a spec with its lists in the author's order.
func clone(c cluster.Cluster) (cluster.Cluster, error) {
	var out cluster.Cluster
	b, err := json.Marshal(c)
	if err == nil {
		err = json.Unmarshal(b, &out)
	}
	return out, fault.Wrap(fault.Internal, "copy the spec", err)
}
