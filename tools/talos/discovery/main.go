// Command discovery stands in for Talos' discovery service, without TLS:
//
//	discovery ADDRESS:PORT
//
// It passes on what nodes say of themselves, which they encrypt. It keeps no endpoints, which only KubeSpan uses, and
// forgets no node: the timers of an emulated one are too slow to renew its entry in time.
package main

import (
	"context"
	"log"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/siderolabs/discovery-api/api/v1alpha1/server/pb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: discovery ADDRESS:PORT")
	}
	listener, err := net.Listen("tcp", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(newServer().Serve(listener))
}

func newServer() *grpc.Server {
	// Talos' client pings more often than gRPC allows by default.
	server := grpc.NewServer(grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second}))
	pb.RegisterClusterServer(server, &service{clusters: map[string]map[string]*pb.Affiliate{}, changed: make(chan struct{})})
	return server
}

type service struct {
	pb.UnimplementedClusterServer

	mu sync.Mutex
	// clusters has the nodes by the ids of their cluster and their own.
	clusters map[string]map[string]*pb.Affiliate
	// changed is closed and replaced at each update.
	changed chan struct{}
}

func (*service) Hello(context.Context, *pb.HelloRequest) (*pb.HelloResponse, error) {
	return &pb.HelloResponse{}, nil
}

func (s *service) AffiliateUpdate(_ context.Context, r *pb.AffiliateUpdateRequest) (*pb.AffiliateUpdateResponse, error) {
	if r.AffiliateData == nil { // only endpoints
		return &pb.AffiliateUpdateResponse{}, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.clusters[r.ClusterId] == nil {
		s.clusters[r.ClusterId] = map[string]*pb.Affiliate{}
	}
	s.clusters[r.ClusterId][r.AffiliateId] = &pb.Affiliate{Id: r.AffiliateId, Data: r.AffiliateData}
	log.Printf("node %s is updated; its cluster has %d", r.AffiliateId, len(s.clusters[r.ClusterId]))
	close(s.changed)
	s.changed = make(chan struct{})
	return &pb.AffiliateUpdateResponse{}, nil
}

// Watch sends all nodes of a cluster at once, and again after each update.
func (s *service) Watch(r *pb.WatchRequest, stream grpc.ServerStreamingServer[pb.WatchResponse]) error {
	for {
		s.mu.Lock()
		nodes, changed := slices.Collect(maps.Values(s.clusters[r.ClusterId])), s.changed
		s.mu.Unlock()
		if err := stream.Send(&pb.WatchResponse{Affiliates: nodes}); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-stream.Context().Done():
			return nil
		}
	}
}
