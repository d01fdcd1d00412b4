// Package machinecmd has the commands for the machines of pools.
package machinecmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/starter/cli"
)

// NewMachines returns the command machines.
func NewMachines(a *cli.App) *cobra.Command {
	c := &cobra.Command{Use: "machines", Short: "Inspect and manage your own machines", Args: cobra.NoArgs}
	c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	c.AddCommand(newMachinesInspect(a), newMachinesList(a), newMachinesTrust(a), newMachinesAllowReset(a), newMachinesForget(a))
	return c
}

// PlaceOf says where the machines of a cluster are.
func PlaceOf(c cluster.Cloud) string {
	if c.HasPool() {
		return "your own machines"
	}
	return c.Provider + ", zone " + c.Zone
}

func poolFileFlag(c *cobra.Command) *string {
	return c.Flags().StringP("file", "f", "", "the pool, or a cluster spec that names it; - for standard input")
}

// loadPool reads the file of a pool, or the pool that a spec names.
func loadPool(ctx context.Context, a *cli.App, file string) (cluster.Pool, error) {
	if a.SpecFile = file; file == "" {
		return cluster.Pool{}, cli.UsageError{Err: errors.New("which pool? give its file, or a cluster spec that names it, with -f FILE")}
	}
	data, err := a.ReadSpec(file)
	if err != nil {
		return cluster.Pool{}, cli.UsageError{Err: err}
	}
	if c, _, _ := decode.Cluster(data); c.Kind != cluster.Kind && c.Kind != cluster.BaseKind { // only the kind matters here
		return decode.Pool(data)
	}
	r := a.Store.SpecReader(cli.FilesOf(file))
	r.SkipUnreachable = true
	l, err := r.Read(ctx, data)
	if err != nil {
		return cluster.Pool{}, err
	}
	return poolOf(ctx, a.Store, l)
}

// poolOf returns the pool of a valid spec.
func poolOf(ctx context.Context, a cli.StoreAccess, l cli.Loaded) (pool cluster.Pool, err error) {
	c, body := l.Cluster.Spec.Cloud, l.Documents[cluster.PoolField]
	switch {
	case !c.HasPool():
		err = cli.UsageError{Err: fmt.Errorf("%s has no pool: its provider is %s", a.UI.SpecName(), c.Provider)}
	case body == nil && c.Pool.Ref != "":
		body, err = a.SpecReader(nil).Stored(ctx, c.Pool)
	case body == nil:
		err = l.Warnings.Err() // its host has not answered
	}
	if err != nil {
		return pool, err
	}
	return decode.StoredPool(body)
}
