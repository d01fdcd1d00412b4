package workflows

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/lifecycle"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// leftWorker is a worker node that has survived the loss of all control planes.
type leftWorker struct {
	*fakeWorld
	node upgradeplan.UpgradeNode
	// newer says that it has joined after the backup, so that Kubernetes does not know it. staged says that its config needs a reboot.
	newer, staged bool
	did           []string
}

func (l *leftWorker) ObserveNodes(_ context.Context, in talosact.ObserveNodesInput) (talosact.ObserveNodesResult, error) {
	var out talosact.ObserveNodesResult
	for _, t := range in.Nodes {
		n := upgradeplan.UpgradeNode{Name: t.Node.Name, BootID: "boot-1"}
		if n.Name == l.node.Name {
			n = l.node
			if l.newer {
				out.Missing = append(out.Missing, n.Name)
			}
		}
		out.Nodes = append(out.Nodes, n)
	}
	return out, nil
}

// joins notes what was done to the node, which makes it join.
func (l *leftWorker) joins(what, name string) {
	l.change(func() {
		if name != l.node.Name {
			what += " " + name
		}
		l.did, l.silent = append(l.did, what), func(cloud.Machine) bool { return false }
	})
}

func (l *leftWorker) ApplyMachineConfig(_ context.Context, in talosact.ApplyConfigInput) (talosact.ApplyConfigResult, error) {
	l.joins("configure", in.Target.Node.Name)
	return talosact.ApplyConfigResult{Staged: l.staged}, nil
}

func (l *leftWorker) RebootNode(_ context.Context, in talosact.RebootInput) error {
	l.joins("reboot", in.Target.Node.Name)
	return nil
}

func (l *leftWorker) ReplaceMember(_ context.Context, in temporalact.ReplaceInput) (temporalact.ReplaceResult, error) {
	l.joins("replace", cluster.MachineName("demo", in.Group, in.Machine))
	return temporalact.ReplaceResult{By: "another"}, nil
}

// recover loses all control planes and recovers the cluster.
func (l *leftWorker) recover(t *testing.T, more ...func(*testsuite.TestWorkflowEnvironment)) (api.RecoverResult, error) {
	l.change(func() {
		l.machines = slices.DeleteFunc(l.machines, func(m cloud.Machine) bool { return m.Role == cluster.RoleControlPlane })
		delete(l.objects, "etcd")
	})
	register := func(env *testsuite.TestWorkflowEnvironment) {
		for name, f := range map[string]any{
			"ObserveNodes": l.ObserveNodes, "ApplyMachineConfig": l.ApplyMachineConfig, "RebootNode": l.RebootNode, "ReplaceMember": l.ReplaceMember,
			"FindBackup": func(context.Context, backup.FindBackupInput) (backup.FindBackupResult, error) {
				return backup.FindBackupResult{Record: l.record, Backup: cluster.StoredBackup{Key: "one"}}, nil
			},
			"RenewRestoredTokens": noTokens,
			"ProveEtcdLost":       func(context.Context, etcdact.EtcdLossInput) error { return nil },
			"RestoreEtcd": func(context.Context, backup.RestoreEtcdInput) error {
				l.change(func() { l.objects["etcd"] = "runs" })
				return nil
			},
			"DeleteLostNodes": func(context.Context, etcdact.DeleteLostNodesInput) (etcdact.DeleteLostNodesResult, error) {
				return etcdact.DeleteLostNodesResult{}, nil
			},
			"SyncBootstrapManifests": func(context.Context, manifestact.SyncBootstrapInput) (wire.SyncBootstrapResult, error) {
				return wire.SyncBootstrapResult{}, nil
			},
		} {
			env.RegisterActivityWithOptions(f, activity.RegisterOptions{Name: name})
		}
	}
	env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
		env := newEnv(t, l.fakeWorld, cluster.LifecycleID("demo"), append(more, register)...)
		slowWatch(l.fakeWorld)(env)
		env.ExecuteWorkflow(lifecycle.RecoverCluster, api.RecoverInput{Cluster: "demo", Key: "one"})
		return env
	})
	return came[api.RecoverResult](t, env)
}

// A recovery ends with all nodes, also with the worker nodes whose machines were not lost.
func TestRecoverBringsLeftWorkersBack(t *testing.T) {
	boots, other, dead := upgradeplan.UpgradeNode{BootID: "boot-1"}, upgradeplan.UpgradeNode{BootID: "boot-1", WantSHA256: "new"},
		upgradeplan.UpgradeNode{Silent: true}
	for name, tc := range map[string]struct {
		leftWorker
		repair string
		want   []string
		says   string
	}{
		"older than the backup":      {leftWorker: leftWorker{node: boots}},
		"newer than the backup":      {leftWorker: leftWorker{node: boots, newer: true}, want: []string{"reboot"}},
		"it has the former endpoint": {leftWorker: leftWorker{node: other}, want: []string{"configure"}},
		"its config needs a reboot":  {leftWorker: leftWorker{node: other, staged: true}, want: []string{"configure", "reboot"}},
		"it is dead":                 {leftWorker: leftWorker{node: dead}, says: "run: ichor replace demo demo-worker-"},
		"it is dead, and people repair": {
			leftWorker: leftWorker{node: dead}, repair: cluster.RepairNever, says: "run: ichor replace demo demo-worker-",
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := tc.leftWorker
			l.fakeWorld = newFakeWorld()
			provisionDemo(t, l.fakeWorld, nil)
			at := slices.IndexFunc(l.machines, func(m cloud.Machine) bool { return m.Role == cluster.RoleWorker })
			l.node.Name = l.machines[at].Name
			l.record.Spec.NodeGroups[0].Repair = tc.repair
			joins := tc.want == nil && !l.node.Silent
			l.silent = func(m cloud.Machine) bool { return m.Name == l.node.Name && !joins }
			out, err := l.recover(t)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, l.did); diff != "" {
				t.Error(diff)
			}
			if !strings.Contains(out.Message, tc.says) || strings.Contains(out.Message, "ichor replace") != (tc.says != "") {
				t.Error(out.Message)
			}
			if out.Nodes != 5 || len(l.machines) != 5 {
				t.Errorf("%d nodes, %d machines", out.Nodes, len(l.machines))
			}
		})
	}
}

func TestRecoverTellsOfAnUnfinishedChange(t *testing.T) {
	for _, ahead := range []string{"", "v1.37.0"} {
		l := leftWorker{fakeWorld: newFakeWorld()}
		provisionDemo(t, l.fakeWorld, nil)
		l.record.VersionsAhead.APIServer, l.silent = ahead, func(cloud.Machine) bool { return false }
		out, err := l.recover(t)
		_, advice, tells := strings.Cut(out.Message, "A change is not finished")
		if err != nil || tells != (ahead != "") || tells && !strings.Contains(advice, "ichor upgrade demo --kubernetes "+ahead) {
			t.Errorf("during an upgrade to %q: %s, %v", ahead, out.Message, err)
		}
	}
}

// A cluster that is half deleted stays so: who recovers it learns at once what to type.
func TestRecoverOfAHalfDeletedClusterFailsAtOnce(t *testing.T) {
	l := leftWorker{fakeWorld: newFakeWorld()}
	provisionDemo(t, l.fakeWorld, nil)
	asked := 0
	_, err := l.recover(t, func(env *testsuite.TestWorkflowEnvironment) {
		env.RegisterActivityWithOptions(func(context.Context, activities.ReopenRecordInput) (cluster.Record, error) {
			asked++
			return cluster.Record{}, fault.New(fault.Conflict, "recover the cluster", "it is half deleted; run: ichor delete demo")
		}, activity.RegisterOptions{Name: "ReopenRecord"})
	})
	if runbook.KindOf(err) != fault.Conflict || !strings.Contains(runbook.MessageOf(err), "ichor delete demo") || asked != 1 {
		t.Errorf("after %d attempts: %v", asked, err)
	}
}
