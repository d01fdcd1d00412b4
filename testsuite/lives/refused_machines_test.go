package lives

import (
	"strings"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

var (
	noHost     = cloud.Refusal{Kind: fault.Capacity, Message: "no host has room"}
	cloudError = cloud.Refusal{Kind: fault.Internal, Message: "the launch broke off"}
	overQuota  = cloud.Refusal{Kind: fault.Quota, Message: "too many volumes"}
)

// withLateRefusals tells a story for a cloud that keeps the machines that it does not start, and for one that deletes them.
func withLateRefusals(t *testing.T, story func(l *life, refuse func(of string, count int, why cloud.Refusal))) {
	t.Helper()
	for name, deleted := range map[string]bool{"they stay as failed": false, "the cloud deletes them": true} {
		beforeCreation(t, name, func(l *life) {
			story(l, func(of string, count int, why cloud.Refusal) {
				l.world.RefuseLate(world.Refusals{Of: of, Count: count, Why: why, Deleted: deleted})
			})
			if broken := l.world.Violations(); len(broken) > 0 {
				l.t.Error(broken)
			}
		})
	}
}

func TestLateRefusalTakesTheAlternative(t *testing.T) {
	withLateRefusals(t, func(l *life, refuse func(string, int, cloud.Refusal)) {
		l.file = file{planes: 1, max: 3}
		refuse("-"+workers+"-", 2, noHost)
		text := strings.Replace(l.file.String(), "count: 2,", "count: 2, alternatives: [{flavor: "+flavors[1]+"}],", 1)
		if a := l.runWith(text, "apply", "-f", "-", "--yes"); a.code != 0 {
			l.t.Fatalf("%+v", a)
		}
		refuse(flavors[0], forGood, noHost)
		l.ichor("scale", demo+"/"+workers, "--to", "3")
		l.pass(10 * time.Minute)
		have := l.machines(workers)
		for _, m := range have {
			if !m.Ready || m.Flavor != flavors[1] {
				l.t.Errorf("%s is a %s, ready: %t", m.Name, m.Flavor, m.Ready)
			}
		}
		if len(have) != 3 {
			l.t.Errorf("%d worker nodes", len(have))
		}
		l.wantEvents(0, world.Created, 1+2*3)
	})
}

func TestLateRefusalBacksOff(t *testing.T) {
	withLateRefusals(t, func(l *life, refuse func(string, int, cloud.Refusal)) {
		l.file = file{planes: 1, max: 3}
		l.detached("apply", "-f", "-", "--yes")
		since := len(l.world.Events())
		refuse("-"+workers+"-", forGood, overQuota)
		a := l.tell("scale", demo+"/"+workers, "--to", "3")
		time.Sleep(time.Minute)
		s := l.statusOfGroup(workers)
		var failure *api.Failure
		for _, m := range s.Members {
			if m.HasNoMachine() {
				failure = m.Failure
			}
		}
		if failure == nil || failure.Kind != fault.Quota || !strings.Contains(failure.Message, overQuota.Message) || s.Backoff == nil {
			l.t.Fatalf("the failure is %+v, the back-off %+v; the command: %+v", failure, s.Backoff, a)
		}
		l.wantEvents(since, world.Created, 1)
		if n := len(l.machines(workers)); n != 2 {
			l.t.Errorf("%d machines, want none that has failed", n)
		}
		refuse("", 0, overQuota)
		l.await("the group has tried again by itself", func() bool { return len(l.machines(workers)) == 3 && l.unhealthy() == "" })
	})
}

func TestLateRefusalEndsACreation(t *testing.T) {
	withLateRefusals(t, func(l *life, refuse func(string, int, cloud.Refusal)) {
		l.file = file{planes: 1, max: 3}
		refuse("-"+planes+"-", forGood, overQuota)
		a := l.tell("apply", "-f", "-", "--yes")
		if a.code == 0 || !strings.Contains(a.errOut, overQuota.Message) || len(l.world.Machines()) > 0 {
			l.t.Errorf("%d machines are left after %+v", len(l.world.Machines()), a)
		}
	})
}

// Operations wait for their new machines by name, and have to follow the machine that takes the place of a refused one.
func TestOperationsOutlastALateRefusal(t *testing.T) {
	withLateRefusals(t, func(l *life, refuse func(string, int, cloud.Refusal)) {
		once := func(group string, creates int, args ...string) {
			l.t.Helper()
			since := len(l.world.Events())
			l.disturb()
			clear(l.floor)
			refuse("-"+group+"-", 1, cloudError)
			l.detached(args...)
			l.wantWhole()
			l.wantEvents(since, world.Created, creates+1)
		}
		l.file = file{planes: 1, max: 3}
		once(planes, 3, "apply", "-f", "-", "--yes")
		l.file.planes = 3
		once(planes, 2, "apply", "-f", "-", "--yes")
		once(planes, 1, "replace", demo, l.machines(planes)[0].Name)
		once(workers, 1, "replace", demo, l.machines(workers)[0].Name)
		l.file.flavor = 1
		once(workers, 2, "apply", "-f", "-", "--yes")
	})
}

func TestCreationOutlastsLateRefusalsOfControlPlanes(t *testing.T) {
	for refused := 1; refused <= 3; refused++ {
		withLateRefusals(t, func(l *life, refuse func(string, int, cloud.Refusal)) {
			l.file = file{planes: 3, max: 3}
			refuse("-"+planes+"-", refused, cloudError)
			l.detached("apply", "-f", "-", "--yes")
			l.wantWhole()
			l.wantEvents(0, world.Created, 5+refused)
		})
	}
}

// nextMachine waits for the first machine that is created since an event, and returns its name.
func (l *life) nextMachine(since int) string {
	l.t.Helper()
	for end := time.Now().Add(time.Hour); time.Now().Before(end); time.Sleep(time.Second) {
		for _, e := range l.world.Events()[since:] {
			if e.Kind == world.Created {
				return e.Machine
			}
		}
	}
	l.t.Fatal("no machine is created")
	return ""
}

func TestLateRefusalOfAReplacement(t *testing.T) {
	replacing := func(name string, story func(l *life, first string)) {
		beforeCreation(t, name, func(l *life) {
			l.file = file{planes: 3, max: 3}
			l.detached("apply", "-f", "-", "--yes")
			since := len(l.world.Events())
			l.ichor("replace", demo, l.names(planes)[0], "--detach")
			first := l.nextMachine(since)
			story(l, first)
			time.Sleep(15 * time.Minute)
			if run := l.latest(); run.Status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
				l.t.Fatalf("%s is %s: %s", run.Type, run.Status, l.failure(run))
			}
			since = len(l.world.Events())
			for _, command := range []string{"replace", "rollback"} {
				if a := l.tell(command, demo, first); a.code == 0 || len(l.world.Events()) > since {
					l.t.Errorf("ichor %s of the refused machine did %v: %+v", command, l.world.Events()[since:], a)
				}
			}
		})
	}
	replacing("it cannot be deleted", func(l *life, first string) {
		l.world.RefuseLate(world.Refusals{Of: first, Count: 1, Why: cloudError})
		l.world.RefuseDeletion(first)
	})
	replacing("it has joined etcd while no worker looked", func(l *life, first string) {
		time.Sleep(3 * time.Second)
		l.worker.Kill()
		time.Sleep(3 * time.Minute)
		l.world.EndAsRefused(first, cloudError)
		l.startWorker()
	})
}

// The worker dies at moments from the refused create to the boot of its successor.
func TestLateRefusalSurvivesKills(t *testing.T) {
	for after := time.Duration(0); after <= 40*time.Second; after += 4 * time.Second {
		t.Run(after.String(), func(t *testing.T) {
			withLateRefusals(t, func(l *life, refuse func(string, int, cloud.Refusal)) {
				l.file = file{planes: 1, max: 3}
				l.detached("apply", "-f", "-", "--yes")
				since := len(l.world.Events())
				refuse("-"+workers+"-", 1, cloudError)
				l.ichor("scale", demo+"/"+workers, "--to", "3")
				l.nextMachine(since)
				time.Sleep(after)
				l.worker.Kill()
				time.Sleep(time.Minute)
				l.startWorker()
				l.await("the successor is ready", func() bool { return len(l.machines(workers)) == 3 && l.unhealthy() == "" })
				l.pass(10 * time.Minute)
				l.wantEvents(since, world.Created, 2)
				if n := len(l.world.Machines()); n != 4 {
					l.t.Errorf("the cloud has %d machines, want 4", n)
				}
			})
		})
	}
}
