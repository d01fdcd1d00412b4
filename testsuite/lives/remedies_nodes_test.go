package lives

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// consenting is a person who confirms what a command asks, and whose remedies work at once.
func (l *life) consenting(reads ...string) advice.Person {
	p := l.person(reads...)
	types := p.Types
	p.Waits, p.Types = nil, func(words []string) string {
		if slices.Contains([]string{"apply", "upgrade", "rotate", "restore", "recover"}, words[1]) {
			words = append(words, "--yes")
		}
		return types(words)
	}
	return p
}

func TestRemediesForGroupsAndObjects(t *testing.T) {
	afterCreation(t, "one after the other", file{planes: 1, max: 3}, func(l *life) {
		l.disturb()
		drift := l.consenting("status", demo, "--drift")

		l.ichor("pause", demo+"/"+workers)
		l.file.sysctl++
		advice.Follow(l.t, l.consenting("upgrade", demo, "-f", "-", "--yes"), "the group is paused", remedy.ResumeGroup(demo, workers))

		l.must(l.client.TerminateWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", "by mistake"))
		advice.Follow(l.t, l.consenting("status", demo), "does not have the workflows", remedy.StartGroups(remedy.File))

		stopped := l.names(workers)[0]
		l.dies(stopped, l.world.SwitchOff)
		advice.Follow(l.t, drift, "its machine was stopped", remedy.Replace(demo, stopped))

		again := l.consenting("apply", "-f", "-", "--reapply", "--yes")
		again.Types = func([]string) string {
			l.world.Set(world.ClientOverwrites, false)
			advice.Follow(l.t, drift, "default/settings", remedy.Reapply(remedy.File))
			return ""
		}
		l.world.Set(world.ClientOverwrites, true)
		advice.Follow(l.t, again, "another client has changed it", remedy.YieldFields())
	})
}

func TestRemediesForVersions(t *testing.T) {
	afterCreation(t, "back and forth", file{planes: 1, max: 3}, func(l *life) {
		older := l.file
		l.applyNow(file{planes: 1, max: 3, talos: 1})
		drift, node, differs := l.consenting("status", demo, "--drift"), l.names(workers)[0], "instead of "+talosVersions[1]

		rolledBack := l.tell("rollback", demo, node).out
		p := drift
		p.Sees = func() string {
			defer func() { rolledBack = "" }()
			return rolledBack + drift.Sees()
		}
		advice.Follow(l.t, p, differs, remedy.UndoRollback(demo))

		l.ichor("rollback", demo, node)
		advice.Follow(l.t, drift, differs, remedy.CorrectDrift(remedy.File))

		l.file = older
		p = l.consenting("plan", "-f", "-")
		p.Types = func(words []string) string {
			for _, m := range l.world.Machines() {
				drift.Types([]string{words[0], words[1], demo, m.Name})
			}
			return drift.Types(advice.Words(remedy.RecordVersion(demo, "talos", talosVersions[0])))
		}
		advice.Follow(l.t, p, "never downgraded", remedy.RollBack("NAME", remedy.Node))

		l.world.SetTalos(talosVersions[1])
		advice.Follow(l.t, drift, "nothing is downgraded", remedy.RecordVersion(demo, "talos", talosVersions[1]))
	})
}
