package activities

import (
	"cmp"
	"context"
	"strings"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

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
