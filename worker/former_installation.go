package worker

import (
	"context"
	"errors"
	"strings"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/workflow"
	"k8s.io/utils/lru"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/workflows/api"
)

// fencedStore stops the work on a cluster that this Temporal namespace does not manage: two installations would each create a set of
// machines, and delete those of the other. It also stops the work with an outdated store, and on a released cluster. Whatever creates or
// deletes a machine, or reaches a node, reads the record first.
type fencedStore struct {
	activities.Store
	temporal client.Client
	owners   *ownership
	// namespaces has the id of the namespace by run: a worker may outlive the database of its Temporal server.
	namespaces *lru.Cache
}

func newFencedStore(st activities.Store, owners *ownership) fencedStore {
	return fencedStore{Store: st, temporal: owners.temporal, owners: owners, namespaces: lru.New(knownRuns)}
}

// namespace returns the id of an activity's namespace.
func (s fencedStore) namespace(ctx context.Context) (string, error) {
	info := activity.GetInfo(ctx)
	known, _ := s.namespaces.Get(info.WorkflowExecution.RunID)
	if id, ok := known.(string); ok {
		return id, nil
	}
	id, err := s.owners.namespaceID(ctx, info.Namespace)
	if err == nil {
		s.namespaces.Add(info.WorkflowExecution.RunID, id)
	}
	return id, err
}

const opReadRecord = "read the cluster record"

// Record implements activities.Store. Errors: also, for a workflow of the cluster, Unsafe if its namespace is barred or the cluster is
// released; NotYet until it is known whether the namespace that has managed it is lost.
func (s fencedStore) Record(ctx context.Context, name string) (cluster.Record, int64, error) {
	rec, rev, err := s.Store.Record(ctx, name)
	if err != nil || rec.Phase == cluster.PhaseDeleted || !activity.IsActivity(ctx) {
		return rec, rev, err
	}
	info, released := activity.GetInfo(ctx), rec.Phase == cluster.PhaseReleased
	monitors := strings.HasPrefix(watch.ReadFor(ctx), cluster.IDPrefix(name))
	switch {
	case monitors && released:
		return rec, rev, notMonitored()
	case monitors:
	case !strings.HasPrefix(info.WorkflowExecution.ID, cluster.IDPrefix(name)):
		return rec, rev, nil
	case released && info.WorkflowType.Name != api.TypeReleaseCluster:
		return cluster.Record{}, 0, s.refuseReleased(ctx, rec.Ref, info)
	case released, info.WorkflowType.Name == api.TypeRecoverCluster:
		return rec, rev, nil
	}
	own, err := s.namespace(ctx)
	if err != nil {
		return cluster.Record{}, 0, err
	}
	rec, settled, err := s.owners.settle(ctx, own, rec, s.owners.recentMark(ctx, rec), rec.Phase != cluster.PhaseReady)
	switch rev = max(rev, int64(settled)); {
	case err != nil:
		return cluster.Record{}, 0, fault.New(fault.Unavailable, opReadRecord, "%v", err) // also after a conflict
	case rec.Temporal.Ownership(own) == cluster.Manages:
		return rec, rev, nil
	case monitors:
		return rec, rev, notMonitored()
	}
	return cluster.Record{}, 0, s.refuse(ctx, rec, own, info)
}

// refuse returns why a workflow does not get the record of its cluster, and ends what nobody watches. A command waits for the healer to decide.
func (s fencedStore) refuse(ctx context.Context, rec cluster.Record, own string, info activity.Info) error {
	name, run := rec.Ref.Name, info.WorkflowExecution
	if rec.Temporal.Ownership(own) == cluster.Undecided && (rec.Temporal.ID == "" || !isUnattended(info, name)) {
		return fault.New(fault.NotYet, opReadRecord, "another Temporal namespace has managed cluster %q, and has %s to show that it still runs. "+
			"If it is lost, you can skip the wait with: %s", name, answerPasses*healInterval, remedy.TakeOver(name))
	}
	what, do := rec.Temporal.Refusal(name, own)
	refusal := fault.New(fault.Unsafe, opReadRecord, "%s; %s", what, do)
	if isUnattended(info, name) { // a command fails, and shows why
		activity.GetLogger(ctx).Warn("a workflow is terminated", "reason", refusal.Message)
		notices := workflow.Execution{ID: cluster.NoticesID(name)} // none would end them
		if err := s.stop(ctx, rec.Ref, info.TaskQueue, refusal.Message, notices, run); err != nil {
			return err
		}
	}
	return refusal
}

// notMonitored refuses the monitor a cluster that is not managed here. The monitor wakes the group for that, whose own read stops it.
func notMonitored() error {
	return &fault.Error{Kind: fault.Unsafe, Reason: fault.OtherCluster, Op: opReadRecord, Message: "the cluster is not managed in this namespace"}
}

// stop deletes the schedules of a cluster in this namespace, and terminates some workflows. That changes no machine.
func (s fencedStore) stop(ctx context.Context, ref cluster.Ref, queue, why string, workflows ...workflow.Execution) error {
	all := schedules{s.temporal, queue}
	if err := errors.Join(all.DeleteSchedule(ctx, ref), backups{all}.DeleteBackups(ctx, ref)); err != nil {
		return err
	}
	for _, run := range workflows {
		err := s.temporal.TerminateWorkflow(ctx, run.ID, run.RunID, why)
		if _, ended := errors.AsType[*serviceerror.NotFound](err); err != nil && !ended {
			return connect.Worker.Fault("terminate "+run.ID, err)
		}
	}
	return nil
}
