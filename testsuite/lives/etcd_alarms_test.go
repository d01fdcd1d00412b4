package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestEtcdAlarms(t *testing.T) {
	afterCreation(t, "of three members", file{planes: 3, max: 3}, func(l *life) {
		l.disturb()
		l.replacesCorruptMember()
		l.replacesLostThenCorrupt()
		l.freesSpace()
		l.disarmsLeftover()
		l.replacesStuckLearner()
		l.restoresWithoutMajority()
	})
}

// replacesCorruptMember is interrupted between the removal of the member and the end of its alarm, and does everything twice.
func (l *life) replacesCorruptMember() {
	all := l.names(planes)
	bad, since := all[1], len(l.world.Events())
	replace := remedy.ReplaceMember(demo, bad)
	l.ichor("backup", demo)
	l.world.CorruptEtcd(bad)
	l.world.Kill(all[2]) // etcd then finds no majority, and raises an alarm for all members, too
	l.world.CheckEtcd(bad)
	l.world.Crash(all[2])
	l.pass(5 * time.Minute)
	for _, args := range [][]string{
		{"upgrade", demo, "--talos", talosVersions[1], "--dry-run"}, {"replace", demo, all[0]}, {"restore", demo, "--yes"},
	} {
		a := l.tell(args...)
		if text := a.out + a.errOut; a.code == 0 || !strings.Contains(text, string(replace)) || strings.Contains(text, "ichor replace demo "+all[2]) {
			l.t.Fatalf("ichor %s exits with %d:\n%s", args[0], a.code, text)
		}
	}
	l.wantEvents(since, world.MemberRemoved, 0)
	l.await("the status names the member", func() bool { return strings.Contains(l.run("status", demo).out, string(replace)) })

	l.ichor("replace", demo, bad, "--detach")
	l.soon("the member is removed", func() bool {
		return slices.ContainsFunc(l.world.Events()[since:], func(e world.Event) bool { return e.Kind == world.MemberRemoved })
	})
	l.worker.Kill()
	l.must(l.client.TerminateWorkflow(l.t.Context(), cluster.LifecycleID(demo), "", "by a person"))
	l.startWorker()
	leftover := l.person("upgrade", demo, "--talos", talosVersions[1], "--dry-run").Sees()
	if disarm := remedy.DisarmEtcd(l.record().ControlPlanes[0].Address); !strings.Contains(leftover, string(disarm)) {
		l.t.Fatalf("the alarm that is left over has no advice %q:\n%s", disarm, leftover)
	}
	l.losingResults([]string{"PrepareEtcdRemoval", "SyncEndpoint", "RemoveEtcdMember"}, func() {
		l.floor[planes]--
		l.ichor("replace", demo, bad)
	})
	l.wantGroupOfPlanesWithout(bad)
	l.ichor("upgrade", demo, "--talos", talosVersions[1], "--dry-run")
}

// replacesLostThenCorrupt begins with the lost member, since etcd needs the vote of the corrupt one.
func (l *life) replacesLostThenCorrupt() {
	all := l.names(planes)
	l.world.CorruptEtcd(all[0])
	l.world.Kill(all[1])
	l.world.CheckEtcd(all[0])
	l.floor[planes] = 0
	l.ichor("replace", demo, all[1], "--detach")
	l.pass(5 * time.Minute)
	l.says("cancel this operation, since etcd rejects writes", "status", demo)
	l.cancel()
	l.ichor("replace", demo, all[0])
	l.pass(10 * time.Minute)
	l.wantGroupOfPlanesWithout(all[0])
}

// atPreflight is atAlarm for a person who reads the pre-flight, which shows the present state at once.
func (l *life) atPreflight() advice.Person {
	p := l.atAlarm()
	p.Sees, p.Waits = l.person("upgrade", demo, "--talos", talosVersions[1], "--dry-run").Sees, nil
	return p
}

func (l *life) planeAddresses() (out []string) {
	for _, n := range l.record().ControlPlanes {
		out = append(out, n.Address)
	}
	return out
}

func (l *life) freesSpace() {
	all := l.names(planes)
	l.world.FillEtcd(all[0])
	free := remedy.FreeEtcdSpace(l.planeAddresses()...)
	for _, name := range all[:2] {
		l.says(string(free), "replace", demo, name)
	}
	advice.Follow(l.t, l.atPreflight(), "NOSPACE on member", free)
}

// disarmsLeftover is for an alarm whose member people have removed and replaced by themselves.
func (l *life) disarmsLeftover() {
	l.world.LeaveAlarm(l.names(planes)[0])
	advice.Follow(l.t, l.atPreflight(), "which has been removed", remedy.DisarmEtcd(l.planeAddresses()[0]))
}

func (l *life) replacesStuckLearner() {
	before := l.names(planes)
	lasting(world.LearnersStick)(l)
	l.floor[planes]--
	l.ichor("replace", demo, before[0], "--detach")
	l.pass(5 * time.Minute)
	l.heal()
	stuck := slices.DeleteFunc(l.names(planes), func(name string) bool { return slices.Contains(before, name) })[0]
	replace := remedy.ReplaceMember(demo, stuck)
	l.says("cancel this operation and replace it with: "+string(replace), "status", demo)
	l.cancel()
	advice.Follow(l.t, l.atAlarm(), "does not vote in etcd", replace)
	l.wantGroupOfPlanesWithout(stuck)
}

// restoresWithoutMajority stops the old control planes first, since the new ones would join their etcd.
func (l *life) restoresWithoutMajority() {
	l.ichor("backup", demo)
	old := l.names(planes)
	l.world.DamageEtcd(old[0])
	l.world.CorruptEtcd(old[1])
	since := len(l.world.Events())
	advice.Follow(l.t, l.atPreflight(), "CORRUPT on all members", remedy.Restore(demo))
	l.wantGroupOfPlanesWithout(old[2])
	events := l.world.Events()[since:]
	created := slices.IndexFunc(events, func(e world.Event) bool { return e.Kind == world.Created })
	l.wantEvents(since+created, world.ShutDown, 0)
}
