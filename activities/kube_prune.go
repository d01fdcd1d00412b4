package activities

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
)

// PruneManifestsInput names a cluster whose manifests are applied.
type PruneManifestsInput struct {
	Ref cluster.Ref `json:"ref"`
}

// PruneManifestsResult names objects. Long lists are cut, and end with the number of the omitted names.
type PruneManifestsResult struct {
	Deleted []string `json:"deleted,omitempty"`
	// Count is the number of all deleted objects.
	Count int `json:"count,omitempty"`
	// Kept are those that stay, each with the reason.
	Kept []string `json:"kept,omitempty"`
	// Done are the digests of the former manifests that have no object left to delete.
	Done []string `json:"done,omitempty"`
	// Problems are those of addons that could not be removed.
	Problems []AddonProblem `json:"problems,omitempty"`
}

func (r *PruneManifestsResult) add(changes []cluster.ObjectChange) {
	for _, c := range changes {
		if c.Change == cluster.ChangeDeleted {
			r.Deleted, r.Count = append(r.Deleted, c.String()), r.Count+1
		}
	}
	r.Kept = append(r.Kept, keptOf(changes)...)
}

// keptOf lists the objects that stay, each with the reason. Definitions are many, and come last.
func keptOf(changes []cluster.ObjectChange) []string {
	var out, definitions []string
	for _, c := range changes {
		switch {
		case c.Why == "":
		case c.Kind == "CustomResourceDefinition":
			definitions = append(definitions, cut(c.String()+": "+c.Why))
		default:
			out = append(out, cut(c.String()+": "+c.Why))
		}
	}
	return append(out, firstOf(definitions, shownFields)...)
}

// PruneManifests deletes the objects that only former manifests of the record have. Objects that hold data stay, as do
// those that another client manages. Safe to repeat. Errors: those of the store when a manifest cannot be read; then
// nothing is deleted.
func (a *Manifests) PruneManifests(ctx context.Context, in PruneManifestsInput) (PruneManifestsResult, error) {
	defer heartbeat(ctx, "pruning objects of previous manifests")()
	api, rec, err := a.Kube.api(ctx, in.Ref)
	if err != nil {
		return PruneManifestsResult{}, err
	}
	var out PruneManifestsResult
	if due := DueAddons(rec); len(due) > 0 {
		out.Kept = []string{"the objects of previous manifests, which may have moved into the addon " + due[0] + " that has failed"}
		return out, nil
	}
	changes, err := pruneObjects(ctx, a.Store, api, rec, rec.FormerManifests)
	if err != nil {
		return out, err
	}
	out.add(changes)
	out.Deleted, out.Kept = firstOf(out.Deleted, mostNames), firstOf(out.Kept, mostNames)
	for _, m := range rec.FormerManifests {
		out.Done = append(out.Done, m.SHA256)
	}
	return out, nil
}

// pruneObjects deletes the objects of some former manifests of a cluster that its spec lacks.
func pruneObjects(ctx context.Context, store Store, api KubeAPI, rec cluster.Record, list []cluster.Manifest) ([]cluster.ObjectChange, error) {
	former, err := readManifests(ctx, store, rec.Ref, list)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	current, err := readManifests(ctx, store, rec.Ref, slices.Concat(rec.Spec.Manifests, rec.Spec.AddonManifests()))
	if err != nil {
		return nil, err
	}
	return api.Prune(ctx, former, append(current, secretObjects(rec.Spec.Secrets)...))
}

// readManifests reads manifests of a cluster.
func readManifests(ctx context.Context, store Store, ref cluster.Ref, list []cluster.Manifest) ([][]byte, error) {
	var out [][]byte
	for _, m := range list {
		body, err := readManifest(ctx, store, ref, m)
		if err != nil {
			return nil, err
		}
		out = append(out, body.Reveal())
	}
	return out, nil
}

// secretObjects are manifests that name the Secrets of a spec: a former manifest may have had one of them.
func secretObjects(list []cluster.KubeSecret) [][]byte {
	var out [][]byte
	for _, s := range list {
		out = append(out, fmt.Appendf(nil, "{apiVersion: v1, kind: Secret, metadata: {namespace: %q, name: %q}}", s.Namespace, s.Name))
	}
	return out
}
