package ops

import (
	"slices"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// A request is one write of the record, so a kill leaves it done or not done. Each conflict means that another request has succeeded.
func TestUnprotectAtOnceAndAgain(t *testing.T) {
	st, nodes := opstest.DemoStore(t), []string{"a", "b", "c", "d"}
	rec, rev, err := st.Record(t.Context(), "demo")
	if err != nil {
		t.Fatal(err)
	}
	rec.Survivors.Nodes = append([]string{"stays"}, nodes...)
	if _, err := st.PutRecord(t.Context(), rec, rev); err != nil {
		t.Fatal(err)
	}
	via := New(runs.Opened{Records: st}).As(Caller{Name: "eve"})
	unprotect := func(names ...string) error {
		_, err := Unprotect.Call(t.Context(), via, UnprotectRequest{ClusterRequest: ClusterRequest{Cluster: "demo"}, Nodes: names})
		return err
	}
	var wg sync.WaitGroup
	for _, name := range nodes {
		wg.Go(func() {
			if err := unprotect(name); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
	wg.Wait()
	if err := unprotect("stays", "a"); !fault.Is(err, fault.NotFound) {
		t.Errorf("with a node that is no longer protected: %v", err)
	}
	if rec, _, err = st.Record(t.Context(), "demo"); err != nil || !slices.Equal(rec.Survivors.Nodes, []string{"stays"}) {
		t.Errorf("protected: %q, %v", rec.Survivors.Nodes, err)
	}
}
