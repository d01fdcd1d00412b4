// Package manifestact has the activities that apply the manifests and Secrets of a spec, and the manifests that Talos renders.
package manifestact

import (
	"context"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Manifests applies the manifests and Secrets of specs, and the manifests that Talos renders.
type Manifests struct {
	Store   activities.Store
	Kube    *activities.KubeClients
	Secrets secrets.Resolver
	// Clouds is for the Secrets that a cloud's provider writes.
	Clouds activities.Clouds
	// Machines and Configs are for the manifests that control planes render.
	Machines activities.Machines
	Configs  activities.MachineConfigs
	Timing   wire.Timing
}

// ApplyAddonsInput names a cluster.
type ApplyAddonsInput struct {
	Ref cluster.Ref `json:"ref"`
	// Node is the address of a control plane, whose API server may answer before the endpoint does.
	Node string `json:"node,omitempty"`
}

// ApplyAddonsResult counts the applied objects.
type ApplyAddonsResult struct {
	Secrets   int `json:"secrets"`
	Manifests int `json:"manifests"`
}

// ApplyAddons creates the spec's Kubernetes Secrets and applies its manifests by
// server-side apply, in order, and then the admission policy for control planes. With a node it begins as soon as that or the
// endpoint answers. Safe to repeat.
func (a *Manifests) ApplyAddons(ctx context.Context, in ApplyAddonsInput) (ApplyAddonsResult, error) {
	var out ApplyAddonsResult
	api, rec, err := a.Kube.API(ctx, in.Ref)
	if err == nil && in.Node != "" {
		api, err = a.Kube.FirstAPI(ctx, in.Ref, in.Node, api, a.Timing)
	}
	if err == nil {
		err = GivePodsRoles(ctx, api, rec, a.Timing)
	}
	if err != nil {
		return out, err
	}
	defer attempt.Heartbeat(ctx, "applying secrets and manifests")()
	set, err := SetSecrets(ctx, a.secretValues(rec), api, rec.Spec.Secrets)
	if out.Secrets = len(set); err != nil {
		return out, err
	}
	applied, err := ApplyManifests(ctx, a.Store, api, rec, rec.Spec.Manifests)
	if out.Manifests = len(applied); err != nil {
		return out, err
	}
	_, err = a.place(ctx, api, rec) // the next change warns of DaemonSets that do not follow
	return out, err
}

// ApplyUpgradeManifestsInput names a cluster whose spec has changed.
type ApplyUpgradeManifestsInput struct {
	Ref cluster.Ref `json:"ref"`
	// Before are the manifests that were applied before; unchanged ones are skipped.
	Before []cluster.Manifest `json:"before,omitempty"`
}

// ApplyUpgradeManifestsResult names the applied manifests.
type ApplyUpgradeManifestsResult struct {
	Applied []string `json:"applied,omitempty"`
	Skipped int      `json:"skipped,omitempty"`
	// Covered are the digests of former manifests whose objects the current ones all have. The record can forget them.
	Covered []string `json:"covered,omitempty"`
}

// ApplyUpgradeManifests applies the changed manifests of the record's spec by server-side apply, in
// order. It deletes nothing. Safe to repeat.
func (a *Manifests) ApplyUpgradeManifests(ctx context.Context, in ApplyUpgradeManifestsInput) (ApplyUpgradeManifestsResult, error) {
	defer attempt.Heartbeat(ctx, "applying manifests")()
	var out ApplyUpgradeManifestsResult
	api, rec, err := a.Kube.API(ctx, in.Ref)
	if err != nil {
		return out, err
	}
	todo := activities.ChangedManifests(in.Before, rec.Spec.Manifests)
	out.Skipped = len(rec.Spec.Manifests) - len(todo)
	if out.Applied, err = ApplyManifests(ctx, a.Store, api, rec, todo); err == nil {
		out.Covered = a.covered(ctx, api, rec)
	}
	return out, err
}

// covered returns the digests of the former manifests of which no object is left to delete. One that cannot be read is
// not among them.
func (a *Manifests) covered(ctx context.Context, api activities.KubeAPI, rec cluster.Record) []string {
	if len(rec.Former.Manifests) == 0 {
		return nil
	}
	current, err := ReadManifests(ctx, a.Store, rec.Ref, rec.Spec.Manifests)
	if err != nil {
		return nil
	}
	var out []string
	for _, m := range rec.Former.Manifests {
		if body, err := ReadManifest(ctx, a.Store, rec.Ref, m); err == nil && api.Covers(body.Reveal(), current) {
			out = append(out, m.SHA256)
		}
	}
	return out
}

// ApplyManifests applies manifests of a cluster by server-side apply, in order, and returns the names of the
// applied ones.
func ApplyManifests(ctx context.Context, store activities.Store, api activities.KubeAPI, rec cluster.Record, list []cluster.Manifest) ([]string, error) {
	var out []string
	for _, m := range cluster.InApplyOrder(list) {
		body, err := ReadManifest(ctx, store, rec.Ref, m)
		if err != nil {
			return out, err
		}
		if err := api.Apply(ctx, m.Name, body.Reveal()); err != nil {
			return out, err
		}
		out = append(out, m.Name)
	}
	return out, nil
}

// ReadManifest reads a manifest of a cluster.
func ReadManifest(ctx context.Context, store activities.Store, ref cluster.Ref, m cluster.Manifest) (secrets.Value, error) {
	body, err := store.Body(ctx, ref, m.Ref, m.SHA256)
	if err != nil {
		err = fault.New(fault.KindOf(err), "read manifest "+m.Name, "%v", err)
	}
	return body, err
}
