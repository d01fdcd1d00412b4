package activities

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Databases calls the PostgreSQL databases of clusters with kine. Errors: Invalid, naming the field, for what a server refuses for good, and
// for those of plan.RefuseDatabase; Unavailable.
type Databases interface {
	// Inspect reads what a database has.
	Inspect(ctx context.Context, db secrets.Database) (live.DatabaseState, error)
	// Probe commits a write that changes no value, and waits for the open writes before it, until ctx ends. It needs the tables. Errors also
	// have the reasons NoWrites and OpenWrite.
	Probe(ctx context.Context, db secrets.Database) error
	// RequireSessions fails for a pooler that shares sessions among connections.
	RequireSessions(ctx context.Context, db secrets.Database) error
	// Claim creates the tables for a cluster, unless it has them. Of two clusters, one succeeds.
	Claim(ctx context.Context, db secrets.Database, ref cluster.Ref) error
	// Keep marks the tables of a cluster that has become ready.
	Keep(ctx context.Context, db secrets.Database, ref cluster.Ref) error
	// Raise raises the revision and keeps the objects, so that all clients list anew.
	Raise(ctx context.Context, db secrets.Database, ref cluster.Ref) error
	// Drop drops the tables if they belong to the cluster, and are neither marked nor restored.
	Drop(ctx context.Context, db secrets.Database, ref cluster.Ref) error
	// Same reports whether two connections lead to one database, and not to copies of it.
	Same(ctx context.Context, a, b secrets.Database) (bool, error)
	// Snapshot writes a cluster's objects of one moment, as a snapshot of etcd.
	Snapshot(ctx context.Context, db secrets.Database, ref cluster.Ref, to io.Writer) error
	// Restore gives the cluster's database, or an empty one, the objects of the snapshot that write writes, all or none, and raises the revision.
	// It does nothing if the last restore had the same id.
	Restore(ctx context.Context, db secrets.Database, ref cluster.Ref, id string, write func(io.Writer) error) error
}

// KineSettings are what the config of a control plane says about kine.
type KineSettings struct {
	// ClusterUID is the owner that the database must name.
	ClusterUID string
	Image      string
	Database   secrets.Database
	// Generation is that of the replica, if the datastore has one.
	Generation int
}

// KineConfigs reads and changes the settings of kine in the configs of control planes, base or complete.
type KineConfigs interface {
	// Of reads them. Errors: NotFound for a config without kine.
	Of(config secrets.Value) (KineSettings, error)
	// With returns a config with other settings, which a node takes without a reboot.
	With(config secrets.Value, k KineSettings) (secrets.Value, error)
	// Pod returns the name of the mirror pod, and the annotations that tell it from one with other settings.
	Pod(config secrets.Value) (live.SystemPod, error)
}

// DatabaseClients finds and calls the databases of clusters with kine.
type DatabaseClients struct {
	Databases
	Replicas Replicas
	Store    Store
	// StoreURL is that of Store.
	StoreURL string
	Secrets  secrets.Resolver
	Configs  KineConfigs
}

// Wanted resolves the references of a record's spec. Errors: those of the resolver and of secrets.ParseDatabase, naming the field.
func (d *DatabaseClients) Wanted(ctx context.Context, rec cluster.Record) (KineSettings, error) {
	k, parse := rec.Spec.Kine, secrets.ParseDatabase
	if rec.Spec.HasReplica() {
		parse = secrets.ParseBucket
	}
	out := KineSettings{ClusterUID: rec.Ref.UID, Image: k.Image, Generation: rec.Replica.Generation}
	resolve := func(field, reference string) (secrets.Value, error) {
		value, err := secrets.ResolveOptional(ctx, d.Secrets, reference)
		if err != nil {
			return secrets.Value{}, &fault.Error{Kind: fault.KindOf(err), Field: field, Message: field + ": " + err.Error()}
		}
		return secrets.NewValue([]byte(value)), nil
	}
	url, err := resolve(cluster.KineURLField, k.URL)
	if err != nil {
		return out, err
	}
	ca, err := resolve(cluster.KineCAField, k.CA)
	if err != nil {
		return out, err
	}
	out.Database, err = parse(url, ca)
	return out, err
}

// Recorded returns the settings that control planes get, which are part of their base config. The references may have other values by now.
func (d *DatabaseClients) Recorded(ctx context.Context, rec cluster.Record) (KineSettings, error) {
	base, err := NewRenderer(d.Store, nil, rec, secrets.Value{}).Base(ctx, cluster.RoleControlPlane)
	if err != nil {
		return KineSettings{}, err
	}
	return d.Configs.Of(base)
}

// Check fails unless a cluster can use a database. It changes nothing, and does not wait long.
func (d *DatabaseClients) Check(ctx context.Context, db secrets.Database, ref cluster.Ref, use plan.DatabaseUse) (live.DatabaseState, error) {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	has, err := d.Inspect(ctx, db)
	if err != nil {
		return has, err
	}
	return has, plan.RefuseDatabase(has, ref, use)
}

// CheckWrites is Check, and also fails unless the tables that the database has take writes that watches can see.
func (d *DatabaseClients) CheckWrites(ctx context.Context, db secrets.Database, ref cluster.Ref, use plan.DatabaseUse) (live.DatabaseState, error) {
	has, err := d.Check(ctx, db, ref, use)
	if err != nil || !has.Objects {
		return has, err
	}
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	return has, d.Probe(ctx, db)
}

// CheckPooler is RequireSessions, and does not wait long.
func (d *DatabaseClients) CheckPooler(ctx context.Context, db secrets.Database) error {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	return d.RequireSessions(ctx, db)
}

// DatabaseFaultOf returns the fault that an error of Databases stands for; empty for nil.
func DatabaseFaultOf(err error) live.DatabaseFault {
	switch {
	case err == nil:
		return ""
	case fault.ReasonOf(err) == fault.NoWrites:
		return live.DatabaseUnwritable
	case fault.ReasonOf(err) == fault.OpenWrite:
		return live.DatabaseBlocked
	case fault.Is(err, fault.Invalid):
		return live.DatabaseRefuses
	}
	return live.DatabaseUnreachable
}

// HasObjects reports whether a database has more than empty tables.
func HasObjects(has live.DatabaseState) bool { return has.Objects && !has.Emptied }

// Former reports whether a former connection still leads to a cluster's objects, and if so, whether the wanted one leads to another database,
// such as a copy.
func (d *DatabaseClients) Former(ctx context.Context, ref cluster.Ref, former, want secrets.Database) (works, other bool, err error) {
	if has, _ := d.Check(ctx, former, ref, plan.HoldsCluster); has.Owner.UID != ref.UID || !HasObjects(has) { // the state has the answer
		return false, false, ctx.Err()
	}
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	same, err := d.Same(ctx, former, want)
	return true, err == nil && !same, err
}

// WriteObjects writes a cluster's objects from its recorded database or replica, as a snapshot of etcd.
func (d *DatabaseClients) WriteObjects(ctx context.Context, rec cluster.Record, to io.Writer) error {
	k, err := d.Recorded(ctx, rec)
	if err == nil && !rec.Spec.HasReplica() {
		return d.Snapshot(ctx, k.Database, rec.Ref, to)
	}
	r, err := d.ReplicaOf(k, err)
	if err != nil {
		return err
	}
	return r.Snapshot(ctx, r.Generation, to)
}

// Record gives the base config of control planes other settings, and returns the record. The generation is always the record's. Running nodes
// keep theirs. Safe to repeat.
func (d *DatabaseClients) Record(ctx context.Context, now func() time.Time, ref cluster.Ref, k KineSettings) (cluster.Record, error) {
	return SwapRecord(ctx, d.Store, now, ref, func(rec *cluster.Record) (bool, error) {
		i := slices.IndexFunc(rec.Pinned.BaseConfig, func(b cluster.BaseConfig) bool { return b.Role == cluster.RoleControlPlane })
		if i < 0 {
			return false, fault.New(fault.Internal, "record the database", "the record has no base config of control planes")
		}
		base, err := d.Store.Object(ctx, ref, rec.Pinned.BaseConfig[i].Ref)
		if err != nil {
			return false, err
		}
		k.Generation = rec.Replica.Generation
		if has, err := d.Configs.Of(base); err != nil || has.Equal(k) {
			return false, err
		}
		if base, err = d.Configs.With(base, k); err != nil {
			return false, err
		}
		key, sum, err := d.Store.EnsureObject(ctx, ref, "base-"+string(cluster.RoleControlPlane)+"-"+cluster.Digest(base.Reveal())[:12], base)
		rec.Pinned.BaseConfig = slices.Clone(rec.Pinned.BaseConfig)
		rec.Pinned.BaseConfig[i] = cluster.BaseConfig{Role: cluster.RoleControlPlane, Ref: key, SHA256: sum}
		return true, err
	})
}

// Equal reports whether two control planes run the same pod.
func (k KineSettings) Equal(o KineSettings) bool {
	return k.ClusterUID == o.ClusterUID && k.Image == o.Image && k.Database.Equal(o.Database) && k.Generation == o.Generation
}

// intoBase names the database of a record's spec in a base config that was just rendered.
func (d *DatabaseClients) intoBase(ctx context.Context, rec cluster.Record, role cluster.Role, base secrets.Value) (secrets.Value, error) {
	if !rec.Spec.RunsKine() || role != cluster.RoleControlPlane {
		return base, nil
	}
	k, err := d.Wanted(ctx, rec)
	if err != nil {
		return base, err
	}
	return d.Configs.With(base, k)
}
