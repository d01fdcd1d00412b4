package talosnode

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/etcdsim"
)

// bootstrapTimeWait is how long Bootstrap waits for the clock (Bootstrap in Talos' v1alpha1_server.go).
const bootstrapTimeWait = 5 * time.Second

// Bootstrap implements the machine service. It checks only this node's data directory, so that
// a second node can start a second cluster.
func (a *machineAPI) Bootstrap(ctx context.Context, in *machine.BootstrapRequest) (*machine.BootstrapResponse, error) {
	s := a.s

	config := s.current()
	if config == nil {
		return nil, status.Error(codes.FailedPrecondition, "bootstrap is not available yet")
	}

	if !config.controlPlane {
		return nil, status.Error(codes.Unimplemented, "bootstrap can only be performed on a control plane node")
	}

	if config.etcdCA == nil {
		return nil, status.Error(codes.InvalidArgument, "etcd CA is not set in the machine configuration")
	}

	if !s.timeSynced() {
		if err := s.fleet.opts.Clock.Sleep(ctx, bootstrapTimeWait); err != nil || !s.timeSynced() {
			return nil, status.Error(codes.FailedPrecondition, "time is not in sync yet")
		}
	}

	s.etcd.dataLock.Lock()
	defer s.etcd.dataLock.Unlock()

	d := s.node.read()
	if !d.etcd.empty() {
		return nil, status.Error(codes.AlreadyExists, "etcd data directory is not empty")
	}

	var recovery *etcdsim.Recovery

	if in.GetRecoverEtcd() {
		if d.recovery == nil {
			return nil, status.Error(codes.FailedPrecondition, "etcd snapshot is not uploaded")
		}

		recovery = &etcdsim.Recovery{Snapshot: d.recovery, SkipHashCheck: in.GetRecoverSkipHashCheck(), Restore: s.fleet.opts.Kubernetes.Restore}
	}

	if err := s.etcd.bootstrap(config, recovery); err != nil {
		return nil, fmt.Errorf("bootstrap: %w", err)
	}

	s.node.write(func(d *disk) { d.recovery = nil })

	if s.node.takeFault(func(f *Faults) *bool { return &f.LoseBootstrapResponse }) {
		return nil, s.changes.breakConnections()
	}

	return &machine.BootstrapResponse{Messages: []*machine.Bootstrap{{}}}, nil
}

// awaited waits until a member answers or the context ends, as Talos' client of etcd does.
func (a *machineAPI) awaited(ctx context.Context, find func() etcdData) (etcdData, error) {
	for {
		if data := find(); !data.empty() {
			return data, nil
		}

		select {
		case <-time.After(redial):
		case <-ctx.Done():
			return etcdData{}, status.FromContextError(ctx.Err()).Err()
		case <-a.s.ctx.Done():
			return etcdData{}, status.Error(codes.Unavailable, "the node goes down")
		}
	}
}

// redial is the time between two attempts to reach a member.
const redial = 20 * time.Millisecond

// member returns this node's running member.
func (a *machineAPI) member(ctx context.Context, what string) (etcdData, error) {
	if _, err := a.s.controlPlane(what); err != nil {
		return etcdData{}, err
	}

	return a.awaited(ctx, a.s.etcd.member)
}

// anyMember returns a running member that this node can ask: its own, or one of
// the control plane nodes that discovery shows, as Talos' etcd client does. That passes over learners.
func (a *machineAPI) anyMember(ctx context.Context, what string) (etcdData, error) {
	config, err := a.s.controlPlane(what)
	if err != nil {
		return etcdData{}, err
	}

	return a.awaited(ctx, func() etcdData {
		own := a.s.etcd.member()
		if !own.empty() && !own.learns() {
			return own
		}

		for _, p := range a.s.discovery.members(config) {
			if !p.etcd.empty() && !p.etcd.learns() && config.etcdCA != nil && p.etcd.cluster.CA() == etcdFingerprint(config) &&
				a.s.discovery.reaches(p, PortEtcdClient) {
				return p.etcd
			}
		}

		return own
	})
}

// learns reports whether the member is a learner.
func (d etcdData) learns() bool {
	m, _ := d.cluster.Member(d.id)

	return m.Learner
}

// etcdError passes an error of etcd on. Talos wraps them, which costs all but
// one their gRPC code.
func etcdError(what string, err error) error {
	if errors.Is(err, etcdsim.ErrMemberNotFound) {
		return status.Error(codes.NotFound, err.Error())
	}

	return fmt.Errorf("failed to %s: %w", what, err)
}

// EtcdMemberList implements the machine service.
func (a *machineAPI) EtcdMemberList(ctx context.Context, in *machine.EtcdMemberListRequest) (*machine.EtcdMemberListResponse, error) {
	find := a.anyMember
	if in.GetQueryLocal() {
		find = a.member
	}

	data, err := find(ctx, "member list")
	if err != nil {
		return nil, err
	}

	// Also of the own member: Talos demands a leader for every list.
	if err := data.cluster.Serves(data.id); err != nil {
		return nil, etcdError("list members", err)
	}

	list := &machine.EtcdMembers{}
	for _, m := range data.cluster.Members() {
		list.LegacyMembers = append(list.LegacyMembers, m.Name)
		list.Members = append(list.Members, &machine.EtcdMember{
			Id:         m.ID,
			Hostname:   m.Name,
			PeerUrls:   []string{m.PeerURL},
			ClientUrls: []string{clientURL(m.PeerURL)},
			IsLearner:  m.Learner,
		})
	}

	return &machine.EtcdMemberListResponse{Messages: []*machine.EtcdMembers{list}}, nil
}

func clientURL(peer string) string {
	return string(bytes.Replace([]byte(peer), []byte(":2380"), []byte(":2379"), 1))
}

// EtcdStatus implements the machine service.
func (a *machineAPI) EtcdStatus(ctx context.Context, _ *emptypb.Empty) (*machine.EtcdStatusResponse, error) {
	data, err := a.member(ctx, "etcd status")
	if err != nil {
		return nil, err
	}

	st, err := data.cluster.Status(data.id)
	if err != nil {
		return nil, etcdError("get status", err)
	}

	if a.s.node.Faults().EtcdIsKine {
		data.id, st = 0, etcdsim.Status{}
	}

	return &machine.EtcdStatusResponse{Messages: []*machine.EtcdStatus{{MemberStatus: &machine.EtcdMemberStatus{
		MemberId:         data.id,
		ProtocolVersion:  a.s.version.etcdVersion(),
		StorageVersion:   fmt.Sprintf("3.%d.0", data.cluster.Storage()),
		DbSize:           4 << 20,
		DbSizeInUse:      2 << 20,
		Leader:           st.Leader,
		RaftIndex:        st.Index,
		RaftTerm:         st.Term,
		RaftAppliedIndex: st.Index,
		Errors:           st.Errors,
		IsLearner:        st.Member.Learner,
	}}}}, nil
}

// EtcdAlarmList implements the machine service.
func (a *machineAPI) EtcdAlarmList(ctx context.Context, _ *emptypb.Empty) (*machine.EtcdAlarmListResponse, error) {
	data, err := a.member(ctx, "alarm list")
	if err != nil {
		return nil, err
	}

	if err := data.cluster.Serves(data.id); err != nil {
		return nil, etcdError("list alarms", err)
	}

	return &machine.EtcdAlarmListResponse{Messages: []*machine.EtcdAlarm{{MemberAlarms: alarms(data.cluster.Alarms(false))}}}, nil
}

func alarms(in []etcdsim.Alarm) []*machine.EtcdMemberAlarm {
	var out []*machine.EtcdMemberAlarm

	for _, a := range in {
		out = append(out, &machine.EtcdMemberAlarm{
			MemberId: a.Member, Alarm: machine.EtcdMemberAlarm_AlarmType(machine.EtcdMemberAlarm_AlarmType_value[a.Type]),
		})
	}

	return out
}

// EtcdAlarmDisarm implements the machine service.
func (a *machineAPI) EtcdAlarmDisarm(ctx context.Context, _ *emptypb.Empty) (*machine.EtcdAlarmDisarmResponse, error) {
	data, err := a.member(ctx, "alarm disarm")
	if err != nil {
		return nil, err
	}

	if err := data.cluster.Serves(data.id); err != nil {
		return nil, etcdError("disarm etcd alarm", err)
	}

	return &machine.EtcdAlarmDisarmResponse{Messages: []*machine.EtcdAlarmDisarm{{MemberAlarms: alarms(data.cluster.Alarms(true))}}}, nil
}

// EtcdDefragment implements the machine service. It needs the node's own member as a voter, and no quorum.
func (a *machineAPI) EtcdDefragment(ctx context.Context, _ *emptypb.Empty) (*machine.EtcdDefragmentResponse, error) {
	data, err := a.member(ctx, "defragment")
	if err != nil {
		return nil, err
	}

	if data.learns() {
		return nil, etcdError("defragment", etcdsim.ErrLearner)
	}

	return &machine.EtcdDefragmentResponse{Messages: []*machine.EtcdDefragment{{}}}, nil
}

// EtcdForfeitLeadership implements the machine service.
func (a *machineAPI) EtcdForfeitLeadership(ctx context.Context, _ *machine.EtcdForfeitLeadershipRequest) (*machine.EtcdForfeitLeadershipResponse, error) {
	data, err := a.member(ctx, "forfeit leadership")
	if err != nil {
		return nil, err
	}

	leader, err := data.cluster.Forfeit(data.id)
	if err != nil {
		return nil, etcdError("forfeit leadership", err)
	}

	return &machine.EtcdForfeitLeadershipResponse{Messages: []*machine.EtcdForfeitLeadership{{Member: leader}}}, nil
}

// EtcdLeaveCluster implements the machine service: this node's own member
// goes and its data with it.
func (a *machineAPI) EtcdLeaveCluster(ctx context.Context, _ *machine.EtcdLeaveClusterRequest) (*machine.EtcdLeaveClusterResponse, error) {
	data, err := a.member(ctx, "leave cluster")
	if err != nil {
		return nil, err
	}

	if data.learns() { // Talos reads the id of its member with a call that a learner refuses
		return nil, etcdError("leave cluster", etcdsim.ErrLearner)
	}

	if err := a.s.etcd.leave(); err != nil {
		return nil, etcdError("leave cluster", err)
	}

	return &machine.EtcdLeaveClusterResponse{Messages: []*machine.EtcdLeaveCluster{{}}}, nil
}

// EtcdRemoveMemberByID implements the machine service.
func (a *machineAPI) EtcdRemoveMemberByID(ctx context.Context, in *machine.EtcdRemoveMemberByIDRequest) (*machine.EtcdRemoveMemberByIDResponse, error) {
	data, err := a.anyMember(ctx, "etcd remove member")
	if err != nil {
		return nil, err
	}

	if err := data.cluster.Remove(in.GetMemberId()); err != nil {
		return nil, etcdError("remove member", err)
	}

	a.s.logf("[etcd] member %x removed through this node", in.GetMemberId())
	a.s.fleet.trigger()

	return &machine.EtcdRemoveMemberByIDResponse{Messages: []*machine.EtcdRemoveMemberByID{{}}}, nil
}

// EtcdSnapshot implements the machine service.
func (a *machineAPI) EtcdSnapshot(_ *machine.EtcdSnapshotRequest, out grpc.ServerStreamingServer[common.Data]) error {
	data, err := a.member(out.Context(), "etcd snapshot")
	if err != nil {
		return err
	}

	keys, err := a.s.fleet.opts.Kubernetes.Snapshot(data.cluster.Datastore())
	if err != nil {
		return etcdError("snapshot", err)
	}

	if err := data.cluster.WriteSnapshot(chunks{out}, data.id, keys, a.s.node.Faults().EtcdBytes); err != nil {
		return etcdError("snapshot", err)
	}

	return nil
}

// chunks sends what is written to it.
type chunks struct {
	out grpc.ServerStreamingServer[common.Data]
}

func (c chunks) Write(p []byte) (int, error) {
	for chunk := range slices.Chunk(p, snapshotChunk) {
		if err := c.out.Send(&common.Data{Bytes: chunk}); err != nil {
			return 0, err
		}
	}

	return len(p), nil
}

// snapshotChunk is larger than the 1 KiB of Talos' pkg/chunker/stream, which would cost processor time.
const snapshotChunk = 256 << 10

// EtcdRecover implements the machine service.
func (a *machineAPI) EtcdRecover(in grpc.ClientStreamingServer[common.Data, machine.EtcdRecoverResponse]) error {
	if _, err := a.s.controlPlane("etcd recover"); err != nil {
		return err
	}

	// Data that there is refuses the bootstrap, not the upload.
	var snapshot []byte

	for {
		chunk, err := in.Recv()
		if errors.Is(err, io.EOF) {
			break
		}

		if err != nil {
			return err
		}

		snapshot = append(snapshot, chunk.GetBytes()...)
	}

	a.s.node.write(func(d *disk) { d.recovery = snapshot })

	return in.SendAndClose(&machine.EtcdRecoverResponse{Messages: []*machine.EtcdRecover{{}}})
}
