package notify

import (
	"context"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// NoticeQueue gives updates to the workflow that sends the messages about a cluster.
type NoticeQueue interface {
	// Publish signals the workflow with the id cluster.NoticesID, and starts it if it does not run.
	Publish(ctx context.Context, u plan.NoticesUpdate) error
}

// Notices sends messages about clusters to people.
type Notices struct {
	Store interface {
		Record(ctx context.Context, name string) (cluster.Record, int64, error)
	}
	// Receivers are those of the worker's settings, for clusters whose spec has none.
	Receivers []cluster.Receiver
	// MinDuration is how long a problem has to last that may pass by itself.
	MinDuration time.Duration
	// Secrets resolves the references of specs, and Own those of Receivers.
	Secrets, Own secrets.Resolver
	Queue        NoticeQueue
	Post         Post
	PostForTime  PostForTime
	Now          func() time.Time

	references lastValues
}

// PublishNotices gives the notices about a subject to the workflow that sends them. It does nothing if the cluster has no
// receivers. Safe to repeat: the workflow recognises the update.
func (n *Notices) PublishNotices(ctx context.Context, u plan.NoticesUpdate) error {
	reading, cancel := attempt.Within(ctx, attempt.NodeTimeout) // the rest of the attempt is for the queue
	to, _, err := n.receivers(reading, u.Cluster)
	cancel()
	if err == nil && len(to) == 0 {
		return nil
	}
	// Without an answer of the store there may be some.
	return n.Queue.Publish(ctx, u)
}

// FindReceiversInput names a cluster.
type FindReceiversInput struct {
	Cluster string `json:"cluster"`
	// IgnoreStoreError asks for a result also if the store cannot be read.
	IgnoreStoreError bool `json:"anyway,omitempty"`
}

// FindReceiversResult has the receivers of a cluster's messages, and the setting of the worker.
type FindReceiversResult struct {
	Receivers   []cluster.Receiver `json:"receivers,omitempty"`
	MinDuration time.Duration      `json:"lasting"`
	// BackupsOff says that the spec switches scheduled backups off.
	BackupsOff bool `json:"backupsOff,omitempty"`
	// Unread is why the record could not be read. Receivers are those of the worker then.
	Unread string `json:"unread,omitempty"`
}

// storeAttempts is how often the receivers are looked for in a store that may answer in a moment.
const storeAttempts = 3

// FindReceivers returns who gets the messages about a cluster. Errors: those of the store; with IgnoreStoreError only in the first attempts.
func (n *Notices) FindReceivers(ctx context.Context, in FindReceiversInput) (FindReceiversResult, error) {
	defer attempt.Heartbeat(ctx, "reading the record")()
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	to, spec, err := n.receivers(ctx, in.Cluster)
	if err != nil && in.IgnoreStoreError && (!fault.Retryable(err) || activity.GetInfo(ctx).Attempt >= storeAttempts) {
		return FindReceiversResult{Receivers: n.Receivers, MinDuration: n.MinDuration, Unread: err.Error()}, nil
	}
	return FindReceiversResult{Receivers: to, MinDuration: n.MinDuration, BackupsOff: spec.Backup != nil && spec.Backup.Off}, err
}

// receivers returns those of the cluster's spec or, if it has none, those of the worker's settings. Clusters that were built by
// other means have no record.
func (n *Notices) receivers(ctx context.Context, name string) ([]cluster.Receiver, cluster.Spec, error) {
	rec, _, err := n.Store.Record(ctx, name)
	switch {
	case fault.Is(err, fault.NotFound):
		return n.Receivers, cluster.Spec{}, nil
	case err != nil:
		return nil, cluster.Spec{}, err
	case len(rec.Spec.Notify) > 0:
		return rec.Spec.Notify, rec.Spec, nil
	}
	return n.Receivers, rec.Spec, nil
}

// SendNoticeInput is a message and its receiver.
type SendNoticeInput struct {
	Receiver cluster.Receiver   `json:"receiver"`
	Message  wire.NoticeMessage `json:"message"`
	// Keeps posts an alert that was sent already, since Alertmanager loses its alerts when it starts anew. The activity then
	// always ends with NotYet, and Temporal repeats it until the workflow cancels it.
	Keeps bool `json:"keeps,omitempty"`
}

// SendNotice sends one message to one receiver. A repeated message has the same id, by which all receivers but Slack recognise
// it. Errors: Invalid when the receiver refuses it, Unavailable when another attempt may succeed, those of its references; with Keeps
// only NotYet.
func (n *Notices) SendNotice(ctx context.Context, in SendNoticeInput) error {
	if !in.Keeps {
		return n.send(ctx, in)
	}
	if activity.GetInfo(ctx).Attempt > 1 {
		if err := n.send(ctx, in); err != nil { // Temporal would not repeat some kinds, and the alert would end
			activity.GetLogger(ctx).Warn("an alert could not be resent", "cluster", in.Message.Cluster, "receiver", in.Receiver.Kind, "error", err)
		}
	}
	return errStands
}

func (n *Notices) send(ctx context.Context, in SendNoticeInput) error {
	from := n.resolverOf(in.Receiver)
	d := delivery{NoticeMessage: in.Message, now: n.Now()}
	var err error
	if d.url, err = secrets.ResolveOptional(ctx, from, in.Receiver.URL); err != nil {
		return err
	}
	if d.key, err = secrets.ResolveOptional(ctx, from, in.Receiver.Key); err != nil {
		return err
	}
	// The details of the last heartbeat say whether an attempt may have delivered the message: one whose worker was killed, or
	// whose answer was lost.
	if activity.HasHeartbeatDetails(ctx) && activity.GetHeartbeatDetails(ctx, &d.again) != nil {
		d.again = true
	}
	if in.Receiver.Kind == cluster.ReceiverAlertmanager {
		if d.now, err = n.alertmanagerTime(ctx, d); err != nil {
			return err
		}
	}
	r, err := d.request(in.Receiver.Kind)
	if err != nil {
		return err
	}
	activity.RecordHeartbeat(ctx, true)
	err = n.Post.Send(ctx, r)
	if fault.Is(err, fault.Ambiguous) {
		return fault.Wrap(fault.Unavailable, "", err)
	}
	if err != nil {
		activity.RecordHeartbeat(ctx, d.again)
	}
	return err
}

// alertmanagerTime asks Alertmanager for its time, by posting no alerts. It compares the ends of alerts with its own clock.
func (n *Notices) alertmanagerTime(ctx context.Context, d delivery) (time.Time, error) {
	r, err := d.alertmanager()
	if err != nil {
		return time.Time{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, postTimeout)
	defer cancel()
	at, err := n.PostForTime(ctx, r.URL, r.headers, []byte("[]"))
	switch {
	case fault.Is(err, fault.Ambiguous):
		return at, fault.Wrap(fault.Unavailable, "", err)
	case at.IsZero():
		return d.now, err
	}
	return at, err
}

// errStands ends each attempt to keep an alert.
var errStands = fault.New(fault.NotYet, "resend an alert", "the alert is still firing and will be resent")
