package lives

import (
	"regexp"
	"slices"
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
func (l *Life) etcdAlarm() {
	all := l.Machines(Planes)
	if len(all) == 0 || slices.ContainsFunc(all, func(m world.Machine) bool { return !m.Ready || !m.EtcdMember }) {
		return
	}
	name := oneOf(l, all...).Name
	// The only member can only be restored, which takes a backup. Other numbers than that of the file are in the middle of a change.
	corrupt := oneOf(l, true, true, false) && (l.Steady || len(all) == 3 && l.File.Planes == 3)
	l.Heal()
	if corrupt && len(all) == 1 {
		l.Ichor("backup", Demo)
	}
	raise, text := l.World.FillEtcd, "reaches its quota"
	if corrupt {
		raise, text = l.World.CorruptEtcd, "is corrupt"
	}
	if !raise(name) {
		return
	}
	l.Say("The etcd on %s %s.", name, text)
	l.Disturb()
	l.Forecast = nil
	raised := time.Now()
	var found []string
	l.Await("the status has advice for the alarm", func() bool {
		found = alarmCommand.FindStringSubmatch(l.Run("status", Demo).Out)
		return found != nil
	})
	advice.Follow(l.T, l.AtAlarm(), alarmRaised, remedy.Remedy(found[1]))
	l.Say("The alarm is gone after %s.", time.Since(raised).Round(time.Minute))
	l.PutRight()
}
