package nodegroup

import (
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

func TestPageNamesNoBackoffThatIsOver(t *testing.T) {
	until := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	s := api.GroupState{Backoff: &api.BackoffStatus{Until: until}}
	for after, want := range map[time.Duration]int{-time.Second: 1, 0: 0, time.Hour: 0} {
		if got := runbook.GroupPage(cluster.Ref{}, "a", shownState(s, until.Add(after)), "", nil).Holds; len(got) != want {
			t.Errorf("%s after its end, the page begins with %v", after, got)
		}
	}
}
