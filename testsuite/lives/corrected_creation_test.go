package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// failsToCreate applies the file, whose cluster has to be kept, and returns its machines.
func (l *life) failsToCreate(spec string) []string {
	l.t.Helper()
	l.runWith(spec, "apply", "-f", "-", "--yes", "--detach")
	l.awaitKept()
	return l.allNames()
}

func (l *life) awaitKept() {
	l.t.Helper()
	l.slowly("the creation ends", func() bool { return l.latest().RunID != "" && l.idle() })
	l.isKept(l.failure(l.latest()), "its Kubernetes API has served", nil)
}

// slowly waits for what takes minutes.
func (l *life) slowly(what string, done func() bool) {
	l.t.Helper()
	for end := time.Now().Add(time.Hour); !done(); time.Sleep(15 * time.Second) {
		if time.Now().After(end) {
			l.t.Fatalf("not after an hour: %s\n%s", what, l.run("status", demo).out)
		}
	}
}

// isFinished wants a healthy cluster that is as the file says, and still has these machines.
func (l *life) isFinished(machines []string) {
	l.t.Helper()
	rec, left := l.record(), l.allNames()
	if how := l.unhealthy(); how != "" || rec.Phase != cluster.PhaseReady || len(rec.Pending) > 0 || !l.isMet(l.latest()) {
		l.t.Fatalf("the cluster is %s, with %v due: %s\n%s", rec.Phase, rec.Pending, how, l.run("status", demo).out)
	}
	if slices.ContainsFunc(machines, func(name string) bool { return !slices.Contains(left, name) }) {
		l.t.Fatalf("the cluster has %v of %v", left, machines)
	}
}

func (l *life) wantTwoWorkers() {
	l.t.Helper()
	if got := l.names(workers); len(got) != 2 {
		l.t.Errorf("the worker nodes are %v", got)
	}
}

func TestCorrectedCreation(t *testing.T) {
	for name, group := range map[string]string{"a patch breaks the worker nodes": workers, "a patch breaks the control planes": planes} {
		beforeCreation(t, name, func(l *life) {
			l.file = file{planes: 3, max: 3, flaws: flaws{breaks: group}}
			machines := l.failsToCreate(l.file.String())
			l.file.breaks = ""
			l.printsText(true, "finishes its creation, and changes it", "plan", "-f", "-")
			l.ichor("apply", "-f", "-", "--yes")
			l.isFinished(machines)
		})
	}

	beforeCreation(t, "Kubernetes refuses a manifest, and the addon is not installed", func(l *life) {
		l.provideChart()
		l.file = file{planes: 1, max: 3, addon: 1}
		machines := l.failsToCreate(strings.Replace(l.file.String(), "data: {edition: e0}", "data: {edition: "+world.Broken+"}", 1))
		l.detached("apply", "-f", "-", "--yes")
		l.isFinished(machines)
	})

	beforeCreation(t, "the first correction is none, and the second has another flavor", func(l *life) {
		l.file = file{planes: 1, max: 3, flaws: flaws{breaks: workers}}
		l.failsToCreate(l.file.String())
		first := l.names(planes)
		l.file.manifest++
		l.ichor("apply", "-f", "-", "--yes", "--detach")
		l.slowly("the change is blocked", func() bool { return l.record().Phase == cluster.PhaseReady && l.progress().Blocked != "" })
		l.printsText(true, "the node was not ready", "status", demo)
		l.file.breaks, l.file.flavor = "", 1
		l.detached("apply", "-f", "-", "--yes")
		l.isFinished(first)
	})

	beforeCreation(t, "the flavor is sold out when a silent machine is replaced", func(l *life) {
		l.file = file{planes: 1, max: 3, flavor: 1}
		l.world.CutOff(workers)
		l.createUntil("it has its machines", func(cluster.Record) bool { return len(l.world.Machines()) == 3 })
		l.world.SellOut(flavors[1])
		l.awaitKept()
		machines := l.names(planes)
		l.file.flavor = 0
		l.detached("apply", "-f", "-", "--yes")
		l.isFinished(machines)
		l.wantTwoWorkers()
	})

	beforeCreation(t, "a person has deleted a broken machine", func(l *life) {
		l.file = file{planes: 1, max: 3, flaws: flaws{breaks: workers}}
		l.failsToCreate(l.file.String())
		l.world.Vanish(l.names(workers)[0])
		machines := l.allNames()
		l.file.breaks = ""
		l.detached("apply", "-f", "-", "--yes")
		l.isFinished(machines)
		l.wantTwoWorkers()
	})

	beforeCreation(t, "with kine, and a worker that loses results", func(l *life) {
		l.file = file{planes: 1, max: 3, more: restoredKine, flaws: flaws{breaks: workers}}
		l.world.AddDatabase("first", databasePassword)
		l.world.SetSecret(restoredURL, world.DatabaseURL("first", databasePassword))
		machines := l.failsToCreate(l.file.String())
		l.file.breaks = ""
		l.losingResults([]string{"OpenRecord", "UpdateRecord", "KeepTables", "SettleRecord"}, func() { l.detached("apply", "-f", "-", "--yes") })
		l.isFinished(machines)
	})

	beforeCreation(t, "from Git", func(l *life) {
		l.followed = true
		l.file = file{planes: 1, max: 3, batch: true, flaws: flaws{breaks: workers}}
		l.commit(l.world.Repository(fleet).Commit)
		l.addSource(fleet)
		l.awaitKept()
		machines := l.allNames()
		l.file.breaks, l.file.batch = "", false
		l.commit(l.world.Repository(fleet).Commit)
		l.slowly("the deletion of a group waits", func() bool { return l.state() == gitops.FollowApproval })
		l.file.batch = true
		l.commit(l.world.Repository(fleet).Commit)
		l.slowly("the commit is applied", func() bool { return l.state() == gitops.FollowApplied })
		l.isFinished(machines)
	})
}

func TestKeptCluster(t *testing.T) {
	for name, first := range map[string]bool{"it loses one of three control planes": false, "it loses the one that has bootstrapped etcd": true} {
		beforeCreation(t, name, func(l *life) {
			l.file = file{planes: 3, max: 3, flaws: flaws{breaks: workers}}
			l.failsToCreate(l.file.String())
			rec := l.record()
			at := slices.IndexFunc(rec.ControlPlanes, func(n cluster.NodeAddress) bool { return (n.MachineID == rec.BootstrapMachine) == first })
			lost := rec.ControlPlanes[at].Name
			l.world.Vanish(lost)
			machines := l.allNames()
			l.file.breaks = ""
			l.ichor("apply", "-f", "-", "--yes", "--detach")
			l.slowly("the creation fails again", l.idle)
			l.printsText(true, "ichor replace demo "+lost, "status", demo)
			l.ichor("replace", demo, lost)
			l.printsText(true, "the creation has not finished", "status", demo)
			l.detached("apply", "-f", "-", "--yes")
			l.isFinished(machines)
		})
	}

	for name, group := range map[string]string{"it loses its only control plane": workers, "it loses the one that a patch breaks": planes} {
		beforeCreation(t, name, func(l *life) {
			l.file = file{planes: 1, max: 3, flaws: flaws{breaks: group}}
			l.failsToCreate(l.file.String())
			l.slowly("it has a backup", func() bool { return len(l.backupKeys()) > 0 })
			l.world.Vanish(l.names(planes)[0])
			machines := l.allNames()
			time.Sleep(20 * time.Minute)
			l.detached("restore", demo, "--yes")
			l.file.breaks = ""
			l.detached("apply", "-f", "-", "--yes")
			l.isFinished(machines)
		})
	}

	beforeCreation(t, "it refuses what any cluster does, and is backed up", func(l *life) {
		l.file = file{planes: 1, max: 3, flaws: flaws{breaks: workers}}
		machines := l.failsToCreate(l.file.String())
		moved := strings.Replace(l.file.String(), "10.200.0.0/24", "10.201.0.0/24", 1)
		l.isKept(l.runWith(moved, "plan", "-f", "-").out, "begin anew after `ichor delete demo`", machines)
		l.isKept(l.runWith(moved, "apply", "-f", "-", "--yes").errOut, "1 refused field", machines)

		l.slowly("it has a backup", func() bool { return len(l.backupKeys()) > 0 })
		l.world.PutObject(l.record().Ref, lastObject)
		time.Sleep(cluster.DefaultBackupInterval + time.Minute)
		l.world.Kill(l.names(planes)[0])
		l.deletes("", "No last backup was taken")
		l.run("recover", demo, "--yes") // with the broken patch
		l.wantLateObject(true)
	})
}
