package localcmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/backupfind"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
)

func newStoreRepair(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "repair",
		Short: "Put damaged objects of the store back from their copies",
		Long: `repair puts each damaged object of the store back from its copy. If that is damaged too, it
uses the cluster's last backup or an earlier version of its record. It changes no intact
object, and needs neither Temporal nor a worker.

It exits with 1 if an object stays damaged.

JSON: a list of key, and done or failed.`,
		Args: cobra.NoArgs,
	}
	from := c.Flags().String("from", "", "URL of the backup store, if no version of a cluster's record is intact")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		st, err := a.Store.OpenStore(cmd.Context())
		if err != nil {
			return err
		}
		defer func() { _ = st.Close() }() // nothing is buffered
		find := &backupfind.Finder{Installation: runs.Opened{Options: store.Options{URL: a.Config.Store, Key: a.Config.StoreKey}}}
		defer find.Close()
		found, err := st.Maintenance().Repair(cmd.Context(), func(ctx context.Context, where string) (*store.Store, error) {
			return find.StoreAt(ctx, st, cmp.Or(*from, where))
		})
		if err != nil && len(found) == 0 {
			return err
		}
		return cmp.Or(printRepairs(a, found), err)
	}
	return c
}

func printRepairs(a *cli.App, found []store.Damage) (err error) {
	failed := 0
	for _, d := range found {
		if d.Failed != "" {
			failed++
		}
		if !a.IsJSON() {
			fmt.Fprintf(a.Out, "%s: %s\n", d.Key, phrase.Printable(cmp.Or(d.Failed, d.Done)))
		}
	}
	if a.IsJSON() {
		err = a.PrintJSON(append([]store.Damage{}, found...))
	} else if len(found) == 0 {
		fmt.Fprintln(a.Out, "No object is damaged.")
	}
	if failed > 0 {
		return &report.RunError{Message: phrase.Count(failed, "object") + " could not be put back"}
	}
	return err
}
