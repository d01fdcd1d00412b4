package plan_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// The wait outlasts the ten seconds in which a working control plane finds the marker, and ends whatever that machine's clock says.
func TestAwaitsFinal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := time.Unix(1e9, 0)
		waited, age := rapid.IntRange(0, 120).Draw(t, "waited"), rapid.IntRange(-3600, 3600).Draw(t, "age of the last write")
		has := cluster.ReplicaState{Closed: true, Final: rapid.Bool().Draw(t, "final"), Written: now.Add(-time.Duration(age) * time.Second)}
		runs := rapid.Bool().Draw(t, "runs")
		switch waits := plan.AwaitsFinal(has, runs, now.Add(-time.Duration(waited)*time.Second), now); {
		case waits && (has.Final || waited > 60 || !runs && has.IsBehind(now)):
			t.Fatal("it waits in vain")
		case !waits && !has.Final && waited <= 30 && (runs || age <= 15):
			t.Fatal("it gives up on a control plane that works")
		}
	})
}
