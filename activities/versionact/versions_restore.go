package versionact

import (
	"cmp"
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// RecordPatchesInput names a cluster and stored patches.
type RecordPatchesInput struct {
	Ref     cluster.Ref          `json:"ref"`
	Patches cluster.PlanePatches `json:"patches"`
	// DryRun only checks them.
	DryRun bool `json:"dryRun,omitempty"`
}

// RecordPatches gives a record's spec other patches without a change, which would need the Kubernetes API. What they mean for existing
// worker nodes is due. Safe to repeat. Errors: Invalid if they are not stored, cannot be applied, or change what the cluster has to keep.
func (v *Versions) RecordPatches(ctx context.Context, in RecordPatchesInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "updating the record")()
	return activities.SwapRecord(ctx, v.Store, time.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		want := rec.Spec.WithPlanePatches(in.Patches)
		for _, p := range want.PatchesOf(cluster.RoleControlPlane, cluster.ControlPlaneGroup) {
			if *p.Source != (cluster.Source{Ref: cluster.BodyPrefix(rec.Ref.Name) + p.Source.SHA256, SHA256: p.Source.SHA256}) {
				return false, fault.New(fault.Invalid, "check the patches", "%s is no stored file of this cluster; run: %s",
					p.Field, remedy.PublishSpec(remedy.File))
			}
		}
		r := activities.NewRenderer(v.Store, v.Configs, *rec, secrets.Value{})
		r.Rec.Spec = want
		used, err := r.UsedReferences(ctx)
		if err := cmp.Or(err, r.CheckSecrets(ctx, cluster.ControlPlaneGroup, "")); err != nil {
			return false, err
		}
		want.Talos.References = used
		effects, err := v.checkPatches(ctx, *rec, want, nil)
		if err != nil || in.DryRun {
			return false, err
		}
		return activities.SetPatches(rec, want, effects.renewed), nil
	})
}
