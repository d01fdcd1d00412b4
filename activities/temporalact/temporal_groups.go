// Package temporalact has the activities that ask and steer other workflows: node groups, and those that hold a lock.
package temporalact

import (
	"context"
	"fmt"
	"slices"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Groups calls the workflows of node groups.
type Groups struct {
	Leases activities.GroupLeases
	// Replacements may be nil where no member is replaced.
	Replacements GroupReplacements
	States       activities.GroupStates
	// Resets is needed for pools only.
	Resets *activities.Resets
	// Kube finds local volumes. It may be nil where no member is replaced.
	Kube *activities.KubeClients
	// Paused is that of Locks, and may be nil, too.
	Paused func(ctx context.Context, workflowID string) (bool, error)
	Timing wire.Timing
}

// ReplaceInput names a member to replace by a new machine.
type ReplaceInput struct {
	Ref   cluster.Ref `json:"ref"`
	Group string      `json:"group"`
	// Machine is the machine id of the member; for a control plane its name is accepted, too.
	Machine string `json:"machine"`
	// Pausable says that a pause of the cluster's change holds up the deletion. WaitReplaced then ends with the reason fault.Paused.
	Pausable bool `json:"pausable,omitempty"`
	// OutOfEtcd means that a control plane has been removed from etcd, so that its machine can be deleted
	// at once.
	OutOfEtcd bool `json:"out,omitempty"`
	// Lost means that the record has the machine and the group may not, since its workflow was
	// started again without it. A new machine is added in any case.
	Lost bool `json:"lost,omitempty"`
	// Keep means that the machine of a control plane that is OutOfEtcd is kept until a request without
	// Keep. It does not count for the group's size.
	Keep bool `json:"keep,omitempty"`
	// Replaced means that a control plane has its replacement, which a group that has restarted does not know. None is added.
	Replaced bool `json:"replaced,omitempty"`
	// Drain says how a worker node is drained, instead of the group's settings in the recorded spec.
	Drain *cluster.DrainSettings `json:"drain,omitempty"`
	// ResetsDrain means that a nil Drain, too, replaces the settings of an earlier request for the member.
	ResetsDrain bool `json:"resetsDrain,omitempty"`
	// Reason decides which limits bind the removal of the old machine.
	Reason plan.DisruptionReason `json:"reason,omitempty"`
	// Named means that a person has named the node.
	Named bool `json:"named,omitempty"`
	// Lose names the local volumes that may be lost.
	Lose live.LossConsent `json:"lose,omitempty"`
	// InPlace means that a worker node is drained and gives its machine back first, and that its replacement takes that one.
	InPlace bool `json:"inPlace,omitempty"`
	// By is the name of the new machine, for a wait that must fail if the group loses that one, too.
	By string `json:"by,omitempty"`
	// RequestID identifies the request; a repeated one counts once.
	RequestID string `json:"requestID"`
	// SharesNoEtcd says that the replacement of a control plane shares no etcd with another, so that it is replaced in turn if its machine is gone.
	SharesNoEtcd bool `json:"alone,omitempty"`
}

// ReplaceResult names the new machine.
type ReplaceResult struct {
	// By is the name of the new machine; empty when the member is gone already.
	By      string `json:"by,omitempty"`
	Message string `json:"message,omitempty"`
	// InPlace says that the new member takes the machine of the old one.
	InPlace bool `json:"inPlace,omitempty"`
}

// ReplaceProgress is the state of a replacement.
type ReplaceProgress struct {
	// Done means that the member is gone.
	Done bool `json:"done,omitempty"`
	// By is then the name that the machine By of the input has now.
	By string `json:"by,omitempty"`
	// Unreplaced means that the machine By is gone as well, or is being deleted.
	Unreplaced bool `json:"unreplaced,omitempty"`
	// Failed is the reason why the new machine failed; the member is kept then.
	Failed string `json:"failed,omitempty"`
	// KeptForVolumes means that the member is kept for its local volumes, which Failed names.
	KeptForVolumes bool `json:"spared,omitempty"`
	// Draining means that the member is being drained or deleted.
	Draining bool `json:"draining,omitempty"`
	// Note describes what the replacement waits for.
	Note string `json:"note,omitempty"`
}

// JoinInput asks for one more control plane.
type JoinInput struct {
	Ref cluster.Ref `json:"ref"`
	// Key identifies the new machine: a repeated request adds none. The id of a control plane names that one.
	// If it has failed, it is tried again.
	Key string `json:"key"`
	// Zone is one of those of the group, if it matters in which one the machine is.
	Zone string `json:"zone,omitempty"`
}

// LeaveInput names a control plane to delete.
type LeaveInput struct {
	Ref     cluster.Ref `json:"ref"`
	Machine string      `json:"machine"` // machine id
	// OutOfEtcd means that etcd has no such member.
	OutOfEtcd bool `json:"out"`
}

// GroupReplacements asks node groups for other members.
type GroupReplacements interface {
	// Replace requests a replacement by an update of the group's workflow. Safe to repeat. Errors as of
	// GroupLeases.Lease.
	Replace(ctx context.Context, in ReplaceInput) (ReplaceResult, error)
	// Progress reads the state of a replacement. Errors: NotFound when the group's workflow does
	// not run.
	Progress(ctx context.Context, in ReplaceInput) (ReplaceProgress, error)
	// Join and Leave add a control plane and delete one, by updates of their group's workflow. Safe to
	// repeat. Errors as of GroupLeases.Lease.
	Join(ctx context.Context, in JoinInput) (ReplaceResult, error)
	Leave(ctx context.Context, in LeaveInput) (ReplaceResult, error)
}

// ReplaceMember requests a new machine that replaces a member of a group. Safe to repeat. Errors:
// NotFound; Conflict when the group is paused or being deleted; Invalid for a member without a machine
// when the group has reached its max; Unsafe for a control plane that is still a member of etcd, for a machine that must not be reset,
// and for a worker node with local volumes.
func (g *Groups) ReplaceMember(ctx context.Context, in ReplaceInput) (ReplaceResult, error) {
	defer attempt.Heartbeat(ctx, "asking for a replacement of "+in.Machine)()
	if !in.OutOfEtcd { // a control plane was checked before it left etcd
		if err := g.Resets.Refuse(ctx, in.Ref, in.Machine); err != nil {
			return ReplaceResult{}, err
		}
		if err := g.refuseLoss(ctx, in); fault.ReasonOf(err) == fault.LocalVolumes {
			return ReplaceResult{}, err
		}
	}
	return g.Replacements.Replace(ctx, in)
}

// refuseLoss checks a worker node before a machine is created in vain. Its group checks it again, and waits for a Kubernetes API that does not answer.
func (g *Groups) refuseLoss(ctx context.Context, in ReplaceInput) error {
	if g.Kube == nil || in.Group == cluster.ControlPlaneGroup {
		return nil
	}
	state, err := g.States.GroupState(ctx, in.Ref, in.Group)
	i := slices.IndexFunc(state.Members, func(m activities.GroupMember) bool { return m.ID == in.Machine && m.IsReady() })
	if i < 0 {
		return err
	}
	m := state.Members[i]
	return g.Kube.Data().RefuseLoss(ctx, wire.KubeTarget{Ref: in.Ref}, m.Name, &activities.VolumeCheck{
		Group: in.Group, Drain: in.Drain, Lose: in.Lose, Command: in.Command(m.Name), Address: m.Address, Joined: true, Named: in.Named,
	})
}

// Command returns the one that makes the request for the node with a name. A name of a machine's own may be that of a later node by then.
func (in ReplaceInput) Command(node string) remedy.Remedy {
	if in.Reason == plan.ForChange {
		return remedy.ApplyEdited(remedy.File)
	}
	if !cluster.GeneratedFor(node, in.Ref.Name, in.Machine) {
		node = in.Machine
	}
	return remedy.Replace(in.Ref.Name, node)
}

// WaitReplaced returns when the member is gone and, if it is replaced, the new machine has joined. It reads only.
// Errors: Capacity when the new machine failed; NotFound when the machine By is deleted, too; NotYet,
// with what it waits for, when the time is over; Unsafe, with the reason LocalVolumes, when the group keeps the member.
func (g *Groups) WaitReplaced(ctx context.Context, in ReplaceInput) error {
	const op = "wait for the replacement"
	again := &fault.Error{Kind: fault.Unsafe, Reason: fault.Paused, Message: "the change was paused, so the wait begins again"}
	paused, checks := false, 0
	err := attempt.Poll(ctx, op, g.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		p, err := g.Replacements.Progress(ctx, in)
		if checks++; in.Pausable && g.Paused != nil && checks%checksPerPause == 1 {
			now, unknown := g.Paused(ctx, cluster.LifecycleID(in.Ref.Name))
			if paused && !now && unknown == nil { // at once, since the attempt of another worker would not know of the pause
				return false, "", again
			}
			paused = paused || now
		}
		if err == nil && p.KeptForVolumes {
			err = &fault.Error{Kind: fault.Unsafe, Reason: fault.LocalVolumes, Message: p.Failed}
		}
		if err == nil && p.Failed != "" {
			err = fault.New(fault.Capacity, op, "the new machine failed: %s", p.Failed)
		}
		if err == nil && p.Unreplaced {
			err = fault.New(fault.NotFound, op, "the old machine is deleted, and so is its replacement %s: the autoscaler, another request or the group's "+
				"replacement of a lost machine interfered; check the group's size with: %s", in.By, remedy.Group(in.Ref.Name, in.Group))
		}
		return err == nil && p.Done, p.Note, err
	})
	if paused && fault.Is(err, fault.NotYet, fault.Unavailable) {
		return again
	}
	return err
}

// checksPerPause is how many checks of a replacement share one question for a pause.
const checksPerPause = 10

// JoinControlPlane adds a machine to the control planes, or tries one again, and returns its name. Safe to
// repeat. Errors: NotFound; Conflict when the group is paused or being deleted.
func (g *Groups) JoinControlPlane(ctx context.Context, in JoinInput) (ReplaceResult, error) {
	defer attempt.Heartbeat(ctx, "asking for a control plane")()
	return g.Replacements.Join(ctx, in)
}

// LeaveControlPlane has the machine of a control plane deleted. Safe to repeat. Errors: NotFound; Conflict when
// the group is paused or being deleted; Unsafe for the only one, and for one that may be a member of etcd.
func (g *Groups) LeaveControlPlane(ctx context.Context, in LeaveInput) (ReplaceResult, error) {
	defer attempt.Heartbeat(ctx, "asking to delete "+in.Machine)()
	return g.Replacements.Leave(ctx, in)
}

// LeaseMember takes or returns the lease of a group's member. Each attempt has an id of its own,
// since Temporal answers a repeated id with the first answer, even if that was a refusal. Returning
// the lease of a member that is gone is success. Errors: Conflict when another holder has the lease
// or the member is being deleted; NotFound when there is no such member.
func (g *Groups) LeaseMember(ctx context.Context, in activities.LeaseInput) (activities.LeaseResult, error) {
	defer attempt.Heartbeat(ctx, "asking group "+in.Group)()
	info := activity.GetInfo(ctx)
	in.RequestID = fmt.Sprintf("%s-%s-%d", in.RequestID, info.ActivityID, info.Attempt)
	out, err := g.Leases.Lease(ctx, in)
	if in.Release && fault.Is(err, fault.NotFound) {
		return activities.LeaseResult{Message: "the group or its member is gone"}, nil
	}
	return out, err
}

// ReadGroupInput names a node group.
type ReadGroupInput struct {
	Ref   cluster.Ref `json:"ref"`
	Group string      `json:"group"`
	// Until are the phases that members may have when the activity returns; empty means any.
	Until []string `json:"until,omitempty"`
	// AtLeast is how many members must have one of these phases; 0 means all. With it, a group that cannot work ends the wait, too.
	AtLeast int `json:"atLeast,omitempty"`
}

// ReadGroup returns the state of a node group as soon as the group knows its machines, and these are in the
// wanted phases. It only reads, and the group does not notice it. Errors: NotFound when the group's workflow
// does not run; NotYet when the time is over.
func (g *Groups) ReadGroup(ctx context.Context, in ReadGroupInput) (activities.GroupState, error) {
	var out activities.GroupState
	err := attempt.Poll(ctx, "read group "+in.Group, g.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		var err error
		if out, err = g.States.GroupState(ctx, in.Ref, in.Group); err != nil || len(in.Until) == 0 {
			return err == nil, "", err
		}
		if in.AtLeast > 0 {
			n := len(slices.DeleteFunc(slices.Clone(out.Members), func(m activities.GroupMember) bool {
				return m.Surge || m.Kept || !slices.Contains(in.Until, m.Phase)
			}))
			return n >= in.AtLeast || out.Failure+out.Blocked+out.Paused != "", fmt.Sprintf("%d of %d machines", n, in.AtLeast), nil
		}
		for _, m := range out.Members {
			if !slices.Contains(in.Until, m.Phase) {
				return false, fmt.Sprintf("%s is %s", m.Name, m.Phase), nil
			}
		}
		return true, "", nil
	})
	return out, err
}
