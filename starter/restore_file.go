package starter

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/starter/cli"
)

// repairFile is the spec from which a restore or a recovery takes what may have changed since the cluster was recorded.
type repairFile struct {
	path    *string
	patches *bool
	loaded  cli.Loaded
}

// newRepairFile adds its flags.
func newRepairFile(c *cobra.Command) *repairFile {
	return &repairFile{
		path:    c.Flags().StringP("file", "f", "", "a cluster spec whose adminCIDRs and pool replace the recorded ones"),
		patches: c.Flags().Bool("patches", false, "also take talos.patches and controlPlane.patches from --file, to correct a harmful one"),
	}
}

// load reads the file, and returns its administrators. They are nil without a file.
func (f *repairFile) load(ctx context.Context, a *cli.App, name string) (_ *cluster.Admins, err error) {
	switch {
	case *f.path == "" && *f.patches:
		return nil, cli.UsageError{Err: errors.New("--patches: needs the corrected spec; add -f FILE")}
	case *f.path == "":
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

// planePatches returns the references of the loaded file's; nil unless they are wanted.
func (f *repairFile) planePatches() *cluster.PlanePatches {
	if !*f.patches {
		return nil
	}
	spec := f.loaded.WithDigests().Spec
	return &cluster.PlanePatches{Talos: spec.Talos.Patches, ControlPlane: spec.ControlPlane.Patches, References: spec.Talos.References}
}

// store stores the pool of the loaded file and, if they are wanted, its patches. It returns the reference of the pool; zero without one.
func (f *repairFile) store(ctx context.Context, a *cli.App) (cluster.Source, error) {
	if *f.path == "" {
		return cluster.Source{}, nil
	}
	spec, fields := f.loaded.WithDigests().Spec, []string{cluster.PoolField}
	if *f.patches {
		for _, p := range spec.PatchesOf(cluster.RoleControlPlane, cluster.ControlPlaneGroup) {
			fields = append(fields, p.Field)
		}
	}
	return spec.Cloud.Pool, a.Store.StoreDocuments(ctx, f.loaded, fields...)
}
