package lives

import (
	"strconv"

	"github.com/ichor-project/ichor/internal/model/gitops"
)

func (l *Life) edit() { l.Deliver(l.edited(Edits)) }

// edited returns the newest file with one of some edits.
func (l *Life) edited(some []Edit) File {
	e, f := weighted(l, some, func(e Edit) int { return e.weight(l) }), l.File
	f.Flaws = Flaws{Breaks: f.Breaks, harms: f.harms}
	e.Change(&f)
	l.Say("The file is edited: %s.", e.Text)
	return f
}

func (l *Life) revert() {
	l.Say("The file is reverted to the last one that the cluster has got.")
	l.Deliver(l.good)
}

// editInHaste meets a run in its first instant.
func (l *Life) editInHaste() {
	l.Hasty = true
	l.edit()
	l.Hasty = false
	if l.Busy() {
		oneOf(l, l.pause, l.Cancel, l.Terminate)()
	}
}

func (l *Life) pause() {
	l.Say("The operation is paused.")
	l.Try("pause", Demo)
}

func (l *Life) resume() {
	l.Say("The operation is resumed.")
	l.Try("resume", Demo)
}

func (l *Life) approveStage() {
	l.Say("What waits is approved.")
	if _, c := l.Source(); c.State == gitops.FollowApproval {
		l.Consent(l.Commits[c.Commit])
	}
	l.Try("approve", Demo)
}

func (l *Life) scale() {
	to := 1 + l.draw(l.File.Max)
	l.Say("The worker nodes are scaled.")
	l.Disturb()
	l.Floor[Workers] = min(l.Floor[Workers], to)
	l.unplanned += 2
	l.Try("scale", Demo+"/"+Workers, "--to", strconv.Itoa(to))
}
