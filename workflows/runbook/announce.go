package runbook

import (
	"strings"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// operation is the subject of notices about the operation that changes a cluster. There is one at a time.
const operation = "operation"

// failed is the ID of the notice that an operation has failed. It stands until one succeeds.
const failed = "failed"

// RunState is what people may have to know about a running operation.
type RunState struct {
	// Changing says that it has begun to change the cluster. People are told of a failure only then, since the person who started
	// it sees a refusal at once.
	Changing bool
	// Announces is what it does, if people are told when it begins and when it ends.
	Announces string
	// Blocked is why it waits for an operator, and PendingApproval the step that waits for an approval.
	Blocked, PendingApproval string
	// Wait is the first cause that needs a person, if one does. The announcer sets it.
	Wait api.Wait
	// Unread says that a run which continues an earlier one does not know its state yet.
	Unread bool
}

// sameNews reports whether people have to know the same. The reason of a block may be written in other words.
func (s RunState) sameNews(o RunState) bool {
	return (s.Announces == "") == (o.Announces == "") && (s.Blocked == "") == (o.Blocked == "") &&
		s.PendingApproval == o.PendingApproval && s.Wait.What == o.Wait.What
}

// announcer publishes notices about the run of a workflow.
type announcer struct {
	cluster string
	// state returns the state of the operation; nil until Watch.
	state func() RunState
	// published is what people know, unknown that it may be something else: what an earlier run has published, or a call that
	// failed.
	published RunState
	unknown   bool
	publish   workflow.Mutex
	ended     bool
}

type announcerKey struct{}

// Announcing lets an operation on a cluster tell people when it is blocked, needs an approval or has failed, and when that is
// over. Workflows are registered with it.
func Announcing[In, Out any](run func(workflow.Context, In) (Out, error)) func(workflow.Context, In) (Out, error) {
	return func(ctx workflow.Context, in In) (Out, error) {
		ctx, a := withAnnouncer(ctx)
		workflow.GoNamed(ctx, "notices", a.follow)
		out, err := run(ctx, in)
		a.end(ctx, outcomeOf(out), err)
		return out, err
	}
}

// AnnouncingGroup is Announcing for workflows that call Announce by themselves and have no result.
func AnnouncingGroup[In any](run func(workflow.Context, In) error) func(workflow.Context, In) error {
	return func(ctx workflow.Context, in In) error {
		ctx, _ = withAnnouncer(ctx)
		return run(ctx, in)
	}
}

func withAnnouncer(ctx workflow.Context) (workflow.Context, *announcer) {
	info := workflow.GetInfo(ctx)
	a := &announcer{cluster: clusterOf(info.WorkflowExecution.ID), unknown: info.ContinuedExecutionRunID != "", publish: workflow.NewMutex(ctx)}
	return workflow.WithValue(ctx, announcerKey{}, a), a
}

// clusterOf returns the name of the cluster in the id of a workflow; empty if it has another form.
func clusterOf(id string) string {
	parts := strings.Split(id, "/")
	if len(parts) < 3 || parts[0] != "cluster" {
		return ""
	}
	return parts[1]
}

// Watch lets people know the state of an operation. The last call counts. state must not yield.
func Watch(ctx workflow.Context, state func() RunState) {
	if a, ok := ctx.Value(announcerKey{}).(*announcer); ok {
		a.state = state
	}
}

// current is the state of the operation with its wait. That is not over if a block has followed it.
func (a *announcer) current(ctx workflow.Context) RunState {
	s := a.state()
	if s.Wait, _ = api.NeedsPerson(WaitsOf(ctx).Causes()); s.Wait.What == "" && s.Blocked != "" {
		s.Wait = a.published.Wait
	}
	return s
}

// blockFollows is how soon an operation is blocked after a wait whose time is over.
const blockFollows = 30 * time.Second

// awaitNews returns when people have to know something else. Before the end of a wait it gives a block the time to follow.
func (a *announcer) awaitNews(ctx workflow.Context) error {
	changed := func() bool {
		if a.state == nil {
			return false
		}
		now := a.current(ctx)
		return !now.Unread && (a.unknown || !now.sameNews(a.published))
	}
	if err := workflow.Await(ctx, changed); err != nil || a.published.Wait.What == "" {
		return err
	}
	_, err := Await(ctx, blockFollows, "see whether the wait is over", func() bool { return a.current(ctx).Wait.What != "" })
	return err
}

// follow publishes each change of the operation's state, until its context ends.
func (a *announcer) follow(ctx workflow.Context) {
	for {
		if a.awaitNews(ctx) != nil || a.publish.Lock(ctx) != nil {
			return // the end of the run publishes what is left
		}
		if a.ended || a.cluster == "" || !Announces(ctx) {
			a.publish.Unlock()
			return
		}
		now := a.current(ctx)
		u := plan.NoticesUpdate{Cluster: a.cluster, Subject: operation, Notices: runNotices(ctx, a.cluster, now), Keeps: failed}
		taken := Announce(ctx, u)
		if taken {
			a.published = now
		}
		a.unknown = !taken
		a.publish.Unlock()
		if !taken && AwaitRepublishing(ctx) != nil {
			return
		}
	}
}

// end publishes how an operation has ended. Its outcome does not change if that fails.
func (a *announcer) end(ctx workflow.Context, outcome string, err error) {
	if workflow.IsContinueAsNewError(err) || a.state == nil {
		return // the next run goes on, or nothing has begun
	}
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	if a.publish.Lock(detached) != nil {
		return
	}
	defer a.publish.Unlock()
	a.ended = true
	kind := workflow.GetInfo(ctx).WorkflowType.Name
	u := plan.NoticesUpdate{Cluster: a.cluster, Subject: operation}
	switch {
	case err == nil:
		u.Outcome, u.Deleted = outcome, kind == api.TypeDeleteCluster || kind == api.TypeReleaseCluster
	case temporal.IsCanceledError(err):
		u.Outcome = "it was cancelled"
	case !a.state().Changing:
		if a.published == (RunState{}) && !a.unknown {
			return
		}
		u.Keeps = failed
	default:
		u.Notices = []cluster.Notice{{
			ID: failed, Type: cluster.NoticeFailed, What: kind + " has failed: " + MessageOf(err),
			Impact: "It stays stopped until it is run again.", Do: api.AdviceAfter(kind, a.cluster, RemedyOf(err)),
		}}
	}
	Announce(detached, u)
}

// runState is what people have to know about an operation without a state of its own. A blocked group has its own notice.
func (l *Runbook) runState() RunState {
	reads := 2 // the first steps of an operation only read, apart from those of a deletion
	if l.Progress.Kind == api.TypeDeleteCluster {
		reads = 1
	}
	begun := 0
	for _, s := range l.Progress.Steps {
		if s.State != api.StepPending {
			begun++
		}
	}
	return RunState{Changing: begun > reads, Blocked: l.Blocked}
}

// outcomeOf returns the message of a result that has one.
func outcomeOf(result any) string {
	if r, ok := result.(interface{ Outcome() string }); ok {
		return r.Outcome()
	}
	return ""
}

// runNotices describes the state of an operation.
func runNotices(ctx workflow.Context, name string, s RunState) []cluster.Notice {
	var out []cluster.Notice
	kind := workflow.GetInfo(ctx).WorkflowType.Name
	if s.Announces != "" {
		out = append(out,
			cluster.Notice{ID: "change", Type: cluster.NoticeChange, What: s.Announces, Info: true, Do: remedy.Watch(name) + " shows the progress"})
	}
	if s.PendingApproval != "" {
		out = append(out, cluster.Notice{
			ID: "approval " + s.PendingApproval, Type: cluster.NoticeApproval, What: kind + " waits for the approval of " + s.PendingApproval,
			Impact: "The cluster stays as it is until then.", Do: remedy.Approve(name),
		})
	}
	if s.Blocked != "" {
		out = append(out, cluster.Notice{
			ID: "blocked", Type: cluster.NoticeBlocked, What: kind + " is blocked: " + s.Blocked,
			Impact: "The cluster stays as it is until you resume or cancel the operation.", Do: remedy.Status(name) + ", then " + remedy.Resume(name),
		})
	}
	if s.Wait.What != "" {
		out = append(out, api.WaitNotice(name, kind, cluster.NoticeBlocked, s.Wait))
	}
	return out
}

// Announces reports whether the run of this workflow tells people what they should know.
func Announces(ctx workflow.Context) bool {
	_, ok := ctx.Value(announcerKey{}).(*announcer)
	return ok
}

const (
	// publishAttempt limits one attempt to publish notices: a read of the record and a request to Temporal.
	publishAttempt = 15 * time.Second
	// publishTimeout limits all attempts. No run ends before its last notices are taken, or this has passed.
	publishTimeout = 10 * time.Minute
	// republishAfter is the pause before notices are published again that were not taken.
	republishAfter = time.Minute
)

// Announce gives all notices about a subject to the workflow that sends messages, and reports whether that has them. What was
// published before and is left out is over. It waits until a worker answers. An operation never fails because of it.
func Announce(ctx workflow.Context, u plan.NoticesUpdate) bool {
	if u.Cluster == "" || !Announces(ctx) {
		return false
	}
	u.At = workflow.Now(ctx)
	opts := workflow.ActivityOptions{
		Summary: "publish notifications", StartToCloseTimeout: publishAttempt, ScheduleToCloseTimeout: publishTimeout,
		RetryPolicy: &temporal.RetryPolicy{InitialInterval: time.Second, BackoffCoefficient: 2, MaximumInterval: republishAfter},
	}
	err := Do(ctx, &Caller{}, opts, A.Notices.PublishNotices, u)
	if err != nil {
		workflow.GetLogger(ctx).Warn("notifications could not be published", "cluster", u.Cluster, "subject", u.Subject, "error", MessageOf(err))
	}
	return err == nil
}

// AwaitRepublishing waits until notices may be published again that Announce could not publish.
func AwaitRepublishing(ctx workflow.Context) error {
	return Sleep(ctx, republishAfter, "retry publishing notifications")
}
