package localcmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/starter/cli"
)

// NewStore returns the command store.
func NewStore(a *cli.App) *cobra.Command {
	c := &cobra.Command{Use: "store", Short: "Create, mirror or repair the store of an installation", Args: cobra.NoArgs}
	c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	c.AddCommand(newStoreMirror(a), newStoreKey(a), newStoreRepair(a), &cobra.Command{
		Use:   "create",
		Short: "Create a new store, with a key file if it is a directory",
		Long: `create creates the store that --store names, unless it exists. The command works even if
Ichor already uses another store.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o := store.Options{URL: a.Config.Store, Key: a.Config.StoreKey}
			st, err := store.Open(cmd.Context(), o)
			made := errors.Is(err, store.ErrNoStore)
			if made {
				st, err = store.Create(cmd.Context(), o)
			}
			if err != nil {
				return err
			}
			_ = st.Close() // nothing is buffered
			if a.IsJSON() {
				return a.PrintJSON(map[string]any{"store": st.Location(), "made": made})
			}
			if made {
				fmt.Fprintln(a.Out, "Created the store "+st.Location()+"; back up its key.")
				return nil
			}
			fmt.Fprintln(a.Out, "The store "+st.Location()+" exists.")
			return nil
		},
	})
	return c
}
