package repair

import (
	"cmp"
	"fmt"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// Steps of ReplaceNode that show how far they are.
const (
	stepEtcd  = "remove it from etcd"
	stepNew   = "new machine"
	stepVoter = "new etcd member votes"
)

// ReplaceNode replaces the machine of a node that is lost or broken. It runs under
// cluster.LifecycleID, the lock of the cluster. A control plane is drained, and removed from the endpoint and from etcd first, and
// only while the other members have quorum. Run again, it continues, and changes nothing when
// everything is done.
func ReplaceNode(ctx workflow.Context, in api.ReplaceNodeInput) (api.ReplaceNodeResult, error) {
	p := &replacement{in: in}
	steps := []runbook.Phase{{Name: stepOpen, Do: p.openRecord}, {Name: stepFindNode, Do: p.findNode}}
	if err := p.begin(ctx, api.TypeReplaceNode, in.Cluster, in.Node, in.Problem, steps); err != nil {
		return api.ReplaceNodeResult{}, err
	}
	err := p.Sequential(ctx, steps)
	if err == nil {
		err = p.runbook(ctx)
	}
	p.result.Message += p.recoveryText()
	return p.result, p.finish(ctx, err)
}

// ReplaceWithin is ReplaceNode for a workflow that holds the lock of the cluster, and has opened its account. The node is in one of
// the groups with these workflow ids. begun says that a control plane is out of etcd, also after an error.
func ReplaceWithin(ctx workflow.Context, book *runbook.Runbook, groups []string, node string, lose live.LossConsent,
) (out api.ReplaceNodeResult, begun bool, err error) {
	p := &replacement{repair: repair{Runbook: book}, in: api.ReplaceNodeInput{Cluster: book.Ref().Name, Node: node, Lose: lose}}
	p.record, err = runbook.Call(ctx, &p.Caller, p.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: p.in.Cluster})
	if err != nil {
		return out, false, err
	}
	p.record.GroupWorkflows = groups
	if err = p.Step(ctx, stepFindNode, p.findNode); err == nil {
		err = p.runbook(ctx)
	}
	return p.result, p.outOfEtcd, err
}

// replacement is a running ReplaceNode.
type replacement struct {
	repair
	in api.ReplaceNodeInput
	// old is the node to replace and group its group. isMember says that the group still has it, inRecord
	// that the record lists it as a control plane.
	old                cluster.NodeAddress
	group              string
	isMember, inRecord bool
	// outOfEtcd says that old is known to be no member of etcd.
	outOfEtcd bool
	// surplus says that old does not vote, and that the cluster has enough control planes without it.
	surplus bool
	// cordoned says that this run may have cordoned old.
	cordoned bool
	// source says where the new machine comes from, on a pool.
	source cloudact.ReplacementSource
	result api.ReplaceNodeResult
}

func (p *replacement) runbook(ctx workflow.Context) error {
	if p.group == cluster.ControlPlaneGroup && !p.record.Spec.AddsControlPlanes() {
		return runbook.Fail(fault.Unsafe, "%s was not replaced: %s", p.old.Name, plan.OnlyByRestore(p.in.Cluster))
	}
	if err := runbook.RequireDatabase(ctx, p.Runbook); err != nil {
		return runbook.Failed("check the database", err)
	}
	if err := p.findMachine(ctx); err != nil {
		return err
	}
	replace := p.replaceWorker
	if p.group == cluster.ControlPlaneGroup {
		replace = p.replaceControlPlane
	}
	if err := p.inTurn(ctx, replace); err != nil {
		return err
	}
	p.warnOfFaults(ctx)
	return nil
}

// inTurn runs the replacement, and waits until the new node is no worse than the old one. Any node is better than one that is down.
func (p *replacement) inTurn(ctx workflow.Context, replace func(workflow.Context) error) error {
	old, _ := p.FindMember(p.old.MachineID)
	if !p.isMember || !old.Ready() {
		return replace(ctx)
	}
	turn, err := p.BeginTurn(ctx, p.Ref(), runbook.TargetOf(old), cluster.TurnOfChange)
	if err != nil {
		return err
	}
	turn.Replaces(ctx)
	if err := replace(ctx); err != nil || turn.Silent || p.result.By == "" {
		return err
	}
	turn.Baseline.Successor = p.result.By
	return p.RetryWhenResumed(ctx, "the new node is worse than "+p.old.Name, turn.Await)
}

// warnOfFaults adds to the result which volumes the new node of a pool cannot use, if that has not blocked the replacement.
func (p *replacement) warnOfFaults(ctx workflow.Context) {
	if p.result.By == "" || !catalog.Of(p.record.Spec.Cloud).Resets {
		return
	}
	in := cloudact.FindMachineFaultsInput{Ref: p.Ref(), Cloud: p.record.Spec.Cloud, Node: p.result.By}
	if p.source.InPlace {
		in.Node = p.old.Name
	}
	faults, _ := runbook.Call(ctx, &p.Caller, p.Short("check the volumes of "+in.Node), runbook.A.Cloud.FindMachineFaults, in) // its group reads them, too
	for _, f := range faults {
		p.result.Message += fmt.Sprintf("; but %s; %s", f.What, f.Do)
	}
}

func (p *replacement) replaceControlPlane(ctx workflow.Context) error {
	p.down = p.othersDown()
	if err := p.Step(ctx, stepEtcd, p.removeEtcdMember); err != nil {
		if p.cordoned {
			p.uncordon(ctx)
		}
		return err
	}
	p.outOfEtcd = true
	if err := p.Sequential(ctx, []runbook.Phase{
		{Name: stepNew, Do: p.waitMachine},
		{Name: "update endpoint and record", Do: p.publishControlPlanes},
		{Name: "machine API of the new machine", Do: p.waitNewMachineAPI},
		{Name: stepVoter, Do: p.waitVoters},
		{Name: "new node ready", Do: p.nodeReady},
		{Name: "old machine deleted", Do: p.waitDeleted},
	}); err != nil {
		return err
	}
	p.result.Message = fmt.Sprintf("control plane %s replaces %s: it votes in etcd, the endpoint forwards to it, and its node is ready", p.result.By,
		p.old.Name)
	switch {
	case p.surplus:
		p.result.Message = fmt.Sprintf("control plane %s was removed: it did not vote in etcd, which has enough members without it", p.old.Name)
	case p.result.By == "":
		p.result.Unchanged = true
		p.result.Message = fmt.Sprintf("control plane %s was already removed; all %d control planes vote in etcd", p.old.Name, len(p.controlPlanes().Members()))
	case p.result.Unchanged:
		p.result.Message = fmt.Sprintf("control plane %s had already replaced %s; nothing was changed", p.result.By, p.old.Name)
	}
	p.result.Message += p.othersText()
	return nil
}

// othersText names the control planes that are still down, each with its command. It follows a sentence.
func (p *replacement) othersText() (text string) {
	for _, name := range p.othersDown() {
		m, _ := p.FindMember(name)
		replace := remedy.Replace(p.in.Cluster, p.record.UniqueName(m.Group, runbook.AddressOf(m)))
		switch {
		case !slices.Contains(p.down, name):
		case slices.Contains(p.voters, name):
			text += fmt.Sprintf("; %s is down, too; if it does not come back, run: %s", name, replace)
		default:
			text += fmt.Sprintf("; %s is down, too, and no member of etcd any more; run: %s", name, replace)
		}
	}
	return text
}

// othersDown names the other control planes that have failed, or whose nodes have been ready and are not.
func (p *replacement) othersDown() (names []string) {
	for _, m := range p.controlPlanes().Members() {
		if m.ID != p.old.MachineID && (m.Degraded() || m.Phase == api.MemberFailed) {
			names = append(names, m.Name)
		}
	}
	return names
}

// findNode finds the node by its name or machine id. A deleted node is known by the form of its
// name, or by the record. While that lists a control plane, its name means that one, also if its replacement has got the same.
// Afterwards such a name is refused: the request may be a repetition.
func (p *replacement) findNode(ctx workflow.Context) error {
	if ref := p.record.Ref; p.in.UID != "" && p.in.UID != ref.UID { // its record does not know the names of an earlier cluster's nodes
		return runbook.Fail(fault.Conflict, "the request is for a different cluster named %q than the one with uid %s; nothing was changed", ref.Name, ref.UID)
	}
	if err := p.AskGroups(ctx, p.record.GroupWorkflows); err != nil {
		return err
	}
	p.old, p.group = cluster.NodeAddress{Name: p.in.Node, MachineID: p.record.MachineIDIn(p.in.Node)}, p.groupOfName(p.in.Node)
	node := cmp.Or(p.old.MachineID, p.in.Node)
	if i := slices.IndexFunc(p.record.ControlPlanes, func(n cluster.NodeAddress) bool { return n.Name == node || n.MachineID == node }); i >= 0 {
		p.old, p.group, p.inRecord = p.record.ControlPlanes[i], cluster.ControlPlaneGroup, true
	}
	if m, ok := p.FindMember(cmp.Or(p.old.MachineID, p.in.Node)); ok {
		switch {
		case m.IsInsteadOf(p.in.Node):
			return neverRan(p.in.Node, m)
		case m.Surge:
			return runbook.Fail(fault.Conflict, "%s is itself the replacement of another machine", m.Name)
		case p.record.Nodes[p.in.Node].Reused && !m.Leaving():
			return runbook.Fail(fault.Conflict, "an earlier node was named %s, too, and is gone; nothing was changed. To replace the present one, run: %s",
				m.Name, remedy.Replace(p.in.Cluster, p.record.UniqueName(m.Group, runbook.AddressOf(m))))
		case m.Role == cluster.RoleControlPlane && p.old.Address == "":
			p.old = runbook.AddressOf(m)
		}
		p.group, p.old.MachineID, p.old.Name = m.Group, m.ID, m.Name
		p.isMember = !m.Leaving()
	}
	if p.group == "" {
		return runbook.Fail(fault.NotFound, "cluster %q has no node %q, and no previous node of that name is known", p.in.Cluster, p.in.Node)
	}
	p.result.Cluster, p.result.Node = p.Ref(), p.old.Name
	if unique := p.record.UniqueName(p.group, p.old); unique != p.old.Name {
		p.result.UniqueName = unique
	}
	p.SetDetail(ctx, stepFindNode, "%s of group %s", p.old.Name, p.group)
	return nil
}

// findMachine asks a pool for the new machine. A control plane leaves before that one comes, so it stays if there is none. Of fewer than three,
// etcd can spare none.
func (p *replacement) findMachine(ctx workflow.Context) (err error) {
	plane := p.group == cluster.ControlPlaneGroup
	if !p.isMember || !p.record.Spec.Cloud.HasPool() || plane && len(p.controlPlanes().Members()) < 3 {
		return nil
	}
	p.source, err = runbook.PrepareReplacement(ctx, &p.Caller, p.Ref(), p.group, p.old)
	if err == nil && plane && p.source.Lacks != "" {
		return runbook.NoReplacement(p.group, p.old.Name, p.source.Lacks)
	}
	return err
}

func (p *replacement) requestReplacement(ctx workflow.Context, out, lost bool) error {
	res, err := runbook.CallDisruptive(ctx, p.Disruption(plan.ForCommand), p.Short("replace "+p.old.Name),
		runbook.A.Groups.ReplaceMember, temporalact.ReplaceInput{
			Ref: p.Ref(), Group: p.group, Machine: cmp.Or(p.old.MachineID, p.old.Name), OutOfEtcd: out, Lost: lost, InPlace: p.source.InPlace,
			Replaced: p.surplus, Lose: p.in.Lose, RequestID: workflow.GetInfo(ctx).WorkflowExecution.RunID,
		})
	p.result.By, p.source.InPlace = res.By, res.InPlace
	return err
}

// replaceWorker lets the group create a new machine before it drains the old one, or reinstall the node in place.
func (p *replacement) replaceWorker(ctx workflow.Context) error {
	if err := p.Step(ctx, "request a new machine", func(ctx workflow.Context) error { return p.requestReplacement(ctx, false, false) }); err != nil {
		return err
	}
	limit := p.Timing().Joined + p.Timing().Drain
	if p.source.InPlace {
		limit += p.Timing().Delete
	}
	err := p.Step(ctx, "wait until the old machine is replaced", func(ctx workflow.Context) error {
		return p.RetryWhenResumed(ctx, "replacement of "+p.old.Name, func(ctx workflow.Context) error {
			return runbook.Do(ctx, &p.Caller, p.Waiting("replacement of "+p.old.Name, limit), runbook.A.Groups.WaitReplaced,
				temporalact.ReplaceInput{Ref: p.Ref(), Group: p.group, Machine: p.old.MachineID, By: p.result.By})
		})
	})
	if p.source.Lacks != "" && runbook.KindOf(err) == fault.Capacity { // the group has tried, since one of its machines may have been about to be free
		return runbook.NoReplacement(p.group, p.old.Name, p.source.Lacks)
	}
	p.result.By = runbook.CurrentName(p.Runbook, p.result.By)
	p.result.Message = fmt.Sprintf("worker %s replaces %s", p.result.By, p.old.Name)
	if p.source.InPlace {
		p.result.Message = "worker " + p.old.Name + " was reinstalled in place"
	}
	if p.result.By == "" {
		p.result.Unchanged = true
		p.result.Message = "worker " + p.old.Name + " was already removed; nothing was changed"
	}
	return err
}

// removeEtcdMember drains the node and removes it from etcd, unless an earlier run has: then the group knows its
// replacement, or that it was removed.
func (p *replacement) removeEtcdMember(ctx workflow.Context) error {
	if !p.isMember {
		err := p.requestReplacement(ctx, false, false)
		if err == nil || runbook.KindOf(err) != fault.NotFound || !p.inRecord {
			p.result.Unchanged = err == nil && !p.inRecord
			p.SetDetail(ctx, stepEtcd, "done by an earlier run")
			return err
		}
	}
	nodes := p.controlPlanes().Targets()
	if !slices.ContainsFunc(nodes, func(t wire.UpgradeTarget) bool { return t.Node.Name == p.old.Name }) {
		nodes = append(nodes, wire.UpgradeTarget{Node: p.old, Group: p.group, Role: cluster.RoleControlPlane})
	}
	in := etcdact.RemoveEtcdMemberInput{Ref: p.Ref(), Nodes: nodes, Name: p.old.Name, Down: p.down}
	return p.RetryWhenResumed(ctx, "etcd", func(ctx workflow.Context) error {
		x := p.Disruption(plan.ForCommand)
		postponed, err := p.drainIfWritable(ctx, x, in)
		if err != nil {
			return err
		}
		if err = p.leaveEtcd(ctx, x, in); err == nil && postponed {
			_, err = p.drainIfWritable(ctx, x, in)
		}
		return err
	})
}

// leaveEtcd is not cancelled between the endpoint and etcd.
func (p *replacement) leaveEtcd(ctx workflow.Context, x *runbook.Disruption, in etcdact.RemoveEtcdMemberInput) error {
	if ctx.Err() == nil {
		ctx, _ = workflow.NewDisconnectedContext(ctx)
	}
	err := p.controlPlanes().RemoveFromEtcd(ctx, x, "remove "+p.old.Name+" from etcd", p.old.MachineID, in)
	p.outOfEtcd = p.outOfEtcd || err == nil
	return err
}

// waitMachine waits until the new machine runs and has an address.
func (p *replacement) waitMachine(ctx workflow.Context) error {
	if p.isMember || p.result.By == "" && p.inRecord {
		if err := p.requestReplacement(ctx, true, p.inRecord); err != nil {
			return err
		}
	}
	if p.result.By == "" { // it needs none, or an earlier run has replaced it
		p.replaced = append(p.replaced, p.old.MachineID) // the group may not have reported that yet
		return nil
	}
	by := runbook.CurrentName(p.Runbook, p.result.By)
	p.down = slices.DeleteFunc(p.down, func(name string) bool { return name == by }) // it has failed in an earlier run
	m, err := p.awaitMember(ctx, p.result.By, runbook.Runs)
	p.SetDetail(ctx, stepNew, "%s at %s", m.Name, m.Address)
	return err
}

func (p *replacement) waitNewMachineAPI(ctx workflow.Context) error {
	m, ok := p.FindMember(p.result.By)
	if !ok {
		return nil
	}
	m, err := p.awaitBoot(ctx, m, true, p.publishControlPlanes)
	p.result.By = m.Name
	return err
}

func (p *replacement) waitVoters(ctx workflow.Context) error { return p.allVote(ctx, stepVoter) }

func (p *replacement) nodeReady(ctx workflow.Context) error {
	if p.result.By == "" {
		return nil
	}
	m, err := p.awaitMember(ctx, p.result.By, runbook.Ready)
	if err != nil {
		return err
	}
	return p.controlPlanes().WaitWorking(ctx, m)
}

// waitDeleted waits until the group has proof that the old machine is deleted, and deletes its Node
// object.
func (p *replacement) waitDeleted(ctx workflow.Context) error {
	if err := p.controlPlanes().AwaitLeft(ctx, p.old); err != nil {
		return err
	}
	if err := p.controlPlanes().AwaitDeleted(ctx, p.Timing().Delete, p.old); err != nil {
		return err
	}
	return p.controlPlanes().DeleteNodeObject(ctx, p.old)
}

// awaitMember waits until ok is true for a control plane, or until it has failed.
func (r *repair) awaitMember(ctx workflow.Context, name string, ok func(api.MemberStatus) bool) (api.MemberStatus, error) {
	m, err := r.controlPlanes().Await(ctx, name, ok)
	if err != nil && m.Phase == api.MemberFailed {
		err = runbook.Fail(runbook.KindOf(err), "%s; run the same command again to retry", runbook.Cause(err))
	}
	return m, err
}

// publishControlPlanes updates the endpoint and the record to the current control planes.
func (r *repair) publishControlPlanes(ctx workflow.Context) error {
	if err := r.syncEndpoint(ctx); err != nil {
		return err
	}
	return r.recordControlPlanes(ctx)
}

func (r *repair) syncEndpoint(ctx workflow.Context) error { return r.controlPlanes().SyncEndpoint(ctx) }

func (r *repair) recordControlPlanes(ctx workflow.Context) error {
	rec, err := r.controlPlanes().Record(ctx)
	if err == nil {
		r.record = rec
	}
	return err
}

// allVote waits until every control plane is a healthy voter and etcd has no other member.
func (r *repair) allVote(ctx workflow.Context, step string) error {
	return r.RetryWhenResumed(ctx, "etcd", func(ctx workflow.Context) error {
		out, err := r.controlPlanes().WaitVoters(ctx, upgrade.DefaultStable)
		if err == nil {
			r.voters = out.Voters
			r.SetDetail(ctx, step, "%d voters, led by %s", len(out.Voters), out.Leader)
		}
		return err
	})
}
