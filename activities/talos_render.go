package activities

import (
	"context"
	"slices"
	"sync"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// groupOf returns an error (Unsafe) for a group that the record does not have, since a config
// contains secrets of the cluster.
func groupOf(rec cluster.Record, role cluster.Role, group string) error {
	known := role == cluster.RoleControlPlane && group == cluster.ControlPlaneGroup ||
		role == cluster.RoleWorker && slices.ContainsFunc(rec.Spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == group })
	if known {
		return nil
	}
	return fault.New(fault.Unsafe, "render a machine config", "cluster %q has no group %q with the role %q", rec.Ref.Name, group, role)
}

// renderer renders machine configs of one cluster, and caches the stored objects that it needs. It
// is safe for concurrent use.
type renderer struct {
	store   Store
	configs MachineConfigs
	rec     cluster.Record
	bundle  secrets.Value

	mu    sync.Mutex
	bases map[cluster.Role]secrets.Value
	have  map[string]secrets.Value // files by key
}

func newRenderer(s Store, configs MachineConfigs, rec cluster.Record, bundle secrets.Value) *renderer {
	return &renderer{store: s, configs: configs, rec: rec, bundle: bundle, bases: map[cluster.Role]secrets.Value{}, have: map[string]secrets.Value{}}
}

// openRenderer returns a renderer for the record, or for a stage that is not recorded yet.
func openRenderer(ctx context.Context, s Store, configs MachineConfigs, ref cluster.Ref, stage *PinnedStage) (*renderer, secrets.Value, error) {
	rec, bundle, err := open(ctx, s, ref)
	if err != nil {
		return nil, bundle, err
	}
	if stage != nil {
		rec.FormerAdmins = formerAdmins(rec, stage.Spec) // the stage may not be recorded yet
		rec.Spec, rec.SpecDigest, rec.Pinned = stage.Spec, stage.SpecDigest, stage.Pinned
	}
	return newRenderer(s, configs, rec, bundle), bundle, nil
}

// config renders the uncompressed config of a machine. c has versions that differ from the record's.
func (r *renderer) config(ctx context.Context, role cluster.Role, group, name string, c cluster.Components) (secrets.Value, string, error) {
	return r.render(ctx, UserDataRequest{Role: role, Group: group, Machine: name, Components: c})
}

// render adds the cluster's data to a request, and renders it.
func (r *renderer) render(ctx context.Context, req UserDataRequest) (secrets.Value, string, error) {
	if err := groupOf(r.rec, req.Role, req.Group); err != nil {
		return secrets.Value{}, "", err
	}
	req.Record, req.Bundle = r.rec, r.bundle
	var err error
	if req.Base, err = r.base(ctx, req.Role); err != nil {
		return secrets.Value{}, "", err
	}
	if req.Bodies, err = r.patches(ctx, req.Role, req.Group); err != nil {
		return secrets.Value{}, "", err
	}
	return r.configs.UserData(req)
}

func (r *renderer) base(ctx context.Context, role cluster.Role) (secrets.Value, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if base, ok := r.bases[role]; ok {
		return base, nil
	}
	for _, b := range r.rec.Pinned.BaseConfig {
		if b.Role == role {
			base, err := r.store.Object(ctx, r.rec.Ref, b.Ref)
			if err == nil {
				r.bases[role] = base
			}
			return base, err
		}
	}
	return secrets.Value{}, fault.New(fault.Internal, "read base config", "the record has none for role %s", role)
}

// patches reads the patches for a machine: those for all nodes, the role and the group, in this order.
func (r *renderer) patches(ctx context.Context, role cluster.Role, group string) ([]cluster.Patch, error) {
	var out []cluster.Patch
	if install := r.rec.Pinned.InstallPatch(group); install != nil {
		out = append(out, cluster.Patch{Field: "the image of group " + group, Body: install})
	}
	for _, p := range r.rec.Spec.PatchesOf(role, group) {
		body, err := r.body(ctx, *p.Source)
		if err != nil {
			return nil, err
		}
		out = append(out, cluster.Patch{Field: p.Field, Body: body.Reveal()})
	}
	return out, nil
}

func (r *renderer) body(ctx context.Context, src cluster.Source) (secrets.Value, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := src.Ref + "@" + src.SHA256
	if body, ok := r.have[key]; ok {
		return body, nil
	}
	body, err := r.store.Body(ctx, r.rec.Ref, src.Ref, src.SHA256)
	if err == nil {
		r.have[key] = body
	}
	return body, err
}
