package server_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	"github.com/ichor-project/ichor/grpcprovider/server"
	pb "github.com/ichor-project/ichor/internal/externalgrpc"
)

// recorded is a connection that keeps what it has read.
type recorded struct {
	net.Conn
	mu   sync.Mutex
	read bytes.Buffer
}

func (r *recorded) Read(b []byte) (int, error) {
	n, err := r.Conn.Read(b)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.read.Write(b[:n])
	return n, err
}

// dialRecorded serves a source over one connection.
func dialRecorded(t *testing.T, source provider.Source) (pb.CloudProviderClient, *recorded) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	metrics, err := server.NewMetrics(prometheus.NewRegistry(), source)
	if err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := server.NewGRPC(nil, log, metrics)
	server.New(server.Options{Source: source, Logger: log}).Register(g)
	go func() { _ = g.Serve(ln) }()
	t.Cleanup(g.Stop)
	wire := &recorded{}
	if wire.Conn, err = net.Dial("tcp", ln.Addr().String()); err != nil {
		t.Fatal(err)
	}
	conn, err := grpc.NewClient(ln.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return wire, nil }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return pb.NewCloudProviderClient(conn), wire
}

// stuck is a source whose Refresh reports its begin, and ends when it is released.
type stuck struct {
	*fake
	begun, release chan struct{}
}

func (s stuck) Refresh(context.Context) error {
	s.begun <- struct{}{}
	<-s.release
	return nil
}

func TestBlockedCallsHoldUpNoOther(t *testing.T) {
	source := stuck{newFake(), make(chan struct{}), make(chan struct{})}
	client, _ := dialRecorded(t, source)
	var blocked sync.WaitGroup
	defer blocked.Wait()
	defer close(source.release)
	for range 255 { // one less than a connection may have open
		blocked.Go(func() {
			if _, err := client.Refresh(t.Context(), &pb.RefreshRequest{}); err != nil {
				t.Error(err)
			}
		})
		<-source.begun
	}
	if _, err := client.NodeGroups(t.Context(), &pb.NodeGroupsRequest{}); err != nil {
		t.Error(err)
	}
}

// A ping, and its answer, would add system calls on both sides to each call.
func TestCallsCauseNoPings(t *testing.T) {
	client, wire := dialRecorded(t, newFake())
	for range 10 {
		if _, err := client.NodeGroupTargetSize(t.Context(), &pb.NodeGroupTargetSizeRequest{Id: "demo/worker"}); err != nil {
			t.Fatal(err)
		}
	}
	wire.mu.Lock()
	defer wire.mu.Unlock()
	answers := 0
	for frames := http2.NewFramer(io.Discard, &wire.read); answers < 10; {
		frame, err := frames.ReadFrame()
		if err != nil {
			t.Fatalf("after %d answers: %v", answers, err)
		}
		switch f := frame.(type) {
		case *http2.DataFrame:
			answers++
		case *http2.PingFrame:
			if !f.IsAck() && f.Data != [8]byte{} { // a keepalive has no data
				t.Fatalf("the server sent a ping after %d answers", answers)
			}
		}
	}
}
