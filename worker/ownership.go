package worker

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
)

const (
	// markTimeout limits a call for the mark of a cluster. An activity may wait for it, also when the cluster is down.
	markTimeout = 5 * time.Second
	// markAge is for how long a read counts. The healer reads more often, so activities only do after a start, or after the machine has slept.
	markAge = 5 * healInterval / 2
)

// ownership compares the records of clusters with the marks in the clusters. It is safe for concurrent use.
type ownership struct {
	store    *store.Store
	kube     *activities.KubeClients
	temporal client.Client
	log      *slog.Logger

	// marks has a seenMark by the uid of each cluster.
	marks sync.Map
}

// seenMark is the last mark that was read, and the time of the last attempt.
type seenMark struct {
	cluster.OwnerMark
	at time.Time
}

func newOwnership(st *store.Store, sys Systems, temporal client.Client, log *slog.Logger) *ownership {
	return &ownership{store: st, kube: &activities.KubeClients{Store: adapter.Store{Store: st}, Kube: sys.Kube}, temporal: temporal, log: log}
}

// namespaceID returns the id of a namespace. Its name is often the same in all installations.
func (o *ownership) namespaceID(ctx context.Context, name string) (string, error) {
	out, err := o.temporal.WorkflowService().DescribeNamespace(ctx, &workflowservice.DescribeNamespaceRequest{Namespace: name})
	return out.GetNamespaceInfo().GetId(), connect.Worker.Fault("read the id of the namespace", err)
}

// hasGroups reports whether this namespace has a node group of a cluster, running or not.
func (o *ownership) hasGroups(ctx context.Context, rec cluster.Record) (bool, error) {
	for _, id := range rec.GroupWorkflows {
		if info, err := (runs{o.temporal}).info(ctx, id); err != nil || info != nil {
			return err == nil, err
		}
	}
	return false, nil
}

// readMark reads the mark of a cluster, and reports whether it could. Otherwise it returns the last one: a cluster that is down must not
// stop its owner.
func (o *ownership) readMark(ctx context.Context, rec cluster.Record) (mark cluster.OwnerMark, read bool) {
	last, _ := o.marks.Load(rec.Ref.UID)
	seen, _ := last.(seenMark)
	if rec.Endpoint != "" && !rec.Importing() {
		read = o.call(ctx, rec, func(ctx context.Context, api activities.KubeAPI) (err error) {
			mark, err = api.OwnerMark(ctx)
			return err
		}) == nil
	}
	if !read {
		mark = seen.OwnerMark
	}
	if ctx.Err() == nil {
		o.marks.Store(rec.Ref.UID, seenMark{mark, time.Now().Round(0)}) // the monotonic clock stops while the machine sleeps
	}
	return mark, read
}

// recentMark is readMark, unless that was called a short time ago.
func (o *ownership) recentMark(ctx context.Context, rec cluster.Record) cluster.OwnerMark {
	last, _ := o.marks.Load(rec.Ref.UID)
	if seen, ok := last.(seenMark); ok && time.Since(seen.at) < markAge {
		return seen.OwnerMark
	}
	mark, _ := o.readMark(ctx, rec)
	return mark
}

func (o *ownership) writeMark(ctx context.Context, rec cluster.Record) error {
	err := o.call(ctx, rec, func(ctx context.Context, api activities.KubeAPI) error { return api.SetOwnerMark(ctx, rec.Mark()) })
	if err == nil {
		o.marks.Store(rec.Ref.UID, seenMark{rec.Mark(), time.Now().Round(0)})
	}
	return err
}

func (o *ownership) call(ctx context.Context, rec cluster.Record, do func(context.Context, activities.KubeAPI) error) error {
	ctx, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()
	api, _, err := o.kube.API(ctx, rec.Ref)
	if err != nil {
		return err
	}
	return do(ctx, api)
}

// settle returns the record as the mark leaves it. If the cluster has no owner, this namespace claims it if it has its node groups, as after
// an update, or if it begins to work on the cluster. rev is 0 if the record was not read again.
func (o *ownership) settle(
	ctx context.Context, own string, rec cluster.Record, mark cluster.OwnerMark, begins bool,
) (_ cluster.Record, rev store.Revision, err error) {
	claims := rec.Temporal.ID == "" && rec.Temporal.Ownership(own) != cluster.Barred
	if claims && !begins {
		if claims, err = o.hasGroups(ctx, rec); err != nil {
			return rec, 0, err
		}
	}
	if !claims && !mark.AheadOf(rec) {
		return rec, 0, nil
	}
	rec, rev, err = o.store.ChangeRecord(ctx, rec.Ref, func(r *cluster.Record) { // the mark may only be newer than the first read
		if r.BarIfOutdated(mark); claims {
			r.Claim(own, o.store.Place())
		}
	})
	if err == nil && rec.Temporal.Outdated {
		what, do := rec.Temporal.Refusal(rec.Ref.Name, own)
		o.log.Error("a cluster is not managed any more", "reason", what, "remedy", do)
	}
	return rec, rev, err
}
