package lives

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// answers runs a command with a file, and wants an exit code and a text.
func (l *life) answers(f file, code int, text string, args ...string) answer {
	l.t.Helper()
	a := l.runWith(f.String(), append(args, "-f", "-")...)
	if a.code != code || !strings.Contains(a.out+a.errOut, text) {
		l.t.Fatalf("ichor %v exits with %d; want %d and %q:\n%s%s", args, a.code, code, text, a.out, a.errOut)
	}
	return a
}

// leavesAlone wants that the newest operation still runs after some commands.
func (l *life) leavesAlone(commands func()) {
	l.t.Helper()
	run := l.latest().RunID
	commands()
	if l.pass(time.Minute); l.idle() || l.latest().RunID != run {
		l.t.Fatal("the operation has ended")
	}
}

func TestFileSupersedesARunThatWaits(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		newer := file{planes: 1, max: 3, sysctl: 2}
		l.deliver(file{planes: 1, max: 3, sysctl: 1, waits: forApproval})
		l.await("it asks", func() bool { return l.progress().Asks != "" })
		run, reviewed := l.latest().RunID, filepath.Join(l.t.TempDir(), "plan.json")
		l.leavesAlone(func() {
			l.answers(l.file, exitConflict, "holds the lock", "apply", "--yes")
			l.answers(file{planes: 1, max: 3, flaws: flaws{domain: true}}, exitInvalid, "refused", "apply", "--yes")
			l.answers(newer, 0, "apply cancels it (run "+run, "plan")
			l.answers(newer, 0, "apply cancels it (run "+run, "plan", "-o", "markdown")
			l.answers(newer, 2, "It cancels the running ApplyCluster", "apply")
			p := l.answers(newer, 0, `"supersedes"`, "plan", "-o", "json").out
			l.must(os.WriteFile(reviewed, []byte(strings.ReplaceAll(p, run, "another")), 0o600))
			l.answers(newer, exitConflict, "not reviewed: the cancellation", "apply", "--plan", reviewed)
			l.must(os.WriteFile(reviewed, []byte(p), 0o600))
		})
		l.file, l.forecast = newer, nil
		l.answers(newer, 0, "Canceling ApplyCluster (run "+run, "apply", "--plan", reviewed)
		all := l.operations()
		if was := all[len(all)-2]; was.RunID != run || was.Status != enumspb.WORKFLOW_EXECUTION_STATUS_CANCELED || l.differs() != "" {
			l.t.Fatalf("the earlier run ends as %s; %s", was.Status, l.differs())
		}
	})
}

func TestFileSupersedesABlockedRunButNoneThatWorks(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		former := l.file
		l.world.Set(world.BudgetBlocks, true)
		l.deliver(file{planes: 1, max: 3, env: 1})
		l.leavesAlone(func() { l.answers(former, exitConflict, "holds the lock", "apply", "--yes") })
		l.await("it is blocked", func() bool { return l.progress().Blocked != "" })
		l.forecast = nil
		l.applyNow(former)
		if how := l.differs(); how != "" {
			l.t.Fatal(how)
		}
	})
}

func TestFileSupersedesNoRunOfASource(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.adopt()
		l.await("the source has applied the file", l.arrived)
		l.deliver(file{planes: 1, max: 3, sysctl: 1, waits: forApproval})
		l.await("it asks", func() bool { return l.progress().Asks != "" })
		l.leavesAlone(func() {
			l.answers(file{planes: 1, max: 3, sysctl: 2}, exitConflict, "holds the lock", "apply", "--yes")
		})
	})
}

func TestFormerFileSupersedesASoldOutFlavor(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		former := l.file
		l.world.Set(world.NoCapacity, true)
		l.deliver(file{planes: 1, max: 3, flavor: 1})
		l.await("it is blocked", func() bool { return l.progress().Blocked != "" })
		l.forecast = nil
		l.applyNow(former)
	})
}
