package starter

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/secrets/store"
)

func newStore(a *app) *cobra.Command {
	c := &cobra.Command{Use: "store", Short: "Create the store of an installation", Args: cobra.NoArgs}
	c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	c.AddCommand(&cobra.Command{
		Use:   "create",
		Short: "Create a new store, with a key file if it is a directory",
		Long: `create creates the store that --store names, unless it exists. The command works even if
Ichor already uses another store.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o := store.Options{URL: a.cfg.Store, Key: a.cfg.StoreKey}
			st, err := store.Open(cmd.Context(), o)
			made := errors.Is(err, store.ErrNoStore)
			if made {
				st, err = store.Create(cmd.Context(), o)
			}
			if err != nil {
				return err
			}
			_ = st.Close() // nothing is buffered
			if a.isJSON() {
				return a.printJSON(map[string]any{"store": st.Location(), "made": made})
			}
			if made {
				fmt.Fprintln(a.out, "Created the store "+st.Location()+"; back up its key.")
				return nil
			}
			fmt.Fprintln(a.out, "The store "+st.Location()+" exists.")
			return nil
		},
	})
	return c
}
