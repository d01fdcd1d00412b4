package lives

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestNodeOfALostGroupIsNotSkipped(t *testing.T) {
	afterCreation(t, "its workflow is terminated during the rollout", file{planes: 1, max: 3}, func(l *life) {
		f := l.file
		f.env++
		l.applyDetached(f.String())
		l.soon("the first node is drained", func() bool {
			return slices.ContainsFunc(l.machines(workers), func(m world.Machine) bool { return m.Cordoned })
		})
		l.must(l.client.TerminateWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", "by a person"))
		l.soon("the change is blocked", func() bool { return l.progress().Blocked != "" })
		nodes := l.progress().Nodes
		if last := nodes[len(nodes)-1]; last.State != upgradeplan.RolloutFailed || !strings.Contains(last.Note, "does not run") {
			l.t.Fatalf("%s is %s: %s", last.Name, last.State, last.Note)
		}
		l.cancel()
		l.applyNow(f)
	})
}
