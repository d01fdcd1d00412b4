package starter

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// recordFailure puts a cluster into the store of a script: record NAME PHASE FAILURE.
func recordFailure(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 3 {
		ts.Fatalf("usage: record NAME PHASE FAILURE")
	}
	st, err := store.Open(context.Background(), store.Options{URL: ts.Getenv("ICHOR_STORE")})
	ts.Check(err)
	_, err = st.PutRecord(context.Background(), cluster.Record{
		Schema: 1, Ref: cluster.Ref{Name: args[0], UID: "0123456789ab"}, Phase: cluster.Phase(args[1]), Failure: args[2],
	}, 0)
	ts.Check(err)
	ts.Check(st.Close())
}

// sick is a group with a stopped machine, one whose node is not ready, and two failed ones.
func sick() api.GroupStatus {
	s := workerGroup("demo", "worker", 3)
	s.Target = 5
	s.Members[0].Note, s.Members[0].CloudState = "the machine was stopped", cloud.MachineStopped
	s.Members[1].Note = "the node is not Ready"
	s.Members[0].NotReady, s.Members[1].NotReady = at(20), at(30)
	full := &api.Failure{Kind: fault.Quota, Message: "the account is full"}
	s.Members = append(s.Members, member("demo-worker-bbbbb", api.MemberFailed, full), member("demo-worker-ccccc", api.MemberFailed, full))
	s.Backoff = &api.BackoffStatus{Until: at(361), Failures: 1}
	for i := range s.Members {
		s.Members[i].Since = at(0)
	}
	return s
}

// All commands show a stopped machine as not ready.
func TestStatusBeginsWithWhatIsWrong(t *testing.T) {
	utc(t)
	s := state{
		Cluster: cluster.Ref{Name: "demo", UID: "0123456789ab"}, Phase: cluster.PhaseReady, Groups: []api.GroupStatus{sick()},
		Lifecycle: &lifecycle{Type: api.TypeReplaceNode, Status: "failed", Started: t0, Failure: "no machine came (Capacity)", RunID: "r1"},
		Upgrade:   &api.UpgradeStatus{Paused: true, State: api.UpgradeState{Pause: &api.PauseStatus{Since: t0, By: "ada@laptop", Reason: "lunch"}}},
		Workers:   "no worker runs on task queue ichor; all work waits until ichor-worker is started",
	}
	s.Groups[0].Silent = at(50)
	var out bytes.Buffer
	if err := s.print(&out, at(100)); err != nil {
		t.Fatal(err)
	}
	golden(t, "status.golden", out.String())
}

func TestWhatCountsAsTrouble(t *testing.T) {
	healthy := state{
		Cluster: cluster.Ref{Name: "demo", UID: "u"}, Phase: cluster.PhaseReady, Groups: []api.GroupStatus{workerGroup("demo", "worker", 2)},
		Lifecycle: &lifecycle{Type: api.TypeProvisionCluster, Status: "completed"},
		Failure:   "an earlier creation failed", // the run after it did not
	}
	if got := healthy.problems(t0); len(got) > 0 {
		t.Errorf("troubles of a healthy cluster: %q", got)
	}
	// A failed creation removes its resources or keeps them, as the spec says.
	failing := state{
		Cluster: cluster.Ref{Name: "demo", UID: "u"}, Lifecycle: &lifecycle{Type: api.TypeProvisionCluster, Running: true},
		Progress: &api.Progress{Failure: &api.Failure{Kind: fault.Quota, Message: "the account is full"}},
	}
	if diff := cmp.Diff([]problem{{What: "ProvisionCluster has failed and is ending: the account is full (Quota)"}}, failing.problems(t0)); diff != "" {
		t.Errorf("a creation that fails (-want +got):\n%s", diff)
	}
	// Groups end during a deletion. Otherwise each of them has to run.
	lost := state{Cluster: cluster.Ref{Name: "demo", UID: "u"}, Phase: cluster.PhaseReady, lost: []string{"cp", "worker"}}
	if got := lost.problems(t0); len(got) != 1 || !strings.HasSuffix(got[0].What, ": cp, worker") ||
		!strings.Contains(string(got[0].Do), "ichor apply -f FILE") {
		t.Errorf("groups without a workflow: %q", got)
	}
	lost.Lifecycle = &lifecycle{Type: api.TypeDeleteCluster, Running: true}
	if got := lost.problems(t0); len(got) > 0 {
		t.Errorf("groups that end: %q", got)
	}
	soldOut := state{Cluster: cluster.Ref{Name: "demo", UID: "u"}, Upgrade: &api.UpgradeStatus{Blocked: "flex-8-2 is sold out", Work: api.WorkReplace}}
	if got := soldOut.problems(t0); len(got) != 1 ||
		!strings.Contains(string(got[0].Do), "keep the previous machines: ichor cancel demo, then ichor apply -f FILE") {
		t.Errorf("a flavor that is sold out: %q", got)
	}
	gone := workerGroup("demo", "cp", 1)
	gone.Role, gone.Failure = cluster.RoleControlPlane, &api.Failure{Kind: fault.NotFound, Message: "demo-cp-aaaa0: the machine was deleted in the cloud"}
	gone.Members[0].Phase, gone.Members[0].Note = api.MemberFailed, "the machine was deleted in the cloud"
	want := []problem{{"demo-cp-aaaa0: the machine was deleted in the cloud", "replace it: ichor replace demo demo-cp-aaaa0"}}
	if diff := cmp.Diff(want, groupProblems(gone, t0)); diff != "" {
		t.Errorf("a control plane that was deleted in the cloud (-want +got):\n%s", diff)
	}
	kept := workerGroup("demo", "cp", 1)
	kept.Members[0].Kept, kept.Members[0].Note, kept.Members[0].NotReady = true, "the machine was stopped", t0
	if got := groupProblems(kept, t0); len(got) > 0 {
		t.Errorf("a machine that is kept until a restored cluster is ready: %q", got)
	}
}

func TestAdviceForAGroupThatDoesNotGrow(t *testing.T) {
	beyond, full := &api.Failure{Kind: fault.Quota, Reason: fault.BeyondMax}, &api.Failure{Kind: fault.Quota}
	for name, tc := range map[string]struct {
		why    *api.Failure
		change func(*api.GroupStatus)
		want   string
	}{
		"beyond max":             {beyond, func(*api.GroupStatus) {}, "raise its max"},
		"the back-off has ended": {full, func(*api.GroupStatus) {}, "ask the cloud for a higher quota"},
		"no longer wanted":       {full, func(s *api.GroupStatus) { s.Target = 1 }, "show its machines"},
		"being deleted":          {full, func(s *api.GroupStatus) { s.Ending = true }, "show its machines"},
		"no worker reads nodes":  {beyond, func(s *api.GroupStatus) { s.Read, s.ReadLife = t0, time.Second }, "check the workers"},
		"the store is away": {full, func(s *api.GroupStatus) {
			s.Backoff, s.Silent, s.Store = &api.BackoffStatus{Until: t0}, t0, "connection refused"
		}, string(api.StoreAdvice)},
	} {
		s := workerGroup("demo", "worker", 1)
		s.Target, s.Members = 2, append(s.Members, member("demo-worker-bbbbb", api.MemberFailed, tc.why))
		tc.change(&s)
		if got := groupProblems(s, at(100)); len(got) != 1 || !strings.HasPrefix(string(got[0].Do), tc.want) {
			t.Errorf("%s: %q, want the advice %q", name, got, tc.want)
		}
	}
}

// Watching a group with a stopped machine ends with a failure that names it.
func TestStoppedMachineIsNotReady(t *testing.T) {
	s := sick()
	if diff := cmp.Diff(counts{Ready: 1, Failed: 2, NotReady: 2}, countMembers(s)); diff != "" {
		t.Errorf("counts (-want +got):\n%s", diff)
	}
	s.Members, s.Target, s.Backoff = s.Members[:2], 2, nil
	done, err := groupDone(groupName{"demo", "worker"}, s, t0)
	if !done || exitCode(err) != exitFailed || !strings.Contains(err.Error(), "0 of 2 ready, 2 not ready: demo-worker-aaaa0: the machine was stopped") {
		t.Errorf("settled: %v, %v", done, err)
	}
	events := changes(api.Progress{}, api.Progress{Nodes: memberRows(s)}, time.Now())
	if len(events) != 2 || events[0].State != "not ready" {
		t.Errorf("events: %+v", events)
	}
}
