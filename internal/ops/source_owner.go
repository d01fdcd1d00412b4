package ops

import (
	"context"
	"fmt"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/gitops"
	"github.com/ichor-project/ichor/internal/phrase"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// Owner is the source that follows a cluster, with what it knows of it.
type Owner struct {
	cluster.Owner
	File   string             `json:"file"`
	State  gitops.FollowState `json:"state"`
	Paused bool               `json:"paused,omitempty"`
	// Turn is the cluster's part in a fleet rollout, if it has one. Only ichor status sets it.
	Turn *ClusterTurn `json:"fleet,omitempty"`
	// Actions are those for which the source waits.
	Actions []Action `json:"actions,omitempty"`

	source gitops.GitSource
	// run is that of the source, if its outcome is not known yet.
	run string
	// message explains State. wavesProblem is that of a file of waves which the source has read; only ichor status sets it.
	message, wavesProblem string
}

func (o Owner) String() string {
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
func ownerOf(ctx context.Context, st *store.Store, rec cluster.Record) (*Owner, error) {
	f, followed := st.Sources().Following(ctx, rec)[rec.Ref.Name]
	if !followed || f.Err != nil {
		return nil, f.Err
	}
	c := f.Cluster
	return &Owner{
		Owner: rec.Owner, File: c.File, State: c.State, Paused: f.Source.Pauses(c.Name), Actions: sourceActions(f.Source, c), source: f.Source, run: c.RunID,
		message: c.Message,
	}, nil
}

// What a source does after a command.
const (
	AfterChange   = "The next spec change there overwrites manual changes."
	afterRepair   = "The next change of the spec there applies to all nodes."
	afterCancel   = "The canceled change continues only with a newer spec, or when you resume this cluster there."
	afterDeletion = "The cluster is not created again while its spec stays there."
)

func knownOwner(ctx context.Context, st *store.Store, name string) *Owner {
	rec, _, _ := st.Record(ctx, name) // it is empty after an error
	o, _ := ownerOf(ctx, st, rec)     // it is nil after an error
	return o
}

func (o *Owner) notice(name, effect string) string {
	if o == nil {
		return ""
	}
	return fmt.Sprintf("Cluster %s syncs from %s. %s", name, phrase.Printable(o.String()), effect)
}

// tellOwner adds the ownerNotice to an answer. It is silent if the store cannot be read, which calls that need it report.
func (a direct) tellOwner(ctx context.Context, name, effect string, w *Warned) (*store.Store, *Owner) {
	st, err := a.in.Store(ctx)
	if err != nil {
		return nil, nil
	}
	o := knownOwner(ctx, st, name)
	if o != nil {
		w.tell("%s", o.notice(name, effect))
	}
	return st, o
}

// tellCancel is tellOwner after a cancellation, of which it tells a Git source, too.
func (a direct) tellCancel(ctx context.Context, name string, w *Warned) {
	st, o := a.tellOwner(ctx, name, afterCancel, w)
	if o == nil {
		return
	}
	if _, object := o.Object(); object || o.run == "" {
		return
	}
	if err := requestCancel(ctx, st, name, *o); err != nil {
		w.tell("The source could not be notified, and will use the run's result instead: %s", phrase.Printable(err.Error()))
	}
}

// requestCancel tells a Git source that its run was cancelled, and withdraws earlier requests to resume the cluster: a paused
// source has not read them yet.
func requestCancel(ctx context.Context, st *store.Store, name string, o Owner) error {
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
	return st.Sources().AddRequest(ctx, o.source, gitops.SourceRequest{Cancelled: o.run})
}

// OwnerNotice says that a source follows a cluster, and what that means; empty if none is known to.
func OwnerNotice(ctx context.Context, st *store.Store, name, effect string) string {
	return knownOwner(ctx, st, name).notice(name, effect)
}
