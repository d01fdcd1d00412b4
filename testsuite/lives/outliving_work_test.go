package lives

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
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// abandon starts the work on a node and ends, which leaves the work as the reset of an upgrade does.
func abandon(ctx workflow.Context, in api.NodeUpgradeInput) error {
	return workflow.ExecuteChildWorkflow(workflow.WithChildOptions(ctx, workflow.ChildWorkflowOptions{
		WorkflowID: cluster.NodeWorkID(demo, in.Target.Node.Name), TaskQueue: api.TaskQueue, ParentClosePolicy: enumspb.PARENT_CLOSE_POLICY_ABANDON,
	}), api.TypeUpgradeNode, in).GetChildWorkflowExecution().Get(ctx, nil)
}

func TestWorkOnANodeOutlivesItsOperation(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		node, _ := l.blockDrain(0)
		var in api.NodeUpgradeInput
		for _, r := range l.temporal.Runs() {
			if r.ID == cluster.NodeWorkID(demo, node) {
				l.must(l.options.DataConverter.FromPayloads(l.temporal.History(r.RunID)[0].GetWorkflowExecutionStartedEventAttributes().GetInput(), &in))
			}
		}
		if out := l.run("status", demo).out; strings.Contains(out, "an operation that has ended") {
			l.t.Fatalf("the work of the running operation is a problem:\n%s", out)
		}
		l.cancel()
		const queue = "abandon"
		l.temporal.StartWorker(l.options, func(c client.Client, life context.Context) sdk.Worker {
			w := sdk.New(c, queue, sdk.Options{BackgroundActivityContext: life})
			w.RegisterWorkflow(abandon)
			return w
		})
		_, err := l.client.ExecuteWorkflow(l.t.Context(), client.StartWorkflowOptions{TaskQueue: queue}, abandon, in)
		l.must(err)
		l.pass(time.Minute)
		since, out := len(l.world.Events()), l.run("status", demo).out
		if !strings.Contains(out, "node "+node+" is still being changed") || !strings.Contains(out, "node "+node+": drain") ||
			strings.Contains(out, "no operation is running") {
			l.t.Fatalf("status does not show the work:\n%s", out)
		}
		l.says("node "+node+": it keeps its previous config", "cancel", demo)
		l.heal()
		l.pass(5 * time.Minute)
		l.wantEvents(since, world.Rebooted, 0)
		l.wantServing(workers, l.names(workers)...)
		l.says("no operation is running", "cancel", demo)
	})
}
