package starter

import (
	"bytes"
	"context"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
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
		Ref: cluster.Ref{Name: args[0], UID: "0123456789ab"}, Phase: cluster.Phase(args[1]), Failure: args[2], Spec: cluster.Spec{}.WithIsolation(),
	}, 0)
	ts.Check(err)
	ts.Check(st.Close())
}

// All commands show a stopped machine as not ready.
func TestStatusBeginsWithWhatIsWrong(t *testing.T) {
	opstest.UTC(t)
	s := clusterview.ClusterStatus{
		Cluster: cluster.Ref{Name: "demo", UID: "0123456789ab"}, Phase: cluster.PhaseReady, Groups: []api.GroupStatus{clitest.Sick()},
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
