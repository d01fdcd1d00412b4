package etcdact

import (
	"cmp"
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// proveReplaceable keeps the control planes of a pool from a reset after which the restore could not end. Errors: Unsafe if the pool would
// then lack a usable machine, or if one of them must not be reset.
func (e *Etcd) proveReplaceable(ctx context.Context, rec cluster.Record, in EtcdLossInput) error {
	defer attempt.Heartbeat(ctx, "reading the machines of the pool")()
	rec.Spec.Cloud.Pool = in.Pool
	have, err := ReadAccount(ctx, e.Clouds, e.Store, rec)
	asker, ok := have.provider.(interface {
		cloud.AccountChecker
		cloud.Pool
	})
	if err != nil || !ok {
		return err
	}
	needs, resets := cloudact.NeedsOf(rec.Ref.Name, rec.Spec), false
	needs.Machines, needs.Targets = needs.Machines[:1], cloudact.TargetsOf(rec.Spec, rec.Pinned)
	needs.Machines[0].Now = len(in.Nodes)
	for _, m := range have.machines {
		if slices.ContainsFunc(in.Nodes, func(t wire.UpgradeTarget) bool { return t.Node.MachineID == m.Ref.ID }) {
			needs.Retakes, resets = append(needs.Retakes, m.Ref.ID), resets || m.State != cloud.MachineDeleting
		}
	}
	if !resets { // nothing is left to lose
		return nil
	}
	lacks, err := asker.CheckAccount(ctx, needs)
	lacks = slices.DeleteFunc(lacks, func(l cloud.AccountProblem) bool { return l.Uncertain })
	if err != nil {
		return err
	}
	if len(lacks) == 0 {
		verdicts, err := asker.CheckResets(ctx, rec.Ref, cloud.ResetQuery{Nodes: needs.Retakes})
		return cmp.Or(err, activities.RefusedResets(verdicts))
	}
	return fault.New(fault.Unsafe, "check the pool", "no control plane is reset, since the restore could not end. Counting the old control planes, it %s. "+
		"To use other machines, add them to the pool, and run the same command with the cluster's spec as --file", lacks[0].Problem)
}

// goneText says that the provider does not have the machine of a node any more.
func goneText(rec cluster.Record, node string) string {
	if rec.Spec.Cloud.HasPool() {
		return "the machine of " + node + " was given back to the pool"
	}
	return "the cloud reports that the machine of " + node + " is gone"
}

// stopText begins the advice for machines that are lost. A pool knows nothing of power, so it needs a confirmation in any case.
func stopText(rec cluster.Record) string {
	if catalog.Of(rec.Spec.Cloud).NoPowerControl {
		return "switch them off, and"
	}
	return "stop them in the cloud's panel, or"
}
