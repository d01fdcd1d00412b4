package lives

import (
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// hasLosses says which lives may lose Temporal or a part of the store, or meet a second installation: every seventh.
func hasLosses(seed uint64) bool { return seed%7 == 6 }

func mayMeetALoss(l *life) int {
	return when(l.losses && l.steady && l.idle() && !l.hasRival && l.waves == nil && !l.ledger.paused() && l.file == l.lastGood(), 25)
}

// comesBack waits until the workers have started all groups again, for which no machine may come or go.
func (l *life) comesBack(since int) {
	l.pass(healing + 3*time.Minute)
	l.wantManaged()
	l.wantNoneOf(since, world.Created, world.Deleted)
	l.disturb()
	l.putRight()
}

// takeOverAsAdvised takes the cluster over, which ichor status has to advise.
func (l *life) takeOverAsAdvised() {
	l.says(string(remedy.TakeOver(demo)), "status", demo)
	l.ichor(append(strings.Fields(string(remedy.TakeOver(demo)))[1:], "--yes")...)
}

func (l *life) temporalIsLost() {
	l.putRight()
	since := len(l.world.Events())
	l.loseTemporal()
	l.comesBack(since)
}

func (l *life) storeIsRestored() {
	l.putRight()
	restore, f := l.world.ArchiveStore(), l.file
	f.manifest++
	l.deliver(f)
	l.putRight()
	l.pass(2 * time.Minute)
	l.say("The store is replaced by a copy from before that change.")
	since := len(l.world.Events())
	l.worker.Kill()
	restore()
	l.startWorker()
	l.pass(healing)
	l.takeOverAsAdvised()
	l.comesBack(since)
}

func (l *life) secondInstallationStarts() {
	l.putRight()
	l.say("A second Temporal with a worker uses the store.")
	since := len(l.world.Events())
	other := l.addInstallation()
	time.Sleep(healing) // the invariants follow only one Temporal
	l.wantNoWorkflows()
	if oneOf(l, true, false) {
		l.takeOverAsAdvised()
	} else {
		other = l.goTo(other)
	}
	l.comesBack(since)
	present := l.goTo(other)
	l.wantNoWorkflows()
	l.worker.Kill()
	l.goTo(present)
}
