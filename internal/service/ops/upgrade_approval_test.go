package ops

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// withoutPoller answers queries as Temporal does when no worker has polled for minutes.
type withoutPoller struct{ client.Client }

func (withoutPoller) QueryWorkflow(context.Context, string, string, string, ...any) (converter.EncodedValue, error) {
	return nil, serviceerror.NewFailedPrecondition("no poller seen for task queue recently, worker may be down")
}

func TestApprovalWithoutAWorkerNamesNoStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if step, err := askedStep(t.Context(), withoutPoller{}, "demo", "", time.Minute); step != nil || !fault.Is(err, fault.Unavailable) {
			t.Errorf("got %v, %v", step, err)
		}
	})
}
