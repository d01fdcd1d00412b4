package runbook

import (
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// SilenceCauses ends the error about a machine that has never answered. The two cannot be told apart from outside.
const SilenceCauses = "Either Talos does not start (read the console of a new machine in the cloud), " +
	"or the Ichor worker cannot reach it (check spec.network.adminCIDRs, and the route to private nodes)"

// SilentText says that a machine has not answered after its restart.
func SilentText(m api.MemberStatus) string {
	return m.Name + " does not answer on " + m.Address + ":50000, " + AfterRestart(m)
}

// AfterRestart follows the statement that a machine is silent, and says whether it was restarted.
func AfterRestart(m api.MemberStatus) string {
	if m.NoRestart {
		return "and its restart was refused or not confirmed"
	}
	return "even after a restart"
}

// AwaitBoot runs wait for a new control plane. If its group reports that it stays silent, AwaitBoot calls replace and waits for
// the new one, at most Timing.Replacements times. If the cloud does not start it, AwaitBoot waits for the one that its group
// creates instead. It returns the one that has answered.
func (c ControlPlanes) AwaitBoot(
	ctx workflow.Context, m api.MemberStatus, wait func(workflow.Context, api.MemberStatus) error,
	replace func(workflow.Context, api.MemberStatus) (api.MemberStatus, error),
) (api.MemberStatus, error) {
	for replaced := 0; ; {
		inVain, err := c.waitUnlessInVain(ctx, m, wait)
		switch {
		case !inVain:
			return m, err
		case c.WasRefused(m):
			m, err = c.Await(ctx, m.Name, Runs)
		case replaced >= c.Timing().Replacements:
			return m, Fail(fault.Unavailable, "%s. %s", SilentText(m), SilenceCauses)
		default:
			replaced++
			m, err = replace(ctx, m)
		}
		if err != nil {
			return m, err
		}
	}
}

// WasRefused reports whether another member has taken the place of one whose machine the cloud has not started.
func (c ControlPlanes) WasRefused(m api.MemberStatus) bool {
	now, _ := c.FindMember(m.Name)
	return now.ID != m.ID && now.InsteadOf != ""
}

// waitUnlessInVain runs wait, and reports whether it was ended because the machine stays silent or was refused.
func (c ControlPlanes) waitUnlessInVain(
	ctx workflow.Context, m api.MemberStatus, wait func(workflow.Context, api.MemberStatus) error,
) (bool, error) {
	waitCtx, stop := workflow.WithCancel(ctx)
	defer stop()
	inVain := false
	workflow.GoNamed(waitCtx, "silence of "+m.Name, func(ctx workflow.Context) {
		if workflow.Await(ctx, func() bool { now, _ := c.FindMember(m.ID); return now.Silent || c.WasRefused(m) }) == nil {
			inVain = true
			stop()
		}
	})
	err := wait(waitCtx, m)
	return inVain && err != nil && ctx.Err() == nil, err
}

// ReplaceSilent replaces a control plane that has never answered, and returns the new one when it runs. One that is only
// unreachable joins etcd by itself, so its member is removed before and after its deletion if the cluster may have an etcd.
func (c ControlPlanes) ReplaceSilent(ctx workflow.Context, m api.MemberStatus, hasEtcd bool) (api.MemberStatus, error) {
	x := c.Disruption(plan.ForFailure)
	if hasEtcd {
		if err := c.keepOutOfEtcd(ctx, x, m); err != nil {
			return m, err
		}
	}
	out, err := CallDisruptive(ctx, x, c.Short("replace: "+SilentText(m)), A.Groups.ReplaceMember, temporalact.ReplaceInput{
		Ref: c.Ref(), Group: cluster.ControlPlaneGroup, Machine: m.ID, OutOfEtcd: true,
		RequestID: workflow.GetInfo(ctx).WorkflowExecution.RunID + "-silent-" + m.ID,
	})
	if err != nil {
		return m, err
	}
	if out.By == "" {
		return m, Fail(fault.Conflict, "%s, and another request has removed it; run the same command again", SilentText(m))
	}
	c.Note(ctx, "%s; %s replaces it", SilentText(m), out.By)
	// Reports do not say when the group has deleted it, and until then it could join etcd.
	old := cloud.MachineRef{Owner: cloud.Owner{Cluster: c.Ref(), Group: m.Group}, ID: m.ID, Cloud: m.CloudID}
	if err := c.DeleteMachines(ctx, x, []cloud.Machine{{Ref: old}}, false); err != nil {
		return m, err
	}
	if hasEtcd {
		c.Without = append(slices.Clone(c.Without), m.ID) // another machine may have its address by now
		if err := c.keepOutOfEtcd(ctx, x, m); err != nil {
			return m, err
		}
	}
	return c.Await(ctx, out.By, Runs)
}

// keepOutOfEtcd removes the member of a silent control plane, if it has one.
func (c ControlPlanes) keepOutOfEtcd(ctx workflow.Context, x *Disruption, m api.MemberStatus) error {
	err := c.RemoveFromEtcd(ctx, x, "keep "+m.Name+" out of etcd", m.ID,
		etcdact.RemoveEtcdMemberInput{Ref: c.Ref(), Nodes: c.Targets(), Name: m.Name, New: true})
	if KindOf(err) == fault.Unsafe {
		return FailFor(fault.Unsafe, ReasonOf(err), "%s has joined etcd, but does not answer on %s:50000 (check spec.network.adminCIDRs, "+
			"and the route to private nodes). While it is unreachable it counts as unhealthy: %s", m.Name, m.Address, Cause(err))
	}
	return err
}

// keepRefusedOutOfEtcd removes the members of machines that the cloud says it has not started. One may have run and joined while nobody looked.
func (c ControlPlanes) keepRefusedOutOfEtcd(ctx workflow.Context) error {
	for _, m := range c.Members() {
		for _, name := range strings.Fields(m.InsteadOf) {
			err := DoDisruptive(ctx, c.Disruption(plan.ForFailure), c.Waiting("keep "+name+" out of etcd", c.Timing().Bootstrap), A.Etcd.RemoveEtcdMember,
				etcdact.RemoveEtcdMemberInput{Ref: c.Ref(), Nodes: c.Targets(), Name: name, New: true})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// Publish makes the endpoint and the record name the members.
func (c ControlPlanes) Publish(ctx workflow.Context) error {
	if err := c.SyncEndpoint(ctx); err != nil {
		return err
	}
	_, err := c.Record(ctx)
	return err
}
