package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestEtcdAlarms(t *testing.T) {
	lives.AfterCreation(t, "of three members", lives.File{Planes: 3, Max: 3}, func(l *lives.Life) {
		l.Disturb()
		replacesCorruptMember(l)
		replacesLostThenCorrupt(l)
		freesSpace(l)
		disarmsLeftover(l)
		replacesStuckLearner(l)
		restoresWithoutMajority(l)
	})
}

// replacesCorruptMember is interrupted between the removal of the member and the end of its alarm, and does everything twice.
func replacesCorruptMember(l *lives.Life) {
	all := l.Names(lives.Planes)
	bad, since := all[1], len(l.World.Events())
	replace := remedy.ReplaceMember(lives.Demo, bad)
	l.Ichor("backup", lives.Demo)
	l.World.CorruptEtcd(bad)
	l.World.Kill(all[2]) // etcd then finds no majority, and raises an alarm for all members, too
	l.World.CheckEtcd(bad)
	l.World.Crash(all[2])
	l.Pass(5 * time.Minute)
	for _, args := range [][]string{
		{"upgrade", lives.Demo, "--talos", lives.TalosVersions[1], "--dry-run"}, {"replace", lives.Demo, all[0]}, {"restore", lives.Demo, "--yes"},
	} {
		a := l.Tell(args...)
		if text := a.Out + a.ErrOut; a.Code == 0 || !strings.Contains(text, string(replace)) || strings.Contains(text, "ichor replace demo "+all[2]) {
			l.T.Fatalf("ichor %s exits with %d:\n%s", args[0], a.Code, text)
		}
	}
	l.WantEvents(since, world.MemberRemoved, 0)
	l.Await("the status names the member", func() bool { return strings.Contains(l.Run("status", lives.Demo).Out, string(replace)) })

	l.Ichor("replace", lives.Demo, bad, "--detach")
	l.Soon("the member is removed", func() bool {
		return slices.ContainsFunc(l.World.Events()[since:], func(e world.Event) bool { return e.Kind == world.MemberRemoved })
	})
	l.Worker.Kill()
	l.Must(l.Client.TerminateWorkflow(l.T.Context(), cluster.LifecycleID(lives.Demo), "", "by a person"))
	l.StartWorker()
	leftover := l.Person("upgrade", lives.Demo, "--talos", lives.TalosVersions[1], "--dry-run").Sees()
	if disarm := remedy.DisarmEtcd(l.Record().ControlPlanes[0].Address); !strings.Contains(leftover, string(disarm)) {
		l.T.Fatalf("the alarm that is left over has no advice %q:\n%s", disarm, leftover)
	}
	l.LosingResults([]string{"PrepareEtcdRemoval", "SyncEndpoint", "RemoveEtcdMember"}, func() {
		l.Floor[lives.Planes]--
		l.Ichor("replace", lives.Demo, bad)
	})
	l.WantGroupOfPlanesWithout(bad)
	l.Ichor("upgrade", lives.Demo, "--talos", lives.TalosVersions[1], "--dry-run")
}

// replacesLostThenCorrupt begins with the lost member, since etcd needs the vote of the corrupt one.
func replacesLostThenCorrupt(l *lives.Life) {
	all := l.Names(lives.Planes)
	l.World.CorruptEtcd(all[0])
	l.World.Kill(all[1])
	l.World.CheckEtcd(all[0])
	l.Floor[lives.Planes] = 0
	l.Ichor("replace", lives.Demo, all[1], "--detach")
	l.Pass(5 * time.Minute)
	l.Says("cancel this operation, since etcd rejects writes", "status", lives.Demo)
	l.Cancel()
	l.Ichor("replace", lives.Demo, all[0])
	l.Pass(10 * time.Minute)
	l.WantGroupOfPlanesWithout(all[0])
}

// atPreflight is atAlarm for a person who reads the pre-flight, which shows the present state at once.
func atPreflight(l *lives.Life) advice.Person {
	p := l.AtAlarm()
	p.Sees, p.Waits = l.Person("upgrade", lives.Demo, "--talos", lives.TalosVersions[1], "--dry-run").Sees, nil
	return p
}

func planeAddresses(l *lives.Life) (out []string) {
	for _, n := range l.Record().ControlPlanes {
		out = append(out, n.Address)
	}
	return out
}

func freesSpace(l *lives.Life) {
	all := l.Names(lives.Planes)
	l.World.FillEtcd(all[0])
	free := remedy.FreeEtcdSpace(planeAddresses(l)...)
	for _, name := range all[:2] {
		l.Says(string(free), "replace", lives.Demo, name)
	}
	advice.Follow(l.T, atPreflight(l), "NOSPACE on member", free)
}

// disarmsLeftover is for an alarm whose member people have removed and replaced by themselves.
func disarmsLeftover(l *lives.Life) {
	l.World.LeaveAlarm(l.Names(lives.Planes)[0])
	advice.Follow(l.T, atPreflight(l), "which has been removed", remedy.DisarmEtcd(planeAddresses(l)[0]))
}

func replacesStuckLearner(l *lives.Life) {
	before := l.Names(lives.Planes)
	lives.Lasting(world.LearnersStick)(l)
	l.Floor[lives.Planes]--
	l.Ichor("replace", lives.Demo, before[0], "--detach")
	l.Pass(5 * time.Minute)
	l.Heal()
	stuck := slices.DeleteFunc(l.Names(lives.Planes), func(name string) bool { return slices.Contains(before, name) })[0]
	replace := remedy.ReplaceMember(lives.Demo, stuck)
	l.Says("cancel this operation and replace it with: "+string(replace), "status", lives.Demo)
	l.Cancel()
	advice.Follow(l.T, l.AtAlarm(), "does not vote in etcd", replace)
	l.WantGroupOfPlanesWithout(stuck)
}

// restoresWithoutMajority stops the old control planes first, since the new ones would join their etcd.
func restoresWithoutMajority(l *lives.Life) {
	l.Ichor("backup", lives.Demo)
	old := l.Names(lives.Planes)
	l.World.DamageEtcd(old[0])
	l.World.CorruptEtcd(old[1])
	since := len(l.World.Events())
	advice.Follow(l.T, atPreflight(l), "CORRUPT on all members", remedy.Restore(lives.Demo))
	l.WantGroupOfPlanesWithout(old[2])
	events := l.World.Events()[since:]
	created := slices.IndexFunc(events, func(e world.Event) bool { return e.Kind == world.Created })
	l.WantEvents(since+created, world.ShutDown, 0)
}
