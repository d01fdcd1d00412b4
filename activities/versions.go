package activities

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Versions resolves the versions and images of upgrades, at the Image Factory and in the cluster's
// cloud.
type Versions struct {
	Store    Store
	Checker  Checker
	Configs  MachineConfigs
	Factory  Factory
	Releases Releases
	Machines Machines
	Clouds   Clouds
	Secrets  secrets.Resolver
	Timing   Timing
}

// ResolveUpgradeInput is a change of a cluster.
type ResolveUpgradeInput struct {
	Name     string               `json:"name"`
	Change   UpgradeChange        `json:"change"`
	Strategy plan.UpgradeStrategy `json:"strategy"`
	// PlanOnly means that nothing will be changed, so that no consent is needed.
	PlanOnly bool `json:"planOnly,omitempty"`
}

// ResolveUpgradeResult is the change, resolved and checked.
type ResolveUpgradeResult struct {
	Record cluster.Record `json:"record"` // the current one
	// Spec, SpecDigest and Pinned are those of the record after the upgrade.
	Spec       cluster.Spec      `json:"spec"`
	SpecDigest string            `json:"specDigest"`
	Pinned     cluster.Pinned    `json:"frozen"`
	Rules      plan.VersionRules `json:"rules"`
	// ConfigChanged means that machine configs differ in more than versions.
	ConfigChanged bool `json:"configChanged,omitempty"`
	// Changes are the differences between the record's spec and Spec.
	Changes []plan.SettingChange `json:"changes,omitempty"`
	// Former are the ids of machines to replace: their flavor, image or zone was taken from their group.
	Former []string `json:"former,omitempty"`
	// Replaces says that the change replaces machines. Until it is recorded, groups create more of the former ones.
	Replaces bool `json:"replaces,omitempty"`

	Account      string             `json:"account"`
	Capabilities cloud.Capabilities `json:"capabilities"`
	Timing       Timing             `json:"timing"`
}

// ResolveUpgrade returns the spec and the pinned versions of a cluster after a change. It changes
// nothing but may create a schematic at the Image Factory. Errors: Invalid with all problems of the
// change and of the strategy; Conflict when the cluster is not ready, or has another spec than the change is for.
func (v *Versions) ResolveUpgrade(ctx context.Context, in ResolveUpgradeInput) (ResolveUpgradeResult, error) {
	defer heartbeat(ctx, "resolving the upgrade")()
	var out ResolveUpgradeResult
	rec, _, err := v.Store.Record(ctx, in.Name)
	if err != nil {
		return out, err
	}
	if err := upgradeable(rec); err != nil {
		return out, err
	}
	if from := in.Change.From; from != "" && from != rec.SpecDigest {
		return out, fault.New(fault.Conflict, "check the reviewed plan", "the cluster has another spec than when the plan was made; make and review a new one")
	}
	spec, digest, err := v.resolveSpec(ctx, rec, in)
	if err != nil {
		return out, err
	}
	p, account, err := v.Clouds.Open(ctx, spec.Cloud)
	if err != nil {
		return out, err
	}
	if err := (accounts{store: v.Store}).prove(ctx, rec.Ref, p, account); err != nil {
		return out, err
	}
	machines, err := p.ListMachines(ctx, cloud.Owner{Cluster: rec.Ref})
	if err != nil {
		return out, err
	}
	if err := checkCloud(ctx, p, rec, spec, moreMachines(rec.Spec, spec, machines, plan.StrategyOf(in.Strategy, spec))); err != nil {
		return out, err
	}
	if rec.SpecDigest == digest && !plan.SameSpec(rec.Spec, spec) {
		rec.SpecDigest = "" // a worker of an older release recorded a part of this spec; the run records it again
	}
	out = ResolveUpgradeResult{
		Record: rec, Spec: spec, SpecDigest: digest, ConfigChanged: !sameConfig(rec.Spec, spec), Changes: plan.SettingChanges(rec.Spec, spec),
		Former: formerMachines(rec, spec, machines), Replaces: len(plan.ReplacedGroups(rec.Spec, spec)) > 0,
		Account: account, Capabilities: p.Capabilities(), Timing: v.Timing,
	}
	if out.Pinned, err = v.pin(ctx, rec, spec, p); err != nil {
		return out, err
	}
	out.Rules, err = v.Releases.Rules(ctx)
	return out, err
}

// resolveSpec returns the changed spec and its digest, or all its problems.
func (v *Versions) resolveSpec(ctx context.Context, rec cluster.Record, in ResolveUpgradeInput) (cluster.Spec, string, error) {
	var problems problemList
	was := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: rec.Ref.Name}, Spec: rec.Spec}.Normalise()
	want := was
	want.Spec = mergeChange(rec, in.Change, &problems)
	problems = append(problems, unchangeable(was.Spec, want.Spec)...)
	problems = append(problems, renderedForAnother(was.Spec, want.Spec)...)
	if !in.PlanOnly {
		problems = append(problems, unconsented(was.Spec, want.Spec, in.Change.RemoveGroups)...)
	}
	problems = append(problems, v.lockedOut(rec, want.Spec)...)
	unresolved, err := v.unresolved(ctx, was.Spec, want.Spec)
	if err != nil {
		return cluster.Spec{}, "", err
	}
	problems = append(problems, unresolved...)
	groups := make([]string, 0, len(rec.Spec.NodeGroups))
	for _, g := range slices.Concat(rec.Spec.NodeGroups, want.Spec.NodeGroups) {
		groups = append(groups, g.Name)
	}
	for _, r := range plan.CheckStrategy(in.Strategy, groups) {
		problems.add(r.Field, "%s", r.Reason)
	}
	checked, digest, err := v.Checker.Check(ctx, want)
	switch {
	case fault.Is(err, fault.Invalid):
		problems.add("", "%v", err)
	case err != nil:
		return cluster.Spec{}, "", err
	default:
		switch err := (&Records{Store: v.Store}).haveBodies(ctx, checked); {
		case fault.Is(err, fault.Invalid):
			problems.add("", "%v", err)
		case err != nil:
			return cluster.Spec{}, "", err
		}
	}
	if len(problems) > 0 {
		return cluster.Spec{}, "", fault.Wrap(fault.Invalid, "check the upgrade", problems)
	}
	return checked.Spec, digest, nil
}

// lockedOut reports administrators without this worker, as far as it knows its own address: behind
// a gateway, nodes see another one.
func (v *Versions) lockedOut(rec cluster.Record, want cluster.Spec) problemList {
	if sameAdmins(rec.Spec, want) || len(rec.ControlPlanes) == 0 {
		return nil
	}
	from := v.Machines.CallsFrom(rec.ControlPlanes[0].Address)
	if !plan.LocksOut(from, rec.Spec, want) {
		return nil
	}
	var out problemList
	out.add("spec.network.adminCIDRs",
		"this worker calls nodes from %s, which none of the ranges contains: it would lose access to the cluster; keep one that does", from)
	return out
}

// pin returns the pinned versions of a cluster for a spec. Bundle, contract and images that the
// cluster has already are kept.
func (v *Versions) pin(ctx context.Context, rec cluster.Record, spec cluster.Spec, p cloud.Provider) (cluster.Pinned, error) {
	out := rec.Pinned
	out.KubernetesVersion = spec.Kubernetes.Version
	if sameImages(rec.Spec, spec) {
		var err error
		if out, err = v.pinGroups(ctx, out, rec.Spec, spec, p); err != nil {
			return cluster.Pinned{}, err
		}
	} else {
		flavors, err := p.Flavors(ctx)
		if err != nil {
			return cluster.Pinned{}, err
		}
		fresh, err := resolveVersions(ctx, v.Factory, spec, p.Capabilities(), flavors)
		if err != nil {
			return cluster.Pinned{}, err
		}
		for _, had := range rec.Pinned.Images() {
			fresh = fresh.WithImageID(had.Image, had.ImageID)
		}
		out.TalosVersion, out.Schematic, out.InstallerImage, out.Arch = fresh.TalosVersion, fresh.Schematic, fresh.InstallerImage, fresh.Arch
		out.Image, out.ImageID, out.Variants = fresh.Image, fresh.ImageID, fresh.Variants
		if rec.Pinned.Image != fresh.Image {
			out.ImageURL = fresh.ImageURL
		}
	}
	if !sameVersions(out, rec.Pinned) || !sameAdmins(rec.Spec, spec) {
		out.BaseConfig = nil
	}
	return out, nil
}

// pinGroups adds the images of new groups, and removes those of removed ones.
func (v *Versions) pinGroups(ctx context.Context, out cluster.Pinned, was, want cluster.Spec, p cloud.Provider) (cluster.Pinned, error) {
	for _, g := range plan.RemovedGroups(was, want) {
		out = out.WithoutGroup(g.Name)
	}
	added := plan.RemovedGroups(want, was)
	if len(added) == 0 {
		return out, nil
	}
	flavors, err := p.Flavors(ctx)
	if err != nil {
		return out, err
	}
	for _, g := range added {
		talos, arch := want.TalosOf(g.Name), archOf(flavors, g.Flavor)
		if g.Image != "" || sameTalos(talos, want.Talos) && arch == out.Arch {
			continue
		}
		runs, err := v.Factory.Pin(ctx, want, talos, arch, p.Capabilities())
		if err != nil {
			return out, fault.Wrap(fault.KindOf(err), "resolve the image of group "+g.Name, err)
		}
		out = out.WithVariant(g.Name, runs)
	}
	return out, nil
}

// sameImages reports whether two specs have the same images for the cluster and for the groups that
// both have.
func sameImages(a, b cluster.Spec) bool {
	return sameTalos(a.Talos, b.Talos) && a.ControlPlane.Flavor == b.ControlPlane.Flavor &&
		!slices.ContainsFunc(a.NodeGroups, func(x cluster.NodeGroup) bool {
			return slices.ContainsFunc(b.NodeGroups, func(y cluster.NodeGroup) bool {
				return x.Name == y.Name && (x.Flavor != y.Flavor || x.Image != y.Image || !sameTalos(a.TalosOf(x.Name), b.TalosOf(y.Name)))
			})
		})
}

func sameVersions(a, b cluster.Pinned) bool {
	return a.TalosVersion == b.TalosVersion && a.KubernetesVersion == b.KubernetesVersion && a.Schematic == b.Schematic && a.InstallerImage == b.InstallerImage
}

// PinStageInput names a stage of an upgrade.
type PinStageInput struct {
	Ref cluster.Ref `json:"ref"`
	// Spec is the spec after the upgrade, To the versions after the stage.
	Spec cluster.Spec  `json:"spec"`
	To   plan.Versions `json:"to"`
	// Record are the versions to record, if To is only for nodes that lag behind.
	Record plan.Versions `json:"record,omitzero"`
}

// PinnedStage has the contents of the record after a stage.
type PinnedStage struct {
	Spec       cluster.Spec   `json:"spec"`
	SpecDigest string         `json:"specDigest"`
	Pinned     cluster.Pinned `json:"frozen"`
	// Record has these contents instead, if the fields above are only for nodes that lag behind.
	Record *PinnedStage `json:"record,omitempty"`
}

// Recorded returns the part of a stage that is recorded.
func (s *PinnedStage) Recorded() *PinnedStage { return cmp.Or(s.Record, s) }

// ForNodes returns the part of a stage that nodes get.
func (s PinnedStage) ForNodes() PinnedStage {
	s.Record = nil
	return s
}

// FreezeLeg returns the contents of the record after a stage: spec, versions, images and base
// configs, which it stores. A stage before the last one has the current spec with other versions;
// all other changes come with the last versions, for which they were written. It renders a config
// for each role and group to check the patches. Safe to repeat. Errors: Invalid, naming the field.
func (v *Versions) FreezeLeg(ctx context.Context, in PinStageInput) (PinnedStage, error) {
	defer heartbeat(ctx, "pinning Talos "+in.To.Talos+", Kubernetes "+in.To.Kubernetes)()
	out, err := v.pinStage(ctx, in)
	if err != nil || in.Record == (plan.Versions{}) {
		return out, err
	}
	in.To = in.Record
	record, err := v.pinStage(ctx, in)
	out.Record = &record
	return out, err
}

// pinStage returns the spec, images and base configs for the versions in.To.
func (v *Versions) pinStage(ctx context.Context, in PinStageInput) (PinnedStage, error) {
	var out PinnedStage
	rec, bundle, err := open(ctx, v.Store, in.Ref)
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
	if to := VersionsOf(final); to != in.To {
		spec = stageSpec(rec, in.Spec, final, in.To)
	}
	c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: in.Ref.Name}, Spec: spec}.Normalise()
	out.Spec, out.SpecDigest = c.Spec, c.Digest()
	if out.Pinned, err = v.pin(ctx, rec, out.Spec, p); err != nil {
		return PinnedStage{}, err
	}
	if got := VersionsOf(out.Pinned); got != in.To {
		return PinnedStage{},
			fault.New(fault.Internal, "pin the versions of a stage", "it would give Talos %s with schematic %s and Kubernetes %s instead of %s, %s and %s",
				got.Talos, shortID(got.Schematic), got.Kubernetes, in.To.Talos, shortID(in.To.Schematic), in.To.Kubernetes)
	}
	view := rec
	view.Spec, view.SpecDigest, view.Pinned, view.FormerAdmins = out.Spec, out.SpecDigest, out.Pinned, formerAdmins(rec, out.Spec)
	if len(out.Pinned.BaseConfig) == 0 {
		if out.Pinned.BaseConfig, err = v.rebase(ctx, rec, view); err != nil {
			return PinnedStage{}, err
		}
		view.Pinned = out.Pinned
	}
	if err := v.tryConfigs(ctx, newRenderer(v.Store, v.Configs, view, bundle)); err != nil {
		return PinnedStage{}, err
	}
	return out, nil
}

// VersionsOf are the versions that a cluster is pinned to.
func VersionsOf(f cluster.Pinned) plan.Versions {
	return plan.Versions{Talos: f.TalosVersion, Schematic: f.Schematic, Kubernetes: f.KubernetesVersion}
}

// stageSpec returns the recorded spec with the versions of an intermediate stage, and with the wanted credentials.
func stageSpec(rec cluster.Record, want cluster.Spec, final cluster.Pinned, to plan.Versions) cluster.Spec {
	spec := rec.Spec
	spec.Cloud = want.Cloud
	spec.Talos.Version, spec.Kubernetes.Version = to.Talos, to.Kubernetes
	switch to.Schematic {
	case rec.Pinned.Schematic: // as in the recorded spec
	case final.Schematic:
		spec.Talos.Schematic, spec.Talos.Extensions = want.Talos.Schematic, slices.Clone(want.Talos.Extensions)
	default:
		spec.Talos.Schematic, spec.Talos.Extensions = to.Schematic, nil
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
		if !sameAdmins(rec.Spec, view.Spec) {
			name += "-" + digestOf(strings.Join(view.Spec.Network.AdminCIDRs, ","))[:12]
		}
		key, sum, err := v.Store.EnsureObject(ctx, rec.Ref, name, body)
		if err != nil {
			return nil, err
		}
		out = append(out, cluster.BaseConfig{Role: b.Role, Ref: key, SHA256: sum})
	}
	return out, nil
}

// tryConfigs renders a config for each role and group, so that errors in patches are found before
// anything changes.
func (v *Versions) tryConfigs(ctx context.Context, r *renderer) error {
	try := func(role cluster.Role, group string) error {
		config, _, err := r.config(ctx, role, group, cluster.MachineName(r.rec.Ref.Name, group, "check"), cluster.Components{})
		if err != nil {
			return err
		}
		images, err := v.Configs.Images(config)
		if err != nil {
			return err
		}
		return pinned(images, group, r.rec.Pinned.KubernetesVersion)
	}
	if err := try(cluster.RoleControlPlane, cluster.ControlPlaneGroup); err != nil {
		return err
	}
	for _, g := range r.rec.Spec.NodeGroups {
		if err := try(cluster.RoleWorker, g.Name); err != nil {
			return err
		}
	}
	return nil
}

// pinned returns an error for a config whose patches set another version of a component: its nodes
// would never run the wanted one.
func pinned(images cluster.Images, group, version string) error {
	for _, c := range []struct{ name, image string }{
		{plan.ComponentAPIServer, images.APIServer},
		{plan.ComponentControllerManager, images.ControllerManager},
		{plan.ComponentScheduler, images.Scheduler},
		{plan.ComponentKubelet, images.Kubelet},
	} {
		if c.image != "" && tagOf(c.image) != version {
			return fault.New(fault.Invalid, "render the configs of group "+group,
				"a config patch keeps %s at %s, and the cluster shall run %s: change or remove that patch", c.name, tagOf(c.image), version)
		}
	}
	return nil
}

// stageID returns a short digest of a base config and the versions of a stage, for keys in the store.
func stageID(from cluster.BaseConfig, f cluster.Pinned) string {
	return digestOf(fmt.Sprintf("%s\n%s\n%s\n%s\n%s", from.SHA256, f.TalosVersion, f.Schematic, f.KubernetesVersion, f.InstallerImage))[:12]
}

func digestOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

// shortID shortens a schematic for messages.
func shortID(schematic string) string { return schematic[:min(12, len(schematic))] }
