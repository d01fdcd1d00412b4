package addons

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// observeTimeout limits one look at all addons of a cluster.
const observeTimeout = 25 * time.Second

// Observer reads the health of addons.
type Observer struct {
	Store activities.Store
	Kube  *activities.KubeClients
}

// Conditions returns one for each addon of a record, from one look. An addon without a release has no unhealthy object. It changes
// nothing, and sends no heartbeat.
func (o Observer) Conditions(ctx context.Context, rec cluster.Record) health.Conditions {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	api, _, unreached := o.Kube.API(ctx, rec.Ref)
	out := make(health.Conditions, len(rec.Spec.Addons))
	_ = attempt.Each(rec.Spec.Addons, func(i int, a cluster.Addon) error { // errors are in the conditions
		var manifest []byte
		var problems []cluster.ObjectProblem
		err := unreached
		if err == nil {
			manifest, err = o.manifest(ctx, api, rec, a)
		}
		if err == nil {
			problems, err = api.AddonHealth(ctx, a.Name, manifest)
		}
		out[i] = health.OfAddon(a.Name, problems, err)
		out[i].Message = wire.Clip(out[i].Message)
		return nil
	})
	return out
}

// manifest returns the objects of an addon. The store is read only for one that was installed as a manifest, and so may have no release.
func (o Observer) manifest(ctx context.Context, api activities.KubeAPI, rec cluster.Record, a cluster.Addon) (_ []byte, err error) {
	r := cluster.Release{Name: a.Name, Namespace: a.Namespace}
	if a.Rendered.Manifest != (cluster.Source{}) {
		if r, err = ReadRelease(ctx, o.Store, rec, rec.Spec, a); err != nil {
			return nil, err
		}
	}
	return api.ReleaseManifest(ctx, r)
}

// NoteAddonsInput names the addons that a cluster has after a change.
type NoteAddonsInput struct {
	Ref   cluster.Ref `json:"ref"`
	Names []string    `json:"names,omitempty"`
}

// NoteAddons records how the addons are before a change. It does not wait for a silent Kubernetes API, which the change may fix. Safe to
// repeat. Errors: those of the record.
func (ad *Addons) NoteAddons(ctx context.Context, in NoteAddonsInput) error {
	defer attempt.Heartbeat(ctx, "reading the health of addons")()
	rec, _, err := activities.ReadRecord(ctx, ad.Store, in.Ref)
	if err != nil {
		return err
	}
	now := Observer{ad.Store, ad.Kube}.Conditions(ctx, rec)
	_, err = activities.SwapRecord(ctx, ad.Store, time.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		was := rec.AddonBaselines
		rec.AddonBaselines = health.AddonBaselines(was, now, in.Names)
		return !maps.Equal(was, rec.AddonBaselines), nil
	})
	return err
}

// VerifyAddonsInput says how long addons may take to become healthy.
type VerifyAddonsInput struct {
	Ref    cluster.Ref   `json:"ref"`
	Within time.Duration `json:"within"`
}

// VerifyAddonsResult has the conditions of the addons that are worse than before the change.
type VerifyAddonsResult struct {
	Worse health.Conditions `json:"worse,omitempty"`
}

// VerifyAddons waits until the addons of plan.UnverifiedAddons are healthy, and records which are. It is no error when the time is over. Safe to
// repeat. Errors: those of the record.
func (ad *Addons) VerifyAddons(ctx context.Context, in VerifyAddonsInput) (VerifyAddonsResult, error) {
	var out VerifyAddonsResult
	rec, _, err := activities.ReadRecord(ctx, ad.Store, in.Ref)
	if err != nil {
		return out, err
	}
	names := plan.UnverifiedAddons(rec)
	rec.Spec.Addons = slices.DeleteFunc(slices.Clone(rec.Spec.Addons), func(a cluster.Addon) bool { return !slices.Contains(names, a.Name) })
	waiting, cancel := context.WithTimeout(ctx, in.Within)
	defer cancel()
	err = attempt.Poll(waiting, "verify addons", 2*ad.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		// A look that the deadline has interrupted says less than the one before.
		if now := (Observer{ad.Store, ad.Kube}).Conditions(ctx, rec); ctx.Err() == nil || out.Worse == nil {
			out.Worse = health.WorseAddons(rec.AddonBaselines, nil, now)
		}
		if len(out.Worse) == 0 {
			return true, "", nil
		}
		return false, "addon " + out.Worse[0].Key + ": " + out.Worse[0].AddonProblem(), nil
	})
	if err != nil && !fault.Is(err, fault.NotYet) {
		return out, err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		return slices.ContainsFunc(out.Worse, func(c health.Condition) bool { return c.Key == name })
	})
	_, err = activities.SwapRecord(ctx, ad.Store, time.Now, in.Ref, func(rec *cluster.Record) (changed bool, _ error) {
		rec.AddonBaselines = maps.Clone(rec.AddonBaselines)
		for _, name := range names {
			if rec.AddonBaselines[name] == cluster.AddonUnverified {
				rec.AddonBaselines[name], changed = cluster.AddonVerified, true
			}
		}
		return changed, nil
	})
	return out, err
}
