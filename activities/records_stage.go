package activities

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// CommitStageInput is a stage of an upgrade with its pinned versions.
type CommitStageInput struct {
	Ref cluster.Ref `json:"ref"`
	// From is the digest of the record's spec before the stage, so that a delayed attempt cannot
	// restore an earlier stage. If it is empty, it is not compared.
	From       string         `json:"from,omitempty"`
	Spec       cluster.Spec   `json:"spec"`
	SpecDigest string         `json:"specDigest"`
	Pinned     cluster.Pinned `json:"frozen"`
	// UnusedTalos is the recorded version of Talos, if all nodes were seen to run none newer than that of the stage. Only then
	// it gives way to an older one.
	UnusedTalos string `json:"unusedTalos,omitempty"`
	// Renewed are those of the resolved change. They become pending with the stage that has their patches.
	Renewed []string `json:"renewed,omitempty"`
}

// CommitLeg records a stage, so that new machines get its versions, and returns the record. The
// replaced images are recorded as former ones, so that they can be released. Safe to repeat.
// Errors: Conflict when the name belongs to another cluster, when the cluster is not ready, or when
// the record has another spec than From; Unsafe when the PKI bundle or the config contract would
// change, or a version would go down.
func (r *Records) CommitLeg(ctx context.Context, in CommitStageInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "recording the stage")()
	return SwapRecord(ctx, r.Store, r.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		const op = "record a stage of the upgrade"
		if rec.SpecDigest == in.SpecDigest && samePinned(rec.Pinned, in.Pinned) && plan.SameSpec(rec.Spec, in.Spec) {
			return false, nil
		}
		switch {
		case in.Pinned.Bundle != rec.Pinned.Bundle || in.Pinned.Contract != rec.Pinned.Contract:
			return false, fault.New(fault.Unsafe, op, "the PKI bundle and the config contract cannot change during the life of the cluster")
		case len(in.Pinned.BaseConfig) != len(rec.Pinned.BaseConfig):
			return false, fault.New(fault.Internal, op, "the stage has %d base configs, not %d", len(in.Pinned.BaseConfig), len(rec.Pinned.BaseConfig))
		case in.From != "" && rec.SpecDigest != in.From && rec.SpecDigest != in.SpecDigest:
			return false, fault.New(fault.Conflict, op, "the record holds spec %.12s, and this stage begins at %.12s", rec.SpecDigest, in.From)
		}
		if err := Upgradeable(*rec); err != nil {
			return false, err
		}
		if err := notOlder(*rec, in); err != nil {
			return false, err
		}
		was := rec.Pinned
		keepDocuments(rec, in.Spec)
		rec.HealthySettings, rec.Untouched = healthySettings(*rec), UntouchedGroups(*rec, in.Spec)
		rec.Pending.Add(workBetween(rec.Spec, in.Spec, in.Renewed)...)
		forAll := !SameVersions(was, in.Pinned) || !slices.Equal(was.BaseConfig, in.Pinned.BaseConfig)
		if forAll {
			rec.Untouched = nil
		}
		if forAll || !samePatches(rec.Spec, in.Spec, cluster.ControlPlaneGroup) { // control planes render their manifests from these
			rec.Pending.Add(cluster.Work{Kind: cluster.WorkBootstrap})
		}
		rec.Unverified = plan.SortedSet(slices.Concat(rec.Unverified, plan.Unverified(rec.Spec, in.Spec)))
		rec.Former.Admins = FormerAdmins(*rec, in.Spec)
		rec.Former.Manifests = cluster.FormerManifests(*rec, in.Spec)
		rec.Former.Addons = cluster.FormerAddons(*rec, in.Spec)
		rec.Former.Backups = cluster.FormerBackups(*rec, in.Spec)
		rec.Former.Drains = cluster.FormerDrains(*rec, in.Spec)
		rec.Spec, rec.SpecDigest, rec.Pinned = in.Spec, in.SpecDigest, in.Pinned
		AddObservedAhead(rec, cluster.Components{})
		for _, had := range was.Images() {
			if had.ImageID != "" && idOf(rec.Pinned, had.Image) == "" {
				rec.Pinned = rec.Pinned.WithImageID(had.Image, had.ImageID)
			}
		}
		noteFormer(rec, was)
		return true, nil
	})
}

// SetPatches is CommitLeg for a spec that differs from the recorded one only in its PlanePatches. It reports whether it does.
func SetPatches(rec *cluster.Record, spec cluster.Spec, renewed []string) bool {
	if slices.Equal(rec.Spec.Talos.Patches, spec.Talos.Patches) && slices.Equal(rec.Spec.ControlPlane.Patches, spec.ControlPlane.Patches) {
		return false
	}
	keepDocuments(rec, spec)
	rec.HealthySettings, rec.Untouched = healthySettings(*rec), UntouchedGroups(*rec, spec)
	rec.Pending.Add(workBetween(rec.Spec, spec, renewed)...)
	rec.Spec = spec
	rec.SpecDigest = SpecDigestOf(*rec)
	return true
}

// notOlder returns an error (Unsafe) for a stage with an older version than the record has.
func notOlder(rec cluster.Record, in CommitStageInput) error {
	refuse := func(what, has, gets string) error {
		return fault.New(fault.Unsafe, "record a stage of the upgrade",
			"the record has %s %s, and %s is older; run: %s, then start the change again", what, has, gets, remedy.Cancel(rec.Ref.Name))
	}
	has, gets := VersionsOf(rec.Pinned), VersionsOf(in.Pinned)
	switch {
	case plan.Newer(has.Kubernetes, gets.Kubernetes):
		return refuse("Kubernetes", has.Kubernetes, gets.Kubernetes)
	case plan.Newer(has.Talos, gets.Talos) && in.UnusedTalos != has.Talos:
		return refuse("Talos", has.Talos, gets.Talos)
	}
	return nil
}

// WorkAfterControlPlane returns all that a creation does once the Kubernetes API serves, except addons.
func WorkAfterControlPlane(spec cluster.Spec) []cluster.Work {
	return append(WorkOnObjects(spec.Manifests, spec.Secrets), WorkUntil(cluster.WorkFirstNodes)...)
}

// workBetween returns what has to be done when a spec takes the place of another. Renewed groups get new machines if their patches change.
func workBetween(was, spec cluster.Spec, renewed []string) []cluster.Work {
	out := slices.Concat(WorkOnObjects(ChangedManifests(was.Manifests, spec.Manifests), plan.ChangedSecrets(was.Secrets, spec.Secrets)),
		cluster.WorkOn(cluster.WorkAddon, plan.ChangedAddons(was, spec)...), plan.Withdrawn(was, spec))
	for _, group := range renewed {
		if !samePatches(was, spec, group) || !SamePool(was, spec) {
			out = append(out, cluster.Work{Kind: cluster.WorkPatches, Group: group})
		}
	}
	if !slices.Equal(cloud.PortParams(was.AllPorts()), cloud.PortParams(spec.AllPorts())) {
		out = append(out, cluster.Work{Kind: cluster.WorkPorts})
	}
	if was.Endpoint.DNSName != spec.Endpoint.DNSName {
		out = append(out, cluster.Work{Kind: cluster.WorkDNSName})
	}
	return append(out, cluster.Work{Kind: cluster.WorkGroups})
}

func samePatches(a, b cluster.Spec, group string) bool {
	role := RoleOfGroup(group)
	return slices.EqualFunc(a.PatchesOf(role, group), b.PatchesOf(role, group),
		func(a, b cluster.NamedSource) bool { return a.Source.SHA256 == b.Source.SHA256 })
}

// RoleOfGroup returns the role of the nodes of a group.
func RoleOfGroup(group string) cluster.Role {
	if group == cluster.ControlPlaneGroup {
		return cluster.RoleControlPlane
	}
	return cluster.RoleWorker
}

// WorkOnObjects returns the work that applies manifests and sets Secrets.
func WorkOnObjects(manifests []cluster.Manifest, secrets []cluster.KubeSecret) (out []cluster.Work) {
	for _, m := range manifests {
		out = append(out, cluster.Work{Kind: cluster.WorkManifest, Name: m.Name})
	}
	for _, s := range secrets {
		out = append(out, cluster.Work{Kind: cluster.WorkSecret, Name: SecretName(s)})
	}
	return out
}

// WorkBeforeNodes returns the pending work of a record apart from the replacement of machines.
func WorkBeforeNodes(rec cluster.Record) []cluster.Work {
	return slices.DeleteFunc(slices.Clone(rec.Pending), func(w cluster.Work) bool { return w.Group != "" })
}

// WorkUntil returns what stays pending until the bootstrap manifests are rolled out, or the first nodes are ready. Without the work on
// groups, their settings would count as healthy.
func WorkUntil(kind cluster.WorkKind) []cluster.Work {
	return []cluster.Work{{Kind: kind}, {Kind: cluster.WorkGroups}}
}

// AppliedManifests returns the manifests of a record that are not pending.
func AppliedManifests(rec cluster.Record) []cluster.Manifest {
	return slices.DeleteFunc(slices.Clone(rec.Spec.Manifests), func(m cluster.Manifest) bool {
		return slices.Contains(rec.Pending, cluster.Work{Kind: cluster.WorkManifest, Name: m.Name})
	})
}

// AppliedSecrets returns the Kubernetes Secrets of a record that are not pending.
func AppliedSecrets(rec cluster.Record) []cluster.KubeSecret {
	return slices.DeleteFunc(slices.Clone(rec.Spec.Secrets), func(s cluster.KubeSecret) bool {
		return slices.Contains(rec.Pending, cluster.Work{Kind: cluster.WorkSecret, Name: SecretName(s)})
	})
}

// Upgradeable returns an error (Conflict) unless the cluster is ready.
func Upgradeable(rec cluster.Record) error {
	name := rec.Ref.Name
	refuse := func(format string, args ...any) error {
		return fault.New(fault.Conflict, "open cluster for an upgrade", "cluster %q is %s: "+format, append([]any{name, rec.Phase}, args...)...)
	}
	switch rec.Phase {
	case cluster.PhaseReady:
		return nil
	case cluster.PhaseCreating:
		return refuse("it is still being created; wait for that run")
	case cluster.PhaseFailed:
		return refuse("its creation failed and what exists was kept; continue it with: %s; or delete it: %s",
			remedy.ContinueApply(remedy.File), remedy.Delete(name))
	case cluster.PhaseDeleting:
		return refuse("it is partially deleted; run: %s", remedy.FinishDeletion(name))
	case cluster.PhaseDeleted:
		return refuse("it was deleted")
	case cluster.PhaseReleased:
		return refuse("it is unmanaged")
	}
	return refuse("a newer Ichor wrote its record")
}

// samePinned compares pinned versions. want may lack the id of the image, which is learned later.
func samePinned(have, want cluster.Pinned) bool {
	if want.ImageID == "" {
		want.ImageID = have.ImageID
	}
	return SameVersions(have, want) && have.Image == want.Image && have.ImageURL == want.ImageURL && have.ImageID == want.ImageID &&
		have.Arch == want.Arch && cluster.SameVariants(have.Variants, want.Variants) && cluster.SameOwnImages(have.OwnImages, want.OwnImages) &&
		have.Contract == want.Contract && have.Bundle == want.Bundle && slices.Equal(have.BaseConfig, want.BaseConfig)
}

// noteFormer adds the images that the cluster does not use any more to its former ones, and removes
// those that it uses again.
func noteFormer(rec *cluster.Record, was cluster.Pinned) {
	uses := func(image string) bool {
		return slices.ContainsFunc(rec.Pinned.Images(), func(f cluster.Pinned) bool { return f.Image == image })
	}
	rec.Former.Images = slices.DeleteFunc(slices.Clone(rec.Former.Images), func(f cluster.FormerImage) bool {
		return uses(f.Image) || f == cluster.FormerImage{TalosVersion: rec.Pinned.TalosVersion}
	})
	// A pool holds no image, but its unfinished upgrade is known, and withdrawn, by the same entry.
	if catalog.Of(rec.Spec.Cloud).Installs && plan.Newer(rec.Pinned.TalosVersion, was.TalosVersion) {
		rec.Former.Images = append(rec.Former.Images, cluster.FormerImage{TalosVersion: was.TalosVersion})
	}
	for _, w := range was.Images() {
		if uses(w.Image) || slices.ContainsFunc(rec.Former.Images, func(f cluster.FormerImage) bool { return f.Image == w.Image }) {
			continue
		}
		rec.Former.Images = append(rec.Former.Images, cluster.FormerImage{
			Image: w.Image, ImageURL: w.ImageURL, Schematic: w.Schematic, TalosVersion: w.TalosVersion, Arch: w.Arch,
		})
	}
}

// idOf returns the cloud's id of an image that a cluster uses, or an empty one.
func idOf(f cluster.Pinned, image string) string {
	for _, i := range f.Images() {
		if i.Image == image {
			return i.ImageID
		}
	}
	return ""
}

// keepDocuments records the files that the current spec has and the next one does not, so that they are
// deleted with the cluster.
func keepDocuments(rec *cluster.Record, next cluster.Spec) {
	refs := func(spec cluster.Spec) []string {
		var out []string
		c := cluster.Cluster{Spec: spec}
		for _, s := range c.Sources() {
			if s.Source.Ref != "" {
				out = append(out, s.Source.Ref)
			}
		}
		return out
	}
	now := refs(next)
	all := slices.Concat(rec.Documents, refs(rec.Spec))
	all = slices.DeleteFunc(all, func(ref string) bool { return slices.Contains(now, ref) })
	slices.Sort(all)
	rec.Documents = slices.Compact(all)
}

// SettleRecordInput lists what an upgrade has finished.
type SettleRecordInput struct {
	Ref cluster.Ref `json:"ref"`
	// Groups are deleted node groups.
	Groups []string `json:"groups,omitempty"`
	// Admins are address ranges of administrators that have no access any more.
	Admins []string `json:"admins,omitempty"`
	// Done is removed from the record's pending work.
	Done []cluster.Work `json:"done,omitempty"`
	// Verified are removed from the record's Unverified, and Unverified are added.
	Verified   []string `json:"verified,omitempty"`
	Unverified []string `json:"unverified,omitempty"`
	// Unhealthy are the groups with a node that is not known to work. A change that Done finishes has not proven their settings.
	Unhealthy []string `json:"unhealthy,omitempty"`
	// Pruned are the digests of former manifests whose objects are deleted.
	Pruned []string `json:"pruned,omitempty"`
	// PrunedAddons are the ids of former addons whose objects are deleted.
	PrunedAddons []string `json:"prunedAddons,omitempty"`
}

// SettleRecord removes deleted node groups, former administrators, finished work and pruned manifests from a record, and
// returns it.
// Safe to repeat. Errors: Conflict when the record's spec has one of the groups.
func (r *Records) SettleRecord(ctx context.Context, in SettleRecordInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "updating the record")()
	return SwapRecord(ctx, r.Store, r.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		for _, name := range in.Groups {
			if slices.ContainsFunc(rec.Spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == name }) {
				return false, fault.New(fault.Conflict, "forget group "+name, "the record's spec has it")
			}
		}
		ended := func(id string) bool {
			return slices.ContainsFunc(in.Groups, func(name string) bool { return id == cluster.GroupID(in.Ref.Name, name) })
		}
		groups := slices.DeleteFunc(slices.Clone(rec.GroupWorkflows), ended)
		admins, due := plan.Except(rec.Former.Admins, in.Admins), plan.Except(rec.Pending, in.Done)
		manifests := slices.DeleteFunc(slices.Clone(rec.Former.Manifests), func(m cluster.Manifest) bool { return slices.Contains(in.Pruned, m.SHA256) })
		addons := slices.DeleteFunc(slices.Clone(rec.Former.Addons), func(f cluster.FormerAddon) bool { return slices.Contains(in.PrunedAddons, f.ID()) })
		unverified := plan.SortedSet(slices.Concat(plan.Except(rec.Unverified, in.Verified), in.Unverified))
		changed := len(groups) != len(rec.GroupWorkflows) || len(admins) != len(rec.Former.Admins) || len(due) != len(rec.Pending) ||
			len(manifests) != len(rec.Former.Manifests) || len(addons) != len(rec.Former.Addons) || !slices.Equal(unverified, rec.Unverified)
		if IsUnfinished(*rec) && slices.Contains(in.Done, cluster.Work{Kind: cluster.WorkGroups}) {
			rec.HealthySettings, rec.Untouched, rec.Former.Taints = provenSettings(*rec, in.Unhealthy), nil, formerTaints(*rec)
		}
		rec.GroupWorkflows, rec.Former.Admins, rec.Pending, rec.Former.Manifests, rec.Former.Addons = groups, admins, due, manifests, addons
		rec.Former.Drains, rec.Unverified = cluster.FormerDrains(*rec, rec.Spec), unverified
		return changed, nil
	})
}

// mostFormerTaints limits those of each group in a record.
const mostFormerTaints = 32

// formerTaints returns those that a record keeps when its change has finished: the latest that each group still lacks.
func formerTaints(rec cluster.Record) map[string][]cluster.Taint {
	out := map[string][]cluster.Taint{}
	for _, g := range rec.Spec.NodeGroups {
		if off := WithoutTaints(rec.Former.Taints[g.Name], g.Taints); len(off) > 0 {
			out[g.Name] = off[max(0, len(off)-mostFormerTaints):]
		}
	}
	return out
}

// FormerAdmins returns the address ranges to remove once a spec is recorded.
func FormerAdmins(rec cluster.Record, spec cluster.Spec) []string {
	return plan.Except(plan.SortedSet(slices.Concat(rec.Former.Admins, rec.Spec.Network.AdminCIDRs)), spec.Network.AdminCIDRs)
}

// SameAdmins reports whether two normalised specs admit the same administrators.
func SameAdmins(a, b cluster.Spec) bool {
	return slices.Equal(a.Network.AdminCIDRs, b.Network.AdminCIDRs)
}

// ChangedManifests returns the manifests of now that are new or have another content than before.
func ChangedManifests(before, now []cluster.Manifest) []cluster.Manifest {
	var out []cluster.Manifest
	for _, m := range now {
		if !slices.ContainsFunc(before, func(b cluster.Manifest) bool { return b.Name == m.Name && b.SHA256 == m.SHA256 }) {
			out = append(out, m)
		}
	}
	return out
}

// VersionsOf are the versions that a cluster is pinned to.
func VersionsOf(f cluster.Pinned) plan.Versions {
	return plan.Versions{Talos: f.TalosVersion, Schematic: f.Schematic, Kubernetes: f.KubernetesVersion}
}

// ShortID shortens a schematic for messages.
func ShortID(schematic string) string { return schematic[:min(12, len(schematic))] }

// StoreStage stores a stage under its digest, and returns the key. The object is deleted with the cluster.
func StoreStage(ctx context.Context, s Store, ref cluster.Ref, stage wire.PinnedStage) (string, error) {
	body, err := json.Marshal(stage)
	if err != nil {
		return "", fault.Wrap(fault.Internal, "store a stage of the upgrade", err)
	}
	key, _, err := s.EnsureObject(ctx, ref, "stage-"+cluster.Digest(body), secrets.NewValue(body))
	return key, err
}

// wholeStage reads a stage that is stored, and returns others as they are.
func wholeStage(ctx context.Context, s Store, ref cluster.Ref, stage *wire.PinnedStage) (*wire.PinnedStage, error) {
	if stage.Stored == "" {
		return stage, nil
	}
	body, err := s.Object(ctx, ref, stage.Stored)
	if err != nil {
		return nil, err
	}
	var out wire.PinnedStage
	if !strings.HasSuffix(stage.Stored, "stage-"+cluster.Digest(body.Reveal())) || json.Unmarshal(body.Reveal(), &out) != nil {
		return nil, fault.New(fault.Unsafe, "read a stage of the upgrade", "%s is not the stage that was stored under this key", stage.Stored)
	}
	return &out, nil
}
