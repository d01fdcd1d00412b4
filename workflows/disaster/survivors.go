package disaster

import (
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const (
	// readsOfSurvivor is how often a worker node must give no answer, with survivorPause between, before it counts as lost.
	readsOfSurvivor = 3
	survivorPause   = time.Minute
)

// Survivors are the worker nodes whose machines exist when etcd is restored from a backup, by a restore or a recovery.
type Survivors struct {
	Book *runbook.Runbook
	// Configure gives them their config, for a Kubernetes API that may have moved.
	Configure bool
	Nodes     []wire.UpgradeTarget
	// Lost are those that do not answer.
	Lost []cluster.NodeAddress
}

// Find takes the worker nodes among the machines of the cluster.
func (s *Survivors) Find(machines []cloud.Machine) {
	for _, m := range machines {
		if m.Role == cluster.RoleWorker && m.State != cloud.MachineDeleting {
			s.Nodes = append(s.Nodes, wire.UpgradeTarget{
				Group: m.Ref.Owner.Group, Role: m.Role,
				Node: cluster.NodeAddress{MachineID: m.Ref.ID, Name: m.Name, Address: m.Address(), Private: m.Private},
			})
		}
	}
}

// ForRecord returns what the record must have before etcd is restored, so that nothing deletes them for lack of volumes.
func (s *Survivors) ForRecord(ctx workflow.Context) cluster.Survivors {
	out := cluster.Survivors{Since: workflow.Now(ctx).UTC()}
	for _, t := range s.Nodes {
		out.Nodes = append(out.Nodes, t.Node.Name)
	}
	slices.Sort(out.Nodes)
	return out
}

// Accepts reports whether a node need not be waited for.
func (s *Survivors) Accepts(m api.MemberStatus) bool {
	return runbook.Ready(m) || slices.ContainsFunc(s.Lost, func(n cluster.NodeAddress) bool { return n.MachineID == m.ID })
}

// Text names the lost nodes and those that the record protects, with the commands to type. It follows a sentence.
func (s *Survivors) Text(rec cluster.Record) string {
	out := ""
	for _, n := range s.Lost {
		out += fmt.Sprintf(". The worker node %s does not answer, and its machine stays; to give it up with its disk, run: %s",
			n.Name, remedy.Replace(rec.Ref.Name, n.Name))
	}
	var protected []string
	for _, t := range s.Nodes {
		if rec.ProtectsSurvivor(t.Group, t.Node.Name) {
			protected = append(protected, t.Node.Name)
		}
	}
	if slices.Sort(protected); len(protected) > 0 {
		out += ". " + repairplan.SurvivorsAdvice(rec.Ref.Name, protected)
	}
	return out
}

// Rejoin reboots those that joined after the backup, and returns those that do not answer.
func (s *Survivors) Rejoin(ctx workflow.Context) ([]wire.UpgradeTarget, error) {
	r, silent, unseen := s.Book, s.Nodes, 0
	for read := 1; len(silent) > 0; read++ {
		seen, err := r.ObserveNodes(ctx, r.Short("read the worker nodes that are left"), talosact.ObserveNodesInput{Ref: r.Ref(), Nodes: silent})
		if err != nil {
			return nil, err
		}
		if seen.Unseen != "" {
			if unseen++; unseen == readsOfSurvivor {
				return nil, runbook.Fail(fault.Unavailable, "the Node objects cannot be read: %s", seen.Unseen)
			}
			read = 0 // it says nothing about the nodes, which are asked as often as others before they count as lost
		} else if silent, err = s.rejoin(ctx, silent, seen); err != nil {
			return nil, err
		}
		if len(silent) == 0 || read == readsOfSurvivor {
			break
		}
		if err := runbook.Sleep(ctx, survivorPause, "retry unreachable worker nodes"); err != nil {
			return nil, err
		}
	}
	return silent, nil
}

// LeaveToRepair makes the groups count nodes as not ready any more, instead of waiting for them to join. Their disks may have the only
// data that is not in the backup, and a worker node that has rebooted does not answer until it has found a control plane.
func (s *Survivors) LeaveToRepair(ctx workflow.Context, nodes []wire.UpgradeTarget) error {
	r, down := s.Book, map[string][]string{}
	for _, t := range nodes {
		s.Lost, down[t.Group] = append(s.Lost, t.Node), append(down[t.Group], t.Node.MachineID)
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
func (s *Survivors) rejoin(ctx workflow.Context, nodes []wire.UpgradeTarget, seen talosact.ObserveNodesResult) ([]wire.UpgradeTarget, error) {
	r := s.Book
	var silent []wire.UpgradeTarget
	var reboots []talosact.RebootInput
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
		if s.Configure && n.ConfigSHA256 != n.WantSHA256 {
			staged, left, err := s.configure(ctx, work)
			if err != nil {
				return nil, err
			}
			needs = !left && (needs || staged)
		}
		if needs {
			reboots = append(reboots, talosact.RebootInput{NodeWorkInput: work, BootID: n.BootID})
		}
	}
	return silent, rebootToJoin(ctx, r, reboots)
}

// configure gives a node its config. One that leaves the cluster meanwhile is no survivor any more.
func (s *Survivors) configure(ctx workflow.Context, work activities.NodeWorkInput) (staged, left bool, err error) {
	r, node := s.Book, work.Target.Node
	d := runbook.Departure{Caller: &r.Caller, Ref: r.Ref(), Nodes: []wire.UpgradeTarget{work.Target}, Patience: survivorPause}
	d.OnlyGone = func() bool { return true } // a removal is taken back when it finds that the node is protected
	left, err = d.Watch(ctx, func(ctx workflow.Context) error {
		out, err := runbook.CallDisruptive(ctx, r.Disruption(plan.ForRestore), r.Waiting("configure "+node.Name, r.Timing().Running),
			runbook.A.Talos.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: work, KeepVersions: true})
		staged = out.Staged
		return err
	})
	if left {
		s.Nodes = slices.DeleteFunc(slices.Clone(s.Nodes), func(t wire.UpgradeTarget) bool { return t.Node.MachineID == node.MachineID })
	}
	return staged, left, err
}

// maxRebooting limits the nodes that are told to reboot at the same time.
const maxRebooting = 10

// rebootToJoin reboots worker nodes that a restored cluster does not know, because they joined after the backup: a kubelet registers
// only when it starts, and Kubernetes does not know their pods either. One that may not have got the command is noted.
func rebootToJoin(ctx workflow.Context, l *runbook.Runbook, nodes []talosact.RebootInput) error {
	return runbook.ForEach(ctx, "reboot", maxRebooting, nodes, func(ctx workflow.Context, in talosact.RebootInput) error {
		err := runbook.DoDisruptive(ctx, l.Disruption(plan.ForRestore), l.Waiting("reboot "+in.Target.Node.Name, runbook.RebootTimeout),
			runbook.A.Talos.RebootNode, in)
		if err != nil && ctx.Err() == nil {
			l.Note(ctx, "cannot determine whether %s is rebooting, which it must do to join: %s", in.Target.Node.Name, runbook.MessageOf(err))
			return nil
		}
		return err
	})
}
