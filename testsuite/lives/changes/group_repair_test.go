package changes

import (
	"slices"
	"testing"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestGroupOfControlPlanesIsRepaired(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 3, Max: 3, RepairsPlanes: true}, func(l *lives.Life) {
		l.Say("A control plane hangs, and Ichor replaces it without a command.")
		lost := l.Names(lives.Planes)[0]
		l.Dies(lost, l.World.Kill)
		l.Await("it is replaced", func() bool {
			run := l.Latest()
			return run.Type == api.TypeReplaceNode && run.Status == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED
		})
		l.WantGroupOfPlanesWithout(lost)

		repairGroupsWhileAnUpgradeWaits(l)
		l.Ichor("cancel", lives.Demo)
		l.Delete()
	})
}

// repairGroupsWhileAnUpgradeWaits has an upgrade that waits for an approval replace a worker node for a command, and a control plane
// for the repair. After each it continues as new.
func repairGroupsWhileAnUpgradeWaits(l *lives.Life) {
	// waits waits until the upgrade has continued as new so many times, and waits again.
	waits := func(continued int) (s api.UpgradeStatus) {
		l.T.Helper()
		l.Await("the upgrade waits", func() bool {
			run := l.Latest()
			if run.Type != api.TypeRollingUpgrade || l.Idle() {
				l.T.Fatalf("%s is %s: %s", run.Type, run.Status, l.Failure(run))
			}
			v, err := l.Client.QueryWorkflow(l.T.Context(), run.ID, run.RunID, api.QueryUpgrade)
			l.Must(err)
			s = api.UpgradeStatus{}
			l.Must(v.Get(&s))
			former := slices.DeleteFunc(l.Operations(), func(r temporal.Run) bool { return r.Status != enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW })
			return len(former) == continued && s.TakesReplacement && len(s.Replacements) == 0
		})
		return s
	}
	l.Ichor("upgrade", lives.Demo, "--talos", lives.TalosVersions[2], "--approve", "node", "--detach")
	waits(0)

	worker := l.Names(lives.Workers)[0]
	lives.Volumes{Life: l}.With("", 0, "replace demo "+worker, "replaces "+worker)
	waits(1)

	lost := l.Names(lives.Planes)[0]
	l.Dies(lost, l.World.Kill)
	if nodes := waits(2).Nodes; len(nodes) == 0 || slices.ContainsFunc(nodes, func(n api.NodeRoll) bool { return n.Name == lost }) {
		l.T.Fatalf("after the repair of %s the upgrade has the nodes %+v", lost, nodes)
	}
	l.WantGroupOfPlanesWithout(lost)
}
