package lives

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func lasting(f world.Fault) func(*life) {
	return func(l *life) {
		l.say("From now on %s.", f)
		if f == world.NoCapacity {
			l.disturb()
		}
		l.faults[f] = true
		l.world.Set(f, true)
	}
}

func (l *life) heal() {
	clear(l.faults)
	for _, name := range l.pinned {
		l.world.DeleteClaims(name)
	}
	l.pinned = nil
	l.world.Heal()
}

// pinVolume gives a node a local volume until people put things right. The world sees to it that its machine is not deleted.
func (l *life) pinVolume() {
	serving := slices.DeleteFunc(l.ownMachines(), func(m world.Machine) bool { return !m.Ready || m.Cordoned })
	if len(serving) == 0 {
		return
	}
	name := oneOf(l, serving...).Name
	l.say("Node %s gets a local volume.", name)
	l.disturb()
	l.forecast, l.pinned = nil, append(l.pinned, name)
	l.world.PinVolume(name, claim)
}

func (l *life) outage() {
	f, d := oneOf(l, world.StoreAway, world.CloudAway, world.GitAway, world.CreatesUnanswered), oneOf(l, time.Minute, 12*time.Minute)
	l.say("For %s %s.", d, f)
	l.world.Set(f, true)
	if l.without(d); f != world.StoreAway { // without the store, commands report nothing and no server starts
		l.checkPagesInOutage()
	}
	l.world.Set(f, false)
}

// checkPagesInOutage makes the outage as much longer as the check waits for answers.
func (l *life) checkPagesInOutage() {
	began := time.Now()
	l.away = true
	l.checkPages()
	l.away = false
	l.ledger.delay(time.Since(began))
}

// without lets time pass in which commands may fail.
func (l *life) without(d time.Duration) {
	l.away = true
	l.ledger.delay(d)
	l.pass(d)
	l.away = false
}

func (l *life) killWorker() {
	time.Sleep(time.Duration(l.draw(20000)) * time.Millisecond)
	l.say("The worker is killed, and another one starts.")
	l.worker.Kill()
	l.without(oneOf(l, 0, 2*time.Minute))
	l.checkPagesInOutage()
	l.startWorker()
}

// weekPasses ends when the window opens, if the file has one. Temporal forgets the runs that have ended. No worker runs, since a week of its checks takes
// too long to compute.
func (l *life) weekPasses() {
	l.say("A week passes without a worker.")
	l.disturb()
	l.worker.Stop()
	w := l.file.limits.window
	if l.file.waits == forWindow {
		w = window{opens: time.Date(2000, time.January, 7, 12, 0, 0, 0, time.UTC), length: 2 * time.Hour} // a Friday
	}
	time.Sleep(time.Until(w.next(time.Now().Add(2 * 24 * time.Hour))))
	l.startWorker()
	l.pass(readEvery)
}

func (l *life) workerNodeDies() { l.oneDies(workers, 2) }

func (l *life) controlPlaneDies() { l.oneDies(planes, 3) }

// oneDies kills a machine of a group that has so many ready ones.
func (l *life) oneDies(group string, least int) {
	var ready []string
	for _, m := range l.machines(group) {
		if m.Ready {
			ready = append(ready, m.Name)
		}
	}
	if len(ready) < least {
		return
	}
	name, strike := oneOf(l, ready...), l.world.Kill
	text := "hangs"
	if oneOf(l, true, false) {
		text, strike = "is deleted in the cloud's panel", l.world.Vanish
	}
	l.say("Machine %s %s.", name, text)
	l.dies(name, strike)
}

func (l *life) dies(name string, strike func(string)) {
	l.disturb()
	l.dead[name] = true
	l.ledger.ails(name)
	l.unplanned++
	l.floor[groupOf(name)]--
	delete(l.seen.machines, name)
	strike(name)
}
