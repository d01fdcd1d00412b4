package worker

import (
	"context"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/interceptor"
	"k8s.io/utils/lru"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/reach"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// dialling are the types of the operations that call the nodes of an existing cluster.
var dialling = []string{
	api.TypeApplyCluster, api.TypePlanCluster, api.TypeRollingUpgrade, api.TypeCheckDrift, api.TypeBackupCluster, api.TypeSnapshotCluster,
	api.TypeReplaceNode, api.TypeRollbackNode, api.TypeRestoreCluster, api.TypeRotateSecrets, api.TypeReleaseCluster, api.TypeDeleteCluster,
}

// refreshWithin limits the delay of an operation whose cloud does not answer.
const refreshWithin = 10 * time.Second

// freshAddresses lets each operation begin with the addresses that the cloud shows. Groups follow them, too, but only at their next comparison.
type freshAddresses struct {
	interceptor.WorkerInterceptorBase
	addresses reach.Addresses
	begun     *lru.Cache
}

func newFreshAddresses(a reach.Addresses) *freshAddresses {
	return &freshAddresses{addresses: a, begun: lru.New(knownRuns)}
}

func (f *freshAddresses) InterceptActivity(_ context.Context, next interceptor.ActivityInboundInterceptor) interceptor.ActivityInboundInterceptor {
	return &freshAddressesInbound{ActivityInboundInterceptorBase: interceptor.ActivityInboundInterceptorBase{Next: next}, fresh: f}
}

// refresh acts before the first activity of a run on this worker. It fails none: a backup must not depend on the cloud's API.
func (f *freshAddresses) refresh(ctx context.Context, info activity.Info) {
	run := info.WorkflowExecution
	id := strings.Split(run.ID, "/")
	if len(id) < 3 || !strings.HasPrefix(run.ID, cluster.IDPrefix(id[1])) || !slices.Contains(dialling, info.WorkflowType.Name) {
		return
	}
	if _, known := f.begun.Get(run.RunID); known {
		return
	}
	defer attempt.Heartbeat(ctx, "reading the addresses of the machines")()
	ctx, cancel := attempt.Within(ctx, refreshWithin)
	defer cancel()
	if err := f.addresses.Refresh(ctx, id[1]); err != nil {
		activity.GetLogger(ctx).Debug("the known addresses of the machines are used", "cluster", id[1], "error", err)
	}
	f.begun.Add(run.RunID, nil)
}

type freshAddressesInbound struct {
	interceptor.ActivityInboundInterceptorBase
	fresh *freshAddresses
}

func (i *freshAddressesInbound) ExecuteActivity(ctx context.Context, in *interceptor.ExecuteActivityInput) (any, error) {
	i.fresh.refresh(ctx, activity.GetInfo(ctx))
	return i.Next.ExecuteActivity(ctx, in)
}

// TellMoved implements reach.MovedMembers.
func (g groups) TellMoved(ctx context.Context, ref cluster.Ref, group string, moved []cluster.NodeAddress) error {
	message := api.OwnMessage{Message: api.GroupMessage{Cluster: ref, Moved: moved}}
	return groupFault("tell group "+group+" of new addresses", g.temporal.SignalWorkflow(ctx, cluster.GroupID(ref.Name, group), "", api.SignalAsk, message))
}
