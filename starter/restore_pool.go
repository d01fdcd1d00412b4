package starter

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/starter/cli"
)

// newPoolFlag adds the flag with which a restore or a recovery gets machines that the recorded pool lacks.
func newPoolFlag(c *cobra.Command) *string {
	return c.Flags().StringP("file", "f", "", "on your own machines: a cluster spec whose pool replaces the recorded one; the rest is ignored")
}

// storeNewPool stores the pool of a cluster's spec, and returns its reference. That is zero without a file.
func storeNewPool(ctx context.Context, a *cli.App, name, file string) (cluster.Source, error) {
	if file == "" {
		return cluster.Source{}, nil
	}
	l, err := a.LoadSpec(ctx, file)
	switch {
	case err != nil:
		return cluster.Source{}, err
	case l.Cluster.Metadata.Name != name:
		return cluster.Source{}, cli.UsageError{Err: fmt.Errorf("--file: is the spec of cluster %q, not of %q", l.Cluster.Metadata.Name, name)}
	case !l.Cluster.Spec.Cloud.HasPool():
		return cluster.Source{}, cli.UsageError{Err: fmt.Errorf("--file: the spec has no %s", cluster.PoolField)}
	}
	return l.WithDigests().Spec.Cloud.Pool, a.Store.StorePool(ctx, l)
}
