package lives

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// agreeing is a person who confirms what a command asks.
func (l *life) agreeing(reads ...string) advice.Person {
	p := l.person(reads...)
	types := p.Types
	p.Types = func(words []string) string {
		l.t.Helper()
		if slices.Contains([]string{"apply", "delete", "restore"}, words[1]) {
			words = append(words, "--yes")
		}
		defer l.slowQueries()()
		return types(words)
	}
	return p
}

func TestRemediesOfChanges(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.followsBlockedChanges()
		l.followsStoppedChanges()
	})
}

// followsBlockedChanges skips a node whose drain is blocked, and cancels a change for the same reason.
func (l *life) followsBlockedChanges() {
	node, _ := l.blockDrain(0)
	l.forecast = nil
	l.follow("Blocked: "+node, remedy.SkipNode(demo, node))
	l.heal()
	restore := l.slowQueries()
	ended := l.run("watch", demo)
	restore()
	advice.Look(l.t, advice.Person{
		Sees:  func() string { return ended.errOut },
		Types: func(words []string) string { return l.run(words[1:]...).out },
	}, "could not be verified", remedy.Drift(demo), node)

	node, _ = l.blockDrain(0)
	l.forecast = nil
	l.follow("Blocked: "+node, remedy.Cancel(demo))
	l.heal()
	advice.Follow(l.t, l.agreeing("status", demo), "a change has not finished", remedy.FinishChange(demo, "", true))
	l.ichor("status", demo, "--drift")
}

// followsStoppedChanges continues an apply and an upgrade that were cancelled, and applies an edit as its plan says.
func (l *life) followsStoppedChanges() {
	l.file.sysctl++
	l.ichor("apply", "-f", "-", "--yes", "--detach")
	l.ichor("pause", demo)
	l.ichor("cancel", demo)
	advice.Look(l.t, l.person("resume", demo), "The pause has ended", remedy.Status(demo), "ApplyCluster has ended")
	advice.Follow(l.t, l.agreeing("status", demo), "ApplyCluster has ended", remedy.ContinueApply(remedy.File))

	upgrade := []string{"upgrade", demo, "--kubernetes", kubernetesVersions[1]}
	l.ichor(append(upgrade, "--detach")...)
	l.soon("it has begun", func() bool { return l.record().Ahead.APIServer != "" })
	l.terminate()
	p := l.person("status", demo)
	p.Types = func([]string) string { l.detached(upgrade...); return "" }
	advice.Follow(l.t, p, "RollingUpgrade has ended", remedy.Repeat())
	l.file.kubernetes = 1

	l.file.manifest++
	p = l.agreeing("plan", "-f", "-", "--window", "00:00 23h", "--single-control-plane")
	advice.Follow(l.t, p, "exists with another spec", remedy.ApplyEdited("-", "--single-control-plane", "--window", "00:00 23h"))

	l.file.manifest++
	l.ichor("apply", "-f", "-", "--yes", "--detach")
	advice.Look(l.t, l.person("upgrade", demo), "holds the lock", remedy.Watch(demo), "apply the settings: done")
	l.ichor("status", demo, "--drift")
}

func TestRemediesOfMachines(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.disturb()
		l.forecast = nil
		clear(l.floor)
		l.followsGroupAdvice()
		l.followsAdviceForTheOnlyPlane()
		l.followsDeletions()
	})
}

func (l *life) followsGroupAdvice() {
	const group = demo + "/" + workers
	advice.Look(l.t, l.person("group", demo+"/wroker"), "the group does not run", remedy.Groups(), group)

	lasting(world.NoCapacity)(l)
	l.ichor("scale", group, "--to", "3")
	l.follow("✘ group "+workers, remedy.GiveUpMachines(demo, workers, 2))
	l.heal()
	l.wantGroupOfWorkers(2)

	lasting(world.BudgetBlocks)(l)
	node := l.names(workers)[0]
	a := l.tell("scale", group, "--delete", node)
	if l.pass(time.Minute); !strings.Contains(a.out, "deleting 1; the target is 1") || strings.Contains(a.out, "deleted") || !l.exists(node) {
		l.t.Fatalf("a budget blocks the drain; %s exists: %t, and ichor scale says:\n%s%s", node, l.exists(node), a.out, a.errOut)
	}
	l.heal()
	l.await("the node is deleted", func() bool { return !l.exists(node) })
}

// followsAdviceForTheOnlyPlane has a control plane that cannot be replaced: it is started, and then restored.
func (l *life) followsAdviceForTheOnlyPlane() {
	const stopped = "the machine was stopped"
	plane := l.names(planes)[0]
	l.ichor("backup", demo)
	l.world.SwitchOff(plane)
	l.await("it is noticed", func() bool { return strings.Contains(l.run("status", demo).out, stopped) })
	advice.Look(l.t, l.person("status", demo), "the Kubernetes API has not answered", remedy.Group(demo, planes), stopped)
	if out := l.run("status", demo).out; strings.Contains(out, string(remedy.Replace(demo, plane))) {
		l.t.Fatalf("status advises a replacement that is refused:\n%s", out)
	}
	p := l.person("status", demo)
	p.Types = func([]string) string { l.world.SwitchOn(plane); return "" }
	advice.Follow(l.t, p, stopped, remedy.StartMachine())
	l.await("the cluster is healthy", func() bool { return l.unhealthy() == "" })

	l.dies(plane, l.world.SwitchOff)
	advice.Follow(l.t, l.agreeing("status", demo), stopped, remedy.Restore(demo))

	l.dies(l.names(planes)[0], l.world.Vanish)
	l.await("it is noticed", func() bool { return strings.Contains(l.run("status", demo).out, api.NoControlPlane) })
	var failure struct{ Remedy remedy.Remedy }
	a := l.tell("upgrade", demo, "-o", "json")
	if err := json.Unmarshal([]byte(a.errOut), &failure); err != nil || !strings.Contains(string(failure.Remedy), string(remedy.Restore(demo))) {
		l.t.Fatalf("the error has no remedy (%v):\n%s", err, a.errOut)
	}
	l.says("→ as the error says: "+string(failure.Remedy), "status", demo)
}

// followsDeletions finishes a deletion that was terminated, and deletes a cluster whose creation was.
func (l *life) followsDeletions() {
	ended := make(chan answer, 1)
	go func() { ended <- l.run("delete", demo, "--yes") }()
	l.soon("it has begun", func() bool { return l.record().Phase == cluster.PhaseDeleting })
	l.terminate()
	<-ended
	advice.Follow(l.t, l.agreeing("status", demo), "DeleteCluster has ended", remedy.FinishDeletion(demo))
	l.leaves()

	l.ichor("apply", "-f", "-", "--yes", "--detach")
	l.soon("there is a machine", func() bool { return len(l.world.Machines()) > 0 })
	l.terminate()
	advice.Follow(l.t, l.agreeing("status", demo), "ApplyCluster has ended", remedy.Delete(demo))
	l.leaves()
}
