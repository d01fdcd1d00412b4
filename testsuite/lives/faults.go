package lives

import (
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// LosingResults runs a story in which every activity does its work twice, since its first result is lost. These have to be among them.
func (l *Life) LosingResults(activities []string, story func()) {
	l.T.Helper()
	end := l.Temporal.LoseResults()
	story()
	lost := end()
	for _, name := range activities {
		if !lost[name] {
			l.T.Errorf("%s is not among %v", name, lost)
		}
	}
}

// WantEvents wants so many events of a kind since the cluster was ready.
func (l *Life) WantEvents(since int, kind world.Kind, want int) {
	l.T.Helper()
	if got := slices.DeleteFunc(l.World.Events()[since:], func(e world.Event) bool { return e.Kind != kind }); len(got) != want {
		l.T.Errorf("%s: %v, want %d", kind, got, want)
	}
}

// AtAlarm is a person who reads the status, and types commands of talosctl, too. One of ichor needs the lock of the cluster.
func (l *Life) AtAlarm() advice.Person {
	p := l.Person("status", Demo)
	p.Types = func(words []string) string {
		l.T.Helper()
		if words[0] == "talosctl" {
			l.Say("  %s", strings.Join(words, " "))
			l.Must(l.World.TalosctlEtcd(words[2], words[4:]...))
			return ""
		}
		if l.takeLock(); l.Followed {
			defer l.resumeCluster()
		}
		if words[1] == "restore" {
			l.Floor[Planes] = 0
			l.Ichor(append(words[1:], "--yes", "--detach")...)
			l.Succeeds()
			l.unprotect()
			return ""
		}
		l.Floor[Planes]--
		l.Ichor("replace", words[2], l.present(words[3]), "--detach")
		if l.random != nil {
			oneOf(l, func() {}, l.killWorker)()
		}
		l.Succeeds()
		return ""
	}
	return p
}

func Lasting(f world.Fault) func(*Life) {
	return func(l *Life) {
		l.Say("From now on %s.", f)
		if f == world.NoCapacity {
			l.Disturb()
		}
		l.faults[f] = true
		l.World.Set(f, true)
	}
}

func (l *Life) Heal() {
	clear(l.faults)
	for _, name := range l.pinned {
		l.World.DeleteClaims(name)
	}
	l.pinned = nil
	l.World.Heal()
}

// checkPagesInOutage makes the outage as much longer as the check waits for answers.
func (l *Life) checkPagesInOutage() {
	began := time.Now()
	l.Away = true
	l.checkPages()
	l.Away = false
	l.ledger.delay(time.Since(began))
}

// Without lets time pass in which commands may fail.
func (l *Life) Without(d time.Duration) {
	l.Away = true
	l.ledger.delay(d)
	l.Pass(d)
	l.Away = false
}

func (l *Life) killWorker() {
	time.Sleep(time.Duration(l.draw(20000)) * time.Millisecond)
	l.Say("The worker is killed, and another one starts.")
	l.Worker.Kill()
	l.Without(oneOf(l, 0, 2*time.Minute))
	l.checkPagesInOutage()
	l.StartWorker()
}

// WeekPasses ends when the window opens, if the file has one. Temporal forgets the runs that have ended. No worker runs, since a week of its checks takes
// too long to compute.
func (l *Life) WeekPasses() {
	l.Say("A week passes without a worker.")
	l.Disturb()
	l.Worker.Stop()
	w := l.File.Limits.Window
	if l.File.Waits == ForWindow {
		w = Window{Opens: time.Date(2000, time.January, 7, 12, 0, 0, 0, time.UTC), Length: 2 * time.Hour} // a Friday
	}
	time.Sleep(time.Until(w.next(time.Now().Add(2 * 24 * time.Hour))))
	l.StartWorker()
	l.Pass(ReadEvery)
}

func (l *Life) Dies(name string, strike func(string)) {
	l.Disturb()
	l.Dead[name] = true
	l.ledger.ails(name)
	l.unplanned++
	l.Floor[GroupOf(name)]--
	delete(l.seen.machines, name)
	strike(name)
}

func always(weight int) func(*Life) int { return func(*Life) int { return weight } }

// Disturb notes that machines may change in ways that no plan has shown.
func (l *Life) Disturb() {
	l.Steady = false
	if l.Forecast != nil {
		l.Forecast.exact = false
	}
}
