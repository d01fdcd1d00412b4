package starter

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// owner is the source that follows a cluster, with what it knows of it.
type owner struct {
	cluster.Owner
	File   string              `json:"file"`
	State  cluster.FollowState `json:"state"`
	Paused bool                `json:"paused,omitempty"`
	// Turn is the cluster's part in a fleet rollout, if it has one. Only ichor status sets it.
	Turn *clusterTurn `json:"fleet,omitempty"`

	source cluster.GitSource
	// run is that of the source, if its outcome is not known yet.
	run string
}

func (o owner) String() string {
	text := fmt.Sprintf("%s (%s, %s", o.Owner, o.File, o.State)
	if o.Turn != nil && o.Turn.Wave != "" {
		text += ", wave " + o.Turn.Wave
	}
	if o.Paused {
		text += ", paused"
	}
	return text + ")"
}

// ownerOf returns the source that follows the cluster of a record; nil if there is none, or it has no file for the cluster.
func ownerOf(ctx context.Context, st *store.Store, rec cluster.Record) (*owner, error) {
	f, followed := st.Sources().Following(ctx, rec)[rec.Ref.Name]
	if !followed || f.Err != nil {
		return nil, f.Err
	}
	c := f.Cluster
	return &owner{Owner: rec.Owner, File: c.File, State: c.State, Paused: f.Source.Pauses(c.Name), source: f.Source, run: c.RunID}, nil
}

// adoptFrom returns from whom a source may take the clusters of its list. Those that were listed before are not asked for again:
// the flag repeats the whole list, also to add one name.
func adoptFrom(ctx context.Context, st *store.Store, src cluster.GitSource, listed []string) (map[string]string, error) {
	out := map[string]string{}
	for _, name := range src.Adopt {
		if slices.Contains(listed, name) {
			out[name] = src.AdoptFrom[name]
			continue
		}
		rec, _, err := st.Record(ctx, name)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, fmt.Errorf("--adopt %q: %w", name, err)
		}
		out[name] = rec.Tenure()
	}
	return out, nil
}

// What a source does after a command.
const (
	afterChange   = "The next spec change there overwrites manual changes."
	afterRepair   = "The next change of the spec there applies to all nodes."
	afterCancel   = "The canceled change continues only with a newer spec, or when you resume this cluster there."
	afterDeletion = "The cluster is not created again while its spec stays there."
)

// tellOwner says that a source follows a cluster, and what that means.
func (a storeAccess) tellOwner(ctx context.Context, name, effect string) {
	a.withOwner(ctx, name, func(_ *store.Store, o owner) { a.printOwner(name, o, effect) })
}

// tellCancel is tellOwner after a cancellation, of which it tells a Git source, too.
func (a storeAccess) tellCancel(ctx context.Context, name string) {
	a.withOwner(ctx, name, func(st *store.Store, o owner) {
		a.printOwner(name, o, afterCancel)
		if _, object := o.Object(); object || o.run == "" {
			return
		}
		if err := requestCancel(ctx, st, name, o); err != nil {
			fmt.Fprintf(a.ui.err, "The source could not be notified, and will use the run's result instead: %s\n", printable(err.Error()))
		}
	})
}

// requestCancel tells a Git source that its run was cancelled, and withdraws earlier requests to resume the cluster: a paused
// source has not read them yet.
func requestCancel(ctx context.Context, st *store.Store, name string, o owner) error {
	requests, err := st.Sources().Requests(ctx, o.source)
	if err != nil {
		return err
	}
	for key, r := range requests {
		if r.Resume != name {
			continue
		}
		if err := st.DeleteObject(ctx, key); err != nil && !fault.Is(err, fault.NotFound) {
			return err
		}
	}
	return st.Sources().AddRequest(ctx, o.source, cluster.SourceRequest{Cancelled: o.run})
}

func (a storeAccess) printOwner(name string, o owner, effect string) {
	fmt.Fprintf(a.ui.err, "Cluster %s syncs from %s. %s\n", name, printable(o.String()), effect)
}

// withOwner calls f if a source follows a cluster. It is silent if the store cannot be read, which commands that need it report.
func (a storeAccess) withOwner(ctx context.Context, name string, f func(*store.Store, owner)) {
	st, err := store.Open(ctx, store.Options{URL: a.cfg.Store, Key: a.cfg.StoreKey})
	if err != nil {
		return
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	rec, _, _ := st.Record(ctx, name) // it is empty after an error
	if o, err := ownerOf(ctx, st, rec); err == nil && o != nil {
		f(st, *o)
	}
}
