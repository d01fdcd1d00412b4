package etcdact

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// RemoveEtcdMemberInput names the member of etcd to remove.
type RemoveEtcdMemberInput struct {
	Ref cluster.Ref `json:"ref"`
	// Nodes are all control planes, including the one to remove.
	Nodes []wire.UpgradeTarget `json:"nodes"`
	Name  string               `json:"name"`
	// Alive means that it leaves even if it works. If it does, it takes part in the decision, and one of two may leave.
	Alive bool `json:"alive,omitempty"`
	// New means that it may never have joined, and that etcd may still be starting. The others need no quorum to spare unless it has.
	New bool `json:"new,omitempty"`
	// Down are the names of others whose nodes are not ready. A learner among them that does not answer is removed, too: etcd admits no second one.
	Down []string `json:"down,omitempty"`
	// Volumes is the check that its node has to pass first; nil for none.
	Volumes *activities.VolumeCheck `json:"volumes,omitempty"`
}

// EtcdRemoval is the state of an etcd that can spare a member.
type EtcdRemoval struct {
	// ReadOnly says that an alarm makes etcd reject writes, so that no node can be drained.
	ReadOnly bool `json:"readOnly,omitempty"`
	// Surplus says that the member does not vote, and that the others are as many as the cluster needs. etcd may admit no other in its place.
	Surplus bool `json:"surplus,omitempty"`
}

// PrepareEtcdRemoval returns when RemoveEtcdMember would remove the member. It only disarms the alarms of members that have been removed.
// Errors: those of RemoveEtcdMember; Unsafe for a machine of a pool that must not be reset.
func (e *Etcd) PrepareEtcdRemoval(ctx context.Context, in RemoveEtcdMemberInput) (out EtcdRemoval, err error) {
	rec, _, err := activities.ReadRecord(ctx, e.Store, in.Ref)
	if err != nil {
		return out, err
	}
	err = e.whileSpared(ctx, in, func(_ context.Context, _ secrets.Value, v EtcdState) (bool, string, error) {
		out.ReadOnly = len(v.Alarms) > 0
		out.Surplus = !slices.Contains(v.Voters, in.Name) && len(v.Voters) >= max(rec.Spec.ControlPlane.Replicas, 3) && len(v.Voters)%2 == 1
		return true, "etcd can spare " + in.Name, nil
	})
	if err != nil || e.Kube == nil {
		return out, err
	}
	defer attempt.Heartbeat(ctx, "reading "+in.Name)()
	for _, t := range in.Nodes { // by its machine id, since its name may be that of its successor by now
		if t.Node.Name == in.Name {
			err = e.Kube.Resets.Refuse(ctx, in.Ref, t.Node.MachineID)
		}
	}
	if err != nil {
		return out, err
	}
	return out, e.Kube.Data().RefuseLoss(ctx, wire.KubeTarget{Ref: in.Ref}, in.Name, in.Volumes)
}

// RemoveEtcdMember removes the member of a control plane from etcd, and disarms its alarm. A voter that still answers
// is asked to leave, another one is removed by its id through a healthy control plane. An
// absent member is success. Errors: Unsafe when the others have had no quorum or no correct data for a while; then
// etcd has to be restored from a snapshot. Unsafe, at once, for a working voter during an alarm, unless it is the corrupt one. Those of RefuseLoss.
func (e *Etcd) RemoveEtcdMember(ctx context.Context, in RemoveEtcdMemberInput) error {
	defer attempt.Heartbeat(ctx, "removing "+in.Name+" from etcd")()
	if err := e.Kube.Data().RefuseLoss(ctx, wire.KubeTarget{Ref: in.Ref}, in.Name, in.Volumes); err != nil {
		return err
	}
	return e.whileSpared(ctx, in, func(ctx context.Context, bundle secrets.Value, v EtcdState) (bool, string, error) {
		if i := slices.IndexFunc(v.Learners, func(name string) bool { return v.isDead(name, in.Down) }); i >= 0 {
			peer, id, _ := v.peer(v.Learners[i])
			return e.removeByID(ctx, bundle, in, peer, id)
		}
		peer, id, found := v.peer(in.Name)
		switch {
		case !found && v.isCorrupt(v.Leader):
			return false, "the corrupt leader " + v.Leader + " was asked to hand over, since a new member would copy its data",
				e.Machines.Forfeit(ctx, bundle, address(in.Nodes, v.Leader))
		case !found:
			return true, in.Name + " is not a member", nil
		case v.Leader == in.Name && len(v.Voters) == 2:
			// A leader may stop before the other one learns that its removal is committed. That one then waits for its vote for ever.
			return false, in.Name + " was asked to hand over before it leaves", e.Machines.Forfeit(ctx, bundle, address(in.Nodes, in.Name))
		case v.votes(in.Name): // Talos does not learn the id of a learner, which it needs to leave
			err := e.leave(ctx, bundle, cluster.NodeAddress{Name: in.Name, Address: address(in.Nodes, in.Name)})
			if err == nil || fault.Is(err, fault.Unsafe) {
				return false, in.Name + " was asked to leave", err
			}
		}
		return e.removeByID(ctx, bundle, in, peer, id)
	})
}

// removeByID is the step that asks a peer to remove a member.
func (e *Etcd) removeByID(ctx context.Context, bundle secrets.Value, in RemoveEtcdMemberInput, peer string, id uint64) (bool, string, error) {
	err := e.Machines.RemoveMember(ctx, bundle, address(in.Nodes, peer), id)
	switch {
	case fault.Is(err, fault.Ambiguous):
		err = nil // the next check shows whether it was removed
	case fault.Is(err, fault.Unsafe):
		// The others have quorum, so this passes: etcd also refuses for five seconds after a member has connected, which one
		// that crashes does again and again (mayRemoveMember and HealthInterval in its server/etcdserver).
		return false, "etcd refuses its removal: " + fault.MessageOf(err), nil
	}
	return false, "its removal was requested through " + peer, err
}

// whileSpared repeats a step until it is done, but only while the others agree on the members and can do without the one to remove.
func (e *Etcd) whileSpared(ctx context.Context, in RemoveEtcdMemberInput, step func(context.Context, secrets.Value, EtcdState) (bool, string, error)) error {
	const op = "remove a member of etcd"
	rec, bundle, err := activities.OpenCluster(ctx, e.Store, in.Ref)
	if err != nil {
		return err
	}
	var since time.Time // when the others lost quorum
	return attempt.Poll(ctx, op, e.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		v, err := e.readDisarming(ctx, bundle, in.Nodes)
		if err != nil {
			return false, "", err
		}
		if len(v.Alarms) > 0 && v.votes(in.Name) && !v.isBlamed(in.Name) {
			return false, "", fault.New(fault.Unsafe, op, "%s stays, since %s", in.Name, v.AlarmText(in.Ref.Name, in.Nodes))
		}
		peer, _, found := v.peer(in.Name)
		if ok, why := v.spares(in); !ok && (found || !in.New) {
			if since.IsZero() {
				since = time.Now()
			}
			if time.Since(since) < e.Timing.Settle() {
				return false, why, nil
			}
			if learners := v.otherLearners(in); len(learners) > 0 && v.healthy(in.Name) >= plan.Quorum(len(v.Voters)) {
				return false, "", fault.New(fault.Unsafe, op, "%s; if %s does not vote within ten minutes, run: %s", why, learners[0],
					remedy.ReplaceMember(in.Ref.Name, learners[0]))
			}
			others := slices.DeleteFunc(slices.Clone(in.Nodes), func(t wire.UpgradeTarget) bool { return t.Node.Name == in.Name })
			if len(others) == 0 {
				others = in.Nodes // it is the only control plane, so its own state decides
			}
			planes, err := e.etcdPlanes(ctx, rec, bundle, others, true)
			if err != nil {
				return false, why, err
			}
			return false, "", refused(op, fault.Prove(op, planes.removalProof(in, why)))
		}
		since = time.Time{}
		switch {
		case v.Split != "":
			return false, v.Split, nil
		case peer == "":
			return false, "no other control plane is an etcd leader or follower", nil
		}
		return step(ctx, bundle, v)
	})
}

// MemberHealth asks one control plane for the health of etcd.
func MemberHealth(ctx context.Context, m activities.Machines, bundle secrets.Value, t wire.UpgradeTarget) (live.EtcdHealth, error) {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	return m.EtcdHealth(ctx, bundle, t.Node.Address)
}

// votes reports whether a node answers, and its member is a voter with a leader.
func (v EtcdState) votes(name string) bool { return v.Seen[name].Leader != 0 && !v.Seen[name].Learner }

// leave identifies the node first, since the call wipes its data.
func (e *Etcd) leave(ctx context.Context, bundle secrets.Value, node cluster.NodeAddress) error {
	if err := activities.Identify(ctx, e.Machines, bundle, node); err != nil {
		return err
	}
	return e.Machines.Leave(ctx, bundle, node.Address)
}

// spares reports whether the others have quorum without the member to remove, and why not. Without a leader
// the members are not known, and every control plane counts as one. A corrupt member votes like any other, but one of the others must have correct data.
func (v EtcdState) spares(in RemoveEtcdMemberInput) (bool, string) {
	learners, voters, healthy := len(v.otherLearners(in)), len(v.Voters), v.healthy(in.Name)
	if voters == 0 {
		voters = len(in.Nodes)
	}
	isSound := func(name string) bool { return name != in.Name && v.votes(name) && !v.isCorrupt(name) }
	if slices.ContainsFunc(v.Voters, v.isCorrupt) && !slices.ContainsFunc(v.Voters, isSound) {
		return false, "no other member of etcd is known to have correct data"
	}
	if with := v.healthy(""); (in.Alive || v.isBlamed(in.Name)) && with > healthy {
		return plan.QuorumAllowsLeaving(voters, with, learners)
	}
	return plan.QuorumAllowsRemoval(voters, healthy, learners)
}

// otherLearners are those that stay when a member is removed.
func (v EtcdState) otherLearners(in RemoveEtcdMemberInput) []string {
	return slices.DeleteFunc(slices.Clone(v.Learners), func(name string) bool { return name == in.Name || v.isDead(name, in.Down) })
}

// isDead reports whether a control plane is one of some whose nodes are not ready, and its machine API does not answer either.
func (v EtcdState) isDead(name string, unready []string) bool {
	return slices.Contains(unready, name) && v.Silent[name] != "" && !v.IsDown(name)
}

// removalProof returns why a member cannot be removed: some of the others do not answer though
// their machines run, or they have lost etcd. Only the second is a reason to restore.
func (p etcdPlanes) removalProof(in RemoveEtcdMemberInput, why string) fault.Proof {
	proof := fault.Proof{Statement: "the other control planes have quorum without " + in.Name, Source: "etcd", Answer: fault.No}
	switch {
	case len(in.Nodes) == 1 && p.list[0].lost == fault.No:
		proof.Detail = "It is the only control plane, so all etcd data would be lost"
	case len(p.silent()) > 0:
		proof.Answer, proof.Source, proof.Detail = fault.NoAnswer, machineAPI(p.silent()), p.hint
	case slices.ContainsFunc(p.list, func(t etcdPlane) bool { return t.lost == fault.No }):
		proof.Detail = fmt.Sprintf("%s: %s. Start the machines that are stopped, or wait for them, and try again", why, p)
	default:
		return proof.Advising("%s: %s. Start the machines that are stopped; when there is nothing to start, run: %s", why, p, remedy.Restore(in.Ref.Name))
	}
	return proof
}

// peer returns a healthy control plane other than the given one, preferably the leader, and the
// given one's member id as that peer reports it.
func (v EtcdState) peer(name string) (peer string, id uint64, found bool) {
	for _, other := range plan.SortedKeys(v.Seen) {
		h := v.Seen[other]
		if other == name || !v.votes(other) || peer != "" && other != v.Leader {
			continue
		}
		peer, id, found = other, 0, false
		for _, m := range h.Members {
			if m.Name == name {
				id, found = m.ID, true
			}
		}
	}
	return peer, id, found
}

// Compare returns members that are none of the given machines, and machines that are no member.
func (v EtcdState) Compare(machines []string) (unknown, absent []string) {
	members := slices.Concat(v.Voters, v.Learners)
	for _, m := range members {
		if !slices.Contains(machines, m) {
			unknown = append(unknown, m)
		}
	}
	for _, m := range machines {
		if !slices.Contains(members, m) {
			absent = append(absent, m)
		}
	}
	return unknown, absent
}

// NameMembers gives members that have never started the name of the one node with their address. Talos adds
// a member before it starts etcd, and one that is left keeps all other nodes from joining.
func NameMembers(members []live.EtcdMember, nodes []wire.UpgradeTarget) {
	for i, m := range members {
		if m.Name != "" || m.Address == "" {
			continue
		}
		owners := slices.DeleteFunc(slices.Clone(nodes), func(t wire.UpgradeTarget) bool { return t.Node.Private != m.Address && t.Node.Address != m.Address })
		if len(owners) == 1 {
			members[i].Name = owners[0].Node.Name
		}
	}
}

// ForfeitLeadership moves the leadership of etcd away from the leaving node, and returns when
// another one leads. It does nothing on a node that does not lead, and on the only member. It
// waits while another member is unhealthy or a learner, since Talos might choose that one.
func (e *Etcd) ForfeitLeadership(ctx context.Context, in EtcdGateInput) error {
	_, bundle, err := activities.OpenCluster(ctx, e.Store, in.Ref)
	if err != nil {
		return err
	}
	return attempt.Poll(ctx, "hand over the leadership of "+in.Leaving, e.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		v, err := ReadEtcd(ctx, e.Machines, bundle, in.Nodes)
		if err != nil {
			return false, "", err
		}
		own, runs := v.Seen[in.Leaving]
		switch {
		case !runs && !slices.Contains(v.down, in.Leaving):
			return false, in.Leaving + ": " + v.Silent[in.Leaving], nil
		case !runs || own.Leader != 0 && own.Leader != own.MemberID:
			return true, "another member is the leader", nil
		case own.Leader == 0 && in.Broken:
			return true, "it is not the leader", nil
		case own.Leader == 0:
			return false, "there is no leader now", nil
		case len(own.Members) == 1:
			return true, "it is the only member", nil
		}
		if missing, err := v.gate(in); err != nil || missing != "" {
			return false, missing, err
		}
		err = e.Machines.Forfeit(ctx, bundle, address(in.Nodes, in.Leaving))
		return false, "leadership transfer requested", err
	})
}

func address(nodes []wire.UpgradeTarget, name string) string {
	for _, t := range nodes {
		if t.Node.Name == name {
			return t.Node.Address
		}
	}
	return ""
}
