package main

import (
	"math"
	"time"

	"github.com/k3s-io/kine/pkg/server"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
)

// These are the defaults of kine.
const (
	maxReceived    = 2 << 20 // bytes: a request of etcd's size, and what gRPC adds
	notifyInterval = 5 * time.Second
	etcdVersion    = "3.6.11" // tells kube-apiserver that watches report their progress
)

var errNoDatabase = status.Error(codes.Unavailable, "ichor-kine cannot use the database")

func newServer(more ...grpc.ServerOption) *grpc.Server {
	return grpc.NewServer(append(more,
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.MaxConcurrentStreams(math.MaxUint32), grpc.MaxRecvMsgSize(maxReceived), grpc.MaxSendMsgSize(math.MaxInt32),
	)...)
}

func serverOf(b server.Backend) *grpc.Server {
	g := newServer(grpc.StreamInterceptor(func(service any, call grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		return handle(service, &stream{ServerStream: call})
	}))
	server.New(b, "https", notifyInterval, etcdVersion).Register(g)
	return g
}

// unavailable keeps the connections open while the database is away. After refused ones, the API server would wait up to two minutes.
// It answers late, since each of the API server's hundred watches would ask ten times a second.
func unavailable() *grpc.Server {
	return newServer(grpc.UnknownServiceHandler(func(_ any, call grpc.ServerStream) error {
		sleep(call.Context(), retryAfter)
		return errNoDatabase
	}))
}
