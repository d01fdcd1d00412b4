package lifecycle

import (
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const (
	stepLeft = "worker nodes that are left"
	// readsOfLeft is how often a worker node must give no answer, with leftPause between, before it counts as lost.
	readsOfLeft = 3
	leftPause   = time.Minute
)

// leftWorkers are the worker nodes whose machines exist when a recovery begins.
type leftWorkers struct {
	nodes []wire.UpgradeTarget
	// lost are those that do not answer.
	lost []cluster.NodeAddress
}

func (l *leftWorkers) find(machines []cloud.Machine) {
	for _, m := range machines {
		if m.Role == cluster.RoleWorker && m.State != cloud.MachineDeleting {
			l.nodes = append(l.nodes, wire.UpgradeTarget{
				Group: m.Ref.Owner.Group, Role: m.Role,
				Node: cluster.NodeAddress{MachineID: m.Ref.ID, Name: m.Name, Address: m.Address(), Private: m.Private},
			})
		}
	}
}

// accepts reports whether a recovery need not wait for a node.
func (l *leftWorkers) accepts(m api.MemberStatus) bool {
	return runbook.Ready(m) || slices.ContainsFunc(l.lost, func(n cluster.NodeAddress) bool { return n.MachineID == m.ID })
}

// text names the lost nodes, each with the command to type.
func (l *leftWorkers) text(name string) string {
	out := ""
	for _, n := range l.lost {
		out += fmt.Sprintf(". The worker node %[1]s does not answer, and its machine stays; to give it up with its disk, run: ichor replace %[2]s %[1]s",
			n.Name, name)
	}
	return out
}

// rejoinLeft brings the worker nodes back that have survived the loss. They get their config, since the Kubernetes API may have
// moved. Those that joined after the backup are rebooted, and those that do not answer are left to RepairNodes.
func (r *recovery) rejoinLeft(ctx workflow.Context) error {
	if len(r.left.nodes) == 0 || workflow.GetVersion(ctx, changeLeft, workflow.DefaultVersion, 1) < 1 {
		return nil
	}
	silent, unseen := r.left.nodes, 0
	for read := 1; len(silent) > 0; read++ {
		seen, err := runbook.Call(ctx, &r.Caller, r.Short("read the worker nodes that are left"), runbook.ATalos.ObserveNodes,
			activities.ObserveNodesInput{Ref: r.Ref(), Nodes: silent})
		if err != nil {
			return err
		}
		if seen.Unseen != "" {
			if unseen++; unseen == readsOfLeft {
				return runbook.Fail(fault.Unavailable, "the Node objects cannot be read: %s", seen.Unseen)
			}
			read = 0 // it says nothing about the nodes, which are asked as often as others before they count as lost
		} else if silent, err = r.rejoin(ctx, silent, seen); err != nil {
			return err
		}
		switch {
		case len(silent) == 0:
			return nil
		case read < readsOfLeft:
			if err := runbook.Sleep(ctx, leftPause, "retry unreachable worker nodes"); err != nil {
				return err
			}
			continue
		}
		break
	}
	if workflow.GetVersion(ctx, changeKeepsSilent, workflow.DefaultVersion, 1) < 1 {
		return r.replaceLost(ctx, silent)
	}
	return r.leaveToRepair(ctx, silent)
}

// leaveToRepair makes the groups count nodes as not ready any more, instead of waiting for them to join. Their disks may have the only
// data that is not in the backup, and a worker node that has rebooted does not answer until it has found a control plane.
func (r *recovery) leaveToRepair(ctx workflow.Context, nodes []wire.UpgradeTarget) error {
	down := map[string][]string{}
	for _, t := range nodes {
		r.left.lost, down[t.Group] = append(r.left.lost, t.Node), append(down[t.Group], t.Node.MachineID)
	}
	for _, group := range workflow.DeterministicKeys(down) {
		if !runbook.HasGroup(r.Spec, group) {
			continue // sweeps report its machines
		}
		if err := r.AskGroups(ctx, []string{cluster.GroupID(r.Ref().Name, group)}); err != nil { // it answers when it knows its machines
			return err
		}
		err := workflow.SignalExternalWorkflow(ctx, cluster.GroupID(r.Ref().Name, group), "", api.SignalAttach,
			api.GroupMessage{Cluster: r.Ref(), Down: down[group]}).Get(ctx, nil)
		if err != nil {
			return err
		}
	}
	return nil
}

// rejoin gives nodes their config and reboots those that need it. It returns those that do not answer.
func (r *recovery) rejoin(ctx workflow.Context, nodes []wire.UpgradeTarget, seen activities.ObserveNodesResult) ([]wire.UpgradeTarget, error) {
	var silent []wire.UpgradeTarget
	var reboots []activities.RebootInput
	for i, n := range seen.Nodes {
		if n.Silent {
			silent = append(silent, nodes[i])
			continue
		}
		if n.Problem != "" {
			continue // such as that it waits for a config, which its group gives it
		}
		work := activities.NodeWorkInput{Ref: r.Ref(), Target: nodes[i], Holder: workflow.GetInfo(ctx).WorkflowExecution.ID}
		needs := slices.Contains(seen.Missing, n.Name)
		if n.ConfigSHA256 != n.WantSHA256 {
			out, err := runbook.Call(ctx, &r.Caller, r.Waiting("configure "+n.Name, r.Timing().Running), runbook.ATalos.ApplyMachineConfig,
				activities.ApplyConfigInput{NodeWorkInput: work, KeepVersions: true})
			if err != nil {
				return nil, err
			}
			needs = needs || out.Staged
		}
		if needs {
			reboots = append(reboots, activities.RebootInput{NodeWorkInput: work, BootID: n.BootID})
		}
	}
	return silent, r.RebootToJoin(ctx, reboots)
}

// replaceLost is for runs from before changeKeepsSilent, which have the groups replace nodes that do not answer.
func (r *recovery) replaceLost(ctx workflow.Context, nodes []wire.UpgradeTarget) error {
	for _, t := range nodes {
		if _, repairs := cluster.RepairAfter(r.backup.Record.RepairOf(t.Group)); !repairs {
			r.left.lost = append(r.left.lost, t.Node)
			continue
		}
		listed := func() bool { _, ok := r.FindMember(t.Node.MachineID); return ok }
		if _, err := runbook.Await(ctx, runbook.ReportTimeout, "wait until its group knows "+t.Node.Name, listed); err != nil {
			return err
		}
		_, err := runbook.Call(ctx, &r.Caller, r.Short("replace "+t.Node.Name), runbook.AGroups.ReplaceMember, activities.ReplaceInput{
			Ref: r.Ref(), Group: t.Group, Machine: t.Node.MachineID, RequestID: workflow.GetInfo(ctx).WorkflowExecution.RunID,
		})
		if err != nil && runbook.KindOf(err) != fault.NotFound { // it was deleted meanwhile
			return err
		}
		r.Note(ctx, "the worker node %s does not answer, and is replaced", t.Node.Name)
	}
	return nil
}
