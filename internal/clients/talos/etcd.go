package talos

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// etcd makes the calls that concern etcd, which control planes run.
type etcd struct{ *system }

// BootstrapOutcome tells whether Bootstrap did it.
type BootstrapOutcome string

// Outcomes of Bootstrap.
const (
	BootstrapDone    BootstrapOutcome = "done"
	BootstrapAlready BootstrapOutcome = "already" // etcd's data directory was not empty
)

// Bootstrap starts a new etcd cluster on this node. The node judges by its own
// data directory only: calling it for two nodes makes two clusters, so the
// caller must have written down which node it is before the first call. For the
// same node a repetition makes no second cluster, therefore a lost answer is
// Unavailable; but it restarts an etcd that has no data yet, so it should wait.
// Errors: NotYet until the node's time is in sync and its config applied,
// Invalid when it is not a control plane.
func (n *etcd) Bootstrap(ctx context.Context) (BootstrapOutcome, error) {
	_, err := call(ctx, n.system, "bootstrap etcd", repeatable, writeTimeout, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, n.api.Bootstrap(ctx, &machine.BootstrapRequest{})
	})
	switch {
	case err == nil:
		return BootstrapDone, nil
	case fault.Is(err, fault.Conflict):
		return BootstrapAlready, nil
	default:
		return "", err
	}
}

// EtcdMembers lists the members as the cluster knows them, sorted by host name.
// It needs quorum.
func (n *etcd) EtcdMembers(ctx context.Context) ([]live.EtcdMember, error) {
	return n.etcdMembers(ctx, false)
}

// etcdMembers asks the node's own member when local, and any member that the node
// reaches otherwise.
func (n *etcd) etcdMembers(ctx context.Context, local bool) ([]live.EtcdMember, error) {
	resp, err := call(ctx, n.system, "list etcd members", repeatable, readTimeout, func(ctx context.Context) (*machine.EtcdMemberListResponse, error) {
		return n.api.EtcdMemberList(ctx, &machine.EtcdMemberListRequest{QueryLocal: local})
	})
	if err != nil {
		return nil, err
	}
	var out []live.EtcdMember
	for _, m := range resp.GetMessages() {
		for _, e := range m.GetMembers() {
			out = append(out, live.EtcdMember{ID: e.GetId(), Name: e.GetHostname(), Address: peerAddress(e), Learner: e.GetIsLearner()})
		}
	}
	slices.SortFunc(out, func(a, b live.EtcdMember) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// peerAddress returns the host in the first peer URL of a member, if it has one.
func peerAddress(m *machine.EtcdMember) string {
	for _, peer := range m.GetPeerUrls() {
		if u, err := url.Parse(peer); err == nil {
			return u.Hostname()
		}
	}
	return ""
}

// readEtcdStatus reads the state of this node's own member.
func (n *etcd) readEtcdStatus(ctx context.Context, h *live.EtcdHealth) error {
	const op = "read etcd status"
	resp, err := call(ctx, n.system, op, repeatable, readTimeout, func(ctx context.Context) (*machine.EtcdStatusResponse, error) {
		return n.api.EtcdStatus(ctx)
	})
	if err != nil {
		return err
	}
	if len(resp.GetMessages()) == 0 || resp.GetMessages()[0].GetMemberStatus() == nil {
		return fault.New(fault.Internal, op, "%s returned an empty response", n.address)
	}
	s := resp.GetMessages()[0].GetMemberStatus()
	if s.GetMemberId() == 0 { // etcd has an id also without a leader
		return fault.New(fault.Invalid, op, "the etcd member on %s has no id, so its image runs a server other than etcd, such as kine; "+
			"remove cluster.etcd.image from the patches; %s", n.address, machineconfig.SeeDatastore)
	}
	h.MemberID, h.Leader, h.Learner, h.Storage = s.GetMemberId(), s.GetLeader(), s.GetIsLearner(), s.GetStorageVersion()
	h.Errors = slices.DeleteFunc(s.GetErrors(), isAlarm)
	if h.Leader == 0 {
		h.Applied = s.GetRaftAppliedIndex()
	}
	return nil
}

// isAlarm reports whether an error in the status of a member is an alarm, which may be that of any member.
//
// Vendor text: Status in etcd's v3rpc/maintenance.go prints each as a protocol buffer, for example "memberID:31 alarm:NOSPACE".
func isAlarm(text string) bool { return strings.Contains(text, "alarm:") }

// EtcdAlarms lists the raised alarms of all members. It needs quorum, and a learner refuses it.
func (n *etcd) EtcdAlarms(ctx context.Context) ([]live.EtcdAlarm, error) {
	resp, err := call(ctx, n.system, "list etcd alarms", repeatable, readTimeout, func(ctx context.Context) (*machine.EtcdAlarmListResponse, error) {
		return n.api.EtcdAlarmList(ctx)
	})
	if err != nil {
		return nil, err
	}
	var out []live.EtcdAlarm
	for _, m := range resp.GetMessages() {
		for _, a := range m.GetMemberAlarms() {
			if a.GetAlarm() != machine.EtcdMemberAlarm_NONE {
				out = append(out, live.EtcdAlarm{Type: a.GetAlarm().String(), Member: a.GetMemberId()})
			}
		}
	}
	return out, nil
}

// EtcdDisarm clears all alarms; Talos cannot clear a single one. Safe to repeat. Errors: Unavailable without quorum, NotYet on a learner.
func (n *etcd) EtcdDisarm(ctx context.Context) error {
	_, err := call(ctx, n.system, "disarm etcd alarms", repeatable, writeTimeout, func(ctx context.Context) (*machine.EtcdAlarmDisarmResponse, error) {
		return n.api.EtcdAlarmDisarm(ctx)
	})
	return etcdError(err)
}
