package recovery

import (
	"context"
	"strings"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	sdk "go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// abandon starts the work on a node and ends, which leaves the work as the reset of an upgrade does.
func abandon(ctx workflow.Context, in api.NodeUpgradeInput) error {
	return workflow.ExecuteChildWorkflow(workflow.WithChildOptions(ctx, workflow.ChildWorkflowOptions{
		WorkflowID: cluster.NodeWorkID(lives.Demo, in.Target.Node.Name), TaskQueue: api.TaskQueue, ParentClosePolicy: enumspb.PARENT_CLOSE_POLICY_ABANDON,
	}), api.TypeUpgradeNode, in).GetChildWorkflowExecution().Get(ctx, nil)
}

func TestWorkOnANodeOutlivesItsOperation(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		node, _ := l.BlockDrain(0)
		var in api.NodeUpgradeInput
		for _, r := range l.Temporal.Runs() {
			if r.ID == cluster.NodeWorkID(lives.Demo, node) {
				l.Must(l.Options.DataConverter.FromPayloads(l.Temporal.History(r.RunID)[0].GetWorkflowExecutionStartedEventAttributes().GetInput(), &in))
			}
		}
		if out := l.Run("status", lives.Demo).Out; strings.Contains(out, "an operation that has ended") {
			l.T.Fatalf("the work of the running operation is a problem:\n%s", out)
		}
		l.Cancel()
		const queue = "abandon"
		l.Temporal.StartWorker(l.Options, func(c client.Client, life context.Context) sdk.Worker {
			w := sdk.New(c, queue, sdk.Options{BackgroundActivityContext: life})
			w.RegisterWorkflow(abandon)
			return w
		})
		_, err := l.Client.ExecuteWorkflow(l.T.Context(), client.StartWorkflowOptions{TaskQueue: queue}, abandon, in)
		l.Must(err)
		l.Pass(time.Minute)
		since, out := len(l.World.Events()), l.Run("status", lives.Demo).Out
		if !strings.Contains(out, "node "+node+" is still being changed") || !strings.Contains(out, "node "+node+": drain") ||
			strings.Contains(out, "no operation is running") {
			l.T.Fatalf("status does not show the work:\n%s", out)
		}
		l.Says("node "+node+": it keeps its previous config", "cancel", lives.Demo)
		l.Heal()
		l.Pass(5 * time.Minute)
		l.WantEvents(since, world.Rebooted, 0)
		l.WantServing(lives.Workers, l.Names(lives.Workers)...)
		l.Says("no operation is running", "cancel", lives.Demo)
	})
}
