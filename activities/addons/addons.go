package addons

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Addons installs, checks and removes the Helm releases of addons.
type Addons struct {
	Store   activities.Store
	Kube    *activities.KubeClients
	Secrets secrets.Resolver
	// Clouds have the roles of machines, which need policies for some addons. It may be nil in tests of other activities.
	Clouds activities.Clouds
	Timing wire.Timing
}

// ReadRelease reads the documents of an addon of a cluster that is to have a spec.
func ReadRelease(ctx context.Context, store activities.Store, rec cluster.Record, spec cluster.Spec, a cluster.Addon) (cluster.Release, error) {
	out := cluster.Release{
		Name: a.Name, Namespace: a.Namespace, NamespaceLabels: a.NamespaceLabels, SkipCRDs: a.SkipCRDs, Digest: a.Rendered.From, Patches: a.Rendered.Patches,
	}
	if role := rec.Roles.PatchOf(a.Name); preset.Controller(a) != "" {
		out.Digest, out.Patches = out.Digest+role, out.Patches+role
	}
	others, err := manifestact.ReadManifests(ctx, store, rec.Ref, spec.Manifests)
	read := func(s cluster.Source) []byte {
		if s.Ref == "" || err != nil {
			return nil
		}
		body, readErr := store.Body(ctx, rec.Ref, s.Ref, s.SHA256)
		if readErr != nil {
			err = fault.New(fault.KindOf(readErr), "read the chart and the values", "%v", readErr)
		}
		return body.Reveal()
	}
	out.Archive, out.Manifest, out.Others = read(a.Rendered.Archive), read(a.Rendered.Manifest), append(others, manifestact.SecretObjects(spec.Secrets)...)
	for _, v := range a.Values {
		out.Values = append(out.Values, read(v))
	}
	out.SharedNamespace = slices.ContainsFunc(spec.Addons, func(o cluster.Addon) bool { return o.Namespace == a.Namespace })
	installing := rec.Installing(a)
	out.Earlier = cluster.EarlierAddon{
		Manifest: out.Manifest, Installing: installing, Same: out.Manifest != nil && (out.Archive != nil || installing || !rec.LacksAddon(a.Name)),
	}
	for _, f := range cluster.FormerAddons(rec, spec) {
		if f.Name == a.Name && f.Ref != "" && !out.Earlier.Same {
			out.Earlier.Manifest = read(f.Source)
		}
	}
	return out, err
}
