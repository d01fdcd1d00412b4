package attempt_test

import (
	"context"
	"errors"
	"iter"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// seriesOf is a handler of metrics that keeps the gauge "value" by the type of activity.
type seriesOf struct {
	client.MetricsHandler
	activity string
	values   *sync.Map
}

func (s seriesOf) WithTags(tags map[string]string) client.MetricsHandler {
	if name, ok := tags["activity_type"]; ok {
		s.activity = name
	}
	return s
}

func (s seriesOf) Gauge(name string) client.MetricsGauge {
	if name != "value" {
		return s.MetricsHandler.Gauge(name)
	}
	return s
}

func (s seriesOf) Update(value float64) { s.values.Store(s.activity, value) }

// An alert takes the maximum of all series, so none may keep a value that another activity has replaced.
func TestGaugesOfSeveralActivitiesAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			suite  testsuite.WorkflowTestSuite
			gauges attempt.Gauges
			values sync.Map
		)
		suite.SetMetricsHandler(seriesOf{MetricsHandler: client.MetricsNopHandler, values: &values})
		report := func(name string, value float64) {
			env := suite.NewTestActivityEnvironment()
			env.RegisterActivityWithOptions(func(ctx context.Context) error {
				gauges.Report(ctx, "value", map[string]string{"cluster": "demo"}, value, time.Minute)
				return nil
			}, activity.RegisterOptions{Name: name})
			if _, err := env.ExecuteActivity(name); err != nil {
				t.Fatal(err)
			}
		}
		want := func(value float64) {
			t.Helper()
			if diff := cmp.Diff(map[any]any{"first": value, "second": value}, maps.Collect(iter.Seq2[any, any](values.Range))); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		}
		report("first", 1)
		report("second", 2)
		want(2)
		time.Sleep(2 * time.Minute)
		want(0)
	})
}

type leavesPending struct {
	interceptor.ActivityInboundInterceptorBase
}

func (*leavesPending) ExecuteActivity(context.Context, *interceptor.ExecuteActivityInput) (any, error) {
	return nil, activity.ErrResultPending
}

func TestPendingResultCountsAsNoFailure(t *testing.T) {
	seen := fault.Internal
	b := &attempt.Boundary{Observe: func(_ string, k fault.Kind, _ time.Duration) { seen = k }}
	var got error
	err := fixture.Execute(t, nil, func(ctx context.Context) error {
		_, got = b.InterceptActivity(ctx, &leavesPending{}).ExecuteActivity(ctx, nil)
		return nil
	})
	if err != nil || !errors.Is(got, activity.ErrResultPending) || seen != "" {
		t.Errorf("it returns %v and counts as %q (%v)", got, seen, err)
	}
}
