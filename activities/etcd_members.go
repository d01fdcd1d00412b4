package activities

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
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
}

// RemoveEtcdMember removes the member of a control plane from etcd. A member that still answers
// is asked to leave, another one is removed by its id through a healthy control plane. An
// absent member is success. Errors: Unsafe when the others have had no quorum for a while; then
// etcd has to be restored from a snapshot.
func (e *Etcd) RemoveEtcdMember(ctx context.Context, in RemoveEtcdMemberInput) error {
	const op = "remove a member of etcd"
	defer attempt.Heartbeat(ctx, "removing "+in.Name+" from etcd")()
	rec, bundle, err := OpenCluster(ctx, e.Store, in.Ref)
	if err != nil {
		return err
	}
	var since time.Time // when the others lost quorum
	return attempt.Poll(ctx, op, e.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		v, err := ReadEtcd(ctx, e.Machines, bundle, in.Nodes)
		if err != nil {
			return false, "", err
		}
		peer, id, found := v.peer(in.Name)
		if ok, why := v.spares(in); !ok && (found || !in.New) {
			if since.IsZero() {
				since = time.Now()
			}
			if time.Since(since) < e.Timing.Settle() {
				return false, why, nil
			}
			others := slices.DeleteFunc(slices.Clone(in.Nodes), func(t wire.UpgradeTarget) bool { return t.Node.Name == in.Name })
			if len(others) == 0 {
				others = in.Nodes // it is the only control plane, so its own state decides
			}
			planes, err := e.etcdPlanes(ctx, rec, bundle, others)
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
		case !found:
			return true, in.Name + " is not a member", nil
		}
		if own, alive := v.Seen[in.Name]; alive && own.Leader != 0 {
			err := e.leave(ctx, bundle, cluster.NodeAddress{Name: in.Name, Address: address(in.Nodes, in.Name)})
			if err == nil || fault.Is(err, fault.Unsafe) {
				return false, in.Name + " was asked to leave", err
			}
		}
		err = e.Machines.RemoveMember(ctx, bundle, address(in.Nodes, peer), id)
		switch {
		case fault.Is(err, fault.Ambiguous):
			err = nil // the next check shows whether it was removed
		case fault.Is(err, fault.Unsafe):
			// The others have quorum, so this passes: etcd also refuses for five seconds after a member has connected, which one
			// that crashes does again and again (mayRemoveMember and HealthInterval in its server/etcdserver).
			return false, "etcd refuses its removal: " + fault.MessageOf(err), nil
		}
		return false, "its removal was requested through " + peer, err
	})
}

// leave identifies the node first, since a learner lists no members by which ReadEtcd could.
func (e *Etcd) leave(ctx context.Context, bundle secrets.Value, node cluster.NodeAddress) error {
	if err := Identify(ctx, e.Machines, bundle, node); err != nil {
		return err
	}
	return e.Machines.Leave(ctx, bundle, node.Address)
}

// spares reports whether the others have quorum without the member to remove, and why not. Without a leader
// the members are not known, and every control plane counts as one.
func (v EtcdState) spares(in RemoveEtcdMemberInput) (bool, string) {
	learners, voters, healthy := len(v.Learners), len(v.Voters), v.healthy(in.Name)
	if slices.Contains(v.Learners, in.Name) {
		learners-- // the one to remove
	}
	if voters == 0 {
		voters = len(in.Nodes)
	}
	if with := v.healthy(""); in.Alive && with > healthy {
		return plan.QuorumAllowsLeaving(voters, with, learners)
	}
	return plan.QuorumAllowsRemoval(voters, healthy, learners)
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
		if other == name || h.Learner || h.Leader == 0 || peer != "" && other != v.Leader {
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

// nameMembers gives members that have never started the name of the one node with their address. Talos adds
// a member before it starts etcd, and one that is left keeps all other nodes from joining.
func nameMembers(members []cluster.EtcdMember, nodes []wire.UpgradeTarget) {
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

func address(nodes []wire.UpgradeTarget, name string) string {
	for _, t := range nodes {
		if t.Node.Name == name {
			return t.Node.Address
		}
	}
	return ""
}
