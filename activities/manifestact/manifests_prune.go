package manifestact

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// PruneManifestsInput names a cluster whose manifests are applied.
type PruneManifestsInput struct {
	Ref cluster.Ref `json:"ref"`
}

// PruneManifests deletes the objects that only former manifests of the record have. Objects that hold data stay, as do
// those that another client manages. Safe to repeat. Errors: those of the store when a manifest cannot be read; then
// nothing is deleted.
func (a *Manifests) PruneManifests(ctx context.Context, in PruneManifestsInput) (wire.PruneManifestsResult, error) {
	defer attempt.Heartbeat(ctx, "pruning objects of previous manifests")()
	api, rec, err := a.Kube.API(ctx, in.Ref)
	if err != nil {
		return wire.PruneManifestsResult{}, err
	}
	var out wire.PruneManifestsResult
	if due := plan.PendingAddons(rec); len(due) > 0 {
		out.Kept = []string{"the objects of previous manifests, which may have moved into the addon " + due[0] + " that has failed"}
		return out, nil
	}
	changes, err := PruneObjects(ctx, a.Store, api, rec, rec.Former.Manifests)
	if err != nil {
		return out, err
	}
	out.Add(changes)
	out.Deleted, out.Kept = wire.FirstOf(out.Deleted, wire.MostNames), wire.FirstOf(out.Kept, wire.MostNames)
	out.Terminating = wire.FirstOf(wire.TerminatingOf(changes), wire.MostNames)
	for _, m := range rec.Former.Manifests {
		out.Done = append(out.Done, m.SHA256)
	}
	return out, nil
}

// PruneObjects deletes the objects of some former manifests of a cluster that its spec lacks.
func PruneObjects(
	ctx context.Context, store activities.Store, api activities.KubeAPI, rec cluster.Record, list []cluster.Manifest,
) ([]live.ObjectChange, error) {
	former, err := ReadManifests(ctx, store, rec.Ref, list)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	current, err := ReadManifests(ctx, store, rec.Ref, slices.Concat(rec.Spec.Manifests, rec.Spec.AddonManifests()))
	if err != nil {
		return nil, err
	}
	return api.Prune(ctx, former, append(current, SecretObjects(rec.Spec.Secrets)...))
}

// ReadManifests reads manifests of a cluster.
func ReadManifests(ctx context.Context, store activities.Store, ref cluster.Ref, list []cluster.Manifest) ([][]byte, error) {
	var out [][]byte
	for _, m := range list {
		body, err := ReadManifest(ctx, store, ref, m)
		if err != nil {
			return nil, err
		}
		out = append(out, body.Reveal())
	}
	return out, nil
}

// SecretObjects are manifests that name the Secrets of a spec: a former manifest may have had one of them.
func SecretObjects(list []cluster.KubeSecret) [][]byte {
	var out [][]byte
	for _, s := range list {
		out = append(out, fmt.Appendf(nil, "{apiVersion: v1, kind: Secret, metadata: {namespace: %q, name: %q}}", s.Namespace, s.Name))
	}
	return out
}
