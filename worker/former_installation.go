package worker

import (
	"context"
	"errors"
	"strings"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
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

// fencedStore stops the work on a cluster that was recovered in another Temporal namespace. The former one may come back with the same
// store and cloud account, and would create a second set of machines. It also stops the work on a released cluster. Whatever creates or
// deletes a machine, or reaches a node, reads the record first.
type fencedStore struct {
	activities.Store
	temporal client.Client
	// namespaces has the id of the namespace by run: a worker may outlive the database of its Temporal server.
	namespaces *lru.Cache
}

func newFencedStore(st activities.Store, temporal client.Client) fencedStore {
	return fencedStore{Store: st, temporal: temporal, namespaces: lru.New(knownRuns)}
}

// namespace returns the id of an activity's namespace. Its name is often the same in all installations.
func (s fencedStore) namespace(ctx context.Context) (string, error) {
	info := activity.GetInfo(ctx)
	known, _ := s.namespaces.Get(info.WorkflowExecution.RunID)
	if id, ok := known.(string); ok {
		return id, nil
	}
	out, err := s.temporal.WorkflowService().DescribeNamespace(ctx, &workflowservice.DescribeNamespaceRequest{Namespace: info.Namespace})
	if err != nil {
		return "", connect.Worker.Fault("read the id of the namespace", err)
	}
	s.namespaces.Add(info.WorkflowExecution.RunID, out.GetNamespaceInfo().GetId())
	return out.GetNamespaceInfo().GetId(), nil
}

// Record implements activities.Store. Errors: also Unsafe for a workflow of a cluster that belongs to another namespace, or is released.
func (s fencedStore) Record(ctx context.Context, name string) (cluster.Record, int64, error) {
	rec, rev, err := s.Store.Record(ctx, name)
	released := rec.Phase == cluster.PhaseReleased
	if err != nil || rec.Temporal.ID == "" && !released || rec.Phase == cluster.PhaseDeleted {
		return rec, rev, err
	}
	info := activity.GetInfo(ctx)
	run := info.WorkflowExecution
	switch {
	case strings.HasPrefix(watch.ReadFor(ctx), cluster.IDPrefix(name)):
		return rec, rev, s.fenceMonitor(ctx, rec)
	case !strings.HasPrefix(run.ID, cluster.IDPrefix(name)):
		return rec, rev, nil
	case released && info.WorkflowType.Name != api.TypeReleaseCluster:
		return cluster.Record{}, 0, s.refuseReleased(ctx, rec.Ref, info)
	case released, info.WorkflowType.Name == api.TypeRecoverCluster:
		return rec, rev, nil
	}
	own, err := s.namespace(ctx)
	if err != nil || own == rec.Temporal.ID {
		return rec, rev, err
	}
	refusal := fault.New(fault.Unsafe, "read the cluster record", "cluster %q was recovered or taken over in another Temporal namespace, "+
		"which manages it now. If that one is lost, run: %s", name, remedy.TakeOver(name))
	if run.ID != cluster.LifecycleID(name) { // an operation fails, and shows why
		activity.GetLogger(ctx).Warn("a workflow is terminated", "reason", refusal.Message)
		notices := workflow.Execution{ID: cluster.NoticesID(name)} // none would end them
		if err := s.stop(ctx, rec.Ref, info.TaskQueue, refusal.Message, notices, run); err != nil {
			return cluster.Record{}, 0, err
		}
	}
	return cluster.Record{}, 0, refusal
}

// fenceMonitor refuses the monitor a cluster that is not managed here. The monitor wakes the group for that, whose own read stops it.
func (s fencedStore) fenceMonitor(ctx context.Context, rec cluster.Record) error {
	own, err := s.namespace(ctx)
	if err != nil || own == rec.Temporal.ID && rec.Phase != cluster.PhaseReleased {
		return err
	}
	return &fault.Error{Kind: fault.Unsafe, Reason: fault.OtherCluster, Op: "read the cluster record", Message: "the cluster is not managed in this namespace"}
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
