package changes

import (
	"strings"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

var (
	noHost     = cloud.Refusal{Kind: fault.Capacity, Message: "no host has room"}
	cloudError = cloud.Refusal{Kind: fault.Internal, Message: "the launch broke off"}
	overQuota  = cloud.Refusal{Kind: fault.Quota, Message: "too many volumes"}
)

// withLateRefusals tells a story for a cloud that keeps the machines that it does not start, and for one that deletes them.
func withLateRefusals(t *testing.T, story func(l *lives.Life, refuse func(of string, count int, why cloud.Refusal))) {
	t.Helper()
	for name, deleted := range map[string]bool{"they stay as failed": false, "the cloud deletes them": true} {
		lives.BeforeCreation(t, name, func(l *lives.Life) {
			story(l, func(of string, count int, why cloud.Refusal) {
				l.World.RefuseLate(world.Refusals{Of: of, Count: count, Why: why, Deleted: deleted})
			})
			if broken := l.World.Violations(); len(broken) > 0 {
				l.T.Error(broken)
			}
		})
	}
}

func TestLateRefusalTakesTheAlternative(t *testing.T) {
	withLateRefusals(t, func(l *lives.Life, refuse func(string, int, cloud.Refusal)) {
		l.File = lives.File{Planes: 1, Max: 3}
		refuse("-"+lives.Workers+"-", 2, noHost)
		text := strings.Replace(l.File.String(), "count: 2,", "count: 2, alternatives: [{flavor: "+lives.Flavors[1]+"}],", 1)
		if a := l.RunWith(text, "apply", "-f", "-", "--yes"); a.Code != 0 {
			l.T.Fatalf("%+v", a)
		}
		refuse(lives.Flavors[0], forGood, noHost)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
		l.Pass(10 * time.Minute)
		have := l.Machines(lives.Workers)
		for _, m := range have {
			if !m.Ready || m.Flavor != lives.Flavors[1] {
				l.T.Errorf("%s is a %s, ready: %t", m.Name, m.Flavor, m.Ready)
			}
		}
		if len(have) != 3 {
			l.T.Errorf("%d worker nodes", len(have))
		}
		l.WantEvents(0, world.Created, 1+2*3)
	})
}

func TestLateRefusalBacksOff(t *testing.T) {
	withLateRefusals(t, func(l *lives.Life, refuse func(string, int, cloud.Refusal)) {
		l.File = lives.File{Planes: 1, Max: 3}
		l.Detached("apply", "-f", "-", "--yes")
		since := len(l.World.Events())
		refuse("-"+lives.Workers+"-", forGood, overQuota)
		a := l.Tell("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
		time.Sleep(time.Minute)
		s := l.StatusOfGroup(lives.Workers)
		var failure *api.Failure
		for _, m := range s.Members {
			if m.HasNoMachine() {
				failure = m.Failure
			}
		}
		if failure == nil || failure.Kind != fault.Quota || !strings.Contains(failure.Message, overQuota.Message) || s.Backoff == nil {
			l.T.Fatalf("the failure is %+v, the back-off %+v; the command: %+v", failure, s.Backoff, a)
		}
		l.WantEvents(since, world.Created, 1)
		if n := len(l.Machines(lives.Workers)); n != 2 {
			l.T.Errorf("%d machines, want none that has failed", n)
		}
		refuse("", 0, overQuota)
		l.Await("the group has tried again by itself", func() bool { return len(l.Machines(lives.Workers)) == 3 && l.Unhealthy() == "" })
	})
}

func TestLateRefusalEndsACreation(t *testing.T) {
	withLateRefusals(t, func(l *lives.Life, refuse func(string, int, cloud.Refusal)) {
		l.File = lives.File{Planes: 1, Max: 3}
		refuse("-"+lives.Planes+"-", forGood, overQuota)
		a := l.Tell("apply", "-f", "-", "--yes")
		if a.Code == 0 || !strings.Contains(a.ErrOut, overQuota.Message) || len(l.World.Machines()) > 0 {
			l.T.Errorf("%d machines are left after %+v", len(l.World.Machines()), a)
		}
	})
}

// Operations wait for their new machines by name, and have to follow the machine that takes the place of a refused one.
func TestOperationsOutlastALateRefusal(t *testing.T) {
	withLateRefusals(t, func(l *lives.Life, refuse func(string, int, cloud.Refusal)) {
		once := func(group string, creates int, args ...string) {
			l.T.Helper()
			since := len(l.World.Events())
			l.Disturb()
			clear(l.Floor)
			refuse("-"+group+"-", 1, cloudError)
			l.Detached(args...)
			l.WantWhole()
			l.WantEvents(since, world.Created, creates+1)
		}
		l.File = lives.File{Planes: 1, Max: 3}
		once(lives.Planes, 3, "apply", "-f", "-", "--yes")
		l.File.Planes = 3
		once(lives.Planes, 2, "apply", "-f", "-", "--yes")
		once(lives.Planes, 1, "replace", lives.Demo, l.Machines(lives.Planes)[0].Name)
		once(lives.Workers, 1, "replace", lives.Demo, l.Machines(lives.Workers)[0].Name)
		l.File.Flavor = 1
		once(lives.Workers, 2, "apply", "-f", "-", "--yes")
	})
}

func TestCreationOutlastsLateRefusalsOfControlPlanes(t *testing.T) {
	for refused := 1; refused <= 3; refused++ {
		withLateRefusals(t, func(l *lives.Life, refuse func(string, int, cloud.Refusal)) {
			l.File = lives.File{Planes: 3, Max: 3}
			refuse("-"+lives.Planes+"-", refused, cloudError)
			l.Detached("apply", "-f", "-", "--yes")
			l.WantWhole()
			l.WantEvents(0, world.Created, 5+refused)
		})
	}
}

// nextMachine waits for the first machine that is created since an event, and returns its name.
func nextMachine(l *lives.Life, since int) string {
	l.T.Helper()
	for end := time.Now().Add(time.Hour); time.Now().Before(end); time.Sleep(time.Second) {
		for _, e := range l.World.Events()[since:] {
			if e.Kind == world.Created {
				return e.Machine
			}
		}
	}
	l.T.Fatal("no machine is created")
	return ""
}

func TestLateRefusalOfAReplacement(t *testing.T) {
	replacing := func(name string, story func(l *lives.Life, first string)) {
		lives.BeforeCreation(t, name, func(l *lives.Life) {
			l.File = lives.File{Planes: 3, Max: 3}
			l.Detached("apply", "-f", "-", "--yes")
			since := len(l.World.Events())
			l.Ichor("replace", lives.Demo, l.Names(lives.Planes)[0], "--detach")
			first := nextMachine(l, since)
			story(l, first)
			time.Sleep(15 * time.Minute)
			if run := l.Latest(); run.Status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
				l.T.Fatalf("%s is %s: %s", run.Type, run.Status, l.Failure(run))
			}
			since = len(l.World.Events())
			for _, command := range []string{"replace", "rollback"} {
				if a := l.Tell(command, lives.Demo, first); a.Code == 0 || len(l.World.Events()) > since {
					l.T.Errorf("ichor %s of the refused machine did %v: %+v", command, l.World.Events()[since:], a)
				}
			}
		})
	}
	replacing("it cannot be deleted", func(l *lives.Life, first string) {
		l.World.RefuseLate(world.Refusals{Of: first, Count: 1, Why: cloudError})
		l.World.Fail("DeleteMachine", first, fault.New(fault.Conflict, "delete machine "+first, "it is changing"))
	})
	replacing("it has joined etcd while no worker looked", func(l *lives.Life, first string) {
		time.Sleep(3 * time.Second)
		l.Worker.Kill()
		time.Sleep(3 * time.Minute)
		l.World.EndAsRefused(first, cloudError)
		l.StartWorker()
	})
}

// The worker dies at moments from the refused create to the boot of its successor.
func TestLateRefusalSurvivesKills(t *testing.T) {
	for after := time.Duration(0); after <= 40*time.Second; after += 4 * time.Second {
		t.Run(after.String(), func(t *testing.T) {
			withLateRefusals(t, func(l *lives.Life, refuse func(string, int, cloud.Refusal)) {
				l.File = lives.File{Planes: 1, Max: 3}
				l.Detached("apply", "-f", "-", "--yes")
				since := len(l.World.Events())
				refuse("-"+lives.Workers+"-", 1, cloudError)
				l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
				nextMachine(l, since)
				time.Sleep(after)
				l.Worker.Kill()
				time.Sleep(time.Minute)
				l.StartWorker()
				l.Await("the successor is ready", func() bool { return len(l.Machines(lives.Workers)) == 3 && l.Unhealthy() == "" })
				l.Pass(10 * time.Minute)
				l.WantEvents(since, world.Created, 2)
				if n := len(l.World.Machines()); n != 4 {
					l.T.Errorf("the cloud has %d machines, want 4", n)
				}
			})
		})
	}
}
