package starter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/installation"
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/ops/runs"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// storeAccess opens the encrypted store and reads its records.
type storeAccess struct {
	cfg *config
	ui  *terminal
	// conn is asked which store the workers use.
	conn  *connection
	trail *directTrail
}

func (a storeAccess) options() store.Options {
	return store.Options{URL: a.cfg.Store, Key: a.cfg.StoreKey}
}

// open opens the store, unless the command uses a server. The caller closes it.
func (a storeAccess) open(ctx context.Context) (*store.Store, error) {
	if err := a.cfg.route.needsDirect(); err != nil {
		return nil, err
	}
	return store.Open(ctx, a.options())
}

// openStore opens the encrypted store. If there is none, the error names the store of the workers, if it is
// known. The caller closes the store.
func (a storeAccess) openStore(ctx context.Context) (*store.Store, error) {
	st, err := a.open(ctx)
	if errors.Is(err, store.ErrNoStore) {
		err = a.withWorkerStore(ctx, nil, store.Location(a.options()), err)
	}
	return st, err
}

// openRecord is openAnyRecord for commands that refuse a released cluster.
func (a storeAccess) openRecord(ctx context.Context, name string) (*store.Store, cluster.Record, error) {
	st, rec, err := a.openAnyRecord(ctx, name)
	if refusal := runs.RefuseReleased(rec); refusal != nil {
		_ = st.Close() // nothing is buffered
		return nil, cluster.Record{}, refusal
	}
	return st, rec, err
}

// openAnyRecord opens the store and reads a cluster's record, as record does. The
// caller closes the store.
func (a storeAccess) openAnyRecord(ctx context.Context, name string) (*store.Store, cluster.Record, error) {
	st, err := a.openStore(ctx)
	if err != nil {
		return nil, cluster.Record{}, err
	}
	rec, err := runs.ReadRecord(ctx, st, name)
	if err != nil {
		_ = st.Close() // nothing is buffered
		if fault.Is(err, fault.NotFound) {
			err = a.withWorkerStore(ctx, nil, st.Location(), err)
		}
		return nil, cluster.Record{}, err
	}
	return st, rec, nil
}

// recordReader returns a reader of a cluster's record. The record is empty if it cannot be read, which the command reports later.
func (a storeAccess) recordReader(ctx context.Context, name string) func() cluster.Record {
	return func() cluster.Record {
		st, err := a.open(ctx)
		if err != nil {
			return cluster.Record{}
		}
		defer func() { _ = st.Close() }() // nothing is buffered
		rec, _, _ := st.Record(ctx, name) // it is empty after an error
		return rec
	}
}

// dialRecord reads a cluster's record, as record does, and connects to Temporal.
// The caller closes the client.
func (a storeAccess) dialRecord(ctx context.Context, name string) (client.Client, cluster.Record, error) {
	st, rec, err := a.openRecord(ctx, name)
	if err != nil {
		return nil, rec, err
	}
	_ = st.Close() // nothing is buffered
	t, err := a.conn.dial(ctx)
	return t, rec, err
}

// recorded reads the record of a cluster that may not exist. Before the first cluster there is no store
// either. That is printed, since the URL may be wrong.
func (a storeAccess) recorded(ctx context.Context, name string) (rec cluster.Record, ok bool, err error) {
	st, err := a.open(ctx)
	if errors.Is(err, store.ErrNoStore) {
		fmt.Fprintf(a.ui.err, "There is no store at %s, so no cluster is recorded. Check --store or ICHOR_STORE.\n", store.Location(a.options()))
		return rec, false, nil
	}
	if err != nil {
		return rec, false, err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	rec, _, err = st.Record(ctx, name)
	if fault.Is(err, fault.NotFound) {
		return rec, false, nil
	}
	return rec, err == nil, err
}

// noStoreError is an error of Temporal because of which a store that does not exist was not created.
type noStoreError struct{ error }

func (e noStoreError) Unwrap() error { return e.error }

// workerStoreTimeout limits the search for the workers' store, which is only part of a message. Tests are more patient.
var workerStoreTimeout = 2 * time.Second

// openStoreToWrite opens the store for a command that stores documents. It creates the store only if Temporal
// answers, and shows that no other one is in use. The caller closes the store.
func (a storeAccess) openStoreToWrite(ctx context.Context) (*store.Store, error) {
	return a.openOrCreateStore(ctx, false)
}

// openOrCreateStore is openStoreToWrite; with offline it also creates the store when Temporal is unreachable.
func (a storeAccess) openOrCreateStore(ctx context.Context, offline bool) (*store.Store, error) {
	st, made, err := installation.OpenStore(ctx, store.Options{URL: a.cfg.Store, Key: a.cfg.StoreKey},
		func(ctx context.Context) (installation.Installation, error) {
			t, err := a.conn.dial(ctx)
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

// withWorkerStore completes an error with the store that the workers use, when this command
// uses another one; t is nil before there is a connection.
func (a storeAccess) withWorkerStore(ctx context.Context, t client.Client, own string, err error) error {
	ctx, cancel := context.WithTimeout(ctx, workerStoreTimeout)
	defer cancel()
	if t == nil {
		var dialErr error
		if t, dialErr = a.conn.dial(ctx); dialErr != nil {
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

// tellOwner says that a source follows a cluster, and what that means.
func (a storeAccess) tellOwner(ctx context.Context, name, effect string) {
	st, err := a.open(ctx)
	if err != nil {
		return // commands that need the store report that
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	if text := ops.OwnerNotice(ctx, st, name, effect); text != "" {
		fmt.Fprintln(a.ui.err, text)
	}
}
