package notice_test

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/notice"
)

// inbox has the messages that receivers got, in order.
type inbox struct {
	mu        sync.Mutex
	receivers []cluster.Receiver
	got       map[string][]string
	ids       []string
	// refuse returns the error of the nth message to a receiver.
	refuse func(kind string, n int) error
	calls  map[string]int
	// kept has, for each repeated post of an alert, how many messages its receiver had got before.
	kept []int
	// off says that backups are switched off, and subject is that of the updates if it is not the operation.
	off     bool
	subject string
}

func (b *inbox) find(context.Context, notify.FindReceiversInput) (notify.FindReceiversResult, error) {
	return notify.FindReceiversResult{Receivers: b.receivers, MinDuration: 5 * time.Minute, BackupsOff: b.off}, nil
}

func (b *inbox) send(_ context.Context, in notify.SendNoticeInput) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	kind := in.Receiver.Kind
	if in.Keeps {
		b.kept = append(b.kept, len(b.got[kind]))
		return fault.New(fault.NotYet, "keep an alert", "it stands")
	}
	b.calls[kind]++
	if b.refuse != nil {
		if err := b.refuse(kind, b.calls[kind]); err != nil {
			return err
		}
	}
	text := "+" + in.Message.What
	if !in.Message.Ended.IsZero() {
		text = "-" + in.Message.What
	}
	b.got[kind], b.ids = append(b.got[kind], text), append(b.ids, in.Message.ID)
	return nil
}

// run runs SendNotices with updates at given times.
func (b *inbox) run(t *testing.T, in api.SendNoticesInput, updates map[time.Duration][]cluster.Notice) (api.SendNoticesResult, error) {
	t.Helper()
	b.got, b.calls = map[string][]string{}, map[string]int{}
	var env *testsuite.TestWorkflowEnvironment
	// The environment measures the timeouts of activities by the wall clock, so that is simulated, too.
	synctest.Test(t, func(*testing.T) {
		var s testsuite.WorkflowTestSuite
		env = s.NewTestWorkflowEnvironment()
		env.SetTestTimeout(time.Minute)
		env.SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute, Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}})
		env.SetStartWorkflowOptions(client.StartWorkflowOptions{ID: cluster.NoticesID("demo"), TaskQueue: api.TaskQueue})
		env.RegisterActivityWithOptions(b.find, activity.RegisterOptions{Name: "FindReceivers"})
		env.RegisterActivityWithOptions(b.send, activity.RegisterOptions{Name: "SendNotice"})
		for at, notices := range updates {
			env.RegisterDelayedCallback(func() {
				env.SignalWorkflow(api.SignalNotices,
					api.NoticesUpdate{Cluster: "demo", Subject: cmp.Or(b.subject, "operation"), Notices: notices, At: env.Now()})
			}, at)
		}
		env.ExecuteWorkflow(notice.SendNotices, in)
	})
	var out api.SendNoticesResult
	if !env.IsWorkflowCompleted() {
		t.Fatal("it did not end")
	}
	if err := env.GetWorkflowError(); err != nil {
		return out, err
	}
	return out, env.GetWorkflowResult(&out)
}

var (
	chat  = cluster.Receiver{Kind: cluster.ReceiverSlack, URL: "env:CHAT"}
	pager = cluster.Receiver{Kind: cluster.ReceiverPagerDuty, Key: "env:PAGER"}
)

func notices(what ...string) []cluster.Notice {
	out := []cluster.Notice{}
	for _, w := range what {
		out = append(out, cluster.Notice{ID: w, What: w, Passing: strings.HasPrefix(w, "perhaps")})
	}
	return out
}

func (b *inbox) wants(t *testing.T, kind string, want ...string) {
	t.Helper()
	if !slices.Equal(b.got[kind], want) {
		t.Errorf("%s got %q, want %q", kind, b.got[kind], want)
	}
}

// Every receiver gets each message once and in order. One that is away for a while gets what is true afterwards, and the others
// do not wait for it.
func TestSendNotices(t *testing.T) {
	away := func(kind string, n int) error {
		if kind == pager.Kind && n <= 3 {
			return fault.New(fault.Unavailable, "post", "it does not answer")
		}
		return nil
	}
	for _, tc := range []struct {
		name    string
		refuse  func(string, int) error
		updates map[time.Duration][]cluster.Notice
		want    []string
	}{
		{"begin and end", nil, map[time.Duration][]cluster.Notice{0: notices("blocked"), time.Hour: notices()}, []string{"+blocked", "-blocked"}},
		{"away for a while", away, map[time.Duration][]cluster.Notice{0: notices("blocked"), time.Hour: notices()}, []string{"+blocked", "-blocked"}},
		{
			"it passes by itself", nil,
			map[time.Duration][]cluster.Notice{0: notices("blocked", "perhaps down"), time.Minute: notices("blocked"), time.Hour: notices()},
			[]string{"+blocked", "-blocked"},
		},
		{
			"it lasts", nil,
			map[time.Duration][]cluster.Notice{0: notices("perhaps down"), time.Hour: notices()},
			[]string{"+perhaps down", "-perhaps down"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			b := &inbox{receivers: []cluster.Receiver{chat, pager}, refuse: tc.refuse}
			if _, err := b.run(t, api.SendNoticesInput{Cluster: "demo"}, tc.updates); err != nil {
				t.Fatal(err)
			}
			b.wants(t, chat.Kind, tc.want...)
			b.wants(t, pager.Kind, tc.want...)
			for _, id := range b.ids {
				if id != b.ids[0] {
					t.Errorf("the messages about one notice have the ids %q", b.ids)
				}
			}
		})
	}
}

// A receiver that refuses messages gets another one later, when the cause may be gone.
func TestRefusedNoticeIsSentLater(t *testing.T) {
	b := &inbox{receivers: []cluster.Receiver{chat}, refuse: func(_ string, n int) error {
		if n == 1 {
			return fault.New(fault.Invalid, "post", "it answers 404 Not Found")
		}
		return nil
	}}
	if _, err := b.run(t, api.SendNoticesInput{Cluster: "demo"}, map[time.Duration][]cluster.Notice{0: notices("blocked"), time.Hour: notices()}); err != nil {
		t.Fatal(err)
	}
	b.wants(t, chat.Kind, "+blocked", "-blocked")
}

// Alertmanager gets an alert again and again while it stands, and never after its end.
func TestAlertsAreKept(t *testing.T) {
	b := &inbox{receivers: []cluster.Receiver{{Kind: cluster.ReceiverAlertmanager, URL: "env:ALERTS"}, chat}}
	if _, err := b.run(t, api.SendNoticesInput{Cluster: "demo"}, map[time.Duration][]cluster.Notice{0: notices("blocked"), time.Hour: notices()}); err != nil {
		t.Fatal(err)
	}
	b.wants(t, cluster.ReceiverAlertmanager, "+blocked", "-blocked")
	b.wants(t, chat.Kind, "+blocked", "-blocked")
	if len(b.kept) < 10 || slices.ContainsFunc(b.kept, func(before int) bool { return before != 1 }) {
		t.Errorf("repeated after so many messages: %v", b.kept)
	}
}

// A notice about backups ends when they are switched off, since no backup will report its end.
func TestBackupsAreSwitchedOff(t *testing.T) {
	b := &inbox{receivers: []cluster.Receiver{chat}, subject: api.SubjectBackups}
	b.refuse = func(string, int) error {
		b.off = true
		return nil
	}
	if _, err := b.run(t, api.SendNoticesInput{Cluster: "demo"}, map[time.Duration][]cluster.Notice{0: notices("backups fail")}); err != nil {
		t.Fatal(err)
	}
	b.wants(t, chat.Kind, "+backups fail", "-backups fail")
}

// A receiver that is replaced while something stands gets its end, and the new one the beginning.
func TestReplacedReceiver(t *testing.T) {
	b := &inbox{receivers: []cluster.Receiver{pager}}
	hook := cluster.Receiver{Kind: cluster.ReceiverWebhook, URL: "env:HOOK"}
	b.refuse = func(string, int) error { // the first message is on its way
		b.receivers = []cluster.Receiver{hook}
		return nil
	}
	if _, err := b.run(t, api.SendNoticesInput{Cluster: "demo"}, map[time.Duration][]cluster.Notice{0: notices("blocked"), time.Hour: notices()}); err != nil {
		t.Fatal(err)
	}
	b.wants(t, pager.Kind, "+blocked", "-blocked")
	b.wants(t, hook.Kind, "+blocked", "-blocked")
}

func TestTestMessage(t *testing.T) {
	b := &inbox{receivers: []cluster.Receiver{chat, pager}, refuse: func(kind string, _ int) error {
		if kind == chat.Kind {
			return fault.New(fault.Invalid, "post", "it answers 404 Not Found")
		}
		return nil
	}}
	out, err := b.run(t, api.SendNoticesInput{Cluster: "demo", Test: true}, nil)
	if err != nil || len(out.Sent) != 2 || !strings.Contains(out.Sent[0].Problem, "404") || out.Sent[1].Problem != "" {
		t.Errorf("%+v, %v", out, err)
	}
	b.wants(t, pager.Kind, "+this is a test notification", "-this is a test notification")
	b.receivers = nil
	if _, err = b.run(t, api.SendNoticesInput{Cluster: "demo", Test: true}, nil); err == nil {
		t.Error("a cluster without receivers is no error")
	}
}
