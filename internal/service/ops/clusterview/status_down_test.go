package clusterview

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestStatusWithoutTemporalNamesAnUnfinishedChange(t *testing.T) {
	for want, due := range [][]cluster.Work{nil, {{Kind: cluster.WorkGroups}}} {
		s := stateOf("shop", cluster.Record{Ref: cluster.Ref{Name: "shop"}, Phase: cluster.PhaseReady, Pending: due})
		s.unasked = true
		if got := (unfinished{s}).leftWork(); len(got) != want || want > 0 && !strings.HasPrefix(got[0].What, "a change has not finished: ") {
			t.Errorf("with %q due: %v", due, got)
		}
	}
}
