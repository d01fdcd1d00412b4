//go:build systems

package realcluster

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestBrokenInstaller installs from an image whose installer cannot be started. No name of it may stay on the node.
func TestBrokenInstaller(t *testing.T) {
	const image = "docker.io/library/busybox:1"
	c := ready(t)
	worker := c.server(workers)
	node, before := c.dial(worker), c.systemImages(worker)
	c.must(node.Pull(t.Context(), image, live.SystemImage, nil))
	if pulled := c.systemImages(worker); len(pulled) != len(before)+3 {
		t.Errorf("a pull has not added three names to %v: %v", before, pulled)
	}
	for _, want := range []fault.Kind{fault.Ambiguous, fault.NotFound} {
		_, err := node.Install(t.Context(), image, "", nil)
		if c.logf("%v", err); !fault.Is(err, want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if diff := cmp.Diff(before, c.systemImages(worker)); diff != "" {
		t.Errorf("images (-before +after):\n%s", diff)
	}
}

// dial connects to a node as Ichor's worker does.
func (c *cluster) dial(server stack.Resource) *talos.Node {
	bundle, err := c.bundle(c.t.Context())
	c.must(err)
	node, err := talos.Dial(c.t.Context(), bundle, server.Address)
	c.must(err)
	c.t.Cleanup(func() { c.must(node.Close()) })
	return node
}

// bundle reads the cluster's keys from the store.
func (c *cluster) bundle(ctx context.Context) (bundle secrets.Value, err error) {
	st, err := store.Open(ctx, store.Options{URL: "file://" + filepath.Join(c.stack.Dir(), "store")})
	if err != nil {
		return bundle, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	rec, _, err := st.Record(ctx, name)
	if err != nil {
		return bundle, err
	}
	return st.GetObject(ctx, rec.Pinned.Bundle)
}

// systemImages returns the sorted names of the images that Talos itself runs on a node.
func (c *cluster) systemImages(server stack.Resource) (names []string) {
	ctx := c.t.Context()
	api, err := client.New(ctx, client.WithConfigFromFile(c.talosconfig("talosconfig")), client.WithEndpoints(server.Address))
	c.must(err)
	defer func() { c.must(api.Close()) }()
	list, err := api.ImageClient.List(ctx, &machine.ImageServiceListRequest{
		Containerd: &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: common.ContainerdNamespace_NS_SYSTEM},
	})
	c.must(err)
	for {
		image, err := list.Recv()
		if errors.Is(err, io.EOF) {
			slices.Sort(names)
			return names
		}
		c.must(err)
		names = append(names, image.GetName())
	}
}
