package activities

import (
	"context"
	"slices"
	"sync"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// GroupOf returns an error (Unsafe) for a group that the record does not have, since a config
// contains secrets of the cluster.
func GroupOf(rec cluster.Record, role cluster.Role, group string) error {
	known := role == cluster.RoleControlPlane && group == cluster.ControlPlaneGroup ||
		role == cluster.RoleWorker && slices.ContainsFunc(rec.Spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == group })
	if known {
		return nil
	}
	return fault.New(fault.Unsafe, "render a machine config", "cluster %q has no group %q with the role %q", rec.Ref.Name, group, role)
}

// Renderer renders machine configs of one cluster, and caches the stored objects that it needs. It
// is safe for concurrent use.
type Renderer struct {
	Store   Store
	Configs MachineConfigs
	Rec     cluster.Record
	Bundle  secrets.Value

	mu    sync.Mutex
	Bases map[cluster.Role]secrets.Value
	have  map[string]secrets.Value // files by key, and the secrets of patches by reference
	pool  *cluster.Pool
	// followed has by name the changes that Follow has found for the records of nodes.
	followed sync.Map
	// Recorded is that of the record, if Rec has a stage.
	Recorded cluster.Pinned
}

// NewRenderer returns a renderer for a record and the PKI bundle of its cluster.
func NewRenderer(s Store, configs MachineConfigs, rec cluster.Record, bundle secrets.Value) *Renderer {
	return &Renderer{Store: s, Configs: configs, Rec: rec, Bundle: bundle, Bases: map[cluster.Role]secrets.Value{}, have: map[string]secrets.Value{}}
}

// OpenRenderer returns a renderer for the record, or for a stage that is not recorded yet.
func OpenRenderer(ctx context.Context, s Store, configs MachineConfigs, ref cluster.Ref, stage *wire.PinnedStage) (*Renderer, secrets.Value, error) {
	rec, bundle, err := OpenCluster(ctx, s, ref)
	if err != nil {
		return nil, bundle, err
	}
	var was cluster.Pinned
	if stage != nil {
		if stage, err = wholeStage(ctx, s, ref, stage); err != nil {
			return nil, bundle, err
		}
		rec.Former.Admins = FormerAdmins(rec, stage.Spec) // the stage may not be recorded yet
		was = rec.Pinned
		rec.Spec, rec.SpecDigest, rec.Pinned = stage.Spec, stage.SpecDigest, stage.Pinned
		noteFormer(&rec, was)
	}
	r := NewRenderer(s, configs, rec, bundle)
	r.Recorded = was
	return r, bundle, nil
}

// Config renders the uncompressed config of a machine. c has versions that differ from the record's.
func (r *Renderer) Config(ctx context.Context, role cluster.Role, group, name string, c cluster.Components) (secrets.Value, string, error) {
	return r.Render(ctx, UserDataRequest{Role: role, Group: group, Machine: name, Components: c})
}

// Render adds the cluster's data to a request, and renders it.
func (r *Renderer) Render(ctx context.Context, req UserDataRequest) (secrets.Value, string, error) {
	return r.renderFor(ctx, r.Rec, req, true)
}

// Outline is Config with placeholders for the secrets of patches, for reading its settings also while one of those is missing.
func (r *Renderer) Outline(ctx context.Context, role cluster.Role, group, name string) (secrets.Value, error) {
	config, _, err := r.renderFor(ctx, r.Rec, UserDataRequest{Role: role, Group: group, Machine: name}, false)
	return config, err
}

func (r *Renderer) renderFor(ctx context.Context, rec cluster.Record, req UserDataRequest, forNode bool) (secrets.Value, string, error) {
	if err := GroupOf(r.Rec, req.Role, req.Group); err != nil {
		return secrets.Value{}, "", err
	}
	r.follow(&rec, req.Machine)
	req.Record, req.Bundle = rec, r.Bundle
	var err error
	if req.Base, err = r.Base(ctx, req.Role); err != nil {
		return secrets.Value{}, "", err
	}
	if req.Bodies, err = r.PatchesOfNode(ctx, req.Role, req.Group, req.Machine); err != nil {
		return secrets.Value{}, "", err
	}
	if forNode {
		if req.Secrets, err = r.secretsOf(ctx, req.Bodies); err != nil {
			return secrets.Value{}, "", err
		}
	}
	return r.Configs.UserData(req)
}

// Base returns the base config of a role.
func (r *Renderer) Base(ctx context.Context, role cluster.Role) (secrets.Value, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if base, ok := r.Bases[role]; ok {
		return base, nil
	}
	for _, b := range r.Rec.Pinned.BaseConfig {
		if b.Role == role {
			base, err := r.Store.Object(ctx, r.Rec.Ref, b.Ref)
			if err == nil {
				r.Bases[role] = base
			}
			return base, err
		}
	}
	return secrets.Value{}, fault.New(fault.Internal, "read base config", "the record has none for role %s", role)
}

// PatchesOfNode returns Patches, and after them those that the pool has for the machine with a name.
func (r *Renderer) PatchesOfNode(ctx context.Context, role cluster.Role, group, name string) ([]cluster.Patch, error) {
	pool, err := r.Pool(ctx)
	if err != nil {
		return nil, err
	}
	machine, _ := pool.Named(name)
	out, err := r.Patches(ctx, role, group)
	return append(out, machine.OwnPatches()...), err
}

// Patches reads the patches for every machine of a group: those for all nodes, the role and the group, in this order.
func (r *Renderer) Patches(ctx context.Context, role cluster.Role, group string) ([]cluster.Patch, error) {
	var out []cluster.Patch
	if install := r.Rec.Pinned.InstallPatch(group); install != nil {
		out = append(out, cluster.Patch{Field: "the image of group " + group, Body: install})
	}
	for _, p := range r.Rec.Spec.PatchesOf(role, group) {
		body, err := r.body(ctx, *p.Source)
		if err != nil {
			return nil, err
		}
		out = append(out, cluster.Patch{Field: p.Field, Body: body.Reveal()})
	}
	return out, nil
}

func (r *Renderer) body(ctx context.Context, src cluster.Source) (secrets.Value, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := src.Ref + "@" + src.SHA256
	if body, ok := r.have[key]; ok {
		return body, nil
	}
	body, err := r.Store.Body(ctx, r.Rec.Ref, src.Ref, src.SHA256)
	if err == nil {
		r.have[key] = body
	}
	return body, err
}

// RefuseUnlisted returns Invalid for a node whose entry was removed while it was unreachable. Its config would lack its address and its patches.
func (r *Renderer) RefuseUnlisted(ctx context.Context, name string) error {
	pool, err := r.Pool(ctx)
	if _, listed := pool.Named(name); err != nil || listed || !r.Rec.Spec.Cloud.HasPool() {
		return err
	}
	return fault.New(fault.Invalid, "apply the config of "+name, "the pool lacks %s; put its entry back, change nothing else, and run: %s",
		name, remedy.ApplyEdited(remedy.File))
}
