//go:build systems

package realtalos

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/testsuite/realtalos/etcdcall"
	"github.com/ichor-project/ichor/testsuite/realtalos/lifecycle"
)

// Write writes an object into etcd.
func (v *virtual) Write(ctx context.Context, c *lifecycle.Cluster, key string) error {
	bundle, err := c.Bundle()
	if err != nil {
		return err
	}
	return etcdcall.Put(ctx, v.address, bundle, key)
}

// Read reports whether etcd has an object, and etcd's revision.
func (v *virtual) Read(ctx context.Context, c *lifecycle.Cluster, key string) (found bool, revision uint64, err error) {
	bundle, err := c.Bundle()
	if err != nil {
		return false, 0, err
	}
	keys, revision, err := etcdcall.Keys(ctx, v.address, bundle, key)
	return slices.Contains(keys, key), revision, err
}
