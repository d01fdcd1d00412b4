package rotate

import (
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const (
	// stableTime is how long a control plane must be healthy before the next one is changed: long enough to notice an API server that crashes
	// after its start.
	stableTime = 10 * time.Second
	// maxWorkers limits the workers that are changed at the same time: the kubelets of some secrets restart.
	maxWorkers = 10
)

// configure gives all nodes of a role the recorded config, and proves that they have it. Machines that were being created when the phase was
// recorded may have the config of the phase before, so it waits for them.
func (r *rotation) configure(ctx workflow.Context, s rotationplan.RotationStep) error {
	members, err := r.members(ctx)
	if err != nil {
		return err
	}
	if members, err = r.awaitBooting(ctx, s, members); err != nil {
		return err
	}
	var planes, nodes []wire.UpgradeTarget
	for _, m := range members {
		if !hasNode(m) {
			continue
		}
		t := wire.UpgradeTarget{
			Node: cluster.NodeAddress{MachineID: m.ID, Name: m.Name, Address: m.Address, Private: m.Private}, Group: m.Group, Role: m.Role,
		}
		if m.Role == cluster.RoleControlPlane {
			planes = append(planes, t)
		}
		if m.Role == s.Role {
			nodes = append(nodes, t)
		}
	}
	done := 0
	err = forNodes(ctx, s.Role, nodes, func(ctx workflow.Context, t wire.UpgradeTarget) error {
		if err := r.unlessLeft(ctx, t, func(ctx workflow.Context) error { return r.node(ctx, s, planes, t) }); err != nil {
			return runbook.Failed(t.Node.Name, err)
		}
		done++
		r.SetDetail(ctx, r.stepName(s), "%d of %d nodes", done, len(nodes))
		return nil
	})
	if steps := rotationplan.RotationSteps(r.record.Rotation.Secret); err == nil && s == steps[len(steps)-1] {
		r.result.Nodes = max(r.result.Nodes, affected(steps, members))
	}
	return err
}

// forNodes changes the nodes of a role. A fault shows on the first before another one has it, and most kubelets run at any time.
func forNodes(ctx workflow.Context, role cluster.Role, nodes []wire.UpgradeTarget, f func(workflow.Context, wire.UpgradeTarget) error) error {
	parallel := maxWorkers
	if role == cluster.RoleControlPlane {
		parallel = 1
	}
	if len(nodes) > 1 {
		if err := f(ctx, nodes[0]); err != nil {
			return err
		}
		nodes, parallel = nodes[1:], min(parallel, max(1, len(nodes)/4))
	}
	return runbook.ForEach(ctx, "node", parallel, nodes, f)
}

// affected counts the nodes whose configs have the secret that these steps replace.
func affected(steps []rotationplan.RotationStep, members []runbook.AnsweredMember) int {
	count := 0
	for _, m := range members {
		if hasNode(m) && slices.ContainsFunc(steps, func(s rotationplan.RotationStep) bool { return s.Role == m.Role }) {
			count++
		}
	}
	return count
}

// members reads the machines of all groups. A node that is left out would keep an old secret, so every group must answer.
func (r *rotation) members(ctx workflow.Context) ([]runbook.AnsweredMember, error) {
	var out []runbook.AnsweredMember
	err := r.RetryWhenResumed(ctx, "read the node groups", func(ctx workflow.Context) error {
		groups, err := runbook.ReadAllGroups(ctx, &r.Caller, r.record)
		switch {
		case err != nil:
			return err
		case len(groups.Lost) > 0:
			return runbook.Fail(fault.Unavailable, "node groups do not run: %s; start them with: %s", strings.Join(groups.Lost, ", "),
				remedy.StartGroups(remedy.File))
		case len(groups.Silent) > 0:
			return runbook.Fail(fault.Unavailable, "no answer from %s", strings.Join(groups.Silent, "; "))
		}
		out = slices.DeleteFunc(groups.Members, func(m runbook.AnsweredMember) bool { return m.Kept }) // turned off until a restored cluster is ready
		// A pause or a budget can hold a worker node in its drain, with its pods.
		out = append(out, slices.DeleteFunc(groups.Leaving, func(m runbook.AnsweredMember) bool { return m.Role != cluster.RoleWorker })...)
		return nil
	})
	return out, err
}

// hasNode reports whether the machine has joined the cluster. That of one that is drained works until its last pod has left.
func hasNode(m runbook.AnsweredMember) bool {
	return stays(m) || api.MemberPhase(m.Phase) == api.MemberDraining
}

// stays reports whether the machine has joined the cluster and is not being removed.
func stays(m runbook.AnsweredMember) bool {
	phase := api.MemberPhase(m.Phase)
	return phase == api.MemberReady || phase == api.MemberJoined
}

// boots reports whether the machine exists, or may, and has not joined.
func boots(m runbook.AnsweredMember) bool {
	phase := api.MemberPhase(m.Phase)
	return phase == api.MemberCreating || phase == api.MemberBooting
}

// awaitBooting waits until the machines that boot have joined or are given up, and returns the members as they are then. Later machines have the
// recorded config. When it takes too long, an operator has to look: the group may be paused, or the cloud may refuse to create a machine.
func (r *rotation) awaitBooting(ctx workflow.Context, s rotationplan.RotationStep, members []runbook.AnsweredMember) ([]runbook.AnsweredMember, error) {
	var waits []string
	for _, m := range members {
		if r.awaits(s, m) {
			waits = append(waits, m.Name)
		}
	}
	if len(waits) == 0 {
		return members, nil
	}
	err := r.RetryWhenResumed(ctx, "machines that boot", func(ctx workflow.Context) error {
		for end := workflow.Now(ctx).Add(r.Timing().Joined); len(waits) > 0; {
			if workflow.Now(ctx).After(end) {
				return r.withWayOut(s, runbook.Fail(fault.NotYet, "%s did not join; see %s", strings.Join(waits, ", "), remedy.Status(r.in.Cluster)))
			}
			r.SetDetail(ctx, r.stepName(s), "waits until %s has joined", strings.Join(waits, ", "))
			if err := runbook.Sleep(ctx, 10*r.Timing().Poll, "wait for machines that boot"); err != nil {
				return err
			}
			var err error
			if members, err = r.members(ctx); err != nil {
				return err
			}
			waits = slices.DeleteFunc(waits, func(name string) bool {
				return !slices.ContainsFunc(members, func(m runbook.AnsweredMember) bool { return m.Name == name && boots(m) })
			})
		}
		return nil
	})
	return members, err
}

// node gives one node the recorded config unless it has it, and proves that it took effect. When the node does not answer, an operator decides,
// unless its group removes the machine. So it is when the node is worse than before.
func (r *rotation) node(ctx workflow.Context, s rotationplan.RotationStep, planes []wire.UpgradeTarget, t wire.UpgradeTarget) error {
	turn, err := r.BeginTurn(ctx, r.Ref(), t, cluster.TurnOfRotation)
	if err != nil {
		return err
	}
	return r.RetryWhenResumed(ctx, t.Node.Name, func(ctx workflow.Context) error {
		x := r.pauses.disruption()
		err := x.Run(ctx, func() error { return r.change(ctx, x, s, planes, t) })
		if err == nil {
			err = turn.Await(ctx)
		}
		if err == nil || ctx.Err() != nil || t.Role == cluster.RoleControlPlane {
			return err
		}
		group, lost := runbook.Call(ctx, &r.Caller, r.Short("read group "+t.Group), runbook.A.Groups.ReadGroup,
			temporalact.ReadGroupInput{Ref: r.Ref(), Group: t.Group})
		remains := slices.ContainsFunc(group.Members, func(m activities.GroupMember) bool {
			return m.ID == t.Node.MachineID && stays(runbook.AnsweredMember{GroupMember: m})
		})
		if lost == nil && !remains {
			return nil
		}
		return r.withWayOut(s, err)
	})
}

func (r *rotation) change(ctx workflow.Context, x *runbook.Disruption, s rotationplan.RotationStep, planes []wire.UpgradeTarget, t wire.UpgradeTarget) error {
	stable := time.Duration(0)
	if t.Role == cluster.RoleControlPlane {
		stable = min(stableTime, 10*r.Timing().Poll)
		// Components restart, but not etcd; it must not have problems of its own meanwhile.
		if _, err := runbook.Call(ctx, &r.Caller, r.Waiting("etcd is healthy", r.Timing().Bootstrap), runbook.A.Etcd.WaitEtcdGate,
			etcdact.EtcdGateInput{Ref: r.Ref(), Nodes: planes}); err != nil {
			return err
		}
	}
	out, err := runbook.CallDisruptive(ctx, x, r.Waiting("apply the config of "+t.Node.Name, r.Timing().Bootstrap), runbook.A.Talos.ApplyMachineConfig,
		talosact.ApplyConfigInput{NodeWorkInput: activities.NodeWorkInput{Ref: r.Ref(), Target: t}, KeepVersions: true})
	if err != nil {
		return err
	}
	if out.Staged {
		return runbook.Fail(fault.NotYet, "it needs a reboot to apply the config; reboot the node")
	}
	return runbook.Do(ctx, &r.Caller, r.Waiting("verify that "+t.Node.Name+" has it", r.Timing().Joined), runbook.A.Rotations.ProveRotation,
		rotate.ProveRotationInput{RotationInput: r.id(), Target: t, Phase: s.Phase, Stable: stable})
}
