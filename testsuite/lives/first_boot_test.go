package lives

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// beforeCreation tells a story that begins without a cluster.
func beforeCreation(t *testing.T, name string, story func(*life)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			l := newLife(t, nil)
			defer func() {
				if t.Failed() {
					t.Log(l.story())
				}
			}()
			story(l)
		})
	})
}

// detached starts an operation that has to succeed, and waits for its end. To watch its silent minutes takes long to compute.
func (l *life) detached(args ...string) {
	l.t.Helper()
	l.ichor(append(args, "--detach")...)
	for end := time.Now().Add(time.Hour); l.busy() && time.Now().Before(end); {
		time.Sleep(15 * time.Second)
	}
	if run := l.latest(); run.Status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
		l.t.Fatalf("%s is %s: %s", run.Type, run.Status, l.failure(run))
	}
}

// slowQueries holds each query of the commands for four seconds, until restore is called. A long wait would cost thousands otherwise.
func (l *life) slowQueries() (restore func()) {
	l.dial = []grpc.DialOption{grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, in, out any, c *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if strings.HasSuffix(method, "/QueryWorkflow") {
				select {
				case <-time.After(4 * time.Second):
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			return next(ctx, method, in, out, c, opts...)
		})}
	return func() { l.dial = nil }
}

// applySays applies the newest file, watches the run after a while, and checks the exit code and the output.
func (l *life) applySays(after time.Duration, code int, want ...string) {
	l.t.Helper()
	l.ichor("apply", "-f", "-", "--yes", "--detach")
	time.Sleep(after)
	defer l.slowQueries()()
	a := l.tell("watch", demo)
	for _, text := range want {
		if !strings.Contains(a.out+a.errOut, text) {
			l.t.Errorf("the output lacks %q", text)
		}
	}
	if a.code != code || l.t.Failed() {
		l.t.Fatalf("exit code %d, want %d:\n%s%s", a.code, code, a.out, a.errOut)
	}
	if broken := l.world.Violations(); len(broken) > 0 {
		l.t.Fatal(broken)
	}
}

// forGood is the number of boots in which a machine hangs that no restart helps.
const forGood = 99

// wantWhole wants healthy machines in the numbers of the file, and that the endpoint and the record name the control planes.
func (l *life) wantWhole() {
	l.t.Helper()
	l.await("the cluster is healthy", func() bool { return l.unhealthy() == "" })
	var have, recorded []string
	for _, m := range l.machines(planes) {
		have = append(have, m.ID)
	}
	for _, n := range l.record().ControlPlanes {
		recorded = append(recorded, n.MachineID)
	}
	slices.Sort(have)
	slices.Sort(recorded)
	if served := l.world.EndpointMembers(l.record().Ref); !slices.Equal(have, recorded) || !slices.Equal(have, served) {
		l.t.Errorf("the control planes are %v, the record has %v and the endpoint %v", have, recorded, served)
	}
	if n := len(l.machines(workers)); n < 2 {
		l.t.Errorf("%d worker nodes", n)
	}
}

// wantRemedies wants so many restarts and deletions since an event.
func (l *life) wantRemedies(since, restarts, deletions int) {
	l.t.Helper()
	l.wantEvents(since, world.Restarted, restarts)
	l.wantEvents(since, world.Deleted, deletions)
}

func TestFirstBootHangs(t *testing.T) {
	for name, tc := range map[string]struct {
		planes int
		group  string
	}{
		"the only control plane": {1, planes},
		"one of three":           {3, planes},
		"a worker node":          {1, workers},
	} {
		beforeCreation(t, name+" is restarted", func(l *life) {
			l.file = file{planes: tc.planes, max: 3}
			l.world.HangAtBoot("-"+tc.group+"-", 1)
			l.applySays(3*time.Minute, 0, "restarted: Talos did not answer")
			l.wantWhole()
			l.wantRemedies(0, 1, 0)
		})
		beforeCreation(t, name+" is replaced", func(l *life) {
			l.file = file{planes: tc.planes, max: 3}
			l.world.HangAtBoot("-"+tc.group+"-", forGood)
			l.applySays(9*time.Minute, 0, "which did not answer even after a restart")
			l.wantWhole()
			l.wantRemedies(0, 1, 1)
		})
	}
}

func TestFirstBootHangsLater(t *testing.T) {
	afterCreation(t, "each new machine of a cluster", file{planes: 1, max: 3}, func(l *life) {
		hangs := func(group string, deletions int, story func()) {
			since := len(l.world.Events())
			l.disturb()
			clear(l.floor)
			l.world.HangAtBoot("-"+group+"-", forGood)
			story()
			l.wantWhole()
			l.wantRemedies(since, 1, deletions)
		}
		hangs(workers, 1, func() {
			l.ichor("scale", demo+"/"+workers, "--to", "3")
			l.pass(time.Minute)
		})
		hangs(planes, 1, func() {
			l.file.planes = 3
			l.detached("apply", "-f", "-", "--yes")
		})
		hangs(planes, 2, func() {
			l.losingResults([]string{"WatchBoot", "RestartSilentMachine", "RemoveEtcdMember", "ReplaceMember"}, func() {
				l.detached("replace", demo, l.machines(planes)[0].Name)
			})
		})
		hangs(planes, 2, func() {
			l.ichor("backup", demo)
			for _, m := range l.machines(planes)[:2] {
				l.dies(m.Name, l.world.Vanish)
			}
			l.restoreEtcd()
		})
	})
}

func TestWorkerNodeNeverComes(t *testing.T) {
	beforeCreation(t, "the control plane stays", func(l *life) {
		l.file = file{planes: 1, max: 3}
		const lacks = `cluster "demo" is ready, but lacks 1 worker node`
		l.world.HangAtBoot("-"+workers+"-", 0, forGood, forGood, forGood, forGood)
		l.applySays(19*time.Minute, 1, "2 of 3 nodes", lacks, "group worker: demo-worker-",
			"even after a restart", "console", "adminCIDRs", "ichor apply -f FILE")
		l.wantRemedies(0, 2, 2)
		if a := l.run("status", demo); !strings.Contains(a.out, "even after a restart") || l.record().Phase != cluster.PhaseReady {
			l.t.Errorf("the phase is %s, and the status:\n%s", l.record().Phase, a.out)
		}
		l.applySays(13*time.Minute, 1, lacks)
		l.world.HangAtBoot("")
		l.detached("apply", "-f", "-", "--yes")
		l.wantWhole()

		l.say("No worker node joins the recovered cluster.")
		l.ichor("backup", demo)
		l.delete()
		l.world.HangAtBoot("-"+workers+"-", forGood, forGood, forGood, forGood)
		restore, watched := l.slowQueries(), make(chan answer, 1)
		time.AfterFunc(20*time.Minute, func() { watched <- l.run("watch", demo) })
		for _, a := range []answer{l.tell("recover", demo, "--yes"), <-watched} {
			if a.code != 1 || !strings.Contains(a.errOut, "lacks 2 worker nodes") {
				l.t.Fatalf("exit code %d:\n%s%s", a.code, a.out, a.errOut)
			}
		}
		restore()
		l.await("the group has tried again by itself", func() bool { return len(l.machines(workers)) == 2 && l.unhealthy() == "" })
	})
}

// Silence costs a bounded number of machines, and none that has a node.
func TestUnreachableMachines(t *testing.T) {
	beforeCreation(t, "control plane", func(l *life) {
		l.file = file{planes: 1, max: 3, private: true}
		l.world.Set(world.NoRoute, true)
		const exitNotReady = 6
		l.applySays(18*time.Minute, exitNotReady, "even after a restart", "Talos does not start", "the route to private nodes",
			"all created resources were removed")
		l.wantEvents(0, world.Created, 4)
		l.wantRemedies(0, 2, 4)
	})
	afterCreation(t, "worker node", file{planes: 1, max: 3, private: true}, func(l *life) {
		l.disturb()
		l.world.Set(world.NoRoute, true)
		l.ichor("scale", demo+"/"+workers, "--to", "3")
		l.pass(10 * time.Minute)
		l.wantRemedies(0, 0, 0)
	})
}

// A control plane that Ichor cannot reach joins etcd by itself. Its member must not outlive its machine.
func TestSilentMemberOfEtcd(t *testing.T) {
	beforeCreation(t, "in a creation, and as a replacement", func(l *life) {
		l.file = file{planes: 3, max: 3}
		l.leavesEtcdFirst("apply", "-f", "-", "--yes")
		l.leavesEtcdFirst("replace", demo, l.machines(planes)[0].Name)
	})
	afterCreation(t, "the second of two voters stays", file{planes: 1, max: 3}, func(l *life) {
		l.file.planes = 3
		since := len(l.world.Events())
		l.world.CutOff("-" + planes + "-")
		l.ichor("apply", "-f", "-", "--yes", "--detach")
		time.Sleep(15 * time.Minute)
		silent, fate := l.firstControlPlane(since)
		if !slices.Equal(fate, []world.Kind{world.Created, world.MemberAdded}) || !l.world.Quorum(demo) {
			l.t.Fatalf("%s was %v; etcd has quorum: %t", silent, fate, l.world.Quorum(demo))
		}
	})
}

// leavesEtcdFirst runs an operation whose first new control plane is cut off. Once that has joined etcd, the quorum has to last.
func (l *life) leavesEtcdFirst(args ...string) {
	l.t.Helper()
	since := len(l.world.Events())
	l.world.CutOff("-" + planes + "-")
	l.ichor(append(args, "--detach")...)
	var silent, note string
	var fate []world.Kind
	for end := time.Now().Add(time.Hour); l.busy() && time.Now().Before(end); time.Sleep(5 * time.Second) {
		if silent, fate = l.firstControlPlane(since); slices.Contains(fate, world.MemberAdded) && !l.world.Quorum(demo) {
			l.t.Fatalf("etcd has no quorum after %s was %v", silent, fate)
		}
		if note == "" && slices.Contains(fate, world.Deleted) {
			for _, m := range l.statusOfGroup(planes).Members {
				note += m.BootNote
			}
		}
	}
	l.succeeds()
	if !strings.Contains(note, "its restart was refused") {
		l.t.Errorf("%s was not restarted, and its replacement has the note %q", silent, note)
	}
	if want := []world.Kind{world.Created, world.MemberAdded, world.MemberRemoved, world.Deleted}; !slices.Equal(fate, want) {
		l.t.Fatalf("%s was %v, want %v", silent, fate, want)
	}
	l.wantWhole()
}

// firstControlPlane returns the first one that was created since an event, and what has happened to it.
func (l *life) firstControlPlane(since int) (name string, fate []world.Kind) {
	for _, e := range l.world.Events()[since:] {
		if name == "" && e.Kind == world.Created && groupOf(e.Machine) == planes {
			name = e.Machine
		}
		if e.Machine == name {
			fate = append(fate, e.Kind)
		}
	}
	return name, fate
}
