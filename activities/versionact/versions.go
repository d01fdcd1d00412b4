// Package versionact has the activities that check a changed spec, and resolve its versions and images for each stage.
package versionact

import (
	"context"
	"path"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Versions resolves the versions and images of upgrades, at the Image Factory and in the cluster's
// cloud.
type Versions struct {
	Store    activities.Store
	Checker  activities.Checker
	Configs  activities.MachineConfigs
	Factory  activities.Factory
	Releases activities.Releases
	Machines activities.Machines
	Clouds   activities.Clouds
	Secrets  secrets.Resolver
	Claims   PoolClaims
	Timing   wire.Timing
}

// ResolveUpgradeInput is a change of a cluster.
type ResolveUpgradeInput struct {
	Name     string                      `json:"name"`
	Change   wire.UpgradeChange          `json:"change"`
	Strategy upgradeplan.UpgradeStrategy `json:"strategy"`
	// Merges says that the strategy is not complete, and Cleared is that of upgradeplan.StrategyOverride.
	Merges  bool     `json:"merges,omitempty"`
	Cleared []string `json:"cleared,omitempty"`
	// PlanOnly means that nothing will be changed, so that no consent is needed.
	PlanOnly bool `json:"planOnly,omitempty"`
}

// strategy returns the strategy of the change to a spec.
func (in ResolveUpgradeInput) strategy(spec cluster.Spec, rec cluster.Record) upgradeplan.UpgradeStrategy {
	if !in.Merges {
		return upgradeplan.Complete(in.Strategy).Over(spec, rec)
	}
	return upgradeplan.StrategyOverride{Strategy: in.Strategy, Cleared: in.Cleared}.Over(spec, rec)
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
	// PatchesMachines means that the pool has other patches for single machines.
	PatchesMachines bool `json:"patchesMachines,omitempty"`
	// Changes are the differences between the record's spec and Spec.
	Changes []plan.SettingChange `json:"changes,omitempty"`
	// Former are the ids of machines to replace: their flavor, image or zone was taken from their group.
	Former []string `json:"former,omitempty"`
	// Replaces says that the change replaces machines. Until it is recorded, groups create more of the former ones.
	Replaces bool `json:"replaces,omitempty"`
	// Renewed are the groups whose machines are replaced if they lack a setting that only new ones get; see cluster.WorkPatches.
	Renewed []string `json:"renewed,omitempty"`
	// InPlace are the groups for whose replacements a pool has no free machine, and that can take their own machines again.
	InPlace []string `json:"inPlace,omitempty"`
	// Room orders the replacements on a pool, by machine id; see cloudact.RoomOf.
	Room map[string]int `json:"room,omitempty"`
	// Trials has the groups and nodes whose patches can cut nodes off, with their live.GroupConfig.Trial.
	Trials map[string]string `json:"trials,omitempty"`
	// Fix says how the change takes back an earlier one.
	Fix upgradeplan.FixKind `json:"back,omitempty"`
	// Upgrading says that the record has a stage of Talos or Kubernetes that has not finished.
	Upgrading bool `json:"upgrading,omitempty"`
	// Untouched are the groups for whose nodes neither Spec nor an unfinished change has other settings.
	Untouched []string `json:"untouched,omitempty"`
	// Addons names those of Spec, which the change must leave no worse than they are. It installs or edits DueAddons after the turns of nodes.
	Addons    []string `json:"addons,omitempty"`
	DueAddons []string `json:"dueAddons,omitempty"`
	// Merged says that the strategy of the input is complete after all. Only histories of 0.8.0 have it.
	Merged bool `json:"merged,omitempty"`

	Account      string             `json:"account"`
	Capabilities cloud.Capabilities `json:"capabilities"`
	Timing       wire.Timing        `json:"timing"`
}

// ResolveUpgrade returns the spec and the pinned versions of a cluster after a change. It changes
// nothing but may create a schematic at the Image Factory. Errors: Invalid with all problems of the
// change and of the strategy; Conflict when the cluster is not ready, or has another spec than the change is for.
func (v *Versions) ResolveUpgrade(ctx context.Context, in ResolveUpgradeInput) (ResolveUpgradeResult, error) {
	defer attempt.Heartbeat(ctx, "resolving the upgrade")()
	var out ResolveUpgradeResult
	rec, _, err := v.Store.Record(ctx, in.Name)
	if err != nil {
		return out, err
	}
	if err := activities.Upgradeable(rec); err != nil {
		return out, err
	}
	if from := in.Change.From; from != "" && from != rec.SpecDigest {
		return out, fault.New(fault.Conflict, "check the reviewed plan", "the cluster's spec has changed since the plan was made; make and review a new plan")
	}
	spec, digest, err := v.resolveSpec(ctx, rec, in)
	if err != nil {
		return out, err
	}
	patchesMachines, err := v.checkPool(ctx, rec, spec)
	if err != nil {
		return out, err
	}
	p, account, err := v.Clouds.Open(ctx, spec.Cloud)
	if err != nil {
		return out, err
	}
	if err := (activities.Accounts{Store: v.Store}).Prove(ctx, rec.Ref, p, account); err != nil {
		return out, err
	}
	machines, err := p.ListMachines(ctx, cloud.Owner{Cluster: rec.Ref})
	if err != nil {
		return out, err
	}
	patches, err := v.checkPatches(ctx, rec, spec, machines)
	if err != nil {
		return out, err
	}
	inPlace, room, err := checkMachines(ctx, p, rec, spec, patches, machines, in.strategy(spec, rec))
	if err == nil {
		err = v.refuseUnlisted(ctx, p, rec, spec, machines)
	}
	if err != nil {
		return out, err
	}
	if rec.SpecDigest == digest && !plan.SameSpec(rec.Spec, spec) {
		rec.SpecDigest = "" // a worker of an older release recorded a part of this spec; the run records it again
	}
	out = ResolveUpgradeResult{
		Record: rec, Spec: spec, SpecDigest: digest, Changes: plan.SettingChanges(rec.Spec, spec),
		ConfigChanged: patchesMachines || !activities.SameConfig(rec.Spec, spec), Former: FormerMachines(rec, spec, machines),
		Replaces: len(plan.ReplacedGroups(rec.Spec, spec)) > 0, Renewed: patches.renewed, PatchesMachines: patchesMachines,
		Upgrading: activities.IsUpgrading(rec),
		Account:   account, Capabilities: p.Capabilities(), Timing: v.Timing, Fix: activities.FixKindOf(rec, spec), Trials: patches.trials,
		InPlace: inPlace, Room: room, Untouched: activities.UntouchedGroups(rec, spec),
		DueAddons: plan.DueAddons(rec, spec),
	}
	for _, a := range spec.Addons {
		out.Addons = append(out.Addons, a.Name)
	}
	if out.Pinned, err = v.pin(ctx, rec, spec, p); err != nil {
		return out, err
	}
	if out.Pinned.OwnImages, err = cloudact.OwnImagesOf(ctx, p); err != nil {
		return out, err
	}
	out.Rules, err = v.Releases.Rules(ctx)
	return out, err
}

// resolveSpec returns the changed spec and its digest, or all its problems.
func (v *Versions) resolveSpec(ctx context.Context, rec cluster.Record, in ResolveUpgradeInput) (cluster.Spec, string, error) {
	var problems activities.ProblemList
	was := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: rec.Ref.Name}, Spec: rec.Spec}.Normalise()
	want := was
	want.Spec = mergeChange(rec, in.Change, &problems)
	problems = append(problems, unchangeable(was.Spec, want.Spec)...)
	problems = append(problems, renderedForAnother(was.Spec, want.Spec)...)
	if !in.PlanOnly {
		problems = append(problems, unconsented(rec, want.Spec, in.Change.RemoveGroups)...)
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
	for _, id := range rec.GroupWorkflows { // a group that is being removed has a workflow until it is drained
		if name := path.Base(id); name != cluster.ControlPlaneGroup {
			groups = append(groups, name)
		}
	}
	ofSpec := upgradeplan.CheckStrategy(upgradeplan.StrategyOf(want.Spec), groups) // the check of the spec reports these
	for _, r := range upgradeplan.CheckStrategy(in.strategy(want.Spec, rec), groups) {
		if !slices.Contains(ofSpec, r) {
			problems.Add(r.Field, "%s", r.Reason)
		}
	}
	checked, digest, err := v.Checker.Check(ctx, want)
	switch {
	case fault.Is(err, fault.Invalid):
		problems.Add("", "%v", err)
	case err != nil:
		return cluster.Spec{}, "", err
	default:
		switch err := activities.HaveBodies(ctx, &activities.Records{Store: v.Store}, checked); {
		case fault.Is(err, fault.Invalid):
			problems.Add("", "%v", err)
		case err != nil:
			return cluster.Spec{}, "", err
		}
	}
	if len(problems) > 0 {
		return cluster.Spec{}, "", fault.Wrap(fault.Invalid, "check the upgrade", problems)
	}
	return checked.Spec, digest, v.refuseShared(ctx, rec, in.Change, checked.Spec)
}

// lockedOut reports administrators without this worker, as far as it knows its own address: behind
// a gateway, nodes see another one.
func (v *Versions) lockedOut(rec cluster.Record, want cluster.Spec) activities.ProblemList {
	if activities.SameAdmins(rec.Spec, want) || len(rec.ControlPlanes) == 0 {
		return nil
	}
	from := v.Machines.CallsFrom(rec.ControlPlanes[0].Address)
	if !plan.LocksOut(from, rec.Spec, want) {
		return nil
	}
	var out activities.ProblemList
	out.Add("spec.network.adminCIDRs",
		"this worker connects to nodes from %s, which none of the ranges contains, so it would lose access to the cluster; keep a range that contains it", from)
	return out
}

// pin returns the pinned versions of a cluster for a spec. Bundle, contract and images that the
// cluster has already are kept.
func (v *Versions) pin(ctx context.Context, rec cluster.Record, spec cluster.Spec, p cloud.Provider) (cluster.Pinned, error) {
	out := rec.Pinned
	out.KubernetesVersion = spec.Kubernetes.Version
	if activities.SameImages(rec.Spec, spec) {
		var err error
		if out, err = v.pinGroups(ctx, out, rec.Spec, spec, p); err != nil {
			return cluster.Pinned{}, err
		}
	} else {
		flavors, err := p.Flavors(ctx)
		if err != nil {
			return cluster.Pinned{}, err
		}
		fresh, err := cloudact.ResolveVersions(ctx, v.Factory, spec, p.Capabilities(), flavors)
		if err != nil {
			return cluster.Pinned{}, err
		}
		for _, had := range rec.Pinned.Images() {
			fresh = fresh.WithImageID(had.Image, had.ImageID)
		}
		out.TalosVersion, out.Schematic, out.InstallerImage, out.Arch = fresh.TalosVersion, fresh.Schematic, fresh.InstallerImage, fresh.Arch
		out.Image, out.ImageID, out.Variants = fresh.Image, fresh.ImageID, fresh.Variants
		if rec.Pinned.Image != fresh.Image || fresh.Image == "" {
			out.ImageURL = fresh.ImageURL
		}
	}
	if !activities.SameVersions(out, rec.Pinned) || !activities.SameAdmins(rec.Spec, spec) {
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
		talos, arch := want.TalosOf(g.Name), cloudact.ArchOf(flavors, g.Flavor)
		if g.Image != "" || talos.SameImage(want.Talos) && arch == out.Arch {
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
