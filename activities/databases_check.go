package activities

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
)

// DatabaseProblem returns an error of a database or of its references as the problem of a field.
func DatabaseProblem(err error) plan.Refusal {
	field := cluster.KineURLField
	if f, ok := errors.AsType[*fault.Error](err); ok {
		field = cmp.Or(f.Field, field)
	}
	return plan.Refusal{Field: field, Reason: strings.TrimPrefix(lackOf(field, err).Problem, field+": ")}
}

// CheckSpec fails unless the cluster with a name can use the database of a spec, whether that cluster is ready, is being created or does
// not exist. differs says that the control planes of a ready one have another connection. It changes nothing.
func (d *DatabaseClients) CheckSpec(ctx context.Context, name string, k cluster.Kine) (differs bool, err error) {
	rec, _, err := d.Store.Record(ctx, name)
	switch {
	case fault.Is(err, fault.NotFound), err == nil && rec.Phase == cluster.PhaseDeleted:
		rec = cluster.Record{Ref: cluster.Ref{Name: name}}
	case err != nil:
		return false, err
	}
	want, err := d.Wanted(ctx, rec.Ref, k)
	if err != nil {
		return false, err
	}
	use := plan.TakesCluster
	if rec.Phase == cluster.PhaseReady {
		use = plan.HoldsCluster
	}
	state, err := d.Check(ctx, want.Database, rec.Ref, use)
	if err != nil || !rec.Spec.UsesKine() {
		return false, err
	}
	if len(rec.Pinned.BaseConfig) == 0 {
		return false, refuseKept(rec, state)
	}
	has, err := d.Recorded(ctx, rec)
	if err != nil || has.Database.Equal(want.Database) {
		return false, err
	}
	if rec.Recovery == nil && (rec.Phase == cluster.PhaseCreating || rec.Phase == cluster.PhaseFailed) {
		return false, fault.New(fault.Invalid, "", "its value or that of %s has changed since the unfinished creation made its machine configs for %s; "+
			"set the previous value again, or begin anew after: %s", cluster.KineCAField, has.Database.Address(), remedy.Delete(name))
	}
	return rec.Phase == cluster.PhaseReady, nil
}

// refuseKept fails if a creation finds objects before it has machine configs. A run that is reset after the deletion of its cluster has the
// same uid. Its new keys could not read them, and its rollback would drop them.
func refuseKept(rec cluster.Record, has cluster.DatabaseState) error {
	if rec.Recovery != nil || !has.Objects || has.Emptied {
		return nil
	}
	return fault.New(fault.Invalid, "", "the database %s has the objects of the deleted cluster %q; name an empty database", has.Address, rec.Ref.Name)
}

// checkAccount adds the problem of a spec's database to the result of CheckAccount.
func (d *DatabaseClients) checkAccount(ctx context.Context, in wire.CheckAccountInput, out *wire.CheckAccountResult) {
	if !in.Spec.UsesKine() || in.Spec.Kine.URL == "" {
		return
	}
	switch differs, err := d.CheckSpec(ctx, in.Name, in.Spec.Kine); {
	case err != nil:
		p := DatabaseProblem(err)
		out.Lacks = append(out.Lacks, cloud.AccountProblem{Field: p.Field, Problem: p.Reason})
	case differs:
		out.Warnings = append(out.Warnings, plan.Refusal{
			Field: cluster.KineURLField, Reason: "control planes have another URL or CA than the references have now; run: " + string(plan.RemedyApply),
		})
	}
}

// Outage returns why the recorded database of a cluster cannot be used. It is nil with etcd, and if the record's settings cannot be read.
func (d *DatabaseClients) Outage(ctx context.Context, rec cluster.Record) error {
	if !rec.Spec.UsesKine() {
		return nil
	}
	k, err := d.Recorded(ctx, rec)
	if err != nil {
		return nil //nolint:nilerr // that says nothing about the database
	}
	_, err = d.Check(ctx, k.Database, rec.Ref, plan.HoldsCluster)
	return err
}

// whySilent is APISilent, with the database if that is the cause.
func (k *KubeClients) whySilent(ctx context.Context, rec cluster.Record) string {
	if err := k.Databases.Outage(ctx, rec); err != nil {
		return "the Kubernetes API needs its database: " + err.Error()
	}
	return APISilent
}
