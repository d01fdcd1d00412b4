package datastore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// CompareDatabaseInput has the wanted settings of a ready cluster.
type CompareDatabaseInput struct {
	DatabaseInput
	// OnlyRecord leaves out the control planes, and the databases that they use.
	OnlyRecord bool `json:"onlyRecord,omitempty"`
}

// Comparison says how a cluster differs from the wanted settings of kine. It has no part of a URL but its address.
type Comparison struct {
	// Changes are the differences between the recorded settings and the wanted ones.
	Changes []plan.SettingChange `json:"changes,omitempty"`
	// Problem says why the cluster cannot get the wanted ones.
	Problem *plan.Refusal `json:"problem,omitempty"`
	// Warning says why its replica may lack writes.
	Warning *plan.Refusal          `json:"warning,omitempty"`
	Nodes   []upgradeplan.KineNode `json:"nodes,omitempty"`
}

// CompareDatabase compares the present values of a spec's references, and its image, with the record and with what each control plane runs.
// It needs no Kubernetes API, and changes nothing.
func (d *Datastore) CompareDatabase(ctx context.Context, in CompareDatabaseInput) (Comparison, error) {
	defer attempt.Heartbeat(ctx, "checking the database")()
	out, _, err := d.compare(ctx, in)
	return out, err
}

// RecordDatabase compares as CompareDatabase does. Unless that finds a problem, it records the settings: new control planes and backups use
// them from then on. Safe to repeat. Errors: Conflict when the cluster is not ready.
func (d *Datastore) RecordDatabase(ctx context.Context, in DatabaseInput) (Comparison, error) {
	defer attempt.Heartbeat(ctx, "recording the database")()
	out, want, err := d.compare(ctx, CompareDatabaseInput{DatabaseInput: in})
	if err != nil || out.Problem != nil {
		return out, err
	}
	// The spec comes first. If the base config did, a change without a file would take it back.
	if _, err = activities.SwapRecord(ctx, d.Store, d.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		if err := activities.Upgradeable(*rec); err != nil || rec.Spec.Kine == in.Kine {
			return false, err
		}
		rec.Spec.Kine = in.Kine
		c := cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: in.Ref.Name}, Spec: rec.Spec}
		rec.SpecDigest = c.Digest()
		return true, nil
	}); err != nil {
		return out, err
	}
	_, err = d.Databases.Record(ctx, d.Now, in.Ref, want)
	return out, err
}

// LossEvery is the time between two checks of WaitDatabaseLost.
const LossEvery = time.Minute

// WaitDatabaseLost returns when a control plane cannot use its database any more, and could with the wanted settings. It changes nothing.
// Errors: NotYet when the time is over.
func (d *Datastore) WaitDatabaseLost(ctx context.Context, in DatabaseInput) error {
	return attempt.Poll(ctx, "watch the database", LossEvery, func(ctx context.Context) (bool, string, error) {
		out, _, err := d.compare(ctx, CompareDatabaseInput{DatabaseInput: in})
		return err == nil && out.Problem == nil && slices.ContainsFunc(out.Nodes, func(n upgradeplan.KineNode) bool { return n.Lost }), "", nil
	})
}

func (d *Datastore) compare(ctx context.Context, in CompareDatabaseInput) (out Comparison, want activities.KineSettings, err error) {
	rec, bundle, err := activities.OpenCluster(ctx, d.Store, in.Ref)
	if err != nil {
		return out, want, err
	}
	recorded, err := d.Databases.Recorded(ctx, rec)
	if err != nil {
		return out, want, err
	}
	reference := rec.Spec.Kine.URL
	rec.Spec.Kine = in.Kine
	if want, err = d.Databases.Wanted(ctx, rec); err == nil {
		if out.Changes = changes(recorded, want); rec.Spec.HasReplica() {
			out.Warning, err = d.checkReplica(ctx, rec, recorded.Database.Equal(want.Database))
		} else {
			err = d.checkWanted(ctx, rec, recorded.Database, want.Database)
		}
	}
	if err == nil && want.Database.Address() != recorded.Database.Address() {
		err = d.Databases.RefuseRisks(ctx, rec.Spec, want)
	}
	if err == nil && !in.OnlyRecord {
		if out.Nodes, err = d.compareNodes(ctx, rec, bundle, recorded, want); err == nil && rec.Spec.HasReplica() {
			err = d.checkMove(ctx, rec, reference, out.Nodes, recorded, want)
		}
	}
	if err != nil {
		out.Problem = new(activities.DatabaseProblem(err))
	}
	return out, want, ctx.Err()
}

// checkReplica only warns of a bucket in use that is away or behind: the pre-flight refuses the changes that need the replica.
func (d *Datastore) checkReplica(ctx context.Context, rec cluster.Record, inUse bool) (warning *plan.Refusal, _ error) {
	has, err := d.Databases.CheckReplica(ctx, rec)
	if err == nil && inUse {
		err = plan.RefuseLag(has, rec, time.Now())
	}
	if inUse && fault.Is(err, fault.Unavailable) {
		return new(activities.DatabaseProblem(err)), nil
	}
	return nil, err
}

// checkWanted fails unless a database has the cluster's objects. A new one may have got the tables and the owner without them. A new
// address must also suit kine.
func (d *Datastore) checkWanted(ctx context.Context, rec cluster.Record, recorded, want secrets.Database) error {
	ref, check, moves := rec.Ref, d.Databases.Check, want.Address() != recorded.Address()
	if moves {
		check = d.Databases.CheckWrites
	}
	switch has, err := check(ctx, want, ref, plan.HoldsCluster); {
	case err != nil:
		return err
	case has.Emptied && !want.Equal(recorded):
		has.Objects = false
		return plan.RefuseDatabase(has, ref, plan.HoldsCluster)
	case moves:
		return d.Databases.CheckPooler(ctx, want)
	}
	return nil
}

// compareNodes reads the control planes. It fails if they or the record have another database than the wanted one, and can still write to it.
func (d *Datastore) compareNodes(
	ctx context.Context, rec cluster.Record, bundle secrets.Value, recorded, want activities.KineSettings,
) ([]upgradeplan.KineNode, error) {
	nodes, uses := make([]upgradeplan.KineNode, len(rec.ControlPlanes)), make([]secrets.Database, len(rec.ControlPlanes))
	_ = attempt.Each(rec.ControlPlanes, func(i int, node cluster.NodeAddress) error { // errors are in the results
		nodes[i].Node, uses[i] = node, want.Database
		runs, err := d.read(ctx, bundle, node)
		if err != nil {
			nodes[i].Problem = err.Error()
		} else if uses[i], nodes[i].Differs = runs.Database, !runs.Equal(want); nodes[i].Differs {
			nodes[i].Serves = d.Kube.Serves(ctx, rec, bundle, node.Address)
		}
		return nil
	})
	if rec.Spec.HasReplica() { // the control plane serves without its bucket
		return nodes, nil
	}
	tried := []secrets.Database{want.Database}
	for _, db := range append(slices.Clone(uses), recorded.Database) {
		if slices.ContainsFunc(tried, db.Equal) {
			continue
		}
		tried = append(tried, db)
		works, err := d.refuseCopy(ctx, rec.Ref, db, want.Database)
		if err != nil {
			return nil, err
		}
		for i := range nodes {
			if works || !uses[i].Equal(db) {
				continue
			}
			// Sessions outlast a password. At another address, they may be those of a database that only this worker cannot reach.
			if nodes[i].Lost = true; nodes[i].Serves && db.Address() != want.Database.Address() {
				return nil, fault.New(fault.Unsafe, "", "%s still works with the database %s, which the worker cannot use, so %s may be a copy that would "+
					"split the cluster; stop %[2]s or end its sessions first, and make sure that the copy has its last writes; see %[4]s",
					nodes[i].Node.Name, db.Address(), want.Database.Address(), cluster.DatastoreGuide)
			}
		}
	}
	return nodes, nil
}

// checkMove fails unless a new URL leads to the replica, or to a place that the control plane can fill. reference is the recorded one,
// which a restore reads.
func (d *Datastore) checkMove(
	ctx context.Context, rec cluster.Record, reference string, nodes []upgradeplan.KineNode, recorded, want activities.KineSettings,
) error {
	if recorded.Database.Equal(want.Database) || !rec.RestoresReplica() && slices.ContainsFunc(nodes, func(n upgradeplan.KineNode) bool { return n.Serves }) {
		return nil
	}
	var former cluster.ReplicaState // before the other, which may be the same with a new key
	if was, err := d.Databases.ReplicaOf(recorded, nil); err == nil {
		former, _ = was.State(ctx) // it may be lost
	}
	has, err := d.Databases.CheckReplica(ctx, rec)
	if err != nil {
		return err
	}
	if has.Position > 0 {
		return plan.RefuseFormer(has, former)
	}
	return fault.New(fault.Invalid, "", "%s, and the control plane does not serve, so it cannot fill that; name the bucket and prefix that have the "+
		"replica. If it is lost, give the new URL to the cluster's present reference %s, and load a backup: %s",
		plan.LastWrite(has), reference, remedy.RestoreFrom(rec.Ref.Name, "latest"))
}

// refuseCopy reports whether a former connection still leads to the cluster's objects, and fails if the wanted one leads to a copy of them.
func (d *Datastore) refuseCopy(ctx context.Context, ref cluster.Ref, former, want secrets.Database) (works bool, err error) {
	works, other, err := d.Databases.Former(ctx, ref, former, want)
	if !other {
		return works, err
	}
	return true, fault.New(fault.Unsafe, "", "the database %s is a copy of %s, which still accepts writes, and control planes that use both would "+
		"split the cluster; stop %[2]s first, and make sure that the copy has its last writes; see %[3]s",
		want.Address(), former.Address(), cluster.DatastoreGuide)
}

// changes describes the differences between two settings without their secrets.
func changes(has, want activities.KineSettings) (out []plan.SettingChange) {
	if has.Database.URL.RevealString() != want.Database.URL.RevealString() {
		c := plan.SettingChange{Field: cluster.KineURLField, From: has.Database.Address(), To: want.Database.Address()}
		if c.From == c.To {
			c.To += " with other credentials or parameters"
		}
		out = append(out, c)
	}
	if has.Database.CA != want.Database.CA {
		out = append(out, plan.SettingChange{Field: cluster.KineCAField, From: authorities(has.Database), To: authorities(want.Database)})
	}
	if has.Image != want.Image {
		out = append(out, plan.SettingChange{Field: "spec.kine.image", From: has.Image, To: want.Image})
	}
	return out
}

func authorities(db secrets.Database) string {
	if db.CA == "" {
		return "public CAs"
	}
	return fmt.Sprintf("the certificates %.12s", cluster.Digest([]byte(db.CA)))
}
