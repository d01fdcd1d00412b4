package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestApplyNamesANodeThatItsGroupDoesNotKnow(t *testing.T) {
	lives.AfterCreation(t, "and the advice adopts it", lives.File{Planes: 1, Max: 5}, func(l *lives.Life) {
		size := len(l.Names(lives.Workers)) + 1
		stray := l.World.AddStray(l.Names(lives.Workers)[0])
		time.Sleep(2 * time.Minute)
		l.File.Sysctl++
		problem, group := "is Ready, but its group does not know it", cluster.GroupID(lives.Demo, lives.Workers)
		if a := l.Run("apply", "-f", "-", "--yes"); a.Code == 0 || !strings.Contains(a.Out+a.ErrOut, stray+": "+problem) {
			l.T.Fatalf("apply exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
		}
		person := l.Agreeing("status", lives.Demo, "--drift")
		types := person.Types
		person.Types = func(words []string) string {
			if words[0] == "ichor" {
				return types(words)
			}
			l.Must(l.Client.TerminateWorkflow(l.T.Context(), words[slices.Index(words, "--workflow-id")+1], "", ""))
			return ""
		}
		advice.Follow(l.T, person, problem, remedy.AdoptMachines(remedy.Temporal{}, group, remedy.File))
		for _, m := range l.Machines(lives.Workers) {
			if !m.Ready || !strings.Contains(m.Config, l.File.Settings(lives.Workers)[0]) {
				l.T.Errorf("%s lacks the change", m.Name)
			}
		}
		if got := len(l.WorkerGroup().Members); got != size {
			l.T.Errorf("the group has %d members", got)
		}
	})
}
