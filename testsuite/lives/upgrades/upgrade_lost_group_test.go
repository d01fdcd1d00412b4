package upgrades

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestNodeOfALostGroupIsNotSkipped(t *testing.T) {
	lives.AfterCreation(t, "its workflow is terminated during the rollout", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		f := l.File
		f.Env++
		l.ApplyDetached(f.String())
		l.Soon("the first node is drained", func() bool {
			return slices.ContainsFunc(l.Machines(lives.Workers), func(m world.Machine) bool { return m.Cordoned })
		})
		l.Must(l.Client.TerminateWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", "by a person"))
		l.Soon("the change is blocked", func() bool { return l.Progress().Blocked != "" })
		nodes := l.Progress().Nodes
		if last := nodes[len(nodes)-1]; last.State != upgradeplan.RolloutFailed || !strings.Contains(last.Note, "does not run") {
			l.T.Fatalf("%s is %s: %s", last.Name, last.State, last.Note)
		}
		l.Cancel()
		l.ApplyNow(f)
	})
}
