package upgrades

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestFileSupersedesARunThatWaits(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		newer := lives.File{Planes: 1, Max: 3, Sysctl: 2}
		l.Deliver(lives.File{Planes: 1, Max: 3, Sysctl: 1, Waits: lives.ForApproval})
		l.Await("it asks", func() bool { return l.Progress().PendingApproval != "" })
		run, reviewed := l.Latest().RunID, filepath.Join(l.T.TempDir(), "plan.json")
		l.LeavesAlone(func() {
			l.Answers(l.File, lives.ExitConflict, "holds the lock", "apply", "--yes")
			l.Answers(lives.File{Planes: 1, Max: 3, Flaws: lives.Flaws{Domain: true}}, lives.ExitInvalid, "refused", "apply", "--yes")
			for _, command := range []string{"plan", "apply --yes", "upgrade demo --yes"} { // only a worker knows the flavors
				l.Exits(lives.ExitInvalid, "flex-3-3", strings.Replace(newer.String(), "flex-4-2", "flex-3-3", 1), strings.Fields(command+" -f -")...)
			}
			l.Answers(newer, 0, "apply cancels it (run "+run, "plan")
			l.Answers(newer, 0, "apply cancels it (run "+run, "plan", "-o", "markdown")
			l.Answers(newer, 2, "It cancels the running ApplyCluster", "apply")
			l.Answers(newer, 2, "It cancels the running ApplyCluster", "upgrade", lives.Demo)
			p := l.Answers(newer, 0, `"supersedes"`, "plan", "-o", "json").Out
			l.Must(os.WriteFile(reviewed, []byte(strings.ReplaceAll(p, run, "another")), 0o600))
			l.Answers(newer, lives.ExitConflict, "not reviewed: the cancellation", "apply", "--plan", reviewed)
			l.Must(os.WriteFile(reviewed, []byte(p), 0o600))
			l.Worker.Stop() // nothing can check the file then
			l.Answers(newer, lives.ExitConflict, "holds the lock", "apply", "--yes")
			l.StartWorker()
		})
		l.File, l.Forecast = newer, nil
		l.Answers(newer, 0, "Canceling ApplyCluster (run "+run, "apply", "--plan", reviewed)
		all := l.Operations()
		if was := all[len(all)-2]; was.RunID != run || was.Status != enumspb.WORKFLOW_EXECUTION_STATUS_CANCELED || l.Differs() != "" {
			l.T.Fatalf("the earlier run ends as %s; %s", was.Status, l.Differs())
		}
	})
}

func TestFileSupersedesABlockedRunButNoneThatWorks(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		former := l.File
		l.World.Set(world.BudgetBlocks, true)
		l.Deliver(lives.File{Planes: 1, Max: 3, Env: 1})
		l.LeavesAlone(func() { l.Answers(former, lives.ExitConflict, "holds the lock", "apply", "--yes") })
		l.Await("it is blocked", func() bool { return l.Progress().Blocked != "" })
		l.Forecast = nil
		l.ApplyNow(former)
		if how := l.Differs(); how != "" {
			l.T.Fatal(how)
		}
	})
}

func TestFileSupersedesNoRunOfASource(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Adopt()
		l.Await("the source has applied the file", l.Arrived)
		l.Deliver(lives.File{Planes: 1, Max: 3, Sysctl: 1, Waits: lives.ForApproval})
		l.Await("it asks", func() bool { return l.Progress().PendingApproval != "" })
		l.LeavesAlone(func() {
			l.Answers(lives.File{Planes: 1, Max: 3, Sysctl: 2}, lives.ExitConflict, "holds the lock", "apply", "--yes")
		})
	})
}

func TestFormerFileSupersedesASoldOutFlavor(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		former := l.File
		l.World.Set(world.NoCapacity, true)
		l.Deliver(lives.File{Planes: 1, Max: 3, Flavor: 1})
		l.Await("it is blocked", func() bool { return l.Progress().Blocked != "" })
		l.Forecast = nil
		l.ApplyNow(former)
	})
}
