package machinecmd

import (
	"cmp"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/cli"
)

func newMachinesList(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "list [-f FILE]",
		Short: "Show which cluster has which machine",
		Long: `list shows the machines that the store knows, each as free, claimed, member, releasing
(being reset) or dirty. With -f it adds the pool's machines that were never used. It contacts
neither Temporal nor the machines, so a free machine may be switched off.

JSON: a list of name, mac, address, state, cluster, group, since and note.`,
		Args: cobra.NoArgs,
	}
	file := poolFileFlag(c)
	c.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		ctx := cmd.Context()
		var pool cluster.Pool
		if *file != "" {
			if pool, err = loadPool(ctx, a, *file); err != nil {
				return err
			}
		}
		listed, err := cli.Invoke(ctx, a.Terminal, a.Runs.Operations(), ops.ListMachines, ops.MachinesQuery{Pool: pool.Spec.Machines})
		if err != nil {
			return err
		}
		rows := listed.Machines
		switch {
		case a.IsJSON():
			return a.PrintJSON(rows)
		case len(rows) == 0:
			fmt.Fprintln(a.Out, "No machines in the store "+listed.Store+". To include those of a pool, add -f FILE.")
			return nil
		}
		return printMachines(a.Out, rows)
	}
	return c
}

func printMachines(out io.Writer, rows []ops.ListedMachine) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tADDRESS\tMAC\tSTATE\tGROUP\tSINCE\tNOTE")
	for _, r := range rows {
		group, since := "-", "-"
		if r.Cluster != "" {
			group = r.Cluster + "/" + r.Group
		}
		if !r.Since.IsZero() {
			since = r.Since.Local().Format(time.DateTime)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", r.Name, phrase.Printable(cmp.Or(r.Address, "-")), r.MAC, r.State, group, since, phrase.Printable(r.Note))
	}
	return w.Flush()
}
