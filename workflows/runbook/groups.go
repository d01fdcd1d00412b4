package runbook

import (
	"fmt"
	"slices"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// ReportTimeout is the time without a report after which a group is asked again: its workflow may have
// been terminated.
const ReportTimeout = 5 * time.Minute

// GroupOf returns the group's name out of its workflow id.
func GroupOf(id string) string { return id[strings.LastIndex(id, "/")+1:] }

// EndGroup tells a group to delete its machines and waits until it has. While the cluster is being
// deleted, it returns when the cloud has accepted the deletions. A group that does not run has no
// operation in progress; listing finds its machines.
func (l *Runbook) EndGroup(ctx workflow.Context, x *Disruption, name, reason string) error {
	id := cluster.GroupID(l.Ref().Name, name)
	req := api.EndGroup{Cluster: l.Ref(), RequestID: workflow.GetInfo(ctx).WorkflowExecution.RunID, Reason: reason}
	req.WholeCluster = l.Progress.Phase == cluster.PhaseDeleting
	req.Removed = !req.WholeCluster
	l.Group(name).ended = false
	if v := l.Group(name); v.otherUID != "" && v.otherUID == l.Ref().UID {
		*v = GroupView{} // it has reported before a creation found the uid of the one that it continues
	}
	for {
		err := x.Signal(ctx, id, api.SignalEnd, req)
		if IsNotRunning(err) {
			l.CreatesPending = true
			return nil
		}
		if err != nil {
			return err
		}
		reported := func() bool { return l.Group(name).ended || l.Group(name).otherUID != "" }
		if ended, err := Await(ctx, ReportTimeout, "repeat the request to end the group", reported); ended || err != nil {
			return err
		}
	}
}

// AskGroups waits until the groups with these workflow ids have reported all their members. It does not
// make them retry failed members.
func (l *Runbook) AskGroups(ctx workflow.Context, ids []string) error {
	if l.ReadsOnly {
		return l.readGroups(ctx, ids)
	}
	for _, id := range ids {
		*l.Group(GroupOf(id)) = GroupView{}
	}
	silent := func(id string) bool { return !l.Group(GroupOf(id)).Full }
	for {
		for _, id := range ids {
			if !silent(id) {
				continue
			}
			if err := l.AskGroup(ctx, GroupOf(id)); err != nil {
				return err
			}
		}
		ok, err := Await(ctx, ReportTimeout, "ask the groups again", func() bool { return !slices.ContainsFunc(ids, silent) })
		if ok || err != nil {
			return err
		}
	}
}

// AskGroup asks a group for a full report. It returns NotFound if the group's workflow does not run.
func (l *Runbook) AskGroup(ctx workflow.Context, name string) error {
	err := workflow.SignalExternalWorkflow(ctx, cluster.GroupID(l.Ref().Name, name), "", api.SignalAsk, api.GroupMessage{Cluster: l.Ref()}).Get(ctx, nil)
	if IsNotRunning(err) {
		if v := l.Groups[name]; v != nil {
			v.Waits = nil // it takes none back
		}
		return groupLost(name)
	}
	return err
}

// Group is the last report of a group, empty before the first.
func (l *Runbook) Group(name string) *GroupView {
	if l.Groups[name] == nil {
		l.Groups[name] = &GroupView{}
	}
	return l.Groups[name]
}

// GroupNames are all groups that reported, sorted.
func (l *Runbook) GroupNames() []string { return workflow.DeterministicKeys(l.Groups) }

// FindMember returns the member of any group with this name or machine id. Of two with one name, it returns the one that is not leaving.
func (l *Runbook) FindMember(node string) (found api.MemberStatus, ok bool) {
	for _, name := range l.GroupNames() {
		for _, m := range l.Groups[name].Members {
			if m.IsCalled(l.Ref().Name, node) && (!ok || found.Leaving()) {
				found, ok = m, true
			}
		}
	}
	return found, ok
}

// CurrentName returns the name that a new member has by now, which may be that of its machine.
func CurrentName(l *Runbook, name string) string {
	if m, ok := l.FindMember(name); ok {
		return m.Name
	}
	return name
}

func (l *Runbook) merge(r api.GroupReport) {
	v := l.Group(r.Group)
	if r.Cluster.UID != "" && r.Cluster.UID != l.Ref().UID {
		v.otherUID = r.Cluster.UID
		v.Failure = &api.Failure{Kind: fault.Conflict, Message: "the running " + cluster.GroupID(r.Cluster.Name, r.Group) +
			" belongs to an earlier cluster of this name, uid " + r.Cluster.UID + "; delete that one first"}
		return
	}
	v.Blocked, v.Paused, v.Waits, v.otherUID = r.Blocked, r.Paused, r.Waits, ""
	v.Failure, v.ended, v.Removed, v.restarted = r.Failure, r.Ended, r.Removed, r.Restarted
	v.FormerLeaving, v.Deleting, v.SurgeFor = r.FormerLeaving, r.Deleting, r.SurgeFor
	if r.Full {
		v.Full, v.Members = true, nil
	}
	v.Members = slices.DeleteFunc(v.Members, func(m api.MemberStatus) bool { return slices.Contains(r.Left, m.ID) })
	for _, m := range r.Members {
		i := slices.IndexFunc(v.Members, func(o api.MemberStatus) bool { return o.ID == m.ID })
		if i < 0 {
			v.Members = append(v.Members, m)
		} else {
			v.Members[i] = m
		}
	}
	slices.SortFunc(v.Members, func(a, b api.MemberStatus) int { return strings.Compare(a.Name, b.Name) })
}

// GroupView is the state of a group according to its reports.
type GroupView struct {
	// Waits are the causes of its slowest activities.
	Waits   []api.Wait
	Members []api.MemberStatus // sorted by name
	Failure *api.Failure
	ended   bool
	// restarted says that the group may have fewer members than it was started for.
	restarted bool
	Removed   int
	Blocked   string
	Paused    string // the reason, empty while the group is not paused
	// FormerLeaving, Deleting and SurgeFor are those of the last report.
	FormerLeaving []api.MemberStatus
	Deleting      []api.MemberStatus
	SurgeFor      map[string]string
	// Full is true once the group has reported all members since the last request.
	Full bool
	// otherUID is the uid of another cluster that the running group belongs to.
	otherUID string
}

// Runs reports whether the machine runs and has an address.
func Runs(m api.MemberStatus) bool {
	return m.CloudState == cloud.MachineRunning && m.Address != "" || m.Phase == api.MemberReady
}

// Ready reports whether the node has been ready.
func Ready(m api.MemberStatus) bool { return m.Phase == api.MemberReady }

// TargetOf names a machine for activities that work on its node.
func TargetOf(m api.MemberStatus) wire.UpgradeTarget {
	return wire.UpgradeTarget{Node: AddressOf(m), Group: m.Group, Role: m.Role}
}

// ListMachines lists all machines of the cluster.
func ListMachines(ctx workflow.Context, l *Runbook) ([]cloud.Machine, error) {
	return Call(ctx, &l.Caller, l.Short("list the machines"), A.Cloud.ListMachines, cloudact.ListMachinesInput{Cloud: l.Spec.Cloud, Owner: l.Owner()})
}

// Owned lists all resources with the cluster's tags.
func (l *Runbook) Owned(ctx workflow.Context) (activities.ListOwnedResult, error) {
	return Call(ctx, &l.Caller, l.Short("list what the cluster owns"), A.Cloud.ListOwned, cloudact.ListOwnedInput{Cloud: l.Spec.Cloud, Owner: l.Owner()})
}

// DeleteMachines deletes machines of the cluster at the same time. With request it returns when the cloud
// has accepted that, otherwise when they are gone.
func (l *Runbook) DeleteMachines(ctx workflow.Context, x *Disruption, machines []cloud.Machine, request bool) error {
	if len(machines) == 0 {
		return nil
	}
	in := cloudact.DeleteMachinesInput{Cloud: l.Spec.Cloud, Request: request}
	for _, m := range machines {
		in.Machines = append(in.Machines, m.Ref)
	}
	return DoDisruptive(ctx, x, l.Waiting(fmt.Sprintf("delete %d machines", len(machines)), l.Timing().Delete), A.Cloud.DeleteMachines, in)
}

// HasGroup reports whether a spec has a node group of this name.
func HasGroup(s cluster.Spec, name string) bool {
	return slices.ContainsFunc(s.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == name })
}

// WaitGroups returns when every member of every group satisfies ok, or with the
// first failure that a group reports.
func (l *Runbook) WaitGroups(ctx workflow.Context, step string, names []string, ok func(api.MemberStatus) bool) error {
	var failure *api.Failure
	satisfied := func() bool {
		all := true
		for _, name := range names {
			v := l.Group(name)
			if v.Failure != nil && (v.Full || v.otherUID != "") {
				failure = v.Failure
				return true
			}
			enough := len(v.Members) >= l.wanted(name) || v.Full && v.restarted
			all = all && enough && !slices.ContainsFunc(v.Members, func(m api.MemberStatus) bool { return !ok(m) })
		}
		return all
	}
	for {
		ok, err := Await(ctx, ReportTimeout, "ask the groups again", satisfied)
		if err != nil {
			return err
		}
		if ok {
			break
		}
		for _, name := range names {
			err := l.AskGroup(ctx, name)
			if KindOf(err) == fault.NotFound {
				return Fail(fault.Internal, "the workflow of group %s has ended or was terminated", name)
			}
			if err != nil {
				return err
			}
		}
	}
	if failure != nil {
		return Fail(failure.Kind, "%s", Reported(failure))
	}
	var counts []string
	for _, name := range names {
		counts = append(counts, fmt.Sprintf("%s %d", name, len(l.Group(name).Members)))
	}
	l.SetDetail(ctx, step, "%s", strings.Join(counts, ", "))
	return nil
}

func (l *Runbook) wanted(group string) int {
	if group == cluster.ControlPlaneGroup {
		return l.Spec.ControlPlane.Replicas
	}
	for _, ng := range l.Spec.NodeGroups {
		if ng.Name == group {
			return ng.InitialCount()
		}
	}
	return 0
}

// Launch starts the workflow of a group and reports whether it did; it may run already. The group
// outlives this workflow and is not cancelled with it: only SignalEnd ends it.
func Launch(ctx workflow.Context, in api.GroupInput) (bool, error) {
	// Cancelling the context of a child cancels the child, so this one is left.
	detached, _ := workflow.NewDisconnectedContext(ctx)
	child := workflow.ExecuteChildWorkflow(workflow.WithChildOptions(detached, workflow.ChildWorkflowOptions{
		WorkflowID:            cluster.GroupID(in.Cluster.Name, in.Group),
		ParentClosePolicy:     enumspb.PARENT_CLOSE_POLICY_ABANDON,
		WorkflowIDReusePolicy: enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
		StaticSummary:         fmt.Sprintf("%d machines %s for %s", in.Target, in.Flavor, in.Cluster.Name),
	}), api.TypeScaleNodeGroup, in)
	err := child.GetChildWorkflowExecution().Get(detached, nil)
	if temporal.IsWorkflowExecutionAlreadyStartedError(err) {
		return false, nil
	}
	return err == nil, err
}

// AddressOf returns the names and addresses of a machine.
func AddressOf(m api.MemberStatus) cluster.NodeAddress {
	return cluster.NodeAddress{MachineID: m.ID, Name: m.Name, Address: m.Address, Private: m.Private}
}
