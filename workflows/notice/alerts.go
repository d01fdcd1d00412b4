package notice

import (
	"strconv"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// keptAlert is an alert that is posted again and again. Its activity ends only when it is cancelled.
type keptAlert struct {
	cancel workflow.CancelFunc
	ended  workflow.Future
}

func alertKey(r cluster.Receiver, n plan.TrackedNotice) string {
	return strconv.Itoa(n.Number) + " " + r.String()
}

// keepAlerts has all alerts that stand posted again and again: Alertmanager has them in memory only, and ends those without news.
func (s *sender) keepAlerts(ctx workflow.Context, r cluster.Receiver) {
	if r.Kind != cluster.ReceiverAlertmanager || s.busy[r.String()] {
		return
	}
	for _, n := range s.state.Open(r) {
		if _, kept := s.kept[alertKey(r, n)]; kept {
			continue
		}
		ctx, cancel := workflow.WithCancel(ctx)
		in := s.message(r, n)
		in.Keeps = true
		s.kept[alertKey(r, n)] = keptAlert{cancel, workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
			Summary: "resend the alert " + string(n.Type), StartToCloseTimeout: attemptTimeout, WaitForCancellation: true,
			RetryPolicy: &temporal.RetryPolicy{InitialInterval: notify.AlertEvery, BackoffCoefficient: 1},
		}), runbook.A.Notices.SendNotice, in)}
	}
}

// endKeeping waits until an alert is not posted any more. Otherwise it might begin again after its end.
func (s *sender) endKeeping(ctx workflow.Context, r cluster.Receiver, n plan.TrackedNotice) {
	if kept, ok := s.kept[alertKey(r, n)]; ok {
		kept.cancel()
		_ = kept.ended.Get(ctx, nil)
		delete(s.kept, alertKey(r, n))
	}
}
