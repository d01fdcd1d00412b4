package ops

import (
	"context"
	"testing"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

// groupOfTwo reports a target of two, and keeps the last request.
type groupOfTwo struct {
	flaky
	got api.ScaleRequest
}

func (*groupOfTwo) HasValue() bool { return true }

func (*groupOfTwo) Get(v any) error {
	*v.(*api.GroupStatus) = opstest.WorkerGroup("demo", "worker", 2)
	return nil
}

func (g *groupOfTwo) QueryWorkflowWithOptions(context.Context, *client.QueryWorkflowWithOptionsRequest) (*client.QueryWorkflowWithOptionsResponse, error) {
	return &client.QueryWorkflowWithOptionsResponse{QueryResult: g}, nil
}

func (g *groupOfTwo) UpdateWorkflow(_ context.Context, o client.UpdateWorkflowOptions) (client.WorkflowUpdateHandle, error) {
	g.got = o.Args[0].(api.ScaleRequest)
	return answeredHandle{}, nil
}

// The autoscaler may grow the group beyond the new size before the request arrives.
func TestASizeThatWasNoSmallerDeletesNoVolumes(t *testing.T) {
	group := &groupOfTwo{}
	via := New(runs.Opened{Client: group, Records: opstest.DemoStore(t)}).As(Caller{Name: "eve"})
	for to, deletes := range map[int]bool{1: true, 2: false, 3: false} {
		r := GroupRequest{Group: "demo/worker", Request: Request{Seen: report.Seen{Target: new(2)}}}
		_, err := Scale.Call(t.Context(), via, ScaleRequest{GroupRequest: r, To: &to})
		got := group.got.Drain.Settings().Over(cluster.DrainSettings{DeleteLocalVolumes: true, Force: true})
		if err != nil || got.DeleteLocalVolumes != deletes || !got.Force {
			t.Errorf("to %d: drains with %+v, %v", to, got, err)
		}
	}
}
