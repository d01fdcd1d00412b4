package starter

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/starter/cli"
)

func newUnprotect(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "unprotect NAME [NODE...]",
		Short: "End the protection of worker nodes that survived a restore",
		Long: `unprotect lets Ichor delete worker nodes again that survived ichor restore or ichor recover.
Their disks may hold local volumes that are newer than the backup, which Kubernetes no longer
lists. Until you unprotect them, repair, scale-downs and spec changes do not delete them.

Save any such data first. Without NODE, all survivors are unprotected. Local volumes that
Kubernetes does list still protect their nodes.

Exit codes: 5 if a named node is not protected.`,
		Example: `  ichor unprotect demo
  ichor unprotect demo demo-worker-k3vxa`,
		Args: cobra.MinimumNArgs(1),
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		name := args[0]
		var rec cluster.Record
		var ended []string
		entry := audit.Entry{Action: cli.ActionUnprotect, Cluster: name, Detail: cmp.Or(strings.Join(args[1:], ", "), "all nodes")}
		err := a.Store.Trail.Do(cmd.Context(), entry, func() (err error) {
			rec, ended, err = unprotect(cmd.Context(), a.Store, name, args[1:])
			return err
		})
		switch {
		case err != nil:
			return err
		case a.IsJSON():
			return a.PrintResult(map[string]any{"cluster": rec.Ref, "unprotected": ended})
		case len(ended) == 0:
			fmt.Fprintf(a.Out, "No node of cluster %q is protected as the survivor of a restore; nothing was changed.\n", name)
		default:
			fmt.Fprintf(a.Out, "No longer protected: %s\n", phrase.Printable(strings.Join(ended, ", ")))
		}
		return nil
	}
	return c
}

// unprotectAttempts limits the writes of a record that workers change at the same time.
const unprotectAttempts = 5

// unprotect removes nodes from the survivors in a record, or all of them, and returns those.
func unprotect(ctx context.Context, a cli.StoreAccess, name string, nodes []string) (cluster.Record, []string, error) {
	st, _, err := a.OpenRecord(ctx, name)
	if err != nil {
		return cluster.Record{}, nil, err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	for attempt := 1; ; attempt++ {
		rec, rev, err := st.Record(ctx, name)
		if err != nil {
			return rec, nil, err
		}
		ended := append([]string{}, nodes...)
		if len(ended) == 0 {
			ended = append(ended, rec.Survivors.Nodes...)
		}
		if i := slices.IndexFunc(ended, func(n string) bool { return !rec.Survivors.Has(n) }); i >= 0 {
			return rec, nil, fault.New(fault.NotFound, "unprotect "+ended[i],
				"it is not protected as the survivor of a restore; nothing was changed. Protected nodes: %s",
				cmp.Or(strings.Join(rec.Survivors.Nodes, ", "), "none"))
		}
		if len(ended) == 0 {
			return rec, ended, nil
		}
		rec.Survivors.Nodes = slices.DeleteFunc(rec.Survivors.Nodes, func(n string) bool { return slices.Contains(ended, n) })
		if _, err := st.PutRecord(ctx, rec, rev); !fault.Is(err, fault.Conflict) || attempt == unprotectAttempts {
			return rec, ended, err
		}
	}
}
