package changes

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestRemediesForGroupsAndObjects(t *testing.T) {
	lives.AfterCreation(t, "one after the other", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Disturb()
		drift := l.Consenting("status", lives.Demo, "--drift")

		l.Ichor("pause", lives.Demo+"/"+lives.Workers)
		l.File.Sysctl++
		advice.Follow(l.T, l.Consenting("upgrade", lives.Demo, "-f", "-", "--yes"), "the group is paused", remedy.ResumeGroup(lives.Demo, lives.Workers))

		l.Must(l.Client.TerminateWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", "by mistake"))
		advice.Follow(l.T, l.Consenting("status", lives.Demo), "does not have the workflows", remedy.StartGroups(remedy.File))

		stopped := l.Names(lives.Workers)[0]
		l.Dies(stopped, l.World.SwitchOff)
		advice.Follow(l.T, drift, "its machine was stopped", remedy.Replace(lives.Demo, stopped))

		again := l.Consenting("apply", "-f", "-", "--reapply", "--yes")
		again.Types = func([]string) string {
			l.World.Set(world.ClientOverwrites, false)
			advice.Follow(l.T, drift, "default/settings", remedy.Reapply(remedy.File))
			return ""
		}
		l.World.Set(world.ClientOverwrites, true)
		advice.Follow(l.T, again, "another client has changed it", remedy.YieldFields())
	})
}

func TestRemediesForVersions(t *testing.T) {
	lives.AfterCreation(t, "back and forth", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		older := l.File
		l.ApplyNow(lives.File{Planes: 1, Max: 3, Talos: 1})
		drift, node, differs := l.Consenting("status", lives.Demo, "--drift"), l.Names(lives.Workers)[0], "instead of "+lives.TalosVersions[1]

		rolledBack := l.Tell("rollback", lives.Demo, node).Out
		p := drift
		p.Sees = func() string {
			defer func() { rolledBack = "" }()
			return rolledBack + drift.Sees()
		}
		advice.Follow(l.T, p, differs, remedy.UndoRollback(lives.Demo))

		l.Ichor("rollback", lives.Demo, node)
		advice.Follow(l.T, drift, differs, remedy.CorrectDrift(remedy.File))

		l.File = older
		p = l.Consenting("plan", "-f", "-")
		p.Types = func(words []string) string {
			for _, m := range l.World.Machines() {
				drift.Types([]string{words[0], words[1], lives.Demo, m.Name})
			}
			return drift.Types(advice.Words(remedy.RecordVersion(lives.Demo, "talos", lives.TalosVersions[0])))
		}
		advice.Follow(l.T, p, "never downgraded", remedy.RollBack("NAME", remedy.Node))

		l.World.SetTalos(lives.TalosVersions[1])
		advice.Follow(l.T, drift, "nothing is downgraded", remedy.RecordVersion(lives.Demo, "talos", lives.TalosVersions[1]))
	})
}
