package versionact

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// PinStageInput names a stage of an upgrade.
type PinStageInput struct {
	Ref cluster.Ref `json:"ref"`
	// Spec is the spec after the upgrade, To the versions after the stage.
	Spec cluster.Spec  `json:"spec"`
	To   plan.Versions `json:"to"`
	// Record are the versions to record, if To is only for nodes that lag behind.
	Record plan.Versions `json:"record,omitzero"`
	// Early says that nodes get the configs of Spec, also with other versions than it has.
	Early bool `json:"early,omitempty"`
	// ImagesOf is the pool whose machines' own images the stage has, if Spec has another one. KeepsImages says that it has the recorded ones.
	ImagesOf    cluster.Source `json:"imagesOf,omitzero"`
	KeepsImages bool           `json:"keepsImages,omitempty"`
	// Store asks to store the part that nodes get, so that the work on each of them can refer to it.
	Store bool `json:"store,omitempty"`
}

// FreezeLeg returns the contents of the record after a stage: spec, versions, images and base
// configs, which it stores. A stage before the last one has the current spec with other versions;
// all other changes come with the last versions, for which they were written. It renders a config
// for each role and group to check the patches. Safe to repeat. Errors: Invalid, naming the field.
func (v *Versions) FreezeLeg(ctx context.Context, in PinStageInput) (wire.PinnedStage, error) {
	defer attempt.Heartbeat(ctx, "pinning Talos "+in.To.Talos+", Kubernetes "+in.To.Kubernetes)()
	out, err := v.pinStage(ctx, in)
	if err == nil && in.Store {
		out.Stored, err = activities.StoreStage(ctx, v.Store, in.Ref, out)
	}
	if err != nil || in.Record == (plan.Versions{}) {
		return out, err
	}
	in.To = in.Record
	record, err := v.pinStage(ctx, in)
	out.Record = &record
	return out, err
}

// pinStage returns the spec, images and base configs for the versions in.To.
func (v *Versions) pinStage(ctx context.Context, in PinStageInput) (wire.PinnedStage, error) {
	var out wire.PinnedStage
	rec, bundle, err := activities.OpenCluster(ctx, v.Store, in.Ref)
	if err != nil {
		return out, err
	}
	p, _, err := v.Clouds.Open(ctx, in.Spec.Cloud)
	if err != nil {
		return out, err
	}
	final, err := v.pin(ctx, rec, in.Spec, p)
	if err != nil {
		return out, err
	}
	spec := in.Spec
	if to := activities.VersionsOf(final); to != in.To {
		spec = stageSpec(rec, in.Spec, final, in.To)
		if patches, err := v.patchesMachines(ctx, rec, in.Spec); err != nil {
			return out, err
		} else if patches { // as all patches, they come with the last versions
			spec.Cloud.Pool = rec.Spec.Cloud.Pool
		}
		if in.Early {
			spec = upgradeplan.WithConfigs(spec, in.Spec)
		}
	}
	c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: in.Ref.Name}, Spec: spec}.Normalise()
	out.Spec, out.SpecDigest = c.Spec, c.Digest()
	if out.Pinned, err = v.pin(ctx, rec, out.Spec, p); err != nil {
		return wire.PinnedStage{}, err
	}
	if !in.KeepsImages {
		pool, err := activities.ReadPool(ctx, v.Store, in.Ref, cluster.Cloud{Pool: cmp.Or(in.ImagesOf, in.Spec.Cloud.Pool)})
		if err != nil {
			return wire.PinnedStage{}, err
		}
		out.Pinned.OwnImages = pool.OwnImages()
	}
	if got := activities.VersionsOf(out.Pinned); got != in.To {
		return wire.PinnedStage{},
			fault.New(fault.Internal, "pin the versions of a stage", "it would give Talos %s with schematic %s and Kubernetes %s instead of %s, %s and %s",
				got.Talos, activities.ShortID(got.Schematic), got.Kubernetes, in.To.Talos, activities.ShortID(in.To.Schematic), in.To.Kubernetes)
	}
	view := rec
	view.Spec, view.SpecDigest, view.Pinned, view.Former.Admins = out.Spec, out.SpecDigest, out.Pinned, activities.FormerAdmins(rec, out.Spec)
	if len(out.Pinned.BaseConfig) == 0 {
		if out.Pinned.BaseConfig, err = v.rebase(ctx, rec, view); err != nil {
			return wire.PinnedStage{}, err
		}
		view.Pinned = out.Pinned
	}
	r := activities.NewRenderer(v.Store, v.Configs, view, bundle)
	if err = v.tryConfigs(ctx, r); err == nil && p.Capabilities().UserDataFirst {
		err = tryFirstDocuments(ctx, activities.NewRenderer(v.Store, v.Configs, rec, bundle), r)
	}
	if err != nil {
		return wire.PinnedStage{}, err
	}
	return out, nil
}

// stageSpec returns the recorded spec with the versions of an intermediate stage, and with the wanted credentials. It has the
// groups whose removal is taken back, since their nodes take part.
func stageSpec(rec cluster.Record, want cluster.Spec, final cluster.Pinned, to plan.Versions) cluster.Spec {
	spec := rec.Spec
	spec.Cloud = want.Cloud
	for _, g := range plan.RemovedGroups(want, rec.Spec) {
		if slices.Contains(rec.GroupWorkflows, cluster.GroupID(rec.Ref.Name, g.Name)) {
			spec.NodeGroups = append(slices.Clip(spec.NodeGroups), g)
		}
	}
	spec.Talos.Version, spec.Kubernetes.Version = to.Talos, to.Kubernetes
	switch to.Schematic {
	case rec.Pinned.Schematic: // as in the recorded spec
	case final.Schematic:
		spec.Talos = spec.Talos.WithImageOf(want.Talos)
	default:
		spec.Talos = spec.Talos.WithImageOf(cluster.Talos{Schematic: to.Schematic})
	}
	if to.Talos == final.TalosVersion && to.Schematic == final.Schematic {
		return upgradeplan.WithGroupSchematics(spec, want)
	}
	return spec
}

// rebase stores the base config of each role with the versions of view. The name depends on the
// versions, so that a repeated call finds the same object.
func (v *Versions) rebase(ctx context.Context, rec, view cluster.Record) ([]cluster.BaseConfig, error) {
	out := make([]cluster.BaseConfig, 0, len(rec.Pinned.BaseConfig))
	for _, b := range rec.Pinned.BaseConfig {
		base, err := v.Store.Object(ctx, rec.Ref, b.Ref)
		if err != nil {
			return nil, err
		}
		body, err := v.Configs.Rebase(view, base, b.Role)
		if err != nil {
			return nil, err
		}
		name := "base-" + string(b.Role) + "-" + stageID(b, view.Pinned)
		if !activities.SameAdmins(rec.Spec, view.Spec) {
			name += "-" + cluster.Digest([]byte(strings.Join(view.Spec.Network.AdminCIDRs, ",")))[:12]
		}
		key, sum, err := v.Store.EnsureObject(ctx, rec.Ref, name, body)
		if err != nil {
			return nil, err
		}
		out = append(out, cluster.BaseConfig{Role: b.Role, Ref: key, SHA256: sum})
	}
	return out, nil
}

// tryConfigs renders a config for each kind of node, so that errors in patches are found before
// anything changes.
func (v *Versions) tryConfigs(ctx context.Context, r *activities.Renderer) error {
	kinds, err := r.Kinds(ctx)
	if err != nil {
		return err
	}
	for _, k := range kinds {
		config, err := r.Sample(ctx, k)
		if err != nil {
			return err
		}
		images, err := v.Configs.Images(config)
		if err != nil {
			return err
		}
		if err := pinned(images, strings.TrimSuffix(k.Group+" on "+k.Machine.Name, " on "), r.Rec.Pinned.KubernetesVersion); err != nil {
			return err
		}
	}
	return nil
}

// tryFirstDocuments returns an error if a stage would leave a group without a first document to boot its machines with. A group that
// has none already takes all changes: its machines may be older than that setting of the worker.
func tryFirstDocuments(ctx context.Context, recorded, stage *activities.Renderer) error {
	groups := []string{cluster.ControlPlaneGroup}
	for _, g := range stage.Rec.Spec.NodeGroups {
		groups = append(groups, g.Name)
	}
	for _, group := range groups {
		req := activities.UserDataRequest{
			Role: activities.RoleOfGroup(group), Group: group, Machine: cluster.MachineName(stage.Rec.Ref.Name, group, "check"), First: true,
		}
		if _, _, err := stage.Render(ctx, req); err != nil {
			if _, _, had := recorded.Render(ctx, req); !fault.Is(had, fault.Invalid) {
				return err
			}
		}
	}
	return nil
}

// pinned returns an error for a config whose patches set another version of a component: its nodes
// would never run the wanted one.
func pinned(images live.Images, group, version string) error {
	for _, c := range []struct{ name, image string }{
		{upgradeplan.ComponentAPIServer, images.APIServer},
		{upgradeplan.ComponentControllerManager, images.ControllerManager},
		{upgradeplan.ComponentScheduler, images.Scheduler},
		{upgradeplan.ComponentKubelet, images.Kubelet},
	} {
		if c.image != "" && activities.TagOf(c.image) != version {
			return fault.New(fault.Invalid, "render the configs of group "+group,
				"a config patch keeps %s at %s, but the cluster should run %s: change or remove that patch", c.name, activities.TagOf(c.image), version)
		}
	}
	return nil
}

// stageID returns a short digest of a base config and the versions of a stage, for keys in the store.
func stageID(from cluster.BaseConfig, f cluster.Pinned) string {
	return cluster.Digest([]byte(fmt.Sprintf("%s\n%s\n%s\n%s\n%s", from.SHA256, f.TalosVersion, f.Schematic, f.KubernetesVersion, f.InstallerImage)))[:12]
}
