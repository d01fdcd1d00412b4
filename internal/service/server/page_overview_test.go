package server_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/server"
	"github.com/ichor-project/ichor/testsuite/people"
)

// deserted is a Temporal without runs and workers.
type deserted struct{ client.Client }

func (deserted) DescribeWorkflowExecution(context.Context, string, string) (*workflowservice.DescribeWorkflowExecutionResponse, error) {
	return nil, serviceerror.NewNotFound("no such run")
}

func (deserted) DescribeTaskQueue(context.Context, string, enumspb.TaskQueueType) (*workflowservice.DescribeTaskQueueResponse, error) {
	return &workflowservice.DescribeTaskQueueResponse{}, nil
}

func (deserted) ListWorkflow(context.Context, *workflowservice.ListWorkflowExecutionsRequest) (*workflowservice.ListWorkflowExecutionsResponse, error) {
	return &workflowservice.ListWorkflowExecutionsResponse{}, nil
}

func (deserted) ScheduleClient() client.ScheduleClient { return unscheduled{} }

type unscheduled struct{ client.ScheduleClient }

func (unscheduled) GetHandle(context.Context, string) client.ScheduleHandle { return noSchedule{} }

type noSchedule struct{ client.ScheduleHandle }

func (noSchedule) Describe(context.Context) (*client.ScheduleDescription, error) {
	return nil, serviceerror.NewNotFound("no such schedule")
}

// BenchmarkOverview serves the largest overview of 200 clusters: each has two problems and a form, and a cluster of another team must be
// kept out of all texts. Temporal is a stand-in, since only the first viewer waits for it. It fails if the mean is above 200 ms.
func BenchmarkOverview(b *testing.B) {
	const clusters, bound = 200, 200 * time.Millisecond
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	st, err := store.Create(b.Context(), store.Options{URL: "file://" + b.TempDir() + "/store"})
	must(err)
	defer func() { must(st.Close()) }()
	for i := range clusters + 1 {
		rec := cluster.Record{
			Ref: cluster.Ref{Name: fmt.Sprint("c", i), UID: fmt.Sprintf("%012d", i)}, Phase: cluster.PhaseReady,
			Labels: map[string]string{"team": fmt.Sprint(i / clusters), "env": "prod"}, Pause: cluster.Pause{Since: time.Now(), By: "ada"},
		}
		_, err = st.PutRecord(b.Context(), rec, 0)
		must(err)
	}
	file := filepath.Join(b.TempDir(), "access.yaml")
	must(os.WriteFile(file, []byte(`grants: [{groups: [ops], role: operator, labels: {team: "0"}}]`), 0o600))
	holder, err := access.Open(file, slog.New(slog.DiscardHandler))
	must(err)
	s, err := server.New(server.Config{
		URL: people.URL, Issuer: people.Issuer, ClientID: people.ClientID, Access: holder, Installation: runs.Opened{Client: deserted{}}, Store: st,
	})
	must(err)
	viewer := people.SignIn(b, s, st, "olga", "ops")
	began := time.Now()
	viewer.Get("/")
	first, slowest := time.Since(began), time.Duration(0)
	for b.Loop() {
		began := time.Now()
		page := viewer.Get("/").Body
		slowest = max(slowest, time.Since(began))
		if rows, forms := strings.Count(page, `<tr id="cluster-`), strings.Count(page, `action="/actions/resume"`); rows != clusters || forms != clusters {
			b.Fatalf("the page has %d clusters and %d forms", rows, forms)
		}
	}
	b.ReportMetric(float64(first.Milliseconds()), "first-ms")
	b.ReportMetric(float64(slowest.Milliseconds()), "slowest-ms")
	if mean := b.Elapsed() / time.Duration(b.N); mean > bound {
		b.Errorf("the overview takes %s, want at most %s", mean, bound)
	}
}
