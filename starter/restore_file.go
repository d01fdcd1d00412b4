package starter

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/starter/cli"
)

// repairFile is the spec from which a restore or a recovery takes what may have changed since the cluster was recorded.
type repairFile struct {
	path   *string
	loaded cli.Loaded
}

// newRepairFile adds its flag.
func newRepairFile(c *cobra.Command) *repairFile {
	return &repairFile{path: c.Flags().StringP("file", "f", "", "a cluster spec whose adminCIDRs and pool replace the recorded ones; the rest is ignored")}
}

// load reads the file, and returns its administrators. They are nil without a file.
func (f *repairFile) load(ctx context.Context, a *cli.App, name string) (_ *cluster.Admins, err error) {
	if *f.path == "" {
		return nil, nil
	}
	if f.loaded, err = a.LoadSpec(ctx, *f.path); err != nil {
		return nil, err
	}
	c := f.loaded.Cluster
	if c.Metadata.Name != name {
		return nil, cli.UsageError{Err: fmt.Errorf("--file: is the spec of cluster %q, not of %q", c.Metadata.Name, name)}
	}
	if len(c.Spec.Network.AdminCIDRs) == 0 { // an imported cluster has its own firewall
		return nil, nil
	}
	return new(c.Spec.Network.Admins()), nil
}

// storePool stores the pool of the loaded file, and returns its reference. That is zero without one.
func (f *repairFile) storePool(ctx context.Context, a *cli.App) (cluster.Source, error) {
	if !f.loaded.Cluster.Spec.Cloud.HasPool() {
		return cluster.Source{}, nil
	}
	return f.loaded.WithDigests().Spec.Cloud.Pool, a.Store.StorePool(ctx, f.loaded)
}
