package main

import (
	"crypto/aes"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/siderolabs/discovery-api/api/v1alpha1/client/pb"
	"github.com/siderolabs/discovery-client/pkg/client"
	"go.uber.org/zap"
)

// TestNodesFindEachOther runs the client that Talos has.
func TestNodesFindEachOther(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	server := newServer()
	running.Go(func() { _ = server.Serve(listener) })
	t.Cleanup(func() {
		server.Stop()
		running.Wait()
	})
	key, err := aes.NewCipher(make([]byte, 32))
	if err != nil {
		t.Fatal(err)
	}

	type node struct {
		*client.Client
		news chan struct{}
	}
	announce := func(n node, hostname string) {
		if err := n.SetLocalData(&client.Affiliate{Affiliate: &pb.Affiliate{Hostname: hostname}}, nil); err != nil {
			t.Fatal(err)
		}
	}
	start := func(cluster, id string) node {
		c, err := client.NewClient(client.Options{
			Cipher: key, Endpoint: listener.Addr().String(), Insecure: true, ClusterID: cluster, AffiliateID: id, TTL: 30 * time.Minute,
		})
		if err != nil {
			t.Fatal(err)
		}
		n := node{c, make(chan struct{}, 1)}
		announce(n, id)
		running.Go(func() { _ = c.Run(t.Context(), zap.NewNop(), n.news) })
		return n
	}
	sees := func(n node, want ...string) {
		t.Helper()
		for {
			var got []string
			for _, a := range n.GetAffiliates() {
				got = append(got, a.Affiliate.Hostname)
			}
			if slices.Sort(got); slices.Equal(got, want) {
				return
			}
			select {
			case <-n.news:
			case <-time.After(time.Minute):
				t.Fatalf("a node sees %v, want %v", got, want)
			}
		}
	}

	stranger := start("other", "stranger")
	start("other", "friend")
	sees(stranger, "friend")
	a, b := start("one", "a"), start("one", "b")
	sees(a, "b")
	sees(b, "a")
	c := start("one", "c")
	sees(c, "a", "b")
	announce(b, "renamed")
	sees(a, "c", "renamed")
}
