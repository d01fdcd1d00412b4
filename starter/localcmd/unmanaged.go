package localcmd

import (
	"context"
	"fmt"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/starter/cli"
)

// unmanaged names the clusters of the store that this installation does not look after.
func (e *doctor) unmanaged(ctx context.Context, t client.Client, st *store.Store) {
	all, _ := records(ctx, st) // other checks tell what cannot be read
	for _, rec := range all {
		switch p, err := clusterview.Unmanaged(ctx, e.app.Queue, t, rec); {
		case err != nil:
			e.unknown("cluster "+rec.Ref.Name, err.Error())
		case p != nil:
			e.problem("cluster "+rec.Ref.Name, p.What, p.Do)
		}
	}
}

// checkFolder refuses a copy of another installation's folder. Its Temporal has the same namespace, so that both would count as the owner of
// the clusters, and it would continue their workflows from the time of the copy. With --adopt-store the copy gets an empty Temporal.
func (u *upCommand) checkFolder(ctx context.Context, c *local.Config, inUse bool) error {
	was := c.Inode
	if c.Inode = store.Inode(string(u.folder)); was == 0 || was == c.Inode {
		return nil
	}
	if inUse && !u.adoptStore {
		return fault.New(fault.Conflict, "start the local installation", "%s is a copy of another installation's folder, and two must not manage "+
			"the clusters of the store %s. To replace the original, run: %s",
			u.folder, store.Location(store.Options{URL: c.Store}), remedy.AdoptStore(u.typedFlags("adopt-store")...))
	}
	return u.folder.ForgetWorkflows(ctx)
}

// checkClusters takes over the clusters of an adopted store, and warns of those that the installation does not look after.
func (u *upCommand) checkClusters(ctx context.Context, c *local.Config) error {
	a := u.app
	st, err := store.Open(ctx, store.Options{URL: c.Store, Key: c.StoreKey})
	if err != nil {
		return nil // the worker may have credentials that this shell lacks, which the link to the console says
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	all, _ := records(ctx, st)
	if len(all) == 0 {
		return nil
	}
	a.Config.UseLocal(u.folder, c)
	t, err := a.Temporal.Dial(ctx)
	if err != nil && u.adoptStore {
		return err
	}
	if err != nil {
		fmt.Fprintf(a.Err, "Warning: the clusters were not checked: %v\n", err)
		return nil
	}
	defer t.Close()
	for _, rec := range all {
		if u.adoptStore {
			if err := cli.TakeOver(ctx, a, t, st, rec.Ref); err != nil {
				return err
			}
			fmt.Fprintf(a.Err, "This installation manages cluster %q, and starts its workflows within a minute.\n", rec.Ref.Name)
		} else if p, _ := clusterview.Unmanaged(ctx, a.Queue, t, rec); p != nil { // ichor doctor tells what is not known
			fmt.Fprintf(a.Err, "Warning: %s: %s\n  → %s\n", rec.Ref.Name, p.What, p.Do)
		}
	}
	return nil
}
