package starter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/installation"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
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

// openStoreToWrite opens the store for a command that stores documents. It creates the store only if Temporal
// answers, and shows that no other one is in use. The caller closes the store.
func (a storeAccess) openStoreToWrite(ctx context.Context) (*store.Store, error) {
	return a.openOrCreateStore(ctx, false)
}

// noStoreError is an error of Temporal because of which a store that does not exist was not created.
type noStoreError struct{ error }

func (e noStoreError) Unwrap() error { return e.error }

// openOrCreateStore is openStoreToWrite; with offline it also creates the store when Temporal is unreachable.
func (a storeAccess) openOrCreateStore(ctx context.Context, offline bool) (*store.Store, error) {
	st, made, err := installation.OpenStore(ctx, store.Options{URL: a.cfg.Store, Key: a.cfg.StoreKey},
		func(ctx context.Context) (installation.Installation, error) {
			t, err := a.temporal.dial(ctx)
			if offline && fault.Is(err, fault.Unavailable) {
				return installation.Installation{}, nil
			}
			if err != nil {
				return installation.Installation{}, noStoreError{err}
			}
			defer t.Close()
			return installation.Find(ctx, t, installation.Query{TaskQueue: a.cfg.TaskQueue, Groups: api.ListedGroups})
		})
	if made {
		fmt.Fprintln(a.ui.err, "Created a new store, "+st.Location()+"; back up its key.")
	}
	return st, err
}

// workerStoreTimeout limits the search for the workers' store, which is only part of a message. Tests are more patient.
var workerStoreTimeout = 2 * time.Second

// withWorkerStore completes an error with the store that the workers use, when this command
// uses another one; t is nil before there is a connection.
func (a storeAccess) withWorkerStore(ctx context.Context, t client.Client, own string, err error) error {
	ctx, cancel := context.WithTimeout(ctx, workerStoreTimeout)
	defer cancel()
	if t == nil {
		var dialErr error
		if t, dialErr = a.temporal.dial(ctx); dialErr != nil {
			if errors.Is(err, store.ErrNoStore) && a.cfg.Store == "" {
				return fmt.Errorf("%w. %s", err, a.cfg.startHint())
			}
			return err
		}
		defer t.Close()
	}
	theirs, storeErr := installation.Stores(ctx, t, a.cfg.TaskQueue)
	if storeErr != nil || len(theirs) == 0 || slices.Contains(theirs, own) {
		return err
	}
	return fmt.Errorf("%w. The workers use the store %s, and this command uses %s: %s", err, theirs[0], own, remedy.UseWorkersStore())
}
