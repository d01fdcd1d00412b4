package workflows

import (
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// news are the published notices about the operation, one text for each update.
func (w *fakeWorld) news() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []string
	for _, u := range w.published {
		if u.Subject != "operation" {
			continue
		}
		text := "nothing"
		for i, n := range u.Notices {
			if i == 0 {
				text = ""
			}
			text += n.What + " → " + string(n.Do)
		}
		out = append(out, text)
	}
	return out
}

func wantNews(t *testing.T, w *fakeWorld, want ...string) {
	t.Helper()
	got := w.news()
	if len(got) != len(want) {
		t.Fatalf("published %q, want %q", got, want)
	}
	for i, words := range want {
		if !strings.Contains(got[i], words) {
			t.Errorf("published %q, want %q", got[i], words)
		}
	}
}

func listening() *fakeWorld {
	w := newFakeWorld()
	w.receivers = []cluster.Receiver{{Kind: cluster.ReceiverSlack, URL: "env:CHAT"}}
	return w
}

// provisionTold is provisionDemo by the name of the workflow. With its function, the test environment would run it without
// what a worker registers around it.
func provisionTold(t *testing.T, w *fakeWorld) {
	t.Helper()
	run(t, w, cluster.LifecycleID("demo"), api.TypeProvisionCluster, api.ProvisionInput{Cluster: demoSpec()}, nil)
}

// People are told of a failed creation, and that a later one succeeds.
func TestFailedOperationIsPublished(t *testing.T) {
	w := listening()
	fails := true
	w.inject = func(op string, _ int) (error, error) {
		if op == "bootstrap" && fails {
			return fault.New(fault.Invalid, "bootstrap", "no disk"), nil
		}
		return nil, nil
	}
	provisionTold(t, w)
	wantNews(t, w, "ProvisionCluster has failed: ")
	if got := w.news()[0]; !strings.Contains(got, "no disk") || !strings.Contains(got, "ichor apply -f FILE") {
		t.Errorf("the message lacks the reason or the command: %s", got)
	}
	w.change(func() { fails, w.record.Ref.UID = false, "earlier" }) // the test environment gives every run the same id
	provisionTold(t, w)
	wantNews(t, w, "ProvisionCluster has failed: ", "nothing")
}

// The person who typed a command sees its refusal. No message repeats that.
func TestRefusedOperationIsNotPublished(t *testing.T) {
	w := listening()
	spec := demoSpec()
	spec.Spec.ControlPlane.Replicas = 2
	run(t, w, cluster.LifecycleID("demo"), api.TypeProvisionCluster, api.ProvisionInput{Cluster: spec}, nil)
	wantNews(t, w)
}

// A deletion without valid credentials is blocked. People get the command, and the end.
func TestBlockedOperationIsPublished(t *testing.T) {
	w := listening()
	provisionTold(t, w)
	w.change(func() { w.published = nil })
	refuses := true
	w.inject = func(op string, _ int) (error, error) {
		if op == "delete machine" && refuses {
			return fault.New(fault.Unauthorized, op, "token revoked"), nil
		}
		return nil, nil
	}
	run(t, w, cluster.LifecycleID("demo"), api.TypeDeleteCluster, api.DeleteInput{Name: "demo"}, func(env *testsuite.TestWorkflowEnvironment) {
		env.RegisterDelayedCallback(func() {
			w.change(func() { refuses = false })
			env.SignalWorkflow(api.SignalResume, nil)
		}, time.Hour)
	})
	wantNews(t, w, "DeleteCluster is blocked: ", "nothing", "nothing")
	if last := w.published[len(w.published)-1]; !last.Deleted {
		t.Errorf("the last update does not say that the cluster is gone: %+v", last)
	}
}

// The message about a blocked operation comes although it could not be published for longer than an activity tries it.
func TestUnpublishedNoticesArePublishedLater(t *testing.T) {
	w := listening()
	provisionTold(t, w)
	w.change(func() { w.published = nil })
	refuses, unanswered := true, 0
	w.inject = func(op string, _ int) (error, error) {
		if op == "delete machine" && refuses {
			return fault.New(fault.Unauthorized, op, "token revoked"), nil
		}
		return nil, nil
	}
	w.deafQueue = func() error {
		if unanswered++; unanswered <= 20 {
			return fault.New(fault.Unavailable, "publish notices", "Temporal does not answer")
		}
		return nil
	}
	run(t, w, cluster.LifecycleID("demo"), api.TypeDeleteCluster, api.DeleteInput{Name: "demo"}, func(env *testsuite.TestWorkflowEnvironment) {
		env.RegisterDelayedCallback(func() {
			w.change(func() { refuses = false })
			env.SignalWorkflow(api.SignalResume, nil)
		}, time.Hour)
	})
	wantNews(t, w, "DeleteCluster is blocked: ", "nothing", "nothing")
}
