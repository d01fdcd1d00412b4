package notice

import (
	"fmt"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// trialTimeout is short, since a person waits for the result.
const trialTimeout = 30 * time.Second

// test sends a test message to each receiver. Where it opens an incident or an alert, it ends that at once.
func (s *sender) test(ctx workflow.Context) (api.SendNoticesResult, error) {
	s.state.Run = workflow.GetInfo(ctx).WorkflowExecution.RunID
	to, err := runbook.Call(ctx, &s.Caller, s.Short("find the receivers"), runbook.A.Notices.FindReceivers,
		notify.FindReceiversInput{Cluster: s.in.Cluster})
	if err != nil {
		return api.SendNoticesResult{}, err
	}
	if len(to.Receivers) == 0 {
		return api.SendNoticesResult{}, runbook.Fail(fault.NotFound,
			"cluster %q has no notification receivers: its spec has no notify, and the workers run without --notify", s.in.Cluster)
	}
	out := api.SendNoticesResult{Sent: make([]api.SentNotice, len(to.Receivers))}
	indexes := make([]int, len(to.Receivers))
	for i := range indexes {
		indexes[i] = i
	}
	refused := 0
	err = runbook.ForEach(ctx, "test", len(indexes), indexes, func(ctx workflow.Context, i int) error {
		r := to.Receivers[i]
		out.Sent[i] = api.SentNotice{Receiver: r, Problem: runbook.MessageOf(s.tryReceiver(ctx, r))}
		if out.Sent[i].Problem != "" {
			refused++
		}
		return ctx.Err()
	})
	out.Message = fmt.Sprintf("%d of %d receivers accepted a test notification", len(indexes)-refused, len(indexes))
	return out, err
}

func (s *sender) tryReceiver(ctx workflow.Context, r cluster.Receiver) error {
	n := plan.TrackedNotice{Subject: "test", Number: 1, Notice: cluster.Notice{
		ID: "test", Type: cluster.NoticeTest, What: "this is a test notification", Impact: "Notifications about this cluster arrive here.",
		Since: workflow.Now(ctx),
	}}
	err := s.deliver(ctx, r, n, trialTimeout)
	if err != nil || r.Kind == cluster.ReceiverSlack || r.Kind == cluster.ReceiverWebhook {
		return err
	}
	n.Ended = workflow.Now(ctx)
	return s.deliver(ctx, r, n, trialTimeout)
}
