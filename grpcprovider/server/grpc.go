package server

import (
	"context"
	"log/slog"
	"runtime/debug"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Limits of connections.
const (
	// Certificates are checked when a connection begins, so a withdrawn one works for an hour at most.
	maxConnectionAge = time.Hour
	// connectionGrace is how long calls may continue when a connection reaches its age; longer than the
	// longest call.
	connectionGrace = 10 * time.Second
	// A lost client is noticed after the sum of both. The autoscaler sends no keepalives.
	keepaliveTime    = 30 * time.Second
	keepaliveTimeout = 10 * time.Second
	// minPing is the least time between two pings of a client, such as a proxy.
	minPing = 10 * time.Second
	// handshakeTimeout limits clients that connect and send nothing.
	handshakeTimeout = 10 * time.Second
)

// The autoscaler makes some five small calls per node and loop, one after the other, so the cost of each call decides.
const (
	// window is the fixed flow-control window of a connection and of a call, in bytes. To adapt it, gRPC would
	// send a ping after each request.
	window = 64 << 10
	// streamWorkers keep their grown stacks between calls. A call that finds all of them busy gets a goroutine of its own.
	streamWorkers = 2
)

// NewGRPC returns a gRPC server with limits, logs and metrics. The caller registers the services. creds
// is nil for plaintext.
func NewGRPC(creds credentials.TransportCredentials, log *slog.Logger, m *Metrics) *grpc.Server {
	alive := keepalive.ServerParameters{Time: keepaliveTime, Timeout: keepaliveTimeout}
	if creds != nil {
		alive.MaxConnectionAge, alive.MaxConnectionAgeGrace = maxConnectionAge, connectionGrace
	}
	opts := []grpc.ServerOption{
		grpc.ForceServerCodecV2(NewCodec()),
		grpc.MaxRecvMsgSize(maxRequest), grpc.MaxConcurrentStreams(maxStreams), grpc.MaxHeaderListSize(maxHeaders),
		grpc.StaticConnWindowSize(window), grpc.StaticStreamWindowSize(window), grpc.NumStreamWorkers(streamWorkers),
		grpc.ConnectionTimeout(handshakeTimeout),
		grpc.KeepaliveParams(alive),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPing, PermitWithoutStream: true}),
		grpc.ChainUnaryInterceptor(observe(log, m), survive(log)),
	}
	if creds != nil {
		opts = append(opts, grpc.Creds(creds))
	}
	return grpc.NewServer(opts...)
}

// observe counts every call, and logs unexpected failures as warnings.
func observe(log *slog.Logger, m *Metrics) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		start := time.Now()
		out, err := next(ctx, req)
		took, code := time.Since(start), status.Code(err)
		method := info.FullMethod[strings.LastIndexByte(info.FullMethod, '/')+1:]
		m.call(method, code, took)
		level := slog.LevelDebug
		if code != codes.OK && code != codes.Unimplemented && code != codes.NotFound {
			level = slog.LevelWarn
		}
		if log.Enabled(ctx, level) {
			from := ""
			if p, ok := peer.FromContext(ctx); ok {
				from = p.Addr.String()
			}
			log.LogAttrs(ctx, level, "call", slog.String("method", method), slog.String("code", code.String()),
				slog.Duration("took", took), slog.String("from", from), slog.String("answer", fault.Clip(status.Convert(err).Message(), maxQuoted)))
		}
		return out, err
	}
}

// survive makes a panic of a handler an error of its call.
func survive(log *slog.Logger) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (out any, err error) {
		defer func() {
			if r := recover(); r != nil {
				log.ErrorContext(ctx, "a handler panicked", "method", info.FullMethod, "panic", r, "stack", string(debug.Stack()))
				out, err = nil, status.Error(codes.Internal, "internal error; the provider's log has the details")
			}
		}()
		return next(ctx, req)
	}
}
