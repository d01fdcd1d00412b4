package talos

import (
	"context"
	"slices"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	netres "github.com/siderolabs/talos/pkg/machinery/resources/network"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// leaveTimeout bounds leaving: the node itself tries for five minutes while etcd
// calls its cluster unhealthy, and stops the service then.
const leaveTimeout = 6 * time.Minute

// EtcdHealth reports this node's member and all members as it knows them.
func (n *etcd) EtcdHealth(ctx context.Context) (live.EtcdHealth, error) {
	var out live.EtcdHealth
	services, err := n.Services(ctx)
	if err != nil {
		return out, err
	}
	i := slices.IndexFunc(services, func(s live.TalosService) bool { return s.ID == "etcd" })
	if i < 0 {
		return out, nil
	}
	if out.Service = services[i].State; out.Service != "Running" {
		return out, nil
	}
	out.Running = true
	if err = n.readEtcdStatus(ctx, &out); err != nil {
		return out, etcdError(err)
	}
	if out.Leader == 0 || out.Learner { // a learner answers no other call (isRPCSupportedForLearner in etcd's server)
		return out, nil
	}
	// In this order, so that a member with an alarm is listed unless it has been removed.
	if out.Alarms, err = n.EtcdAlarms(ctx); err == nil {
		out.Members, err = n.etcdMembers(ctx, true)
	}
	return out, etcdError(err)
}

// EtcdForfeit makes this node's member give up the leadership of etcd, which chooses another leader. It does
// nothing on a member that does not lead, so it is safe to repeat. Errors: Unsafe when no other member can lead,
// NotYet while the other member is not in sync, Unavailable without quorum.
func (n *etcd) EtcdForfeit(ctx context.Context) error {
	const op = "hand over leadership of etcd"
	_, err := call(ctx, n.system, op, repeatable, writeTimeout, func(ctx context.Context) (*machine.EtcdForfeitLeadershipResponse, error) {
		return n.api.EtcdForfeitLeadership(ctx, &machine.EtcdForfeitLeadershipRequest{})
	})
	return etcdError(err)
}

// EtcdLeave makes this node leave the etcd cluster and empties its data directory.
// A node that is no member any more is not called, so it is safe to repeat; it keeps
// its data if the first call was broken off after the removal.
// Quorum is the caller's to check. Errors: Unsafe when etcd refuses because the
// rest would be no healthy cluster, Invalid on a worker, Unavailable when etcd
// does not answer, Ambiguous when the outcome is unknown; then ask a peer for the
// members before anything else.
func (n *etcd) EtcdLeave(ctx context.Context) error {
	const op = "leave etcd"
	name, err := n.hostname(ctx)
	if err != nil {
		return err
	}
	member := func() (bool, error) {
		members, err := n.EtcdMembers(ctx)
		return slices.ContainsFunc(members, func(m live.EtcdMember) bool { return m.Name == name }), etcdError(err)
	}
	if is, err := member(); err != nil || !is {
		return err
	}
	_, err = call(ctx, n.system, op, once, leaveTimeout, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, n.api.EtcdLeaveCluster(ctx, &machine.EtcdLeaveClusterRequest{})
	})
	if err == nil {
		return nil
	}
	if is, readErr := member(); readErr == nil && !is {
		return nil
	}
	return etcdError(err)
}

// hostname returns the name under which the node is a member of etcd.
func (n *etcd) hostname(ctx context.Context) (string, error) {
	const op = "read host name"
	res, err := call(ctx, n.system, op, repeatable, readTimeout, func(ctx context.Context) (*netres.HostnameStatus, error) {
		return getResource[*netres.HostnameStatus](ctx, n.system, netres.HostnameID)
	})
	if err != nil {
		return "", err
	}
	if res == nil || res.TypedSpec().Hostname == "" {
		return "", fault.New(fault.NotYet, op, "%s has no host name yet", n.address)
	}
	return res.TypedSpec().Hostname, nil
}

// EtcdRemove removes another, dead member by its id, through this healthy one. It
// is safe to repeat: ids are never used again. Errors: NotFound when it is gone
// already, Unsafe when etcd refuses because the rest would be no healthy cluster,
// Unavailable without quorum or when the answer was lost.
func (n *etcd) EtcdRemove(ctx context.Context, memberID uint64) error {
	_, err := call(ctx, n.system, "remove etcd member", repeatable, writeTimeout, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, n.api.EtcdRemoveMemberByID(ctx, &machine.EtcdRemoveMemberByIDRequest{MemberId: memberID})
	})
	return etcdError(err)
}

// etcdError recognises etcd's own errors.
//
// Vendor text: Talos passes them on in words. Source: api/v3rpc/rpctypes of etcd 3.6, the etcd client of Talos 1.14.
func etcdError(err error) error {
	return fault.Refine(err, func(f *fault.Error) {
		if !fault.Is(f, fault.Internal, fault.Ambiguous) || f.Code != "" {
			return // its code tells
		}
		switch text := f.Message; {
		case containsAny(text, "not enough started members", "unhealthy cluster", "only one member"):
			f.Kind = fault.Unsafe
		case containsAny(text, "member not found"):
			f.Kind = fault.NotFound
		case containsAny(text, "in sync with leader", "bad leader transferee", "leader transferee failed", "is a learner", "not supported for learner"):
			f.Kind = fault.NotYet
		case containsAny(text, "failed to create etcd client", "no leader"):
			f.Kind = fault.Unavailable
		case f.Kind == fault.Internal && containsAny(text, "request timed out", "leader changed", "server stopped", "connection refused", "deadline exceeded"):
			f.Kind = fault.Unavailable
		}
	})
}
