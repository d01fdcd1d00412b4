package activities

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Records reads and writes the records and secrets of clusters.
type Records struct {
	Store   Store
	Checker Checker
	Configs MachineConfigs
	// Secrets changes the configs of recovered clusters whose secrets were replaced.
	Secrets SecretConfigs
	// Databases may be nil without kine.
	Databases *DatabaseClients
	// Backups may be nil where there are none.
	Backups BackupExpiry
	// Policies and Roles may be nil in tests of other activities.
	Policies AttachedPolicies
	Roles    OwnRoles
	// Claims and Clouds may be nil in tests of other activities.
	Claims MachineClaims
	Clouds Clouds
	// References may be nil in tests with one cluster.
	References secrets.Resolver
	// Namespace returns the id of the activity's Temporal namespace. It may be nil in tests of other activities.
	Namespace func(context.Context) (string, error)
	// Now returns the time for records.
	Now func() time.Time
}

// OpenRecordInput is a cluster to create.
type OpenRecordInput struct {
	Cluster cluster.Cluster `json:"cluster"`
	// UID is the uid of a new record.
	UID string `json:"uid"`
	// Source is the name of the source that owns a new record; empty if a person creates the cluster.
	Source string `json:"source,omitempty"`
	// MayChange says that the caller can change a cluster, so that an unfinished creation may have another spec.
	MayChange bool `json:"mayChange,omitempty"`
}

// OpenRecordResult is the cluster's record.
type OpenRecordResult struct {
	Record cluster.Record `json:"record"`
	// Ready means that the cluster exists as specified.
	Ready bool `json:"ready,omitempty"`
	// Resumed means that the record is that of an earlier creation, which did not finish.
	Resumed bool `json:"resumed,omitempty"`
	// Corrected means that this creation had another spec, which the record still has.
	Corrected bool `json:"corrected,omitempty"`
}

// OpenRecord checks the spec and returns the cluster's record, which it creates if there is none. Safe
// to repeat. Errors: Conflict when the cluster exists with another spec, since provisioning never
// changes a cluster.
func (r *Records) OpenRecord(ctx context.Context, in OpenRecordInput) (OpenRecordResult, error) {
	defer attempt.Heartbeat(ctx, "opening the record")()
	const op = "open cluster record"
	var out OpenRecordResult
	spec, digest, err := r.Checker.Check(ctx, in.Cluster)
	if err != nil {
		return out, err
	}
	name := spec.Metadata.Name
	old, rev, err := r.Store.Record(ctx, name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return out, err
	}
	switch refusal := plan.NeedsImport(name, spec.Spec, old); {
	case refusal != nil:
		return out, refusal
	case err != nil, old.Phase == cluster.PhaseDeleted:
	case old.SpecDigest != digest && in.MayChange && old.TakesCorrection():
		return OpenRecordResult{Record: old, Resumed: true, Corrected: true}, refuseImmutable(old, spec.Spec)
	case old.SpecDigest != digest && old.Ref.UID != in.UID:
		return out, fault.New(fault.Conflict, op,
			"cluster %q exists (uid %s, phase %s) with another spec; provision never changes a cluster, and a new one needs another name; "+
				"to change it, run: %s", name, old.Ref.UID, old.Phase, remedy.ApplyEdited(remedy.File))
	case old.Recovery != nil: // provisioning would start an empty etcd
		return out, fault.New(fault.Conflict, op, "cluster %q is being recovered from a backup; run: %s", name, remedy.Recover(name))
	case old.Phase == cluster.PhaseDeleting:
		return out, fault.New(fault.Conflict, op, "cluster %q is partially deleted; run: %s", name, remedy.FinishDeletion(name))
	default:
		if old.Phase != cluster.PhaseReady {
			if err := HaveBodies(ctx, r, spec); err != nil {
				return out, err
			}
		}
		return OpenRecordResult{Record: old, Ready: old.Phase == cluster.PhaseReady, Resumed: old.Ref.UID != in.UID}, nil
	}
	sharing := CredentialSharing{Store: r.Store, Secrets: r.References, Clouds: r.Clouds}
	if err := cmp.Or(RefuseUsedVIP(ctx, r.Store, name, spec.Spec), HaveBodies(ctx, r, spec), sharing.Refuse(ctx, name, spec.Spec)); err != nil {
		return out, err
	}
	now := r.Now().UTC()
	rec := cluster.Record{
		Ref: cluster.Ref{Name: name, UID: in.UID}, Phase: cluster.PhaseCreating, Owner: cluster.Owner{Source: in.Source},
		Labels: spec.Metadata.Labels, Spec: spec.Spec, SpecDigest: digest, Repair: cluster.RepairAuto, CreatedAt: now, UpdatedAt: now,
	}
	if err := InheritVolumes(&rec, old); err != nil {
		return out, err
	}
	if rec.Spec.Cloud.HasPool() { // a replacement destroys local data, and most pools have no spare machine
		rec.Repair, rec.PodsOnControlPlanes = cluster.RepairReboot, len(rec.Spec.NodeGroups) == 0
	}
	switch _, err := r.Store.PutRecord(ctx, rec, rev); {
	case fault.Is(err, fault.Conflict): // not Conflict, which would end the workflow
		return out, fault.New(fault.NotYet, op, "another workflow changed the record of cluster %q at the same time", name)
	case err != nil:
		return out, err
	}
	return OpenRecordResult{Record: rec}, nil
}

// refuseImmutable returns an error (Invalid) if a spec changes what an unfinished creation has fixed for the life of its cluster.
func refuseImmutable(rec cluster.Record, want cluster.Spec) error {
	want.Talos.Contract = rec.Spec.Talos.Contract // its default follows the version, and the change compares it
	var fields []string
	for _, r := range plan.ImmutableChanges(rec.Spec, want) {
		fields = append(fields, r.Field)
	}
	if len(fields) == 0 {
		return nil
	}
	return fault.New(fault.Invalid, "check the corrected spec", "%s cannot be changed; revert that, or begin anew after: %s",
		strings.Join(fields, ", "), remedy.Delete(rec.Ref.Name))
}

// HaveBodies checks that all files of the spec are in the store. The error names all missing ones.
func HaveBodies(ctx context.Context, r *Records, c cluster.Cluster) error {
	var problems ProblemList
	for _, s := range c.Sources() {
		switch _, err := r.Store.Body(ctx, cluster.Ref{Name: c.Metadata.Name}, s.Source.Ref, s.Source.SHA256); {
		case fault.Is(err, fault.NotFound, fault.Invalid):
			problems.Add(s.Field, "%v; publish the spec again with: %s", err, remedy.PublishSpec(remedy.File))
		case err != nil:
			return err
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return fault.Wrap(fault.Invalid, "read the files of the spec", problems)
}

// RecordChange is a change of a record; zero fields change nothing.
type RecordChange struct {
	Ref              cluster.Ref           `json:"ref"`
	Phase            cluster.Phase         `json:"phase,omitempty"`
	Pinned           *cluster.Pinned       `json:"frozen,omitempty"`
	Endpoint         string                `json:"endpoint,omitempty"`
	BootstrapMachine string                `json:"bootstrapMachine,omitempty"`
	GroupWorkflows   []string              `json:"entities,omitempty"` // added
	ControlPlanes    []cluster.NodeAddress `json:"controlPlanes,omitempty"`
	// StillRestoring keeps the record's Restoring, which ControlPlanes end otherwise.
	StillRestoring bool           `json:"stillRestoring,omitempty"`
	Failure        string         `json:"failure,omitempty"`
	Pending        []cluster.Work `json:"due,omitempty"` // added
	// Unfinished says that nodes are about to get settings that the record lacks. Its own count as a corrective change from then on.
	Unfinished bool `json:"unfinished,omitempty"`
	// UnlessReady refuses the change if the cluster is ready.
	UnlessReady bool `json:"unlessReady,omitempty"`
	// VersionsAhead are versions that a control plane has. Older ones than the record knows are ignored.
	VersionsAhead cluster.Components `json:"ahead,omitzero"`
	// Restored is the latest time of the data to which etcd returns. Versions that are ahead only since then are forgotten.
	Restored time.Time `json:"restored,omitzero"`
	// Survivors take the place of those of an earlier restore.
	Survivors *cluster.Survivors `json:"survivors,omitempty"`
	// Released is the name of a former image that was released. Holding is an image that is about to
	// be used: it counts as a former one until a stage of an upgrade records it, so that it is
	// released when the cluster is deleted before.
	Released string               `json:"released,omitempty"`
	Holding  *cluster.FormerImage `json:"holding,omitempty"`
	// LeftTalos is the version of a former image that is not needed any more. That of a pool has no name.
	LeftTalos string `json:"leftTalos,omitempty"`
	// RepairOn ends cluster.TemporalNamespace.RepairOff.
	RepairOn bool `json:"repairOn,omitempty"`
	// Labels take the place of the cluster's.
	Labels map[string]string `json:"labels,omitempty"`
	// Pool takes the place of that of the spec.
	Pool cluster.Source `json:"pool,omitzero"`
	// Resize is the part of a refused change that is recorded all the same.
	Resize *Resize `json:"resize,omitempty"`
	// Pause and Soak are ignored unless they follow those of the record.
	Pause cluster.Pause `json:"pause,omitzero"`
	Soak  cluster.Soak  `json:"soak,omitzero"`
}

// UpdateRecord applies a change and returns the new record. Safe to repeat. Errors: NotFound; Conflict
// when the name belongs to another uid or the phase cannot follow; Unsafe when the record has another
// bootstrap machine, or against UnlessReady.
func (r *Records) UpdateRecord(ctx context.Context, in RecordChange) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "updating the record")()
	return SwapRecord(ctx, r.Store, r.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		if err := NotReady(*rec, in.Ref); err != nil && in.UnlessReady {
			return false, err
		}
		if err := r.replacePool(ctx, rec, in.Pool); err != nil {
			return false, err
		}
		if err := r.resize(ctx, rec, in.Resize); err != nil {
			return false, err
		}
		if err := relabel(rec, in.Labels); err != nil {
			return false, err
		}
		rec.Temporal.RepairOff = rec.Temporal.RepairOff && !in.RepairOn
		if in.Survivors != nil {
			rec.Survivors = *in.Survivors
		}
		if in.Unfinished {
			rec.HealthySettings = healthySettings(*rec)
			rec.Pending.Add(cluster.Work{Kind: cluster.WorkGroups})
		}
		return true, ApplyChange(rec, in)
	})
}

// SwapRecord reads a record, calls change, and writes the record if change returns true. When the record was
// written in between, it starts again.
func SwapRecord(ctx context.Context, s Store, now func() time.Time, ref cluster.Ref, change func(*cluster.Record) (bool, error)) (cluster.Record, error) {
	for attempt := 0; ; attempt++ {
		rec, rev, err := ReadRecord(ctx, s, ref)
		if err != nil {
			return rec, err
		}
		bundle, rotates := rec.Pinned.Bundle, rec.Rotation != nil
		if changed, err := change(&rec); err != nil || !changed {
			return rec, err
		}
		if bundle != "" && bundle != rec.Pinned.Bundle || rotates != (rec.Rotation != nil) {
			rec.Epoch++
		}
		if at := now().UTC(); at.Before(rec.UpdatedAt) { // another worker's clock is ahead, and the time orders a record and its copies
			rec.UpdatedAt = rec.UpdatedAt.Add(time.Nanosecond)
		} else {
			rec.UpdatedAt = at
		}
		_, err = s.PutRecord(ctx, rec, rev)
		if fault.Is(err, fault.Conflict) && attempt < 8 {
			continue
		}
		return rec, err
	}
}

// ApplyChange changes a record in memory.
func ApplyChange(rec *cluster.Record, in RecordChange) error {
	if in.BootstrapMachine != "" {
		if rec.BootstrapMachine != "" && rec.BootstrapMachine != in.BootstrapMachine {
			return fault.New(fault.Unsafe, "choose the bootstrap machine",
				"etcd was bootstrapped on machine %s; a second bootstrap on %s would make a second cluster", rec.BootstrapMachine, in.BootstrapMachine)
		}
		rec.BootstrapMachine = in.BootstrapMachine
	}
	if in.Phase != "" && in.Phase != rec.Phase {
		if !slices.Contains(phaseAfter[rec.Phase], in.Phase) {
			return fault.New(fault.Conflict, "change the cluster's phase", "it is %s and cannot become %s", rec.Phase, in.Phase)
		}
		enter(rec, in.Phase)
	}
	if in.Pinned != nil {
		fill(&rec.Pinned, *in.Pinned)
	}
	AddObservedAhead(rec, in.VersionsAhead)
	dropAhead(rec, in.Restored)
	hold(rec, in.Pause, in.Soak)
	if in.Endpoint != "" {
		rec.Endpoint = in.Endpoint
	}
	rec.GroupWorkflows = append(rec.GroupWorkflows, plan.Except(in.GroupWorkflows, rec.GroupWorkflows)...)
	if in.ControlPlanes != nil {
		recordControlPlanes(rec, in)
	}
	if in.Failure != "" {
		rec.Failure = in.Failure
	}
	rec.Pending.Add(in.Pending...)
	changeFormer(rec, in)
	return nil
}

// changeFormer adds a held image to the former ones, and removes a released one.
func changeFormer(rec *cluster.Record, in RecordChange) {
	if h := in.Holding; h != nil && h.Image != rec.Pinned.Image && !slices.Contains(rec.Former.Images, *h) {
		rec.Former.Images = append(rec.Former.Images, *h)
	}
	if in.Released+in.LeftTalos != "" {
		rec.Former.Images = slices.DeleteFunc(rec.Former.Images, func(f cluster.FormerImage) bool {
			return f.Image == in.Released && (f.Image != "" || f.TalosVersion == in.LeftTalos)
		})
	}
}

// relabel gives a record the labels of a workflow's input, if that has any. Errors: Invalid.
func relabel(rec *cluster.Record, labels map[string]string) error {
	var problems input.Problems
	if validate.Labels(plan.LabelsField, labels, &problems); len(problems) == 0 && len(labels) > 0 {
		rec.Relabel(labels)
	}
	return fault.Wrap(fault.Invalid, "record the labels", problems.Err())
}

func hold(rec *cluster.Record, pause cluster.Pause, soak cluster.Soak) {
	if pause.Follows(rec.Pause) {
		rec.Pause = pause
	}
	if soak.Follows(rec.Soak) {
		rec.Soak = soak
	}
}

// enter changes the phase, and forgets what belongs to the one before.
func enter(rec *cluster.Record, phase cluster.Phase) {
	rec.Phase, rec.Failure = phase, ""
	if phase == cluster.PhaseReady && rec.Recovery != nil {
		rec.Recovery, rec.Replica.PendingLoss = nil, false
	}
}

// phaseAfter lists the phases that may follow a phase, so that a delayed attempt cannot restore an
// earlier one.
var phaseAfter = map[cluster.Phase][]cluster.Phase{
	cluster.PhaseCreating: {cluster.PhaseReady, cluster.PhaseFailed, cluster.PhaseDeleting, cluster.PhaseDeleted},
	cluster.PhaseFailed:   {cluster.PhaseReady, cluster.PhaseDeleting, cluster.PhaseDeleted},
	cluster.PhaseReady:    {cluster.PhaseFailed, cluster.PhaseDeleting},
	cluster.PhaseDeleting: {cluster.PhaseDeleted},
}

// fill sets the fields of have that are empty. Only the id of an image may change.
func fill(have *cluster.Pinned, add cluster.Pinned) {
	keep := func(into *string, v string) {
		if *into == "" {
			*into = v
		}
	}
	if have.TalosVersion == "" { // later only a change of the pool sets them, also to none
		have.OwnImages = add.OwnImages
	}
	keep(&have.Contract, add.Contract)
	keep(&have.TalosVersion, add.TalosVersion)
	keep(&have.KubernetesVersion, add.KubernetesVersion)
	keep(&have.Schematic, add.Schematic)
	keep(&have.Image, add.Image)
	keep(&have.ImageURL, add.ImageURL)
	keep(&have.InstallerImage, add.InstallerImage)
	keep(&have.Bundle, add.Bundle)
	// A deleted image is imported again and gets a new id. The id of another image is ignored: it
	// comes from a workflow that began before an upgrade.
	if add.ImageID != "" && (add.Image == "" || add.Image == have.Image) {
		have.ImageID = add.ImageID
	}
	keep(&have.Arch, add.Arch)
	if len(have.Variants) == 0 {
		have.Variants = add.Variants
	}
	for _, v := range add.Variants {
		if v.ImageID != "" {
			*have = have.WithImageID(v.Image, v.ImageID)
		}
	}
	if len(have.BaseConfig) == 0 {
		have.BaseConfig = add.BaseConfig
	}
}

// GetRecordInput names a cluster.
type GetRecordInput struct {
	Name string `json:"name"`
}

// GetRecord reads a record. Errors: NotFound when the name was never used.
func (r *Records) GetRecord(ctx context.Context, in GetRecordInput) (cluster.Record, error) {
	defer attempt.Heartbeat(ctx, "reading the record")()
	rec, _, err := r.Store.Record(ctx, in.Name)
	return rec, err
}

// EnsureSecretsInput names a cluster and the contract of its configs.
type EnsureSecretsInput struct {
	Ref      cluster.Ref `json:"ref"`
	Contract string      `json:"contract"`
}

// EnsureSecretsResult refers to the PKI bundle.
type EnsureSecretsResult struct {
	Bundle string `json:"bundle"` // store key
}

// EnsureSecrets creates the cluster's PKI bundle once. Repeated and concurrent calls return the
// same one.
func (r *Records) EnsureSecrets(ctx context.Context, in EnsureSecretsInput) (EnsureSecretsResult, error) {
	defer attempt.Heartbeat(ctx, "ensuring the PKI bundle")()
	key, err := r.Store.EnsureBundle(ctx, in.Ref, func() (secrets.Value, error) { return r.Configs.NewBundle(in.Contract) })
	return EnsureSecretsResult{Bundle: key}, err
}

// EnsureBaseConfigsInput names a cluster whose record has an endpoint.
type EnsureBaseConfigsInput struct {
	Ref cluster.Ref `json:"ref"`
}

// EnsureBaseConfigsResult refers to the base configs.
type EnsureBaseConfigsResult struct {
	BaseConfig []cluster.BaseConfig `json:"baseConfig"`
}

// EnsureBaseConfigs renders and stores the base config of each role once. Later versions of Ichor start
// from the stored config, so that a newer generator does not change existing clusters.
func (r *Records) EnsureBaseConfigs(ctx context.Context, in EnsureBaseConfigsInput) (EnsureBaseConfigsResult, error) {
	defer attempt.Heartbeat(ctx, "rendering base configs")()
	var out EnsureBaseConfigsResult
	rec, _, err := ReadRecord(ctx, r.Store, in.Ref)
	if err != nil {
		return out, err
	}
	bundle, err := r.Store.Object(ctx, rec.Ref, plainBundle(rec))
	if err != nil {
		return out, err
	}
	for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
		body, err := r.Configs.Base(rec, bundle, role)
		if err == nil {
			body, err = r.Databases.intoBase(ctx, rec, role, body)
		}
		if err != nil {
			return out, err
		}
		name := "base-" + string(role)
		if rec.Recovery != nil { // the first one names the endpoint that was lost
			name += "-" + rec.Recovery.ID
			if body, err = r.withFormer(ctx, rec, role, body); err != nil {
				return out, err
			}
		}
		key, sum, err := r.Store.EnsureObject(ctx, in.Ref, name, body)
		if err != nil {
			return out, err
		}
		out.BaseConfig = append(out.BaseConfig, cluster.BaseConfig{Role: role, Ref: key, SHA256: sum})
	}
	return out, nil
}

// ReadRecord returns the record of a cluster and its revision. Errors: NotFound; Conflict when the name belongs to another uid.
func ReadRecord(ctx context.Context, s Store, ref cluster.Ref) (cluster.Record, int64, error) {
	rec, rev, err := s.Record(ctx, ref.Name)
	if err != nil {
		return rec, rev, err
	}
	if rec.Ref.UID != ref.UID {
		other := fault.New(fault.Conflict, "read cluster record",
			"the name %q belongs to the cluster with uid %s now, not to %s", ref.Name, rec.Ref.UID, ref.UID)
		other.Reason = fault.OtherCluster
		return rec, rev, other
	}
	return rec, rev, nil
}

// OpenCluster reads a cluster's record and PKI bundle.
func OpenCluster(ctx context.Context, s Store, ref cluster.Ref) (cluster.Record, secrets.Value, error) {
	rec, _, err := ReadRecord(ctx, s, ref)
	if err != nil {
		return rec, secrets.Value{}, err
	}
	if rec.Pinned.Bundle == "" {
		return rec, secrets.Value{}, fault.Wrap(fault.Internal, "read cluster record", errors.New("the record has no PKI bundle yet"))
	}
	bundle, err := s.Object(ctx, rec.Ref, rec.Pinned.Bundle)
	return rec, bundle, err
}

func recordControlPlanes(rec *cluster.Record, in RecordChange) {
	if rec.ControlPlanes = in.ControlPlanes; !in.StillRestoring {
		rec.Replica.PendingLoss = rec.Replica.PendingLoss && !rec.RestoresReplica()
		rec.Restoring = cluster.Restoring{}
	}
}
