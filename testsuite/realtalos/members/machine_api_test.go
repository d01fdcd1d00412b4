//go:build systems

package members

import (
	"cmp"
	"context"
	"crypto/tls"
	stdx509 "crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	cosi "github.com/cosi-project/runtime/api/v1alpha1"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/cosi-project/runtime/pkg/state/impl/inmem"
	"github.com/cosi-project/runtime/pkg/state/impl/namespaced"
	"github.com/cosi-project/runtime/pkg/state/protobuf/server"
	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	machinery "github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"go.yaml.in/yaml/v4"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	talospki "github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/secrets"
)

// etcd is a cluster of etcd on some nodes. Calls with a context go to the member on the given node, and return its errors.
type etcd interface {
	// start runs the member that a node has the data of, or that was added for it. stop ends it, and wipe deletes its data, too.
	start(node, minor int)
	stop(node int)
	wipe(node int)
	runs(node int) bool

	status(ctx context.Context, node int) (*machine.EtcdMemberStatus, error)
	members(ctx context.Context, node int) ([]*machine.EtcdMember, error)
	// add adds a learner for another node.
	add(ctx context.Context, node, other int) error
	promote(ctx context.Context, node int, id uint64) error
	remove(ctx context.Context, node int, id uint64) error
	// moveLeader asks the leader to hand over to the member that Talos chooses.
	moveLeader(ctx context.Context, node int, to uint64) error

	alarms(ctx context.Context, node int) ([]*machine.EtcdMemberAlarm, error)
	raise(ctx context.Context, node int, id uint64, alarm string) error
	disarm(ctx context.Context, node int) error
	// fill writes until the database has reached its quota, and then compacts what it has written.
	fill(ctx context.Context, node int) error
	defragment(ctx context.Context, node int) error
	write(ctx context.Context, node int) error
}

// peerHost is the host in the peer URL of a node.
func peerHost(node int) string { return fmt.Sprint("peer-", node) }

// pki is the bundle of a cluster, and what its nodes serve with.
type pki struct {
	bundle secrets.Value
	tls    *tls.Config
}

func newPKI(t *testing.T) pki {
	bundle, err := talospki.NewBundle("v1.13", time.Now())
	must(t, err)
	var parsed machinery.Bundle
	must(t, yaml.Unmarshal(bundle.Reveal(), &parsed))
	ca, err := x509.NewCertificateAuthorityFromCertificateAndKey(parsed.Certs.OS)
	must(t, err)
	pair, err := x509.NewKeyPair(ca, x509.IPAddresses([]net.IP{net.IPv4(127, 0, 0, 1)}), x509.NotAfter(time.Now().Add(time.Hour)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature), x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageServerAuth}))
	must(t, err)
	return pki{bundle, &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*pair.Certificate}}}
}

// machineAPI serves the calls for etcd of one node.
//
// Source: the methods Etcd… in Talos' v1alpha1_server.go, and its internal/pkg/etcd.
type machineAPI struct {
	machine.UnimplementedMachineServiceServer
	etcd    etcd
	node    int
	address string
	off     atomic.Bool
}

func serve(t *testing.T, keys pki, e etcd, node int) *machineAPI {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	a := &machineAPI{etcd: e, node: node, address: listener.Addr().String()}
	s := grpc.NewServer(grpc.Creds(credentials.NewTLS(keys.tls)), grpc.WaitForHandlers(true),
		grpc.UnaryInterceptor(func(ctx context.Context, in any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			if a.off.Load() { // it keeps its port, which another test could get
				return nil, status.Error(codes.Unavailable, "the machine is off")
			}
			return next(ctx, in)
		}))
	resources, hostname := state.WrapCore(namespaced.NewState(inmem.Build)), network.NewHostnameStatus(network.NamespaceName, network.HostnameID)
	hostname.TypedSpec().Hostname = name(node)
	must(t, resources.Create(t.Context(), hostname))
	cosi.RegisterStateServer(s, server.NewState(resources))
	machine.RegisterMachineServiceServer(s, a)
	go func() { _ = s.Serve(listener) }() // until it is stopped
	t.Cleanup(s.Stop)
	return a
}

func failed(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("failed to %s: %w", what, err)
}

// anyVoter returns a node that Talos' client for all control planes may end up with: that passes over learners and members that do not run.
func (a *machineAPI) anyVoter(ctx context.Context) int {
	for i := range allNodes {
		node := (a.node + i) % allNodes
		if s, err := a.etcd.status(ctx, node); err == nil && !s.GetIsLearner() {
			return node
		}
	}
	return a.node
}

func (a *machineAPI) ServiceList(context.Context, *emptypb.Empty) (*machine.ServiceListResponse, error) {
	service := &machine.ServiceInfo{Id: "etcd", State: "Waiting"}
	if a.etcd.runs(a.node) {
		service.State = "Running"
	}
	return &machine.ServiceListResponse{Messages: []*machine.ServiceList{{Services: []*machine.ServiceInfo{service}}}}, nil
}

func (a *machineAPI) EtcdStatus(ctx context.Context, _ *emptypb.Empty) (*machine.EtcdStatusResponse, error) {
	s, err := a.etcd.status(ctx, a.node)
	return &machine.EtcdStatusResponse{Messages: []*machine.EtcdStatus{{MemberStatus: s}}}, failed("query etcd status", err)
}

func (a *machineAPI) EtcdMemberList(ctx context.Context, in *machine.EtcdMemberListRequest) (*machine.EtcdMemberListResponse, error) {
	node := a.node
	if !in.GetQueryLocal() {
		node = a.anyVoter(ctx)
	}
	all, err := a.etcd.members(ctx, node)
	return &machine.EtcdMemberListResponse{Messages: []*machine.EtcdMembers{{Members: all}}}, err
}

func (a *machineAPI) EtcdAlarmList(ctx context.Context, _ *emptypb.Empty) (*machine.EtcdAlarmListResponse, error) {
	all, err := a.etcd.alarms(ctx, a.node)
	return &machine.EtcdAlarmListResponse{Messages: []*machine.EtcdAlarm{{MemberAlarms: all}}}, failed("list etcd alarms", err)
}

func (a *machineAPI) EtcdAlarmDisarm(ctx context.Context, _ *emptypb.Empty) (*machine.EtcdAlarmDisarmResponse, error) {
	return &machine.EtcdAlarmDisarmResponse{Messages: []*machine.EtcdAlarmDisarm{{}}}, failed("disarm etcd alarm", a.etcd.disarm(ctx, a.node))
}

// says tells etcd's errors apart, which reach its gateway only as texts.
func says(err error, text string) bool { return err != nil && strings.Contains(err.Error(), text) }

func (a *machineAPI) EtcdRemoveMemberByID(ctx context.Context, in *machine.EtcdRemoveMemberByIDRequest) (*machine.EtcdRemoveMemberByIDResponse, error) {
	err := a.etcd.remove(ctx, a.anyVoter(ctx), in.GetMemberId())
	if says(err, "member not found") {
		return nil, status.Error(codes.NotFound, err.Error())
	}
	return &machine.EtcdRemoveMemberByIDResponse{Messages: []*machine.EtcdRemoveMemberByID{{}}}, failed("remove member", err)
}

// ownID needs a call that only voters answer.
func (a *machineAPI) ownID(ctx context.Context) (uint64, error) {
	if _, err := a.etcd.alarms(ctx, a.node); err != nil {
		return 0, err
	}
	s, err := a.etcd.status(ctx, a.node)
	return s.GetMemberId(), err
}

func (a *machineAPI) EtcdLeaveCluster(ctx context.Context, _ *machine.EtcdLeaveClusterRequest) (*machine.EtcdLeaveClusterResponse, error) {
	id, err := a.ownID(ctx)
	if err != nil {
		return nil, failed("leave cluster", err)
	}
	for {
		err = a.etcd.remove(ctx, a.anyVoter(ctx), id)
		if !says(err, "unhealthy cluster") && !says(err, "server stopped") || ctx.Err() != nil {
			break
		}
		time.Sleep(poll) // Talos waits ten seconds
	}
	if err != nil && !says(err, "member not found") {
		return nil, failed("leave cluster", err)
	}
	a.etcd.wipe(a.node)
	return &machine.EtcdLeaveClusterResponse{Messages: []*machine.EtcdLeaveCluster{{}}}, nil
}

func (a *machineAPI) EtcdForfeitLeadership(ctx context.Context, _ *machine.EtcdForfeitLeadershipRequest) (*machine.EtcdForfeitLeadershipResponse, error) {
	return &machine.EtcdForfeitLeadershipResponse{Messages: []*machine.EtcdForfeitLeadership{{}}}, failed("forfeit leadership", a.forfeit(ctx))
}

func (a *machineAPI) forfeit(ctx context.Context) error {
	all, err := a.etcd.members(ctx, a.anyVoter(ctx))
	if err != nil {
		return err
	}
	if len(all) == 1 {
		return errors.New("cannot forfeit leadership, only one member")
	}
	own, err := a.etcd.status(ctx, a.node)
	if err != nil || own.GetLeader() != own.GetMemberId() {
		return err
	}
	others := slices.DeleteFunc(all, func(m *machine.EtcdMember) bool { return m.GetId() == own.GetMemberId() })
	first := slices.MinFunc(others, func(a, b *machine.EtcdMember) int { return cmp.Compare(a.GetId(), b.GetId()) })
	if err := a.etcd.moveLeader(ctx, a.node, first.GetId()); !says(err, "not leader") {
		return err
	}
	return nil
}
