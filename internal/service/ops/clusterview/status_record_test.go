package clusterview

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestAdviceKeepsItsTemporalAfterARun(t *testing.T) {
	st, rec := opstest.DemoStore(t), cluster.Record{Ref: cluster.Ref{Name: "shop", UID: "u1"}, Phase: cluster.PhaseReady}
	if _, err := st.PutRecord(t.Context(), rec, 0); err != nil {
		t.Fatal(err)
	}
	cli := remedy.Temporal{Address: "temporal.example.com:7233", Namespace: "fleet"}
	s := ClusterStatus{Cluster: rec.Ref, cli: cli}
	if readRecordAfter(t.Context(), st, runs.Lifecycle{}, &s); s.Phase != rec.Phase || s.cli != cli {
		t.Errorf("got the phase %q and %+v", s.Phase, s.cli)
	}
}
