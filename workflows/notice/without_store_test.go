package notice_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/notice"
)

// A problem begins while the store is away. The spec has the pager.
func TestNoticesWithoutTheStore(t *testing.T) {
	type receivers = []cluster.Receiver
	both := []string{"+blocked", "-blocked"}
	for name, tc := range map[string]struct {
		// ofWorker are the receivers of the settings, ofGroup those that the update has, and ofRun those that the workflow has found before.
		ofWorker, ofGroup, ofRun receivers
		// back is when the store answers again; zero for never.
		back time.Duration
		want map[string][]string
	}{
		"the group knows the receivers": {ofWorker: receivers{chat}, ofGroup: receivers{pager}, want: map[string][]string{pager.Kind: both}},
		"the workflow knows them":       {ofWorker: receivers{chat}, ofRun: receivers{pager}, want: map[string][]string{pager.Kind: both}},
		"only the worker has some":      {ofWorker: receivers{chat}, want: map[string][]string{chat.Kind: both}},
		"none is known at first":        {back: 30 * time.Minute, want: map[string][]string{pager.Kind: both}},
		"the store is back meanwhile":   {ofGroup: receivers{pager}, back: 30 * time.Minute, want: map[string][]string{pager.Kind: both}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := &inbox{got: map[string][]string{}, calls: map[string]int{}}
				var s testsuite.WorkflowTestSuite
				env := s.NewTestWorkflowEnvironment().SetTestTimeout(time.Minute).SetWorkerOptions(worker.Options{DeadlockDetectionTimeout: time.Minute})
				back := env.Now().Add(tc.back)
				env.RegisterActivityWithOptions(func(context.Context, notify.FindReceiversInput) (notify.FindReceiversResult, error) {
					if tc.back == 0 || env.Now().Before(back) {
						return notify.FindReceiversResult{Receivers: tc.ofWorker, Unread: "the key has expired"}, nil
					}
					return notify.FindReceiversResult{Receivers: receivers{pager}}, nil
				}, activity.RegisterOptions{Name: "FindReceivers"})
				env.RegisterActivityWithOptions(b.send, activity.RegisterOptions{Name: "SendNotice"})
				for at, all := range map[time.Duration][]cluster.Notice{0: notices("blocked"), time.Hour: nil} {
					env.RegisterDelayedCallback(func() {
						u := api.NoticesUpdate{Cluster: "demo", Subject: "group", Notices: all, At: env.Now(), Receivers: tc.ofGroup}
						env.SignalWorkflow(api.SignalNotices, u)
					}, at)
				}
				env.ExecuteWorkflow(notice.SendNotices, api.SendNoticesInput{Cluster: "demo", State: &api.SendNoticesState{To: tc.ofRun}})
				if diff := cmp.Diff(tc.want, b.got); diff != "" || env.GetWorkflowError() != nil {
					t.Errorf("%v\n%s", env.GetWorkflowError(), diff)
				}
			})
		})
	}
}
