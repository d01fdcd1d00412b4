package changes

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// losesWith requires that a command is refused for a volume and does nothing, and runs the command that it advises.
func losesWith(l *lives.Life, volume string, accept remedy.Remedy, nodes []string, args ...string) {
	l.T.Helper()
	since := len(l.World.Events())
	a := l.Tell(args...)
	if events := l.World.Events()[since:]; a.Code != 4 || len(events) > 0 || !strings.Contains(a.ErrOut, "("+volume+")") ||
		!strings.Contains(a.ErrOut, string(accept)) {
		l.T.Fatalf("ichor %s exits with %d, and does %v:\n%s%s", strings.Join(args, " "), a.Code, events, a.Out, a.ErrOut)
	}
	l.Disturb()
	for _, node := range nodes {
		l.World.GiveUp(node)
	}
	words := advice.Words(accept)
	if slices.Contains(args, "--yes") {
		words = append(words, "--yes")
	}
	l.Person().Types(words)
	l.Await("the machines are deleted", func() bool {
		return !slices.ContainsFunc(l.OwnMachines(), func(m world.Machine) bool { return slices.Contains(nodes, m.Name) })
	})
}

func TestReplaceAsksForLocalVolumes(t *testing.T) {
	lives.AfterCreation(t, "of a worker node and a control plane", lives.File{Planes: 3, Max: 3, Stores: lives.Planes}, func(l *lives.Life) {
		node := l.Names(lives.Workers)[0]
		l.World.PinVolume(node, "longhorn:pvc-1")
		losesWith(l, "longhorn:pvc-1", remedy.Losing(remedy.Replace(lives.Demo, node), "longhorn"), []string{node}, "replace", lives.Demo, node)

		node, l.Floor[lives.Planes] = l.Names(lives.Planes)[0], 2
		losesWith(l, lives.StoreVolume, remedy.Losing(remedy.Replace(lives.Demo, node), lives.StoreVolume), []string{node}, "replace", lives.Demo, node)

		node = l.Names(lives.Planes)[0] // its data is gone with its machine
		l.Dies(node, l.World.Vanish)
		l.Pass(5 * time.Minute)
		l.Ichor("replace", lives.Demo, node)
	})

	lives.AfterCreation(t, "while a change waits", lives.File{Planes: 1, Max: 3, Stores: lives.Workers}, func(l *lives.Life) {
		f, node := l.File, l.Names(lives.Workers)[0]
		f.Env, f.Waits = 1, lives.ForApproval
		l.Deliver(f)
		l.Forecast = nil
		l.Await("the change waits", func() bool { return l.Progress().PendingApproval != "" })
		losesWith(l, lives.StoreVolume, remedy.Losing(remedy.Replace(lives.Demo, node), lives.StoreVolume), []string{node}, "replace", lives.Demo, node)
	})
}

func TestUserVolumesKeepTheirNodes(t *testing.T) {
	stores := lives.File{Planes: 1, Max: 3, Stores: lives.Workers}
	lives.AfterCreation(t, "from repair and the autoscaler", stores, func(l *lives.Life) {
		all := l.Names(lives.Workers)
		l.Must(l.Client.SignalWorkflow(l.T.Context(), cluster.GroupID(lives.Demo, lives.Workers), "", api.SignalDeleteNodes,
			api.ScaleRequest{Origin: api.OriginAutoscaler, Nodes: all[1:]}))
		l.Pass(5 * time.Minute)
		l.WantServing(lives.Workers, all...)

		l.Dies(all[0], l.World.Kill)
		l.Pass(45 * time.Minute)
		l.WantEvents(0, world.Deleted, 0)
		if page := l.Page(cluster.RepairID(lives.Demo)); !strings.Contains(page, "--lose "+lives.StoreVolume) {
			l.T.Errorf("the Temporal UI shows:\n%s", page)
		}
		l.World.GiveUp(all[0])
		l.Follow(lives.StoreVolume, remedy.Losing(remedy.Replace(lives.Demo, all[0]), lives.StoreVolume))
	})

	lives.AfterCreation(t, "but not a machine that has never joined", stores, func(l *lives.Life) {
		all := l.Names(lives.Workers)
		l.Disturb()
		l.World.HangAtBoot(lives.Workers, 1)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
		l.Pass(2 * time.Minute)
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "2", "--wait")
		l.WantServing(lives.Workers, all...)
	})

	lives.AfterCreation(t, "from another flavor", stores, func(l *lives.Life) {
		l.File.Flavor, l.Forecast = 1, nil
		if l.Try("plan", "-f", "-") || !l.Try("plan", "-f", "-", "--lose", lives.StoreVolume) {
			l.T.Fatal("the plan does not ask for the consent, or does not take it")
		}
		losesWith(l, lives.StoreVolume, remedy.Losing(remedy.ApplyEdited(remedy.File), lives.StoreVolume), l.Names(lives.Workers), "apply", "-f", "-", "--yes")
	})

	lives.AfterCreation(t, "from the removal of their group", lives.File{Planes: 1, Max: 3, Batch: true, Stores: lives.Batch}, func(l *lives.Life) {
		l.File.Batch, l.Forecast = false, nil
		l.Consent(l.File)
		losesWith(l, lives.StoreVolume, remedy.Losing(remedy.ApplyEdited(remedy.File), lives.StoreVolume), l.Names(lives.Batch), "apply", "-f", "-", "--yes")
	})
}

func TestForcedDeletionWithoutKubernetes(t *testing.T) {
	lives.AfterCreation(t, "waits for a consent", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		node := l.Machines(lives.Workers)[0]
		l.Dies(l.Names(lives.Planes)[0], l.World.Kill)
		l.Floor[lives.Workers] = 1
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--delete", node.Name, "--force")
		l.Pass(5 * time.Minute)
		l.WantEvents(0, world.Deleted, 0)
		l.Ichor("group", lives.Demo+"/"+lives.Workers)
		accept := remedy.Losing(remedy.RemoveDead(lives.Demo, lives.Workers, node.Name[strings.LastIndex(node.Name, "-")+1:]), live.UnknownVolumes)
		l.Says(string(accept), "group", lives.Demo+"/"+lives.Workers)
		l.Ichor(slices.DeleteFunc(advice.Words(accept)[1:], func(w string) bool { return w == "--wait" })...)
		l.Pass(5 * time.Minute)
		l.WantEvents(0, world.Deleted, 1)
	})
}

func TestCommitWaitsForTheApprovalOfALoss(t *testing.T) {
	lives.AfterCreation(t, "although removals are allowed", lives.File{Planes: 1, Max: 3, Stores: lives.Workers}, func(l *lives.Life) {
		l.Commit(l.World.Repository(lives.Fleet).Commit)
		l.AddSource(lives.Fleet, "--adopt", lives.Demo, "--allow-removals")
		l.Followed = true
		applied := func() bool { _, c := l.Source(); return c.State == gitops.FollowApplied }
		l.Await("the file is applied", applied)

		all := l.Names(lives.Workers)
		l.File.Flavor, l.Forecast = 1, nil
		l.Commit(l.World.Repository(lives.Fleet).Commit)
		l.Pass(3 * lives.ReadEvery)
		l.WantServing(lives.Workers, all...)
		l.WantEvents(0, world.Deleted, 0)
		l.Disturb()
		for _, node := range all {
			l.World.GiveUp(node)
		}
		l.Says(lives.StoreVolume+" with the machine of "+all[1], "source", "show", lives.Fleet)
		l.Follow(lives.StoreVolume, remedy.ApproveCommit(lives.Demo, gitops.GitCommit{ID: l.Head}.Short()))
		l.Await("the file is applied", applied)
		l.WantEvents(0, world.Deleted, 2)
	})

	lives.AfterCreation(t, "that appears during its change", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.Commit(l.World.Repository(lives.Fleet).Commit)
		l.AddSource(lives.Fleet, "--adopt", lives.Demo)
		l.Followed = true
		all := l.Names(lives.Workers)
		l.Disturb()
		l.File.Flavor, l.File.Waits, l.Forecast = 1, lives.ForApproval, nil
		l.Commit(l.World.Repository(lives.Fleet).Commit)
		l.Await("the change waits", func() bool { return l.Progress().PendingApproval != "" })
		l.World.PinVolume(all[0], lives.Claim)
		l.Ichor("approve", lives.Demo)
		again := remedy.Cancel(lives.Demo) + " && " + remedy.ResumeSourceCluster(lives.Fleet, lives.Demo)
		l.Follow(string(again), again)
		l.Await("the source asks", func() bool { return l.State() == gitops.FollowApproval })
		l.Says(lives.Claim, "source", "show", lives.Fleet)
	})
}
