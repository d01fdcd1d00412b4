package lives

import (
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// hasLosses says which lives may lose Temporal or a part of the store, or meet a second installation: every seventh.
func hasLosses(seed uint64) bool { return seed%7 == 6 }

func mayMeetALoss(l *Life) int {
	return When(l.losses && l.Steady && l.Idle() && !l.hasRival && l.waves == nil && !l.ledger.paused() && l.File == l.lastGood(), 25)
}

// comesBack waits until the workers have started all groups again, for which no machine may come or go.
func (l *Life) comesBack(since int) {
	l.Pass(Healing + 3*time.Minute)
	l.WantManaged()
	l.WantNoneOf(since, world.Created, world.Deleted)
	l.Disturb()
	l.PutRight()
}

// takeOverAsAdvised takes the cluster over, which ichor status has to advise.
func (l *Life) takeOverAsAdvised() {
	l.Says(string(remedy.TakeOver(Demo)), "status", Demo)
	l.Ichor(append(strings.Fields(string(remedy.TakeOver(Demo)))[1:], "--yes")...)
}

func (l *Life) temporalIsLost() {
	l.PutRight()
	since := len(l.World.Events())
	l.LoseTemporal()
	l.comesBack(since)
}

func (l *Life) storeIsRestored() {
	l.PutRight()
	restore, f := l.World.ArchiveStore(), l.File
	f.Manifest++
	l.Deliver(f)
	l.PutRight()
	l.Pass(2 * time.Minute)
	l.Say("The store is replaced by a copy from before that change.")
	since := len(l.World.Events())
	l.Worker.Kill()
	restore()
	l.StartWorker()
	l.Pass(Healing)
	l.takeOverAsAdvised()
	l.comesBack(since)
}

func (l *Life) secondInstallationStarts() {
	l.PutRight()
	l.Say("A second Temporal with a worker uses the store.")
	since := len(l.World.Events())
	other := l.AddInstallation()
	time.Sleep(Healing) // the invariants follow only one Temporal
	l.WantNoWorkflows()
	if oneOf(l, true, false) {
		l.takeOverAsAdvised()
	} else {
		other = l.GoTo(other)
	}
	l.comesBack(since)
	present := l.GoTo(other)
	l.WantNoWorkflows()
	l.Worker.Kill()
	l.GoTo(present)
}
