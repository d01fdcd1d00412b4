package specfile

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/patchref"
	"github.com/ichor-project/ichor/internal/specs/check"
)

// listReferences sets spec.talos.references to those of the patches, and holds them against the policy. The listed ones stay as long as a
// patch is not at hand. A stored patch adds none: its text may be from a time when it meant itself, and no policy has seen it.
func listReferences(ctx context.Context, r Reader, l *Loaded) (out input.Problems) {
	t := &l.Cluster.Spec.Talos
	var found []string
	for _, s := range l.Cluster.Sources() {
		if !hasPatches(s) {
			continue
		}
		body, written := l.Documents[s.Field]
		if !written && len(t.References) > 0 {
			if body, _ = r.storedOrNil(ctx, l.Cluster.Metadata.Name, *s.Source); body == nil {
				found = append(found, t.References...)
			}
		}
		for _, p := range patchesIn(s, body) {
			for _, use := range patchref.Find(p.Body) {
				if check.UsableReference(use.Ref) && (written || slices.Contains(t.References, use.Ref)) {
					found = append(found, use.Ref)
					if r.Policy != nil && !r.Policy.allowsReference(use.Ref) {
						out.Add(p.Field, "line %d: %s %s", use.Line, use.Path, notAllowed)
					}
				}
			}
		}
	}
	slices.Sort(found)
	t.References = slices.Compact(found)
	return out
}

// patchesIn returns the patch that a document is, or those of the machines of a pool.
func patchesIn(s cluster.NamedSource, body []byte) (out []cluster.Patch) {
	if !s.Pool {
		return []cluster.Patch{{Field: s.Field, Body: body}}
	}
	pool, _ := decode.StoredPool(body) // none, or checked elsewhere
	for _, m := range pool.Spec.Machines {
		out = append(out, m.OwnPatches()...)
	}
	return out
}
