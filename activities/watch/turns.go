package watch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/secrets"
)

// The workflow that disturbs a node holds its baseline. The record gets that only while the node is not seen to be as good as before, so that
// the next operation knows of it, and the turn of a healthy node writes nothing.

const (
	// settlePolls is how many polls a running node gets to show whether something is a fault: more than the two minutes that a service has.
	settlePolls = 70
	// mostBaselines limits those of a record, which many histories hold. One is enough to block.
	mostBaselines = 100
)

// NoteNodeInput names a node whose turn begins.
type NoteNodeInput struct {
	Ref    cluster.Ref        `json:"ref"`
	Target wire.UpgradeTarget `json:"target"`
	Of     cluster.TurnKind   `json:"of,omitempty"`
}

// NoteNodeResult is how a node is before its turn.
type NoteNodeResult struct {
	Baseline cluster.NodeBaseline `json:"baseline"`
	// Silent says that it has not answered, so that the baseline has only what its group knows.
	Silent bool `json:"silent,omitempty"`
}

// NoteNode returns the baseline of a node: the recorded one if an earlier turn has left it worse. It only reads. Errors: those of the record.
func (w *Watch) NoteNode(ctx context.Context, in NoteNodeInput) (out NoteNodeResult, err error) {
	t, err := openTurns(ctx, w, in.Ref)
	if err != nil {
		return out, err
	}
	node := cluster.NodeBaseline{Node: in.Target.Node, Group: in.Target.Group}
	if at := indexOf(t.rec.NodeBaselines, node); at >= 0 && t.rec.NodeBaselines[at].Of == in.Of {
		out.Baseline = t.rec.NodeBaselines[at]
		out.Baseline.Node, out.Baseline.Replaced, out.Baseline.Successor = node.Node, time.Time{}, ""
		return out, nil
	}
	var l health.Look
	polls := 0
	err = attempt.Poll(ctx, "read the conditions of "+node.Node.Name, w.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		if l = t.look(ctx, []cluster.NodeBaseline{node})[0]; l.Unsettled() {
			state, _ := w.States.GroupState(ctx, in.Ref, node.Group) // without an answer nothing is known
			l.Recall(state.Observed)
		}
		polls++
		return !l.Unsettled() || l.Silent != "" || l.Stage != "running" || polls > settlePolls, "a service or a volume is not up", nil
	})
	out.Baseline, out.Silent = l.Baseline(), l.Silent != ""
	out.Baseline.Node, out.Baseline.Group, out.Baseline.Of = node.Node, node.Group, in.Of
	return out, err
}

// VerifyNodesInput has the baselines of nodes whose turn has ended.
type VerifyNodesInput struct {
	Ref       cluster.Ref            `json:"ref"`
	Baselines []cluster.NodeBaseline `json:"baselines,omitempty"`
	// Later says that they are only recorded, for a later call with Earlier.
	Later bool `json:"later,omitempty"`
	// Earlier says that their turns are past, and adds the baselines of the record. Nodes that have left are not judged then.
	Earlier bool `json:"earlier,omitempty"`
	// OnlyReverts narrows Earlier to the baselines that the record has from a revert.
	OnlyReverts bool `json:"onlyReverts,omitempty"`
	// Soak has the cluster compared, too, after a canary's soak. NotesFaults asks for the Faults of the result, before that canary's turn.
	Soak        *SoakCheck `json:"soak,omitempty"`
	NotesFaults bool       `json:"notesFaults,omitempty"`
	// WorseSince asks for the proof of a cure: a node that is down has not passed, and for one that has left, the machines requested since must.
	WorseSince time.Time `json:"worseSince,omitzero"`
	// Corrective says that the Kubernetes API may be down, since the change is to bring it back.
	Corrective bool `json:"corrective,omitempty"`
	// Spared are the machine ids of nodes whose recorded baselines do not count now. Those of Accepted are forgotten.
	Spared   []string `json:"spared,omitempty"`
	Accepted []string `json:"accepted,omitempty"`
}

// VerifyNodesResult has the baselines of the new machines that have passed in the place of old ones.
type VerifyNodesResult struct {
	Successors []cluster.NodeBaseline `json:"successors,omitempty"`
	// Faults are those for SoakCheck.Before.
	Faults []string `json:"faults,omitempty"`
}

// VerifyNodes returns when no node is worse than its baseline. Meanwhile the record has the baselines of those that are. Safe to repeat.
// Errors: NotYet, with the first condition and its remedy, when the time is over; those of the record.
func (w *Watch) VerifyNodes(ctx context.Context, in VerifyNodesInput) (out VerifyNodesResult, err error) {
	t, err := openTurns(ctx, w, in.Ref)
	if err != nil {
		return out, err
	}
	left := in.Baselines
	switch {
	case in.Later:
		defer attempt.Heartbeat(ctx, "recording baselines")()
		return out, t.record(ctx, left, nil)
	case in.OnlyReverts:
		left = slices.DeleteFunc(slices.Clone(t.rec.NodeBaselines), func(b cluster.NodeBaseline) bool { return b.Of != cluster.TurnOfRevert })
	case in.Earlier:
		left = slices.DeleteFunc(slices.Clone(left), func(b cluster.NodeBaseline) bool { return indexOf(t.rec.NodeBaselines, b) >= 0 })
		left = append(left, t.rec.NodeBaselines...)
	}
	err = attempt.Poll(ctx, "check conditions", 2*w.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		v, err := t.judge(ctx, in, left)
		if err == nil {
			err = t.record(ctx, slices.Concat(v.left, v.spared), v.settled)
		}
		if err != nil {
			return false, "", err
		}
		if left, out.Successors = v.left, append(out.Successors, v.successors...); len(v.worse) == 0 && in.Soak != nil {
			v.worse, err = t.worseInCluster(ctx, *in.Soak)
		}
		if len(v.worse) == 0 && in.NotesFaults {
			out.Faults = t.knownOfCluster(ctx).SoakFaults()
		}
		if len(v.worse) == 0 {
			return err == nil, "", err
		}
		saw := v.worse[0].Message
		if len(left) > 1 {
			saw += fmt.Sprintf(" (and %d more)", len(left)-1)
		}
		return false, saw, attempt.Advise(v.worse[0].Remedy)
	})
	return out, err
}

// turns reads the nodes of one cluster.
type turns struct {
	*Watch
	rec    cluster.Record
	bundle secrets.Value
}

func openTurns(ctx context.Context, w *Watch, ref cluster.Ref) (*turns, error) {
	rec, bundle, err := activities.OpenCluster(ctx, w.Kube.Store, ref)
	return &turns{w, rec, bundle}, err
}

func indexOf(all []cluster.NodeBaseline, b cluster.NodeBaseline) int {
	return slices.IndexFunc(all, func(o cluster.NodeBaseline) bool { return o.Node.MachineID == b.Node.MachineID })
}

// verdict is the result of one look at some nodes.
type verdict struct {
	worse health.Conditions
	// left are the baselines of the nodes that are worse, spared those of new machines that were not judged, and settled those that
	// the record needs no more.
	left, spared, settled, successors []cluster.NodeBaseline
}

func (t *turns) judge(ctx context.Context, in VerifyNodesInput, all []cluster.NodeBaseline) (v verdict, err error) {
	nodes, err := t.locate(ctx, in, all, &v)
	if err != nil || len(nodes) == 0 {
		return v, err
	}
	var objects map[string]live.KubeNode // nil after a turn in place, whose own checks have just seen the node Ready
	if in.Earlier || nodes[0].Predecessor != "" {
		var unseen string
		if objects, unseen = t.Kube.NodeObjects(ctx, in.Ref); unseen != "" && in.Corrective {
			return verdict{}, nil
		} else if unseen != "" {
			return v, fault.New(fault.Unavailable, "list the nodes", "%s", unseen)
		}
	}
	nodes = slices.DeleteFunc(nodes, func(b cluster.NodeBaseline) bool {
		counts, recorded := t.counts(in, b, objects[b.Node.Name].Ready)
		if !counts && recorded {
			v.spared = append(v.spared, b)
		}
		return !counts
	})
	looks := t.look(ctx, nodes)
	if ctx.Err() != nil {
		return v, fault.New(fault.Unavailable, "read the conditions of nodes", "the time is over")
	}
	for i, b := range nodes {
		if objects != nil {
			looks[i].See(objects[b.Node.Name], in.Ref.Name)
		}
		t.compare(looks[i], b, indexOf(in.Baselines, b) < 0, &v)
	}
	return v, nil
}

// counts reports whether a node is judged now, and whether its baseline is from the record. One that is down counts only if it has passed a turn
// of this operation, and has none ahead: other checks refuse a change beside it, or pass over it.
func (t *turns) counts(in VerifyNodesInput, b cluster.NodeBaseline, ready bool) (counts, recorded bool) {
	passed, spared := indexOf(in.Baselines, b) >= 0, slices.Contains(in.Spared, b.Node.MachineID)
	recorded = !passed || indexOf(t.rec.NodeBaselines, b) >= 0
	if ready {
		return !in.Earlier || !spared || !recorded, recorded
	}
	return !in.Earlier || !spared && (passed || !in.WorseSince.IsZero()), recorded
}

// compare adds a node to a verdict. isNew says that the workflow does not have its baseline.
func (t *turns) compare(l health.Look, b cluster.NodeBaseline, isNew bool, v *verdict) {
	if worse := l.Worse(b); len(worse) > 0 {
		v.worse, v.left = append(v.worse, worse...), append(v.left, b)
		return
	}
	if at := indexOf(t.rec.NodeBaselines, b); at >= 0 && len(l.Worse(t.rec.NodeBaselines[at])) == 0 {
		v.settled = append(v.settled, b)
	}
	if isNew && b.Predecessor != "" {
		v.successors = append(v.successors, b)
	}
}

// locate returns the baselines with the nodes that they are about by now, and settles those that are about none.
func (t *turns) locate(ctx context.Context, in VerifyNodesInput, all []cluster.NodeBaseline, v *verdict) (out []cluster.NodeBaseline, err error) {
	groups := map[string][]activities.GroupMember{}
	for _, b := range all {
		if !in.Earlier && b.Replaced.IsZero() {
			out = append(out, b)
			continue
		}
		members, asked := groups[b.Group]
		if !asked && slices.Contains(t.rec.GroupWorkflows, cluster.GroupID(in.Ref.Name, b.Group)) {
			state, err := t.States.GroupState(ctx, in.Ref, b.Group)
			if fault.Is(err, fault.NotFound) && in.Earlier && in.WorseSince.IsZero() { // its baselines stay until it runs again, or is removed
				continue
			} else if err != nil {
				return nil, err
			}
			members, groups[b.Group] = state.Members, state.Members
		}
		found, err := t.standIns(in, b, members, v)
		if err != nil {
			return nil, err
		}
		found = slices.DeleteFunc(found, func(o cluster.NodeBaseline) bool {
			return slices.Contains(in.Accepted, o.Node.MachineID) || slices.Contains(in.Accepted, o.Predecessor) || indexOf(out, o) >= 0
		})
		if out = append(out, found...); indexOf(out, b) < 0 {
			v.settled = append(v.settled, b)
		}
	}
	return out, nil
}

// standIns is membersFor, except that a recorded fault does not leave with its machine.
func (t *turns) standIns(in VerifyNodesInput, b cluster.NodeBaseline, members []activities.GroupMember, v *verdict) ([]cluster.NodeBaseline, error) {
	found, at := membersFor(in.Ref.Name, b, members), indexOf(t.rec.NodeBaselines, b)
	switch {
	case at < 0:
	case b.Of == cluster.TurnOfRevert && t.rec.NodeBaselines[at].Of != b.Of: // b has the fault, so the new machine inherits the older baseline
		older := t.rec.NodeBaselines[at]
		older.Replaced, older.Successor = b.Replaced, b.Successor
		v.spared = append(v.spared, membersFor(in.Ref.Name, older, members)...)
	case len(found) == 0 && !in.WorseSince.IsZero() && !slices.Contains(in.Spared, b.Node.MachineID):
		b.Replaced = in.WorseSince
		if found = membersFor(in.Ref.Name, b, members); len(found) == 0 {
			return nil, fault.New(fault.NotYet, "check conditions", "%s has left, and has no replacement", b.Node.Name)
		}
	}
	return found, nil
}

// membersFor returns a baseline for each member of its group that has to meet it. If the successor of a replaced node is not known, these are
// all that were requested since. Without any, it is the node itself.
func membersFor(clusterName string, b cluster.NodeBaseline, members []activities.GroupMember) []cluster.NodeBaseline {
	find := func(predecessor string, meant func(activities.GroupMember) bool) (out []cluster.NodeBaseline) {
		for _, m := range members {
			if meant(m) {
				node := cluster.NodeAddress{MachineID: m.ID, Name: m.Name, Address: m.Address}
				out = append(out, cluster.NodeBaseline{Node: node, Group: b.Group, Of: b.Of, Faults: b.Faults, Opened: b.Opened, Predecessor: predecessor})
			}
		}
		return out
	}
	old := b.Node.MachineID
	if !b.Replaced.IsZero() {
		found := find(old, func(m activities.GroupMember) bool {
			return m.ID != old && (m.Name == b.Successor || b.Successor == cluster.MachineName(clusterName, b.Group, m.ID))
		})
		if len(found) == 0 {
			found = find(old, func(m activities.GroupMember) bool { return m.ID != old && !m.Accepted.Before(b.Replaced) })
		}
		if len(found) > 0 {
			return found
		}
	}
	return find(b.Predecessor, func(m activities.GroupMember) bool { return m.ID == old })
}

// look reads nodes at the same time. Only a control plane with a virtual IP address has hardware on which an operation has an effect.
func (t *turns) look(ctx context.Context, nodes []cluster.NodeBaseline) []health.Look {
	out := make([]health.Look, len(nodes))
	_ = attempt.Each(nodes, func(i int, b cluster.NodeBaseline) (err error) {
		ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
		defer cancel()
		l, on := &out[i], t.rec.Spec.Cloud
		l.Talos = health.Talos{Node: b.Node.Name, MachineID: b.Node.MachineID, Address: b.Node.Address, Pool: on.HasPool()}
		if l.Address == "" {
			l.Silent = "it has no address"
		} else if l.NodeHealth, err = t.Kube.Machines.Health(ctx, t.bundle, l.Address); err != nil {
			l.Silent = wire.Clip(err.Error())
		} else if l.Pool && b.Group == cluster.ControlPlaneGroup && t.rec.Spec.Endpoint.VIP != "" {
			found, _ := cloudact.MachineFaults(ctx, t.Clouds, on, t.rec.Ref, []string{l.Node}) // an error is no answer
			faults, answered := found[l.Node]
			l.Hardware, l.HardwareUnread = faults, !answered
		}
		return nil // no answer is a result
	})
	return out
}

// record gives the record the baselines of nodes that it has none for, and takes others out.
func (t *turns) record(ctx context.Context, add, drop []cluster.NodeBaseline) error {
	change := func(rec *cluster.Record) (bool, error) {
		all := slices.DeleteFunc(slices.Clone(rec.NodeBaselines), func(b cluster.NodeBaseline) bool { return indexOf(drop, b) >= 0 })
		changed := len(all) < len(rec.NodeBaselines)
		for _, b := range add {
			switch at := indexOf(all, b); {
			case at < 0 && len(all) < mostBaselines:
				all, changed = append(all, b), true
			case at >= 0 && !b.Replaced.IsZero() && !b.Replaced.Equal(all[at].Replaced):
				all[at].Replaced, all[at].Successor, changed = b.Replaced, b.Successor, true
			}
		}
		rec.NodeBaselines = all
		return changed, nil
	}
	if known := t.rec; len(add) == 0 {
		if changed, _ := change(&known); !changed {
			return nil
		}
	}
	rec, err := activities.SwapRecord(ctx, t.Kube.Store, time.Now, t.rec.Ref, change)
	if err == nil {
		t.rec = rec
	}
	return err
}
