// Package notice tells people what they should know about a cluster.
package notice

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const (
	// attemptTimeout limits one attempt to send a message: longer than the request may take, and short enough that another
	// worker soon repeats it when one is lost.
	attemptTimeout = 20 * time.Second
	// sendTimeout limits all attempts. Afterwards the receiver gets what is still true then.
	sendTimeout = time.Hour
	// refusedPause is how long a receiver gets nothing after it has refused a message, or while its reference cannot be read.
	refusedPause = 10 * time.Minute
	// unreadPause is the longest time between two reads of a store that cannot be read.
	unreadPause = 5 * time.Minute
)

// SendNotices sends the messages about a cluster. No operation waits for it: they signal what people should know, and go on.
// Each receiver gets its messages in order, and does not wait for the others. The workflow ends when everything is over and all
// receivers know it.
func SendNotices(ctx workflow.Context, in api.SendNoticesInput) (api.SendNoticesResult, error) {
	_ = workflow.UpsertTypedSearchAttributes(ctx, api.AttrCluster.ValueSet(in.Cluster), api.AttrKind.ValueSet("notices"))
	s := &sender{in: in, busy: map[string]bool{}, pauses: map[string]time.Time{}, kept: map[string]keptAlert{}}
	if in.Test {
		return s.test(ctx)
	}
	s.state.Run = workflow.GetInfo(ctx).WorkflowExecution.RunID
	if in.State != nil {
		s.state = *in.State
	}
	for {
		to, err := s.findReceivers(ctx)
		if err != nil {
			return api.SendNoticesResult{}, err
		}
		s.unread = to.Unread != ""
		if !s.unread {
			s.takeLeave(ctx, to.Receivers)
		}
		// Nothing yields from here to the end of the run, so no signal is lost.
		s.changed = false
		runbook.ApplyReceived(ctx, api.SignalNotices, s.apply)
		if !s.unread || len(s.state.To) == 0 {
			s.state.To = to.Receivers
		}
		to.Receivers = s.state.To
		if to.BackupsOff { // no backup will report that this is over
			s.state.End(api.SubjectBackups, workflow.Now(ctx), "backups are disabled")
		}
		if len(s.busy) == 0 {
			s.state.Prune(to.Receivers, workflow.Now(ctx))
			switch {
			case len(s.state.All) == 0 || len(to.Receivers) == 0 && !s.unread:
				return api.SendNoticesResult{}, nil
			case runbook.NewRunDue(ctx):
				in.State = &s.state
				return api.SendNoticesResult{}, workflow.NewContinueAsNewError(ctx, api.TypeSendNotices, in)
			}
		}
		for _, r := range to.Receivers {
			s.sendNext(ctx, r, to.MinDuration)
			s.keepAlerts(ctx, r)
		}
		s.show(ctx)
		if err := s.awaitNews(ctx, to); err != nil {
			return api.SendNoticesResult{}, err
		}
	}
}

// sender is a running SendNotices.
type sender struct {
	runbook.Caller
	in    api.SendNoticesInput
	state api.SendNoticesState
	// busy are the receivers that are getting a message. pauses has those that did not get the last one, and says until when they
	// get none.
	busy   map[string]bool
	pauses map[string]time.Time
	kept   map[string]keptAlert
	// changed says that there may be something to send.
	changed bool
	// refused is the last reason why a receiver did not get a message.
	refused string
	// unread says that the store cannot be read, so that the last known receivers count, or else those of the workers.
	unread bool
}

// apply takes an update, and the receivers that its sender knows.
func (s *sender) apply(u plan.NoticesUpdate) {
	s.state.Apply(u)
	for _, r := range u.Receivers {
		if !slices.Contains(s.state.To, r) {
			s.state.To = append(s.state.To, r)
		}
	}
}

// findReceivers returns who gets the messages.
func (s *sender) findReceivers(ctx workflow.Context) (notify.FindReceiversResult, error) {
	for {
		out, err := runbook.Call(ctx, &s.Caller, s.Short("find the receivers"), runbook.A.Notices.FindReceivers,
			notify.FindReceiversInput{Cluster: s.in.Cluster, IgnoreStoreError: true})
		if err == nil || ctx.Err() != nil {
			return out, ctx.Err()
		}
		workflow.GetLogger(ctx).Warn("the notification receivers cannot be read", "cluster", s.in.Cluster, "error", runbook.MessageOf(err))
		if err := runbook.Sleep(ctx, time.Minute, "ask the store again"); err != nil {
			return out, err
		}
	}
}

// sendNext begins to send the next message to a receiver, if one is due.
func (s *sender) sendNext(ctx workflow.Context, r cluster.Receiver, lasting time.Duration) {
	name, now := r.String(), workflow.Now(ctx)
	pause, away := s.pauses[name]
	// A run begins anew while no message is being sent, so receivers that do not answer wait for that.
	if s.busy[name] || now.Before(pause) || away && runbook.NewRunDue(ctx) {
		return
	}
	n, ok := s.state.Next(r, now, lasting)
	if !ok {
		return
	}
	s.busy[name] = true
	s.state.Sending(r, n)
	workflow.GoNamed(ctx, "send to "+r.Kind, func(ctx workflow.Context) {
		defer func() { s.changed = true }()
		err := s.deliver(ctx, r, n, sendTimeout)
		delete(s.busy, name)
		if err == nil {
			delete(s.pauses, name)
			return
		}
		s.state.Unsent(r, n)
		s.pauses[name] = workflow.Now(ctx).Add(refusedPause)
		s.refused = name + ": " + runbook.MessageOf(err)
		workflow.GetLogger(ctx).Warn("a notification could not be delivered", "cluster", s.in.Cluster, "receiver", name, "error", runbook.MessageOf(err))
	})
}

// deliver sends the beginning or the end of a notice.
func (s *sender) deliver(ctx workflow.Context, r cluster.Receiver, n plan.TrackedNotice, within time.Duration) error {
	if !n.Ended.IsZero() {
		s.endKeeping(ctx, r, n)
	}
	opts := workflow.ActivityOptions{
		Summary: r.Kind + ": " + string(n.Type), StartToCloseTimeout: attemptTimeout, ScheduleToCloseTimeout: within,
		RetryPolicy: &temporal.RetryPolicy{InitialInterval: 2 * time.Second, BackoffCoefficient: 2, MaximumInterval: time.Minute},
	}
	return runbook.Do(ctx, &s.Caller, opts, runbook.A.Notices.SendNotice, s.message(r, n))
}

func (s *sender) message(r cluster.Receiver, n plan.TrackedNotice) notify.SendNoticeInput {
	return notify.SendNoticeInput{
		Receiver: r, Message: wire.NoticeMessage{Cluster: s.in.Cluster, ID: fmt.Sprintf("%s/%d", s.state.Run, n.Number), TrackedNotice: n},
	}
}

// takeLeave closes the incidents of former receivers. The others wait for that, though not for long: one that only has another
// reference, and is the same service, opens its incidents again afterwards.
func (s *sender) takeLeave(ctx workflow.Context, to []cluster.Receiver) {
	last := slices.DeleteFunc(s.state.FinalNotices(to, workflow.Now(ctx)), func(f plan.FinalNotice) bool { return s.busy[f.Receiver.String()] })
	if len(last) == 0 {
		return
	}
	_ = runbook.ForEach(ctx, "notify removed receivers", len(last), last, func(ctx workflow.Context, f plan.FinalNotice) error {
		s.state.Sending(f.Receiver, f.TrackedNotice)
		return s.deliver(ctx, f.Receiver, f.TrackedNotice, trialTimeout)
	})
}

// awaitNews waits for an update, for the end of a message, or until another is due.
func (s *sender) awaitNews(ctx workflow.Context, to notify.FindReceiversResult) error {
	now := workflow.Now(ctx)
	next := s.state.NextDue(to.Receivers, now, to.MinDuration)
	for _, r := range to.Receivers {
		if until := s.pauses[r.String()]; until.After(now) && (next.IsZero() || until.Before(next)) {
			next = until
		}
	}
	if again := now.Add(unreadPause); s.unread && (next.IsZero() || again.Before(next)) {
		next = again
	}
	updates := workflow.GetSignalChannel(ctx, api.SignalNotices)
	news := func() bool { return s.changed || updates.Len() > 0 }
	if next.IsZero() {
		return workflow.Await(ctx, news)
	}
	_, err := runbook.Await(ctx, next.Sub(now), "the next notification is due", news)
	return err
}

// show lists what stands on the page of the run in the Temporal UI.
func (s *sender) show(ctx workflow.Context) {
	var b strings.Builder
	b.WriteString("## Alerts and notifications for `" + s.in.Cluster + "`\n\n")
	for _, n := range s.state.All {
		if n.Ended.IsZero() {
			b.WriteString(fmt.Sprintf("- since %s: %s\n", n.Since.UTC().Format(api.Minutes), runbook.Cell(n.What)))
		}
	}
	if s.refused != "" {
		b.WriteString("\n**Last failed notification:** " + runbook.Cell(s.refused) + "\n")
	}
	runbook.ShowPage(ctx, runbook.Page{Otherwise: runbook.Line{Text: "for the alerts to end, or for the next notification"}, Body: b.String()})
}
