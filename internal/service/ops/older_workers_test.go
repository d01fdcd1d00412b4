package ops

import (
	"context"
	"testing"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/api/workflowservice/v1"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// notUpdated is a Temporal without runs whose worker has 0.8.0.
type notUpdated struct{ *latestRun }

func (notUpdated) DescribeWorkflowExecution(context.Context, string, string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	return nil, serviceerror.NewNotFound("none")
}

func (notUpdated) DescribeTaskQueue(context.Context, string, enumspb.TaskQueueType) (*workflowservice.DescribeTaskQueueResponse, error) {
	worker := &taskqueue.PollerInfo{Identity: "ichor-worker@host/1 0.8.0", LastAccessTime: timestamppb.Now()}
	return &workflowservice.DescribeTaskQueueResponse{Pollers: []*taskqueue.PollerInfo{worker}}, nil
}

// Such a worker would refuse the record from then on.
func TestNoRecordIsWrittenWhileOlderWorkersRun(t *testing.T) {
	ctx, st := t.Context(), opstest.DemoStore(t)
	_, before, err := st.ChangeRecord(ctx, cluster.Ref{Name: "demo", UID: "u2"}, func(r *cluster.Record) { r.Survivors.Nodes = []string{"a"} })
	if err != nil {
		t.Fatal(err)
	}
	via, r := New(runs.Opened{Client: notUpdated{&latestRun{}}, Records: st}).As(Caller{Name: "eve"}), ClusterRequest{Cluster: "demo"}
	_, resume := Resume.Call(ctx, via, ResumeRequest{ClusterRequest: r})
	_, pause := Pause.Call(ctx, via, r)
	_, unprotect := Unprotect.Call(ctx, via, UnprotectRequest{ClusterRequest: r})
	for name, err := range map[string]error{"resume": resume, "pause": pause, "unprotect": unprotect} {
		if !fault.Is(err, fault.Unavailable) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, after, err := st.Record(ctx, "demo"); err != nil || after != before {
		t.Errorf("the record has gone from revision %d to %d, %v", before, after, err)
	}
}
