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
	"github.com/ichor-project/ichor/internal/ops/clusterview"
	"github.com/ichor-project/ichor/internal/ops/groupview"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/ops/runs"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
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
	s := opstest.WorkerGroup("demo", "worker", 3)
	s.Target = 5
	s.Members[0].Note, s.Members[0].CloudState = "the machine was stopped", cloud.MachineStopped
	s.Members[1].Note = "the node is not Ready"
	s.Members[0].NotReady, s.Members[1].NotReady = opstest.At(20), opstest.At(30)
	full := &api.Failure{Kind: fault.Quota, Message: "the account is full"}
	s.Members = append(s.Members, opstest.Member("demo-worker-bbbbb", api.MemberFailed, full), opstest.Member("demo-worker-ccccc", api.MemberFailed, full))
	s.Backoff = &api.BackoffStatus{Until: opstest.At(361), Failures: 1}
	for i := range s.Members {
		s.Members[i].Since = opstest.At(0)
	}
	return s
}

// All commands show a stopped machine as not ready.
func TestStatusBeginsWithWhatIsWrong(t *testing.T) {
	opstest.UTC(t)
	s := clusterview.ClusterStatus{
		Cluster: cluster.Ref{Name: "demo", UID: "0123456789ab"}, Phase: cluster.PhaseReady, Groups: []api.GroupStatus{sick()},
		Lifecycle: &runs.Lifecycle{Type: api.TypeReplaceNode, Status: "failed", Started: opstest.T0, Failure: "no machine came (Capacity)", RunID: "r1"},
		Upgrade:   &api.UpgradeStatus{Paused: true, State: api.UpgradeState{Pause: &api.PauseStatus{Since: opstest.T0, By: "ada@laptop", Reason: "lunch"}}},
		Workers:   "no worker runs on task queue ichor; all work waits until ichor-worker is started",
	}
	s.Groups[0].Silent = opstest.At(50)
	var out bytes.Buffer
	s.Conclude(opstest.At(100))
	if err := printStatus(&out, s, opstest.At(100)); err != nil {
		t.Fatal(err)
	}
	opstest.Golden(t, "status.golden", out.String())
}

// Watching a group with a stopped machine ends with a failure that names it.
func TestStoppedMachineIsNotReady(t *testing.T) {
	s := sick()
	if diff := cmp.Diff(groupview.Counts{Ready: 1, Failed: 2, NotReady: 2}, groupview.CountMembers(s)); diff != "" {
		t.Errorf("counts (-want +got):\n%s", diff)
	}
	s.Members, s.Target, s.Backoff = s.Members[:2], 2, nil
	done, err := groupview.GroupDone(runs.GroupName{Cluster: "demo", Group: "worker"}, s, opstest.T0)
	if !done || exitCode(err) != report.ExitFailed || !strings.Contains(err.Error(), "0 of 2 ready, 2 not ready: demo-worker-aaaa0: the machine was stopped") {
		t.Errorf("settled: %v, %v", done, err)
	}
	events := changes(api.Progress{}, api.Progress{Nodes: groupview.MemberRows(s)}, time.Now())
	if len(events) != 2 || events[0].State != "not ready" {
		t.Errorf("events: %+v", events)
	}
}
