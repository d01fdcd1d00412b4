package notify

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

var noticed = time.Date(2026, 11, 1, 3, 0, 0, 0, time.UTC)

// blockedMessage is the beginning of a notice.
func blockedMessage() wire.NoticeMessage {
	return wire.NoticeMessage{Cluster: "demo", ID: "run-1/7", TrackedNotice: plan.TrackedNotice{
		Subject: "operation", Number: 7, Notice: cluster.Notice{
			ID: "blocked", Type: cluster.NoticeBlocked, What: "RollingUpgrade is blocked: <quota> & more", Impact: "It waits.", Do: "ichor resume demo",
			Since: noticed,
		},
	}}
}

func overMessage() wire.NoticeMessage {
	m := blockedMessage()
	m.Ended = noticed.Add(12 * time.Minute)
	return m
}

// asMap is a JSON document.
func asMap(t *testing.T, body []byte) any {
	t.Helper()
	var out any
	if err := json.Unmarshal(body, &out); err != nil {
		t.Fatal(err)
	}
	return out
}

// Each receiver gets the message in its own documented form.
func TestNoticeRequests(t *testing.T) {
	type object = map[string]any
	labels := object{"alertname": "IchorOperationBlocked", "cluster": "demo", "subject": "operation", "severity": "critical", "notice": "run-1/7"}
	annotations := object{"summary": "RollingUpgrade is blocked: <quota> & more", "description": "It waits.", "command": "ichor resume demo"}
	for _, tc := range []struct {
		name, kind, url, key string
		message              wire.NoticeMessage
		to                   string
		want                 any
	}{
		{
			"slack", cluster.ReceiverSlack, "https://hooks.example.com/a", "", blockedMessage(), "https://hooks.example.com/a",
			object{"text": "demo: RollingUpgrade is blocked: &lt;quota&gt; &amp; more\nIt waits.\n→ ichor resume demo", "mrkdwn": false},
		},
		{
			"slack, over", cluster.ReceiverSlack, "https://hooks.example.com/a", "", overMessage(), "https://hooks.example.com/a",
			object{"text": "demo: resolved after 12m: RollingUpgrade is blocked: &lt;quota&gt; &amp; more", "mrkdwn": false},
		},
		{
			"alertmanager", cluster.ReceiverAlertmanager, "http://alerts:9093/am/", "", blockedMessage(), "http://alerts:9093/am/api/v2/alerts",
			[]any{object{"labels": labels, "annotations": annotations, "startsAt": "2026-11-01T03:00:00Z", "endsAt": "2026-11-01T03:35:00Z"}},
		},
		{
			"alertmanager, over", cluster.ReceiverAlertmanager, "http://alerts:9093/api/v2/alerts", "", overMessage(), "http://alerts:9093/api/v2/alerts",
			[]any{object{"labels": labels, "annotations": annotations, "startsAt": "2026-11-01T03:00:00Z", "endsAt": "2026-11-01T03:12:00Z"}},
		},
		{
			"pagerduty", cluster.ReceiverPagerDuty, "", "R0UTE", blockedMessage(), "https://events.pagerduty.com/v2/enqueue",
			object{
				"routing_key": "R0UTE", "event_action": "trigger", "dedup_key": "ichor/run-1/7", "client": "Ichor", "payload": object{
					"summary": "demo: RollingUpgrade is blocked: <quota> & more", "source": "demo", "severity": "critical", "timestamp": "2026-11-01T03:00:00Z",
					"component": "operation", "class": "OperationBlocked", "custom_details": object{"meaning": "It waits.", "command": "ichor resume demo"},
				},
			},
		},
		{
			"pagerduty, over", cluster.ReceiverPagerDuty, "https://events.eu.pagerduty.com/v2/enqueue", "R0UTE", overMessage(),
			"https://events.eu.pagerduty.com/v2/enqueue",
			object{"routing_key": "R0UTE", "event_action": "resolve", "dedup_key": "ichor/run-1/7"},
		},
		{
			"webhook", cluster.ReceiverWebhook, "https://example.com/hook", "", overMessage(), "https://example.com/hook",
			object{
				"text": "demo: resolved after 12m: RollingUpgrade is blocked: <quota> & more", "id": "run-1/7", "cluster": "demo", "state": "over",
				"type": "OperationBlocked", "what": "RollingUpgrade is blocked: <quota> & more", "means": "It waits.", "do": "ichor resume demo",
				"since": "2026-11-01T03:00:00Z", "ended": "2026-11-01T03:12:00Z",
			},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r, err := delivery{NoticeMessage: tc.message, url: tc.url, key: tc.key, now: noticed.Add(15 * time.Minute)}.request(tc.kind)
			if err != nil {
				t.Fatal(err)
			}
			if r.URL != tc.to {
				t.Errorf("sent to %s, want %s", r.URL, tc.to)
			}
			if diff := cmp.Diff(tc.want, asMap(t, r.Body)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// The signature is that of the Standard Webhooks specification, whose libraries have this example in their tests.
func TestWebhookSignature(t *testing.T) {
	got, err := signed("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", "msg_p5jXN8AQM9LWM0D4loKWxJek.1614265330.", []byte(`{"test": 2432232314}`))
	if want := "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="; err != nil || got != want {
		t.Errorf("%s, %v, want %s", got, err, want)
	}
	if _, err := signed("whsec_no base64", "", nil); !fault.Is(err, fault.Invalid) {
		t.Errorf("a key that is not valid: %v", err)
	}
	d := delivery{NoticeMessage: overMessage(), key: "plain", now: time.Unix(1614265330, 0)}
	r, err := d.request(cluster.ReceiverWebhook)
	if err != nil {
		t.Fatal(err)
	}
	want, err := signed("plain", "run-1/7/over.1614265330.", r.Body)
	if err != nil || r.headers["webhook-signature"] != want || r.headers["webhook-id"] != "run-1/7/over" {
		t.Errorf("headers %v, want the signature %s (%v)", r.headers, want, err)
	}
}

// noticeRecords is a store with one record.
type noticeRecords struct {
	rec cluster.Record
	err error
}

func (r noticeRecords) Record(context.Context, string) (cluster.Record, int64, error) {
	return r.rec, 1, r.err
}

// namedSecrets resolves references to a text with the name of the resolver.
type namedSecrets string

func (n namedSecrets) Resolve(_ context.Context, ref secrets.Ref) (secrets.Value, error) {
	if ref.Path() == "MISSING" {
		return secrets.Value{}, fault.New(fault.NotFound, "resolve", "it is not set")
	}
	return secrets.NewValue([]byte("https://" + string(n) + ".example.com/" + ref.Path())), nil
}

func (n namedSecrets) Publish(ctx context.Context, _ plan.NoticesUpdate) error {
	if ctx.Err() != nil {
		return fault.Wrap(fault.Unavailable, "publish", ctx.Err())
	}
	return fault.New(fault.Conflict, "publish", "published")
}

// A store that does not answer leaves time to publish.
func TestPublishWithoutTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Notices{Store: fixture.Records{Silent: true}, Queue: namedSecrets("")}
		err := fixture.Execute(t, nil, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
			defer cancel()
			return n.PublishNotices(ctx, plan.NoticesUpdate{Cluster: "demo"})
		})
		fixture.WantType(t, err, fault.Conflict, "published")
	})
}

// The receivers of a spec replace those of the settings, whose references specs may not use.
func TestReceiversOfACluster(t *testing.T) {
	own, other := cluster.Receiver{Kind: cluster.ReceiverSlack, URL: "env:OWN"}, cluster.Receiver{Kind: cluster.ReceiverSlack, URL: "env:OTHER"}
	notFound := fault.New(fault.NotFound, "read record", "none")
	away := fault.New(fault.Unavailable, "read record", "no answer")
	for name, tc := range map[string]struct {
		store    noticeRecords
		settings []cluster.Receiver
		want     []cluster.Receiver
		// url is where a message to the first one goes, and published the error of PublishNotices: Conflict says that it has published.
		url       string
		published fault.Kind
	}{
		"of the settings": {noticeRecords{}, []cluster.Receiver{own}, []cluster.Receiver{own}, "https://own.example.com/OWN", fault.Conflict},
		"of the spec": {
			noticeRecords{rec: cluster.Record{Spec: cluster.Spec{Notify: []cluster.Receiver{other}}}},
			[]cluster.Receiver{own},
			[]cluster.Receiver{other},
			"https://specs.example.com/OTHER", fault.Conflict,
		},
		"none": {noticeRecords{}, nil, nil, "", ""},
		"no record": {
			noticeRecords{err: notFound},
			[]cluster.Receiver{own},
			[]cluster.Receiver{own},
			"https://own.example.com/OWN",
			fault.Conflict,
		},
		"a store without answer": {noticeRecords{err: away}, nil, nil, "", fault.Conflict},
	} {
		t.Run(name, func(t *testing.T) {
			posted := ""
			n := &Notices{
				Store: tc.store, Receivers: tc.settings, Secrets: namedSecrets("specs"), Own: namedSecrets("own"), Queue: namedSecrets(""),
				Now: func() time.Time { return noticed },
				Post: func(_ context.Context, url string, _ map[string]string, _ []byte) error {
					posted = url
					return nil
				},
			}
			var got FindReceiversResult
			err := fixture.Run(t, func(ctx context.Context) (err error) {
				got, err = n.FindReceivers(ctx, FindReceiversInput{Cluster: "demo"})
				return err
			})
			if (err != nil) != errors.Is(tc.store.err, away) {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, got.Receivers); diff != "" {
				t.Error(diff)
			}
			err = fixture.Run(t, func(ctx context.Context) error { return n.PublishNotices(ctx, plan.NoticesUpdate{Cluster: "demo"}) })
			fixture.WantType(t, err, tc.published)
			if len(got.Receivers) == 0 {
				return
			}
			err = fixture.Run(t, func(ctx context.Context) error {
				return n.SendNotice(ctx, SendNoticeInput{Receiver: got.Receivers[0], Message: blockedMessage()})
			})
			if err != nil || posted != tc.url {
				t.Errorf("sent to %q, %v, want %q", posted, err, tc.url)
			}
		})
	}
}

func TestSendNoticeErrors(t *testing.T) {
	chat := cluster.Receiver{Kind: cluster.ReceiverSlack, URL: "env:CHAT"}
	for name, tc := range map[string]struct {
		to     cluster.Receiver
		answer error
		want   fault.Kind
	}{
		"accepted":       {chat, nil, ""},
		"refused":        {chat, fault.New(fault.Invalid, "post", "it answers 404"), fault.Invalid},
		"busy":           {chat, fault.New(fault.Unavailable, "post", "it answers 503"), fault.Unavailable},
		"a lost answer":  {chat, fault.New(fault.Ambiguous, "post", "reset"), fault.Unavailable},
		"a lost secret":  {cluster.Receiver{Kind: cluster.ReceiverSlack, URL: "env:MISSING"}, nil, fault.NotFound},
		"of a later age": {cluster.Receiver{Kind: "smoke", URL: "env:CHAT"}, nil, fault.Invalid},
	} {
		t.Run(name, func(t *testing.T) {
			n := &Notices{
				Secrets: namedSecrets("specs"), Now: func() time.Time { return noticed },
				Post: func(context.Context, string, map[string]string, []byte) error { return tc.answer },
			}
			err := fixture.Run(t, func(ctx context.Context) error {
				return n.SendNotice(ctx, SendNoticeInput{Receiver: tc.to, Message: blockedMessage()})
			})
			fixture.WantType(t, err, tc.want)
			if err != nil && strings.Contains(err.Error(), "example.com") {
				t.Errorf("the error has the URL: %v", err)
			}
		})
	}
}

// An alert that stands is posted again after every error: the receiver or the secret may be back five minutes later.
func TestKeptAlertOutlastsErrors(t *testing.T) {
	for name, url := range map[string]string{"refused": "env:ALERTS", "a lost secret": "env:MISSING"} {
		t.Run(name, func(t *testing.T) {
			n := &Notices{
				Secrets: namedSecrets("specs"), Now: func() time.Time { return noticed },
				PostForTime: func(context.Context, string, map[string]string, []byte) (time.Time, error) {
					return time.Time{}, fault.New(fault.Invalid, "post", "it answers 404")
				},
			}
			var s testsuite.WorkflowTestSuite
			env := s.NewTestWorkflowEnvironment().SetTestTimeout(5 * time.Minute)
			env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}})
			env.RegisterActivity(n.SendNotice)
			env.ExecuteWorkflow(func(ctx workflow.Context) error {
				return workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
					StartToCloseTimeout: time.Hour, RetryPolicy: &temporal.RetryPolicy{MaximumAttempts: 3},
				}), n.SendNotice, SendNoticeInput{
					Receiver: cluster.Receiver{Kind: cluster.ReceiverAlertmanager, URL: url}, Message: blockedMessage(), Keeps: true,
				}).Get(ctx, nil)
			})
			fixture.WantType(t, env.GetWorkflowError(), fault.NotYet)
		})
	}
}

func TestSlackMarksARepeatedMessage(t *testing.T) {
	d := delivery{NoticeMessage: blockedMessage(), again: true}
	r, err := d.request(cluster.ReceiverSlack)
	if err != nil || !strings.Contains(string(r.Body), "Sent again") {
		t.Errorf("%s, %v", r.Body, err)
	}
}
