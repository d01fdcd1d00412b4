package ops

import (
	"context"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// What a source does after a command.
const (
	AfterChange   = "The next spec change there overwrites manual changes."
	afterRepair   = "The next change of the spec there applies to all nodes."
	afterCancel   = "The canceled change continues only with a newer spec, or when you resume this cluster there."
	afterDeletion = "The cluster is not created again while its spec stays there."
)

// tellOwner adds the ownerNotice to an answer. It is silent if the store cannot be read, which calls that need it report.
func (a direct) tellOwner(ctx context.Context, name, effect string, w *report.Warned) (*store.Store, *sourceview.Owner) {
	st, err := a.in.Store(ctx)
	if err != nil {
		return nil, nil
	}
	o := sourceview.KnownOwner(ctx, st, name)
	if o != nil {
		w.Tell("%s", o.Notice(name, effect))
	}
	return st, o
}

// tellCancel is tellOwner after a cancellation, of which it tells a Git source, too.
func (a direct) tellCancel(ctx context.Context, name string, w *report.Warned) {
	st, o := a.tellOwner(ctx, name, afterCancel, w)
	if o == nil {
		return
	}
	if _, object := o.Object(); object || o.OpenRun == "" {
		return
	}
	if err := requestCancel(ctx, st, name, *o); err != nil {
		w.Tell("The source could not be notified, and will use the run's result instead: %s", phrase.Printable(err.Error()))
	}
}

// requestCancel tells a Git source that its run was cancelled, and withdraws earlier requests to resume the cluster: a paused
// source has not read them yet.
func requestCancel(ctx context.Context, st *store.Store, name string, o sourceview.Owner) error {
	requests, err := st.Sources().Requests(ctx, o.GitSource)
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
	return st.Sources().AddRequest(ctx, o.GitSource, gitops.SourceRequest{Cancelled: o.OpenRun})
}

// OwnerNotice says that a source follows a cluster, and what that means; empty if none is known to.
func OwnerNotice(ctx context.Context, st *store.Store, name, effect string) string {
	return sourceview.KnownOwner(ctx, st, name).Notice(name, effect)
}
