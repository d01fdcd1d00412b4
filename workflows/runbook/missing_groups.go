package runbook

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// WantedGroups returns the workflow ids of the recorded groups, without those that an upgrade has begun to remove: the next one continues.
func WantedGroups(rec cluster.Record, spec cluster.Spec) []string {
	return slices.DeleteFunc(slices.Clone(rec.GroupWorkflows), func(id string) bool {
		return GroupOf(id) != cluster.ControlPlaneGroup && !HasGroup(spec, GroupOf(id))
	})
}

// LostGroups returns the names of the wanted groups whose workflows do not run.
func LostGroups(ctx workflow.Context, l *Runbook, rec cluster.Record) (lost []string, err error) {
	for _, id := range WantedGroups(rec, l.Spec) {
		err := workflow.SignalExternalWorkflow(ctx, id, "", api.SignalAsk, api.GroupMessage{Cluster: l.Ref()}).Get(ctx, nil)
		switch {
		case IsNotRunning(err):
			lost = append(lost, GroupOf(id))
		case err != nil:
			return nil, err
		}
	}
	return lost, nil
}

// StartMissingGroups starts the workflows of groups that do not run, because Temporal lost its database or they were
// terminated. They adopt the existing machines and create none beyond the group's minimum, and get the recorded
// pauses. The cloud account is open and the groups belong to the spec.
func (l *Runbook) StartMissingGroups(ctx workflow.Context, rec cluster.Record, groups []string) error {
	all, err := ExistingGroups(ctx, &l.Caller, l.Ref(), l.Spec, rec.Pinned)
	if err != nil {
		return err
	}
	for _, in := range all {
		if !slices.Contains(groups, in.Group) {
			continue
		}
		in.Target = 0
		started, err := Launch(ctx, in)
		id := cluster.GroupID(l.Ref().Name, in.Group)
		if p, paused := rec.Temporal.Paused[id]; started && paused && Since(ctx, Release3) {
			err = workflow.SignalExternalWorkflow(ctx, id, "", api.SignalPause, api.ScaleRequest{Cluster: l.Ref(), Reason: p.Reason, By: p.By}).Get(ctx, nil)
		}
		if err != nil {
			return err
		}
	}
	return Do(ctx, &l.Caller, l.Short("schedule sweeps for orphaned machines"), A.Sweeps.EnsureSweep, sweep.EnsureSweepInput{Ref: l.Ref()})
}

// ExistingGroups returns the inputs of a cluster's groups, with the networks that the cloud has. The cloud account is open.
func ExistingGroups(ctx workflow.Context, d *Caller, ref cluster.Ref, spec cluster.Spec, pinned cluster.Pinned) ([]api.GroupInput, error) {
	owned, err := Call(ctx, d, d.Short("list what the cluster owns"), A.Cloud.ListOwned,
		cloudact.ListOwnedInput{Cloud: spec.Cloud, Owner: cloud.Owner{Cluster: ref}})
	if err != nil {
		return nil, err
	}
	have := owned.Resources
	if existing := spec.Network.Existing; existing != nil {
		subnets := existing.Subnets
		if len(subnets) == 0 {
			subnets = []cluster.ZoneSubnet{{ID: existing.Subnet}}
		}
		for _, s := range subnets {
			have = append(have, cloud.Resource{Kind: cloud.KindSubnet, ID: s.ID, Zone: s.Zone, Foreign: true})
		}
	}
	return GroupInputs{Ref: ref, Spec: spec, CloudContext: d.CloudContext, Pinned: pinned, Resources: have, Resumed: true}.All(), nil
}
