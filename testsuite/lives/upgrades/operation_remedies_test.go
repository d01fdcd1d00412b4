package upgrades

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestRemediesOfChanges(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		followsBlockedChanges(l)
		followsStoppedChanges(l)
	})
}

// followsBlockedChanges skips a node whose drain is blocked, and cancels a change for the same reason.
func followsBlockedChanges(l *lives.Life) {
	node, _ := l.BlockDrain(0)
	l.Forecast = nil
	l.Follow("Blocked: "+node, remedy.SkipNode(lives.Demo, node))
	l.Heal()
	ended := l.Run("watch", lives.Demo)
	advice.Look(l.T, advice.Person{
		Sees:  func() string { return ended.ErrOut },
		Types: func(words []string) string { return l.Run(words[1:]...).Out },
	}, "could not be verified", remedy.Drift(lives.Demo), node)

	node, _ = l.BlockDrain(0)
	l.Forecast = nil
	l.Follow("Blocked: "+node, remedy.Cancel(lives.Demo))
	l.Heal()
	advice.Follow(l.T, l.Agreeing("status", lives.Demo), "a change has not finished", remedy.FinishChange(lives.Demo, "", true))
	l.Ichor("status", lives.Demo, "--drift")
}

// followsStoppedChanges continues an apply and an upgrade that were cancelled, and applies an edit as its plan says.
func followsStoppedChanges(l *lives.Life) {
	l.File.Sysctl++
	l.Ichor("apply", "-f", "-", "--yes", "--detach")
	l.Ichor("pause", lives.Demo)
	l.Ichor("cancel", lives.Demo)
	advice.Look(l.T, l.Person("resume", lives.Demo), "The pause has ended", remedy.Status(lives.Demo), "ApplyCluster has ended")
	advice.Follow(l.T, l.Agreeing("status", lives.Demo), "ApplyCluster has ended", remedy.ContinueApply(remedy.File))

	upgrade := []string{"upgrade", lives.Demo, "--kubernetes", lives.KubernetesVersions[1]}
	l.Ichor(append(upgrade, "--detach")...)
	l.Soon("it has begun", func() bool { return l.Record().VersionsAhead.APIServer != "" })
	l.Terminate()
	p := l.Person("status", lives.Demo)
	p.Types = func([]string) string { l.Detached(upgrade...); return "" }
	advice.Follow(l.T, p, "RollingUpgrade has ended", remedy.Repeat())
	l.File.Kubernetes = 1

	l.File.Manifest++
	p = l.Agreeing("plan", "-f", "-", "--window", "00:00 23h", "--single-control-plane")
	advice.Follow(l.T, p, "exists with another spec", remedy.ApplyEdited("-", "--single-control-plane", "--window", "00:00 23h"))

	l.File.Manifest++
	l.Ichor("apply", "-f", "-", "--yes", "--detach")
	advice.Look(l.T, l.Person("upgrade", lives.Demo), "holds the lock", remedy.Watch(lives.Demo), "apply the settings: done")
	l.Ichor("status", lives.Demo, "--drift")
}

func TestRemediesOfMachines(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Disturb()
		l.Forecast = nil
		clear(l.Floor)
		followsGroupAdvice(l)
		followsAdviceForTheOnlyPlane(l)
		followsDeletions(l)
	})
}

func followsGroupAdvice(l *lives.Life) {
	const group = lives.Demo + "/" + lives.Workers
	advice.Look(l.T, l.Person("group", lives.Demo+"/wroker"), "the group does not run", remedy.Groups(), group)

	lives.Lasting(world.NoCapacity)(l)
	l.Ichor("scale", group, "--to", "3")
	l.Follow("✘ group "+lives.Workers, remedy.GiveUpMachines(lives.Demo, lives.Workers, 2))
	l.Heal()
	l.WantGroupOfWorkers(2)

	lives.Lasting(world.BudgetBlocks)(l)
	node := l.Names(lives.Workers)[0]
	a := l.Tell("scale", group, "--delete", node)
	if l.Pass(time.Minute); !strings.Contains(a.Out, "deleting 1; the target is 1") || strings.Contains(a.Out, "deleted") || !l.Exists(node) {
		l.T.Fatalf("a budget blocks the drain; %s exists: %t, and ichor scale says:\n%s%s", node, l.Exists(node), a.Out, a.ErrOut)
	}
	l.Heal()
	l.Await("the node is deleted", func() bool { return !l.Exists(node) })
}

// followsAdviceForTheOnlyPlane has a control plane that cannot be replaced: it is started, and then restored.
func followsAdviceForTheOnlyPlane(l *lives.Life) {
	const stopped = "the machine was stopped"
	plane := l.Names(lives.Planes)[0]
	l.Ichor("backup", lives.Demo)
	l.World.SwitchOff(plane)
	l.Await("it is noticed", func() bool { return strings.Contains(l.Run("status", lives.Demo).Out, stopped) })
	advice.Look(l.T, l.Person("status", lives.Demo), "the Kubernetes API has not answered", remedy.Group(lives.Demo, lives.Planes), stopped)
	if out := l.Run("status", lives.Demo).Out; strings.Contains(out, string(remedy.Replace(lives.Demo, plane))) {
		l.T.Fatalf("status advises a replacement that is refused:\n%s", out)
	}
	p := l.Person("status", lives.Demo)
	p.Types = func([]string) string { l.World.SwitchOn(plane); return "" }
	advice.Follow(l.T, p, stopped, remedy.StartMachine())
	l.Await("the cluster is healthy", func() bool { return l.Unhealthy() == "" })

	l.Dies(plane, l.World.SwitchOff)
	advice.Follow(l.T, l.Agreeing("status", lives.Demo), stopped, remedy.Restore(lives.Demo))

	l.Dies(l.Names(lives.Planes)[0], l.World.Vanish)
	l.Await("it is noticed", func() bool { return strings.Contains(l.Run("status", lives.Demo).Out, api.NoControlPlane) })
	var failure struct{ Remedy remedy.Remedy }
	a := l.Tell("upgrade", lives.Demo, "-o", "json")
	if err := json.Unmarshal([]byte(a.ErrOut), &failure); err != nil || !strings.Contains(string(failure.Remedy), string(remedy.Restore(lives.Demo))) {
		l.T.Fatalf("the error has no remedy (%v):\n%s", err, a.ErrOut)
	}
	l.Says("→ as the error says: "+string(failure.Remedy), "status", lives.Demo)
}

// followsDeletions finishes a deletion that was terminated, and deletes a cluster whose creation was.
func followsDeletions(l *lives.Life) {
	ended := make(chan lives.Answer, 1)
	go func() { ended <- l.Run("delete", lives.Demo, "--yes") }()
	l.Soon("it has begun", func() bool { return l.Record().Phase == cluster.PhaseDeleting })
	l.Terminate()
	<-ended
	advice.Follow(l.T, l.Agreeing("status", lives.Demo), "DeleteCluster has ended", remedy.FinishDeletion(lives.Demo))
	l.Leaves()

	l.Ichor("apply", "-f", "-", "--yes", "--detach")
	l.Soon("there is a machine", func() bool { return len(l.World.Machines()) > 0 })
	l.Terminate()
	advice.Follow(l.T, l.Agreeing("status", lives.Demo), "ApplyCluster has ended", remedy.Delete(lives.Demo))
	l.Leaves()
}
