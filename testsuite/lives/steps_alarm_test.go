package lives

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// hasAlarms says which lives may draw an alarm of etcd: every fourth. Its weight would change the draws of all others.
func hasAlarms(seed uint64) bool { return seed%4 == 2 }

// alarmRaised is how ichor status begins the problem.
const alarmRaised = "etcd has raised an alarm"

// alarmCommand finds the command at the end of its advice.
var alarmCommand = regexp.MustCompile(`(?s)` + alarmRaised + `.*? with: ((?:ichor|talosctl) [^\n]*)`)

// etcdAlarm raises an alarm, at rest or in the middle of a change. People type what ichor status advises, whatever that is.
func (l *life) etcdAlarm() {
	all := l.machines(planes)
	if len(all) == 0 || slices.ContainsFunc(all, func(m world.Machine) bool { return !m.Ready || !m.EtcdMember }) {
		return
	}
	name := oneOf(l, all...).Name
	// The only member can only be restored, which takes a backup. Other numbers than that of the file are in the middle of a change.
	corrupt := oneOf(l, true, true, false) && (l.steady || len(all) == 3 && l.file.planes == 3)
	l.heal()
	if corrupt && len(all) == 1 {
		l.ichor("backup", demo)
	}
	raise, text := l.world.FillEtcd, "reaches its quota"
	if corrupt {
		raise, text = l.world.CorruptEtcd, "is corrupt"
	}
	if !raise(name) {
		return
	}
	l.say("The etcd on %s %s.", name, text)
	l.disturb()
	l.forecast = nil
	raised := time.Now()
	var found []string
	l.await("the status has advice for the alarm", func() bool {
		found = alarmCommand.FindStringSubmatch(l.run("status", demo).out)
		return found != nil
	})
	advice.Follow(l.t, l.atAlarm(), alarmRaised, remedy.Remedy(found[1]))
	l.say("The alarm is gone after %s.", time.Since(raised).Round(time.Minute))
	l.putRight()
}

// atAlarm is a person who reads the status, and types commands of talosctl, too. One of ichor needs the lock of the cluster.
func (l *life) atAlarm() advice.Person {
	p := l.person("status", demo)
	p.Types = func(words []string) string {
		l.t.Helper()
		if words[0] == "talosctl" {
			l.say("  %s", strings.Join(words, " "))
			l.must(l.world.TalosctlEtcd(words[2], words[4:]...))
			return ""
		}
		if l.takeLock(); l.followed {
			defer l.resumeCluster()
		}
		if words[1] == "restore" {
			l.floor[planes] = 0
			l.ichor(append(words[1:], "--yes", "--detach")...)
			l.succeeds()
			l.unprotect()
			return ""
		}
		l.floor[planes]--
		l.ichor("replace", words[2], l.present(words[3]), "--detach")
		if l.random != nil {
			oneOf(l, func() {}, l.killWorker)()
		}
		l.succeeds()
		return ""
	}
	return p
}
