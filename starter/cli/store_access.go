package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/installation"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// StoreAccess opens the encrypted store and reads its records.
type StoreAccess struct {
	cfg *Config
	UI  *Terminal
	// Conn is asked which store the workers use.
	Conn  *Connection
	Trail *directTrail
}

func (a StoreAccess) options() store.Options {
	return store.Options{URL: a.cfg.Store, Key: a.cfg.StoreKey}
}

// open opens the store, unless the command uses a server. The caller closes it.
func (a StoreAccess) open(ctx context.Context) (*store.Store, error) {
	if err := a.cfg.Route.needsDirect(); err != nil {
		return nil, err
	}
	return store.Open(ctx, a.options())
}

// OpenStore opens the encrypted store. If there is none, the error names the store of the workers, if it is
// known. The caller closes the store.
func (a StoreAccess) OpenStore(ctx context.Context) (*store.Store, error) {
	st, err := a.open(ctx)
	if errors.Is(err, store.ErrNoStore) {
		err = a.WithWorkerStore(ctx, nil, store.Location(a.options()), err)
	}
	return st, err
}

// OpenRecord is openAnyRecord for commands that refuse a released cluster.
func (a StoreAccess) OpenRecord(ctx context.Context, name string) (*store.Store, cluster.Record, error) {
	st, rec, err := a.OpenAnyRecord(ctx, name)
	if refusal := runs.RefuseReleased(rec); refusal != nil {
		_ = st.Close() // nothing is buffered
		return nil, cluster.Record{}, refusal
	}
	return st, rec, err
}

// OpenAnyRecord opens the store and reads a cluster's record, as record does. The
// caller closes the store.
func (a StoreAccess) OpenAnyRecord(ctx context.Context, name string) (*store.Store, cluster.Record, error) {
	st, err := a.OpenStore(ctx)
	if err != nil {
		return nil, cluster.Record{}, err
	}
	rec, err := runs.ReadRecord(ctx, st, name)
	if err != nil {
		_ = st.Close() // nothing is buffered
		if fault.Is(err, fault.NotFound) {
			err = a.WithWorkerStore(ctx, nil, st.Location(), err)
		}
		return nil, cluster.Record{}, err
	}
	return st, rec, nil
}

// RecordReader returns a reader of a cluster's record. The record is empty if it cannot be read, which the command reports later.
func (a StoreAccess) RecordReader(ctx context.Context, name string) func() cluster.Record {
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

// DialRecord reads a cluster's record, as record does, and connects to Temporal.
// The caller closes the client.
func (a StoreAccess) DialRecord(ctx context.Context, name string) (client.Client, cluster.Record, error) {
	st, rec, err := a.OpenRecord(ctx, name)
	if err != nil {
		return nil, rec, err
	}
	_ = st.Close() // nothing is buffered
	t, err := a.Conn.Dial(ctx)
	return t, rec, err
}

// Recorded reads the record of a cluster that may not exist. Before the first cluster there is no store
// either. That is printed, since the URL may be wrong.
func (a StoreAccess) Recorded(ctx context.Context, name string) (rec cluster.Record, ok bool, err error) {
	st, err := a.open(ctx)
	if errors.Is(err, store.ErrNoStore) {
		fmt.Fprintf(a.UI.Err, "There is no store at %s, so no cluster is recorded. Check --store or ICHOR_STORE.\n", store.Location(a.options()))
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

// NoStoreError is an error of Temporal because of which a store that does not exist was not created.
type NoStoreError struct{ error }

func (e NoStoreError) Unwrap() error { return e.error }

// WorkerStoreTimeout limits the search for the workers' store, which is only part of a message. Tests are more patient.
var WorkerStoreTimeout = 2 * time.Second

// OpenStoreToWrite opens the store for a command that stores documents. It creates the store only if Temporal
// answers, and shows that no other one is in use. The caller closes the store.
func (a StoreAccess) OpenStoreToWrite(ctx context.Context) (*store.Store, error) {
	return a.OpenOrCreateStore(ctx, false)
}

// OpenOrCreateStore is openStoreToWrite; with offline it also creates the store when Temporal is unreachable.
func (a StoreAccess) OpenOrCreateStore(ctx context.Context, offline bool) (*store.Store, error) {
	st, made, err := installation.OpenStore(ctx, store.Options{URL: a.cfg.Store, Key: a.cfg.StoreKey},
		func(ctx context.Context) (installation.Installation, error) {
			t, err := a.Conn.Dial(ctx)
			if offline && fault.Is(err, fault.Unavailable) {
				return installation.Installation{}, nil
			}
			if err != nil {
				return installation.Installation{}, NoStoreError{err}
			}
			defer t.Close()
			return installation.Find(ctx, t, installation.Query{TaskQueue: a.cfg.TaskQueue, Groups: api.ListedGroups})
		})
	if made {
		fmt.Fprintln(a.UI.Err, "Created a new store, "+st.Location()+"; back up its key.")
	}
	return st, err
}

// WithWorkerStore completes an error with the store that the workers use, when this command
// uses another one; t is nil before there is a connection.
func (a StoreAccess) WithWorkerStore(ctx context.Context, t client.Client, own string, err error) error {
	ctx, cancel := context.WithTimeout(ctx, WorkerStoreTimeout)
	defer cancel()
	if t == nil {
		var dialErr error
		if t, dialErr = a.Conn.Dial(ctx); dialErr != nil {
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

// TellOwner says that a source follows a cluster, and what that means.
func (a StoreAccess) TellOwner(ctx context.Context, name, effect string) {
	st, err := a.open(ctx)
	if err != nil {
		return // commands that need the store report that
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	if text := ops.OwnerNotice(ctx, st, name, effect); text != "" {
		fmt.Fprintln(a.UI.Err, text)
	}
}
