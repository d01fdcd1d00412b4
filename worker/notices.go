package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/internal/base/settings"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
	"github.com/ichor-project/ichor/workflows/api"
)

// notifySettings say who gets messages about clusters.
type notifySettings struct {
	// Texts are the receivers as they were written, and Receivers what they mean.
	Texts     []string
	Receivers []cluster.Receiver
	// MinDuration is notify.Notices.MinDuration.
	MinDuration time.Duration
}

func (s *notifySettings) define(set *settings.Set) {
	set.List("notify", &s.Texts, "receivers of notifications about clusters, comma-separated, such as: slack url=env:SLACK_URL")
	set.Duration("notify-after", &s.MinDuration, "delay before alerting on transient problems")
}

// read reads the receivers, and returns what is wrong with them.
func (s *notifySettings) read() []error {
	var problems []error
	s.Receivers = nil
	for _, text := range s.Texts {
		r, err := cluster.ParseReceiver(text)
		for _, ref := range []string{r.URL, r.Key} {
			if ref != "" {
				err = errors.Join(err, secrets.Ref(ref).Validate())
			}
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("notify: %w", err))
		}
		s.Receivers = append(s.Receivers, r)
	}
	return problems
}

// keys are the references to the keys of the receivers, which specs may not read. A URL may also be the webhook of a Git source.
func (s notifySettings) keys() []secrets.Ref {
	var out []secrets.Ref
	for _, r := range s.Receivers {
		if r.Key != "" {
			out = append(out, secrets.Ref(r.Key))
		}
	}
	return out
}

// newNotices creates the activities that send messages to people.
func newNotices(c config, st *store.Store, sys Systems, temporal client.Client) *notify.Notices {
	return &notify.Notices{
		Store: adapter.Store{Store: st}, Receivers: c.Notify.Receivers, MinDuration: c.Notify.MinDuration, Secrets: sys.Secrets, Own: sys.Own,
		Queue: noticeQueue{temporal, c.TaskQueue}, Post: adapter.PostJSON, PostForTime: adapter.PostForTime, Now: time.Now,
	}
}

// noticeQueue implements notify.NoticeQueue.
type noticeQueue struct {
	temporal client.Client
	queue    string
}

// Publish implements notify.NoticeQueue. Without notices the workflow only matters if it runs: something may be over.
func (q noticeQueue) Publish(ctx context.Context, u plan.NoticesUpdate) error {
	const op = "publish notifications"
	id := cluster.NoticesID(u.Cluster)
	if len(u.Notices) == 0 {
		err := q.temporal.SignalWorkflow(ctx, id, "", api.SignalNotices, api.OwnMessage{Message: u})
		if _, absent := errors.AsType[*serviceerror.NotFound](err); absent {
			return nil
		}
		return connect.Worker.Fault(op, err)
	}
	_, err := q.temporal.SignalWithStartWorkflow(ctx, id, api.SignalNotices, api.OwnMessage{Message: u},
		client.StartWorkflowOptions{ID: id, TaskQueue: q.queue, StaticSummary: u.Cluster + ": notifications"},
		api.TypeSendNotices, api.SendNoticesInput{Cluster: u.Cluster})
	return connect.Worker.Fault(op, err)
}
