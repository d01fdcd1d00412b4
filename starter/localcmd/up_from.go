package localcmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/cli"
)

// restore makes the store from the mirror that --from names, if any. The rest of the call then adopts it.
func (u *upCommand) restore(ctx context.Context, previous, c *local.Config) error {
	if u.from == "" || previous != nil && !u.adoptStore && !cli.SameStore(previous.Store, c.Store) {
		return nil // checkStore refuses to leave the previous store
	}
	a, o := u.app, store.Options{URL: c.Store, Key: c.StoreKey}
	done, err := store.Restore(ctx, o, u.from, a.AskForKey)
	if err != nil {
		return err
	}
	if done.Created {
		fmt.Fprintf(a.Err, "Restored the store from %s.\n", store.Location(store.Options{URL: u.from}))
		if done.Former != "" {
			fmt.Fprintf(a.Err, "The previous store is now in %s.\n", done.Former)
		}
		if len(done.Damaged) > 0 {
			fmt.Fprintf(a.Err, "Warning: these objects are damaged in the mirror, and were left out: %s\n", strings.Join(done.Damaged, ", "))
		}
		if err := u.folder.ForgetWorkflows(ctx); err != nil { // they belong to the previous store, which a running worker has open
			return err
		}
	}
	u.adoptStore = true
	return nil
}

// resumeSources gives the sources of a restored store their schedules, with their pauses. A worker would wait until their clusters answer,
// which may need a commit with this machine's address.
func (u *upCommand) resumeSources(ctx context.Context, c *local.Config) error {
	if u.from == "" {
		return nil
	}
	st, err := store.Open(ctx, store.Options{URL: c.Store, Key: c.StoreKey})
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	u.app.Config.UseLocal(u.folder, c)
	t, err := u.app.Temporal.Dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	for _, src := range sources(ctx, st) {
		if _, unknown := st.Sources().Schedule(ctx, src); unknown == nil { // custom resources have none
			err = errors.Join(err, ops.EnsureSchedule(ctx, c.TaskQueue, t, st, src, 0))
		}
	}
	return err
}

// sources returns those that can be read. ichor doctor tells of the others.
func sources(ctx context.Context, st *store.Store) (out []gitops.GitSource) {
	names, _ := st.Sources().Names(ctx)
	for _, name := range names {
		if src, err := st.Sources().Get(ctx, name); err == nil {
			out = append(out, src)
		}
	}
	return out
}
