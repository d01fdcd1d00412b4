package runbook

import (
	"cmp"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// ControlPlanes are the control planes of a cluster that runs, as their group reports them.
type ControlPlanes struct {
	*Runbook
	// Without are the ids of machines that do not count, since others have replaced them or they leave.
	Without []string
	// Down are the names of those whose nodes were not ready before the operation. It does not wait for them while they do not answer.
	Down []string
	// NeedsHealthy lets one of them leave only when the load balancer reports another as healthy. A repair cannot wait for that.
	NeedsHealthy bool
}

// Members are the control planes that have an address and are not being deleted, sorted by name.
func (c ControlPlanes) Members() []api.MemberStatus {
	var out []api.MemberStatus
	for _, m := range c.Group(cluster.ControlPlaneGroup).Members {
		if m.Address != "" && !m.Leaving() && !slices.Contains(c.Without, m.ID) {
			out = append(out, m)
		}
	}
	return out
}

// Targets names the members for activities.
func (c ControlPlanes) Targets() []wire.UpgradeTarget {
	var out []wire.UpgradeTarget
	for _, m := range c.Members() {
		out = append(out, TargetOf(m))
	}
	return out
}

// Await waits until ok is true for a control plane. It returns an error once that one has failed. A failure that is known already
// may be from before a request to try again, so the group is asked.
func (c ControlPlanes) Await(ctx workflow.Context, name string, ok func(api.MemberStatus) bool) (api.MemberStatus, error) {
	m, _ := c.FindMember(name)
	if m.Phase == api.MemberFailed {
		if err := c.AskGroups(ctx, []string{cluster.GroupID(c.Ref().Name, cluster.ControlPlaneGroup)}); err != nil {
			return m, err
		}
	}
	err := c.awaitReport(ctx, func() bool {
		var known bool
		m, known = c.FindMember(name)
		return known && (m.Phase == api.MemberFailed || ok(m))
	})
	if err == nil && m.Phase == api.MemberFailed {
		err = Fail(c.kindOfFailure(m.Name), "%s failed: %s", m.Name, m.Note)
	}
	return m, err
}

// AwaitLeft waits until a machine has left the group, which then deletes it. Its name may belong to a new member by then.
func (c ControlPlanes) AwaitLeft(ctx workflow.Context, old cluster.NodeAddress) error {
	return c.awaitReport(ctx, func() bool {
		m, known := c.FindMember(cmp.Or(old.MachineID, old.Name))
		return c.Group(cluster.ControlPlaneGroup).Full && (!known || m.Phase == api.MemberGone)
	})
}

// AwaitDeleted waits until the group has proof that some machines which have left it are deleted. Errors: NotYet when the time is over.
func (c ControlPlanes) AwaitDeleted(ctx workflow.Context, within time.Duration, old ...cluster.NodeAddress) error {
	var left api.MemberStatus
	deleted := func() bool {
		return !slices.ContainsFunc(c.Group(cluster.ControlPlaneGroup).Deleting, func(m api.MemberStatus) bool {
			left = m
			return slices.ContainsFunc(old, func(n cluster.NodeAddress) bool { return n.MachineID == m.ID || n.MachineID == "" && n.Name == m.Name })
		})
	}
	if deleted() {
		return nil
	}
	if ok, err := Await(ctx, within, "ask the group for the old machines", deleted); ok || err != nil {
		return err
	}
	if err := c.AskGroups(ctx, []string{cluster.GroupID(c.Ref().Name, cluster.ControlPlaneGroup)}); err != nil || deleted() {
		return err
	}
	return Fail(fault.NotYet, "the old machine %s is not deleted yet (%s); its group keeps trying, see: %s",
		left.Name, cmp.Or(left.Note, "that is not confirmed"), remedy.Group(c.Ref().Name, cluster.ControlPlaneGroup))
}

// DeleteNodeObject deletes the Node object of a control plane whose machine is gone, unless a new member has its name.
func (c ControlPlanes) DeleteNodeObject(ctx workflow.Context, old cluster.NodeAddress) error {
	if m, ok := c.FindMember(old.Name); ok && m.ID != old.MachineID && !m.Leaving() {
		return nil
	}
	return Do(ctx, &c.Caller, c.Short("delete the Node object "+old.Name), A.Kube.DeleteNode, kubeact.DeleteNodeInput{Ref: c.Ref(), Name: old.Name})
}

// awaitReport waits for reports of the group, and requests one after a long time without any.
func (c ControlPlanes) awaitReport(ctx workflow.Context, over func() bool) error {
	for {
		if ok, err := Await(ctx, ReportTimeout, "ask the group again", over); ok || err != nil {
			return err
		}
		if err := c.AskGroup(ctx, cluster.ControlPlaneGroup); err != nil {
			return err
		}
	}
}

// kindOfFailure is the kind of a member's failure in the report of the group.
func (c ControlPlanes) kindOfFailure(name string) fault.Kind {
	if f := c.Group(cluster.ControlPlaneGroup).Failure; f != nil && f.Machine == name {
		return f.Kind
	}
	return fault.Unavailable
}

// SyncEndpoint makes the cluster's load balancer forward to the members. People keep one of their own up
// to date themselves.
func (c ControlPlanes) SyncEndpoint(ctx workflow.Context) error { return c.syncEndpoint(ctx, false) }

func (c ControlPlanes) syncEndpoint(ctx workflow.Context, healthy bool) error {
	if c.Spec.Endpoint.Address != "" {
		return nil
	}
	owned, err := c.Owned(ctx)
	if err != nil {
		return err
	}
	req := cloud.SyncMembersRequest{Owner: c.Owner(), Have: owned.Resources}
	for _, m := range c.Members() {
		req.Members = append(req.Members, cloud.Member{MachineID: m.ID, Name: m.Name, Address: m.Private})
	}
	if len(req.Members) == 0 {
		return Fail(fault.Internal, "no control plane has an address")
	}
	status, err := SyncMembers(ctx, &c.Caller, cloudact.SyncEndpointInput{Cloud: c.Spec.Cloud, SyncMembersRequest: req}, healthy)
	if err == nil && healthy && status.Total > 0 && status.Healthy == 0 {
		return Fail(fault.Unsafe, "the load balancer reports no other control plane as healthy; check that its health checks reach port 6443")
	}
	return err
}

// SyncMembers sets the members of a load balancer. With healthy, it also gives them time to pass its health check.
func SyncMembers(ctx workflow.Context, d *Caller, in cloudact.SyncEndpointInput, healthy bool) (cloud.MembersStatus, error) {
	limit := d.Timing().Running
	if healthy {
		in.HealthyBy, limit = workflow.Now(ctx).Add(min(limit, healthyWithin)), limit+min(limit, healthyWithin)
	}
	return Call(ctx, d, d.Waiting("sync endpoint members", limit), A.Cloud.SyncEndpoint, in)
}

// healthyWithin is a guess at how long a load balancer needs to register and check a member.
const healthyWithin = 6 * time.Minute

// Record records the members, and returns the record. BootstrapMachine stays in it even if that machine is
// deleted: it prevents a second bootstrap of etcd.
func (c ControlPlanes) Record(ctx workflow.Context) (cluster.Record, error) {
	var addresses []cluster.NodeAddress
	for _, m := range c.Members() {
		addresses = append(addresses, AddressOf(m))
	}
	if len(addresses) == 0 {
		return cluster.Record{}, Fail(fault.Internal, "no control plane has an address")
	}
	return Call(ctx, &c.Caller, c.Short("record the control planes"), A.Records.UpdateRecord,
		activities.RecordChange{Ref: c.Ref(), ControlPlanes: addresses})
}

// WaitVoters waits until every member has been a healthy voter for a while and etcd has no other member.
func (c ControlPlanes) WaitVoters(ctx workflow.Context, stable time.Duration) (etcdact.EtcdGateResult, error) {
	if err := c.keepRefusedOutOfEtcd(ctx); err != nil {
		return etcdact.EtcdGateResult{}, err
	}
	nodes := c.Targets()
	return Call(ctx, &c.Caller, c.Waiting("etcd voters", VotersTimeout(c.Timing().Bootstrap, len(nodes))+ForStable(stable)), A.Etcd.WaitEtcdGate,
		etcdact.EtcdGateInput{Ref: c.Ref(), Nodes: nodes, Stable: stable, Down: c.Down})
}

// RemoveFromEtcd takes a control plane, which has this machine id, out of the endpoint and then out of etcd: without its member, its API server
// fails requests but passes the load balancer's check. If etcd or the endpoint cannot spare it, or a limit keeps it, the endpoint forwards to it again.
func (c ControlPlanes) RemoveFromEtcd(ctx workflow.Context, x *Disruption, summary, id string, in etcdact.RemoveEtcdMemberInput) error {
	rest := ControlPlanes{Runbook: c.Runbook, Without: append(slices.Clone(c.Without), id)}
	withdraws := len(rest.Members()) > 0
	var err error
	if withdraws {
		final := x.final
		if err := x.AdmitDeletion(ctx); err != nil {
			return err
		}
		x.final = final // a pause may come while the cloud is slow
		err = rest.syncEndpoint(ctx, c.NeedsHealthy)
	}
	if err == nil {
		err = DoDisruptive(ctx, x, c.Waiting(summary, c.Timing().Bootstrap), A.Etcd.RemoveEtcdMember, in)
	}
	if withdraws && (KindOf(err) == fault.Unsafe || x.interrupted) {
		if err := c.SyncEndpoint(ctx); err != nil {
			c.Note(ctx, "the endpoint may no longer forward to %s: %s", in.Name, MessageOf(err))
		}
	}
	return err
}
