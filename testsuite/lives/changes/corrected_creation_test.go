package changes

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// failsToCreate applies the file, whose cluster has to be kept, and returns its machines.
func failsToCreate(l *lives.Life, spec string) []string {
	l.T.Helper()
	l.RunWith(spec, "apply", "-f", "-", "--yes", "--detach")
	awaitKept(l)
	return l.AllNames()
}

func awaitKept(l *lives.Life) {
	l.T.Helper()
	l.Slowly("the creation ends", func() bool { return l.Latest().RunID != "" && l.Idle() })
	l.IsKept(l.Failure(l.Latest()), "its Kubernetes API has served", nil)
}

// isFinished wants a healthy cluster that is as the file says, and still has these machines.
func isFinished(l *lives.Life, machines []string) {
	l.T.Helper()
	rec, left := l.Record(), l.AllNames()
	if how := l.Unhealthy(); how != "" || rec.Phase != cluster.PhaseReady || len(rec.Pending) > 0 || !l.IsMet(l.Latest()) {
		l.T.Fatalf("the cluster is %s, with %v due: %s\n%s", rec.Phase, rec.Pending, how, l.Run("status", lives.Demo).Out)
	}
	if slices.ContainsFunc(machines, func(name string) bool { return !slices.Contains(left, name) }) {
		l.T.Fatalf("the cluster has %v of %v", left, machines)
	}
}

func wantTwoWorkers(l *lives.Life) {
	l.T.Helper()
	if got := l.Names(lives.Workers); len(got) != 2 {
		l.T.Errorf("the worker nodes are %v", got)
	}
}

func TestCorrectedCreation(t *testing.T) {
	for name, group := range map[string]string{"a patch breaks the worker nodes": lives.Workers, "a patch breaks the control planes": lives.Planes} {
		lives.BeforeCreation(t, name, func(l *lives.Life) {
			l.File = lives.File{Planes: 3, Max: 3, Flaws: lives.Flaws{Breaks: group}}
			machines := failsToCreate(l, l.File.String())
			l.File.Breaks = ""
			l.PrintsText(true, "finishes its creation, and changes it", "plan", "-f", "-")
			l.Ichor("apply", "-f", "-", "--yes")
			isFinished(l, machines)
		})
	}

	lives.BeforeCreation(t, "Kubernetes refuses a manifest, and the addon is not installed", func(l *lives.Life) {
		l.ProvideChart()
		l.File = lives.File{Planes: 1, Max: 3, Addon: 1}
		machines := failsToCreate(l, strings.Replace(l.File.String(), "data: {edition: e0}", "data: {edition: "+world.Broken+"}", 1))
		l.Detached("apply", "-f", "-", "--yes")
		isFinished(l, machines)
	})

	lives.BeforeCreation(t, "the first correction is none, and the second has another flavor", func(l *lives.Life) {
		l.File = lives.File{Planes: 1, Max: 3, Flaws: lives.Flaws{Breaks: lives.Workers}}
		failsToCreate(l, l.File.String())
		first := l.Names(lives.Planes)
		l.File.Manifest++
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		l.Slowly("the change is blocked", func() bool { return l.Record().Phase == cluster.PhaseReady && l.Progress().Blocked != "" })
		l.PrintsText(true, "the node was not ready", "status", lives.Demo)
		l.File.Breaks, l.File.Flavor = "", 1
		l.Detached("apply", "-f", "-", "--yes")
		isFinished(l, first)
	})

	lives.BeforeCreation(t, "the flavor is sold out when a silent machine is replaced", func(l *lives.Life) {
		l.File = lives.File{Planes: 1, Max: 3, Flavor: 1}
		l.World.CutOff(lives.Workers)
		l.CreateUntil("it has its machines", func(cluster.Record) bool { return len(l.World.Machines()) == 3 })
		l.World.SellOut(lives.Flavors[1])
		awaitKept(l)
		machines := l.Names(lives.Planes)
		l.File.Flavor = 0
		l.Detached("apply", "-f", "-", "--yes")
		isFinished(l, machines)
		wantTwoWorkers(l)
	})

	lives.BeforeCreation(t, "a person has deleted a broken machine", func(l *lives.Life) {
		l.File = lives.File{Planes: 1, Max: 3, Flaws: lives.Flaws{Breaks: lives.Workers}}
		failsToCreate(l, l.File.String())
		l.World.Vanish(l.Names(lives.Workers)[0])
		machines := l.AllNames()
		l.File.Breaks = ""
		l.Detached("apply", "-f", "-", "--yes")
		isFinished(l, machines)
		wantTwoWorkers(l)
	})

	lives.BeforeCreation(t, "with kine, and a worker that loses results", func(l *lives.Life) {
		l.File = lives.File{Planes: 1, Max: 3, More: lives.RestoredKine, Flaws: lives.Flaws{Breaks: lives.Workers}}
		l.World.AddDatabase("first", lives.DatabasePassword)
		l.World.SetSecret(lives.RestoredURL, world.DatabaseURL("first", lives.DatabasePassword))
		machines := failsToCreate(l, l.File.String())
		l.File.Breaks = ""
		l.LosingResults([]string{"OpenRecord", "UpdateRecord", "KeepTables", "SettleRecord"}, func() { l.Detached("apply", "-f", "-", "--yes") })
		isFinished(l, machines)
	})

	lives.BeforeCreation(t, "from Git", func(l *lives.Life) {
		l.Followed = true
		l.File = lives.File{Planes: 1, Max: 3, Batch: true, Flaws: lives.Flaws{Breaks: lives.Workers}}
		l.Commit(l.World.Repository(lives.Fleet).Commit)
		l.AddSource(lives.Fleet)
		awaitKept(l)
		machines := l.AllNames()
		l.File.Breaks, l.File.Batch = "", false
		l.Commit(l.World.Repository(lives.Fleet).Commit)
		l.Slowly("the deletion of a group waits", func() bool { return l.State() == gitops.FollowApproval })
		l.File.Batch = true
		l.Commit(l.World.Repository(lives.Fleet).Commit)
		l.Slowly("the commit is applied", func() bool { return l.State() == gitops.FollowApplied })
		isFinished(l, machines)
	})
}

func TestKeptCluster(t *testing.T) {
	for name, first := range map[string]bool{"it loses one of three control planes": false, "it loses the one that has bootstrapped etcd": true} {
		lives.BeforeCreation(t, name, func(l *lives.Life) {
			l.File = lives.File{Planes: 3, Max: 3, Flaws: lives.Flaws{Breaks: lives.Workers}}
			failsToCreate(l, l.File.String())
			rec := l.Record()
			at := slices.IndexFunc(rec.ControlPlanes, func(n cluster.NodeAddress) bool { return (n.MachineID == rec.BootstrapMachine) == first })
			lost := rec.ControlPlanes[at].Name
			l.World.Vanish(lost)
			machines := l.AllNames()
			l.File.Breaks = ""
			l.Ichor("apply", "-f", "-", "--yes", "--detach")
			l.Slowly("the creation fails again", l.Idle)
			l.PrintsText(true, "ichor replace demo "+lost, "status", lives.Demo)
			l.Ichor("replace", lives.Demo, lost)
			l.PrintsText(true, "the creation has not finished", "status", lives.Demo)
			l.Detached("apply", "-f", "-", "--yes")
			isFinished(l, machines)
		})
	}

	for name, group := range map[string]string{"it loses its only control plane": lives.Workers, "it loses the one that a patch breaks": lives.Planes} {
		lives.BeforeCreation(t, name, func(l *lives.Life) {
			l.File = lives.File{Planes: 1, Max: 3, Flaws: lives.Flaws{Breaks: group}}
			failsToCreate(l, l.File.String())
			l.Slowly("it has a backup", func() bool { return len(l.BackupKeys()) > 0 })
			l.World.Vanish(l.Names(lives.Planes)[0])
			machines := l.AllNames()
			time.Sleep(20 * time.Minute)
			l.Detached("restore", lives.Demo, "--yes")
			l.File.Breaks = ""
			l.Detached("apply", "-f", "-", "--yes")
			isFinished(l, machines)
		})
	}

	lives.BeforeCreation(t, "it refuses what any cluster does, and is backed up", func(l *lives.Life) {
		l.File = lives.File{Planes: 1, Max: 3, Flaws: lives.Flaws{Breaks: lives.Workers}}
		machines := failsToCreate(l, l.File.String())
		moved := strings.Replace(l.File.String(), "10.200.0.0/24", "10.201.0.0/24", 1)
		l.IsKept(l.RunWith(moved, "plan", "-f", "-").Out, "begin anew after `ichor delete demo`", machines)
		l.IsKept(l.RunWith(moved, "apply", "-f", "-", "--yes").ErrOut, "1 refused field", machines)

		l.Slowly("it has a backup", func() bool { return len(l.BackupKeys()) > 0 })
		l.World.PutObject(l.Record().Ref, lives.LastObject)
		time.Sleep(cluster.DefaultBackupInterval + time.Minute)
		l.World.Kill(l.Names(lives.Planes)[0])
		l.Deletes("", "No last backup was taken")
		l.Run("recover", lives.Demo, "--yes") // with the broken patch
		l.WantLateObject(true)
	})
}
