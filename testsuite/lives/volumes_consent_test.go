package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// storeVolume is that of file.stores. The world sees to it that no machine is deleted with it, until people give it up.
const storeVolume = "u-store"

// losesWith requires that a command is refused for a volume and does nothing, and runs the command that it advises.
func (l *life) losesWith(volume string, accept remedy.Remedy, nodes []string, args ...string) {
	l.t.Helper()
	since := len(l.world.Events())
	a := l.tell(args...)
	if events := l.world.Events()[since:]; a.code != 4 || len(events) > 0 || !strings.Contains(a.errOut, "("+volume+")") ||
		!strings.Contains(a.errOut, string(accept)) {
		l.t.Fatalf("ichor %s exits with %d, and does %v:\n%s%s", strings.Join(args, " "), a.code, events, a.out, a.errOut)
	}
	l.disturb()
	for _, node := range nodes {
		l.world.GiveUp(node)
	}
	words := advice.Words(accept)
	if slices.Contains(args, "--yes") {
		words = append(words, "--yes")
	}
	l.person().Types(words)
	l.await("the machines are deleted", func() bool {
		return !slices.ContainsFunc(l.ownMachines(), func(m world.Machine) bool { return slices.Contains(nodes, m.Name) })
	})
}

func TestReplaceAsksForLocalVolumes(t *testing.T) {
	afterCreation(t, "of a worker node and a control plane", file{planes: 3, max: 3, stores: planes}, func(l *life) {
		node := l.names(workers)[0]
		l.world.PinVolume(node, "longhorn:pvc-1")
		l.losesWith("longhorn:pvc-1", remedy.Losing(remedy.Replace(demo, node), "longhorn"), []string{node}, "replace", demo, node)

		node, l.floor[planes] = l.names(planes)[0], 2
		l.losesWith(storeVolume, remedy.Losing(remedy.Replace(demo, node), storeVolume), []string{node}, "replace", demo, node)

		node = l.names(planes)[0] // its data is gone with its machine
		l.dies(node, l.world.Vanish)
		l.pass(5 * time.Minute)
		l.ichor("replace", demo, node)
	})

	afterCreation(t, "while a change waits", file{planes: 1, max: 3, stores: workers}, func(l *life) {
		f, node := l.file, l.names(workers)[0]
		f.env, f.waits = 1, forApproval
		l.deliver(f)
		l.forecast = nil
		l.await("the change waits", func() bool { return l.progress().Asks != "" })
		l.losesWith(storeVolume, remedy.Losing(remedy.Replace(demo, node), storeVolume), []string{node}, "replace", demo, node)
	})
}

func TestUserVolumesKeepTheirNodes(t *testing.T) {
	stores := file{planes: 1, max: 3, stores: workers}
	afterCreation(t, "from repair and the autoscaler", stores, func(l *life) {
		all := l.names(workers)
		l.must(l.client.SignalWorkflow(l.t.Context(), cluster.GroupID(demo, workers), "", api.SignalDeleteNodes,
			api.ScaleRequest{Origin: api.OriginAutoscaler, Nodes: all[1:]}))
		l.pass(5 * time.Minute)
		l.wantServing(workers, all...)

		l.dies(all[0], l.world.Kill)
		l.pass(45 * time.Minute)
		l.wantEvents(0, world.Deleted, 0)
		if page := l.page(cluster.RepairID(demo)); !strings.Contains(page, "--lose "+storeVolume) {
			l.t.Errorf("the Temporal UI shows:\n%s", page)
		}
		l.world.GiveUp(all[0])
		l.follow(storeVolume, remedy.Losing(remedy.Replace(demo, all[0]), storeVolume))
	})

	afterCreation(t, "but not a machine that has never joined", stores, func(l *life) {
		all := l.names(workers)
		l.disturb()
		l.world.HangAtBoot(workers, 1)
		l.ichor("scale", demo+"/"+workers, "--to", "3")
		l.pass(2 * time.Minute)
		l.ichor("scale", demo+"/"+workers, "--to", "2", "--wait")
		l.wantServing(workers, all...)
	})

	afterCreation(t, "from another flavor", stores, func(l *life) {
		l.file.flavor, l.forecast = 1, nil
		if l.try("plan", "-f", "-") || !l.try("plan", "-f", "-", "--lose", storeVolume) {
			l.t.Fatal("the plan does not ask for the consent, or does not take it")
		}
		l.losesWith(storeVolume, remedy.Losing(remedy.ApplyEdited(remedy.File), storeVolume), l.names(workers), "apply", "-f", "-", "--yes")
	})

	afterCreation(t, "from the removal of their group", file{planes: 1, max: 3, batch: true, stores: batch}, func(l *life) {
		l.file.batch, l.forecast = false, nil
		l.consent(l.file)
		l.losesWith(storeVolume, remedy.Losing(remedy.ApplyEdited(remedy.File), storeVolume), l.names(batch), "apply", "-f", "-", "--yes")
	})
}

func TestForcedDeletionWithoutKubernetes(t *testing.T) {
	afterCreation(t, "waits for a consent", file{planes: 1, max: 3}, func(l *life) {
		node := l.machines(workers)[0]
		l.dies(l.names(planes)[0], l.world.Kill)
		l.floor[workers] = 1
		l.ichor("scale", demo+"/"+workers, "--delete", node.Name, "--force")
		l.pass(5 * time.Minute)
		l.wantEvents(0, world.Deleted, 0)
		l.ichor("group", demo+"/"+workers)
		accept := remedy.Losing(remedy.RemoveDead(demo, workers, node.Name[strings.LastIndex(node.Name, "-")+1:]), cluster.UnknownVolumes)
		l.says(string(accept), "group", demo+"/"+workers)
		l.ichor(slices.DeleteFunc(advice.Words(accept)[1:], func(w string) bool { return w == "--wait" })...)
		l.pass(5 * time.Minute)
		l.wantEvents(0, world.Deleted, 1)
	})
}

func TestCommitWaitsForTheApprovalOfALoss(t *testing.T) {
	afterCreation(t, "although removals are allowed", file{planes: 1, max: 3, stores: workers}, func(l *life) {
		l.commit(l.world.Repository(fleet).Commit)
		l.addSource(fleet, "--adopt", demo, "--allow-removals")
		l.followed = true
		applied := func() bool { _, c := l.source(); return c.State == gitops.FollowApplied }
		l.await("the file is applied", applied)

		all := l.names(workers)
		l.file.flavor, l.forecast = 1, nil
		l.commit(l.world.Repository(fleet).Commit)
		l.pass(3 * readEvery)
		l.wantServing(workers, all...)
		l.wantEvents(0, world.Deleted, 0)
		l.disturb()
		for _, node := range all {
			l.world.GiveUp(node)
		}
		l.says(storeVolume+" with the machine of "+all[1], "source", "show", fleet)
		l.follow(storeVolume, remedy.ApproveCommit(demo, gitops.GitCommit{ID: l.head}.Short()))
		l.await("the file is applied", applied)
		l.wantEvents(0, world.Deleted, 2)
	})

	afterCreation(t, "that appears during its change", file{planes: 1, max: 3}, func(l *life) {
		l.commit(l.world.Repository(fleet).Commit)
		l.addSource(fleet, "--adopt", demo)
		l.followed = true
		all := l.names(workers)
		l.disturb()
		l.file.flavor, l.file.waits, l.forecast = 1, forApproval, nil
		l.commit(l.world.Repository(fleet).Commit)
		l.await("the change waits", func() bool { return l.progress().Asks != "" })
		l.world.PinVolume(all[0], claim)
		l.ichor("approve", demo)
		again := remedy.Cancel(demo) + " && " + remedy.ResumeSourceCluster(fleet, demo)
		l.follow(string(again), again)
		l.await("the source asks", func() bool { return l.state() == gitops.FollowApproval })
		l.says(claim, "source", "show", fleet)
	})
}
