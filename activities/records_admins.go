package activities

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// RecordAdminsInput names a cluster and its administrators.
type RecordAdminsInput struct {
	Ref    cluster.Ref    `json:"ref"`
	Admins cluster.Admins `json:"admins"`
}

// RecordAdministrators gives a record's spec other administrators, and with it the configs of new machines. The ranges that it loses count
// as former ones. Safe to repeat.
func (r *Records) RecordAdministrators(ctx context.Context, in RecordAdminsInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "updating the record")()
	return SwapRecord(ctx, r.Store, r.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		was, spec := rec.Spec, rec.Spec.WithAdmins(in.Admins)
		if SameAdmins(was, spec) && was.Network.AllowWorld == spec.Network.AllowWorld {
			return false, nil
		}
		rec.Former.Admins, rec.Spec = FormerAdmins(*rec, spec), spec
		rec.SpecDigest, rec.HealthySettings = SpecDigestOf(*rec), stillHealthy(*rec, was)
		rec.Pinned.BaseConfig = slices.Clone(rec.Pinned.BaseConfig)
		for i, b := range rec.Pinned.BaseConfig {
			base, err := r.Store.Object(ctx, rec.Ref, b.Ref)
			if err == nil {
				base, err = r.Configs.WithAdmins(base, spec, rec.Former.Admins)
			}
			if err == nil {
				b.Ref, b.SHA256, err = r.Store.EnsureObject(ctx, rec.Ref, "base-"+string(b.Role)+"-"+cluster.Digest(base.Reveal())[:16], base)
			}
			if err != nil {
				return false, err
			}
			rec.Pinned.BaseConfig[i] = b
		}
		return true, nil
	})
}
