package nodegroup

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// controlPlanes adds and deletes single control planes. The workflow that asks for it looks after etcd.
type controlPlanes struct {
	*group
	limits *growthLimits
}

// registerControlPlaneHandlers registers the updates by which the number of control planes changes.
func (r *run) registerControlPlaneHandlers(ctx workflow.Context) error {
	c := &controlPlanes{group: r.group, limits: r.limits}
	err := handleUpdate(ctx, r, api.UpdateJoin, c.join, func(_ workflow.Context, in temporalact.JoinInput) error {
		if in.Key == "" {
			return runbook.Fail(fault.Invalid, "key is required")
		}
		return nil
	})
	if err != nil {
		return err
	}
	return handleUpdate(ctx, r, api.UpdateLeave, c.leave, func(_ workflow.Context, in temporalact.LeaveInput) error {
		if in.Machine == "" {
			return runbook.Fail(fault.Invalid, "machine is required")
		}
		return nil
	})
}

// join adds a control plane. If the request is known, it adds none, and tries its machine again if that has failed.
func (c *controlPlanes) join(ctx workflow.Context, in temporalact.JoinInput) (temporalact.ReplaceResult, error) {
	if err := c.mayChange(in.Ref); err != nil {
		return temporalact.ReplaceResult{}, err
	}
	known := c.findMember(func(m *api.Member) bool {
		return (m.For == in.Key || m.StandsFor(c.in.Cluster.Name, in.Key)) && m.Counted()
	})
	now := workflow.Now(ctx)
	switch {
	case known == nil:
		known = c.addMember(now, api.GroupMember{For: in.Key, Accepted: now})
		known.Slot, known.Zone, known.Near = c.slotIn(known, in.Zone), in.Zone, in.Zone
		c.changed()
	case known.Phase == api.MemberFailed:
		c.limits.retry(now, known)
		c.changed()
	}
	return temporalact.ReplaceResult{By: known.Name}, nil
}

// leave deletes the machine of a control plane that is no member of etcd.
func (c *controlPlanes) leave(ctx workflow.Context, in temporalact.LeaveInput) (temporalact.ReplaceResult, error) {
	var out temporalact.ReplaceResult
	if err := c.mayChange(in.Ref); err != nil {
		return out, err
	}
	m := c.member(in.Machine)
	switch {
	case m == nil && c.scalingState().WasDeleted(in.Machine), m != nil && m.Leaving():
		return temporalact.ReplaceResult{Message: "it is already removed"}, nil
	case m == nil:
		return out, runbook.Fail(fault.NotFound, "group %s has no member %s", c.in.Group, in.Machine)
	case !in.OutOfEtcd:
		return out, runbook.Fail(fault.Unsafe, "%s may be a member of etcd; a control plane is deleted only after its removal from there", m.Name)
	case c.targetSize() < 2:
		return out, runbook.Fail(fault.Unsafe, "%s is the only control plane", m.Name)
	case m.Lease != nil:
		return out, runbook.Fail(fault.Conflict, "%s works on %s (%s)", m.Lease.Holder, m.Name, scaling.ReasonOrNone(m.Lease.Reason))
	}
	c.removeMember(workflow.Now(ctx), m, plan.ForChange, false)
	c.changed()
	return temporalact.ReplaceResult{Message: "its machine is being deleted"}, nil
}

// mayChange returns why the group refuses to change its size now.
func (c *controlPlanes) mayChange(ref cluster.Ref) error {
	switch other := scaling.OtherCluster(c.currentFacts(), ref); {
	case other != nil:
		return refusal(other)
	case c.in.Role != cluster.RoleControlPlane:
		return runbook.Fail(fault.Invalid, "group %s has worker nodes; scale it instead", c.in.Group)
	case c.state.Ending, c.state.Paused != nil:
		return c.halted()
	}
	return nil
}

// changed forgets the failure of a former attempt, and reports all members.
func (c *controlPlanes) changed() { c.state.Failure, c.dirty, c.fullReportDue = nil, true, true }
