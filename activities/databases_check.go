package activities

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// DatabaseProblem returns an error of a database or of its references as the problem of a field.
func DatabaseProblem(err error) plan.Refusal {
	field := cluster.KineURLField
	if f, ok := errors.AsType[*fault.Error](err); ok {
		field = cmp.Or(f.Field, field)
	}
	return plan.Refusal{Field: field, Reason: strings.TrimPrefix(AccountProblemOf(field, err).Problem, field+": ")}
}

// CheckSpec fails unless the cluster with a name can use the database of a spec, whether that cluster is ready, is being created or does
// not exist. It returns warnings, and changes nothing.
func (d *DatabaseClients) CheckSpec(ctx context.Context, name string, spec cluster.Spec) ([]plan.Refusal, error) {
	rec, _, err := d.Store.Record(ctx, name)
	switch {
	case fault.Is(err, fault.NotFound), err == nil && rec.Phase == cluster.PhaseDeleted:
		rec = cluster.Record{Ref: cluster.Ref{Name: name}}
	case err != nil:
		return nil, err
	}
	asked, check := rec, d.checkServer
	if asked.Spec = spec; spec.HasReplica() {
		check = d.checkBucket
	}
	want, err := d.Wanted(ctx, asked)
	if err != nil {
		return nil, err
	}
	used, err := d.inUse(ctx, rec, want.Database)
	if err != nil {
		return nil, err
	}
	warnings, err := check(ctx, asked, used, want.Database)
	if err != nil {
		return nil, err
	}
	var risks []plan.Refusal
	if isNew := len(rec.Pinned.BaseConfig) == 0 && rec.Recovery == nil; isNew || used.Address() != "" && used.Address() != want.Database.Address() {
		err = d.RefuseRisks(ctx, spec, want)
	} else {
		risks, err = d.riskWarnings(ctx, spec, want)
	}
	if warnings = append(warnings, risks...); err != nil {
		return nil, err
	}
	if used.Address() != "" && !used.Equal(want.Database) {
		warnings = append(warnings, plan.Refusal{
			Field: cluster.KineURLField, Reason: "control planes have another URL or CA than the references have now; run: " + string(driftplan.RemedyApply),
		})
	}
	if at := want.Database.CAExpiring(time.Now()); !at.IsZero() {
		warnings = append(warnings, plan.Refusal{Field: cluster.KineCAField, Reason: "it expires on " + at.Format(time.DateOnly) +
			"; add the renewed CA to its value, then run: " + string(driftplan.RemedyApply)})
	}
	return warnings, nil
}

// checkServer is the part of CheckSpec for PostgreSQL. rec has the wanted spec.
func (d *DatabaseClients) checkServer(ctx context.Context, rec cluster.Record, used, want secrets.Database) (warnings []plan.Refusal, err error) {
	use := plan.TakesCluster
	if rec.Phase == cluster.PhaseReady {
		use = plan.HoldsCluster
	}
	state, err := d.CheckWrites(ctx, want, rec.Ref, use)
	if err := cmp.Or(err, refuseKept(rec, state)); err != nil {
		return nil, err
	}
	if err := d.CheckPooler(ctx, want); err != nil {
		if used.Address() != state.Address {
			return nil, err
		}
		warnings = append(warnings, DatabaseProblem(err))
	}
	return append(warnings, plan.FewConnections(state, rec.Spec.ControlPlane.Replicas)...), nil
}

// checkBucket is the same for a replica.
func (d *DatabaseClients) checkBucket(ctx context.Context, rec cluster.Record, _, _ secrets.Database) (warnings []plan.Refusal, err error) {
	has, err := d.CheckReplica(ctx, rec)
	if lag := plan.RefuseLag(has, rec, time.Now()); lag != nil && rec.Phase == cluster.PhaseReady {
		warnings = append(warnings, DatabaseProblem(lag))
	}
	return warnings, err
}

// inUse returns the connection of a ready cluster with kine; zero for any other. It fails if a creation cannot go on with the wanted one.
func (d *DatabaseClients) inUse(ctx context.Context, rec cluster.Record, want secrets.Database) (none secrets.Database, _ error) {
	if !rec.Spec.HasDatabase() || len(rec.Pinned.BaseConfig) == 0 {
		return none, nil
	}
	has, err := d.Recorded(ctx, rec)
	if err != nil || rec.Phase == cluster.PhaseReady {
		return has.Database, err
	}
	if !has.Database.Equal(want) && rec.Recovery == nil && (rec.Phase == cluster.PhaseCreating || rec.Phase == cluster.PhaseFailed) {
		return none, fault.New(fault.Invalid, "", "its value or that of %s has changed since the unfinished creation made its machine configs for %s; "+
			"set the previous value again, or begin anew after: %s", cluster.KineCAField, has.Database.Address(), remedy.Delete(rec.Ref.Name))
	}
	return none, nil
}

// refuseKept fails if a creation finds objects before it has machine configs. A run that is reset after the deletion of its cluster has the
// same uid. Its new keys could not read them, and its rollback would drop them.
func refuseKept(rec cluster.Record, has live.DatabaseState) error {
	if len(rec.Pinned.BaseConfig) > 0 || rec.Recovery != nil || !has.Objects || has.Emptied {
		return nil
	}
	return fault.New(fault.Invalid, "", "the database %s has the objects of the deleted cluster %q; name an empty database", has.Address, rec.Ref.Name)
}

// CheckAccount adds the problem of a spec's database to the result of CheckAccount.
func (d *DatabaseClients) CheckAccount(ctx context.Context, in wire.CheckAccountInput, out *wire.CheckAccountResult) {
	if !in.Spec.HasDatabase() || in.Spec.Kine.URL == "" {
		return
	}
	warnings, err := d.CheckSpec(ctx, in.Name, in.Spec)
	if err != nil {
		p := DatabaseProblem(err)
		out.Lacks = append(out.Lacks, cloud.AccountProblem{Field: p.Field, Problem: p.Reason})
	}
	out.Warnings = append(out.Warnings, warnings...)
}

// Outage returns why the recorded database of a cluster cannot be used. It is nil with etcd, and if the record's settings cannot be read.
// One with a replica works without its bucket.
func (d *DatabaseClients) Outage(ctx context.Context, rec cluster.Record) error {
	if !rec.Spec.HasDatabaseServer() {
		return nil
	}
	k, err := d.Recorded(ctx, rec)
	if err != nil {
		return nil //nolint:nilerr // that says nothing about the database
	}
	_, err = d.CheckWrites(ctx, k.Database, rec.Ref, plan.HoldsCluster)
	return err
}

// WhySilent is APISilent, with the database if that is the cause.
func (k *KubeClients) WhySilent(ctx context.Context, rec cluster.Record) string {
	if err := k.Databases.Outage(ctx, rec); err != nil {
		return "the Kubernetes API needs its database: " + err.Error()
	}
	return APISilent
}

// RefuseRisks fails for a database or bucket that a cluster is about to begin with, if it can lose writes and the spec does not accept that.
func (d *DatabaseClients) RefuseRisks(ctx context.Context, spec cluster.Spec, k KineSettings) error {
	k.Generation = 0
	open, err := d.openRisks(ctx, spec, k)
	if err != nil {
		return err
	}
	return plan.RefuseRisks(k.Database.Address(), open)
}

// riskWarnings is RefuseRisks for a cluster that uses it already, and goes on.
func (d *DatabaseClients) riskWarnings(ctx context.Context, spec cluster.Spec, k KineSettings) (out []plan.Refusal, _ error) {
	open, err := d.openRisks(ctx, spec, k)
	for _, r := range open {
		what, means, do := plan.DescribeRisk(k.Database.Address(), r)
		out = append(out, plan.Refusal{Field: cluster.KineURLField, Reason: what + ". " + means + " To end that, " + string(do)})
	}
	return out, err
}

func (d *DatabaseClients) openRisks(ctx context.Context, spec cluster.Spec, k KineSettings) ([]live.DatabaseRisk, error) {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	if !spec.HasReplica() {
		has, err := d.Inspect(ctx, k.Database)
		return plan.OpenRisks(has.Risks, spec.Kine), err
	}
	r, err := d.ReplicaOf(k, nil)
	if err != nil {
		return nil, err
	}
	found, err := r.Risks(ctx, k.Generation)
	return plan.OpenRisks(found, spec.Kine), err
}
