package starter

import (
	"context"
	"fmt"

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
}

func (o owner) String() string {
	text := fmt.Sprintf("%s (%s, %s", o.Owner, o.File, o.State)
	if o.Paused {
		text += ", paused"
	}
	return text + ")"
}

// ownerOf returns the source that follows the cluster of a record; nil if there is none, or it has no file for the cluster.
func ownerOf(ctx context.Context, st *store.Store, rec cluster.Record) (*owner, error) {
	if rec.Owner.Source == "" || !isLive(rec) {
		return nil, nil
	}
	name := rec.Ref.Name
	src := cluster.ObjectSource(name)
	src.Adopt = []string{name} // only the workers know their list
	if _, object := rec.Owner.Object(); !object {
		var err error
		if src, err = st.Source(ctx, rec.Owner.Source); fault.Is(err, fault.NotFound) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
	}
	status, err := st.SourceStatus(ctx, src)
	for _, c := range status.Clusters {
		if c.Name == name && c.State != cluster.FollowMissing && src.Owns(rec, c) {
			return &owner{Owner: rec.Owner, File: c.File, State: c.State, Paused: src.Pauses(name)}, nil
		}
	}
	return nil, err
}

// What a source does after a command.
const (
	afterChange   = "What you change by hand stays only until the spec changes there."
	afterRepair   = "The next change of the spec there applies to all nodes."
	afterCancel   = "A canceled change of it goes on only with a newer spec, or when you resume this cluster there."
	afterDeletion = "The cluster is not created again while its spec stays there."
)

// tellOwner says that a source follows a cluster, and what that means. It is silent if the store cannot be read, which commands
// that need it report.
func (a storeAccess) tellOwner(ctx context.Context, name, effect string) {
	st, err := store.Open(ctx, store.Options{URL: a.cfg.Store, Key: a.cfg.StoreKey})
	if err != nil {
		return
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	rec, _, _ := st.Record(ctx, name) // it is empty after an error
	if o, err := ownerOf(ctx, st, rec); err == nil && o != nil {
		fmt.Fprintf(a.err, "Cluster %s follows %s. %s\n", name, printable(o.String()), effect)
	}
}
