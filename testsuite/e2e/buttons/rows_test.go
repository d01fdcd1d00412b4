//go:build systems

package buttons

import (
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	"go.temporal.io/sdk/client"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/gitserver"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// row says how to get a run of a workflow type, and what to expect of it.
type row struct {
	kind, variant string
	// prepare brings the cluster to a state in which there is something to do, and returns that.
	prepare func(*world) operation
	// The operation is held at an activity of the workflow whose id begins with id. With parent, the buttons are those of the cluster's
	// operation, which has started that workflow.
	id, activity string
	parent       bool
	// end returns an ended run for each cell, of a workflow that does not end by itself.
	end func(*world) run
	// long says that one operation serves all cells: the advice continues it, and it is held at the same place again.
	long bool
	// apiDown says that Kubernetes does not answer before the operation is finished.
	apiDown bool
	// global says that the workflow belongs to no cluster.
	global bool
	// refusedAgain says that a start with the old input fails. needless says that its command does so, too: there is nothing to repair.
	refusedAgain, needless bool
}

// operation is something that Ichor is asked to do.
type operation struct {
	// command starts it. Without one, start does.
	command []string
	start   func()
	// finished reports whether it has had its effect; nil if nothing is amiss without that.
	finished func() bool
	// born is how many machines it may create, and mayGo are those that it may delete.
	born  int
	mayGo []string
	// undoes says that it deletes the cluster when it fails.
	undoes bool
}

const (
	prefix = "cluster/" + name + "/"
	nodeID = prefix + "node/"
)

// table has the rows by their systems, which take about the same time.
var table = map[string][]row{
	"life": {
		{kind: api.TypeHoldImage, prepare: provision, id: "image/", activity: "WaitImage", long: true, apiDown: true, refusedAgain: true},
		{kind: api.TypeProvisionCluster, prepare: provision, id: lifecycleID, activity: "WaitMachineAPI", long: true, apiDown: true},
		{kind: api.TypeRotateSecrets, prepare: rotate, id: lifecycleID, activity: "ApplyMachineConfig", long: true},
		{
			kind: api.TypeRestoreCluster, prepare: restore, id: lifecycleID, activity: "WaitMachineAPI", long: true, apiDown: true,
			refusedAgain: true, needless: true,
		},
		{kind: api.TypeDeleteCluster, prepare: remove, id: lifecycleID, activity: "ListMachines", long: true, apiDown: true},
		{
			kind: api.TypeRecoverCluster, prepare: recoverLost, id: lifecycleID, activity: "WaitMachineAPI", long: true, apiDown: true,
			refusedAgain: true, needless: true,
		},
		{kind: api.TypeReplaceNode, prepare: replace, id: lifecycleID, activity: "ReplaceMember"},
		{kind: api.TypeCheckAccount, prepare: checkAccount, id: prefix + "check-", activity: "CheckAccount"},
		{kind: api.TypePlanCluster, prepare: asks("upgrade", name, "--dry-run"), id: prefix + "plan-", activity: "ObserveNodes"},
		{kind: api.TypeCheckDrift, prepare: asks("status", name, "--drift"), id: prefix + "drift-", activity: "CompareCloud"},
		{kind: api.TypeBackupCluster, prepare: asks("backup", name), id: cluster.SnapshotID(name), activity: "TakeBackup"},
		{kind: api.TypeSnapshotCluster, prepare: snapshot, id: cluster.SnapshotID(name), activity: "StoreSnapshot"},
		{kind: api.TypeSweepOrphans, prepare: scheduled(cluster.SweepID(name)), id: cluster.SweepID(name), activity: "FindOrphans"},
		{kind: api.TypeExpireBackups, prepare: scheduled(api.ExpireBackupsID), id: api.ExpireBackupsID, activity: "ExpireBackups", global: true},
		{kind: api.TypeFollowSource, prepare: follow, id: cluster.GitSourceID(source), activity: "ReadSource", global: true},
		{kind: api.TypeSendNotices, prepare: tell, id: cluster.NoticesID(name), activity: "SendNotice"},
		{kind: api.TypeScaleNodeGroup, variant: " with an old state", end: continued},
	},
	"nodes": {
		{kind: api.TypeRollingUpgrade, prepare: upgrade, id: nodeID + name + "-" + group, activity: "DrainForWork", parent: true, long: true},
		{kind: api.TypeUpgradeNode, prepare: catchUp, id: nodeID, activity: "DrainForWork", refusedAgain: true},
		{kind: api.TypeRollbackNode, prepare: rollback, id: nodeID, activity: "DrainForWork", parent: true},
		{kind: api.TypeApplyCluster, prepare: changeFlavor, id: nodeID, activity: "ReplaceMember", parent: true, refusedAgain: true},
		{kind: api.TypeScaleNodeGroup, prepare: grow, id: groupID, activity: "EnsureMachine", end: terminated(groupID)},
		{kind: api.TypeScaleNodeGroup, variant: " of control planes", end: terminated(cluster.GroupID(name, cluster.ControlPlaneGroup))},
		{kind: api.TypeScaleNodeGroup, variant: " that was removed", end: removed, refusedAgain: true},
		{kind: api.TypeRepairNodes, prepare: hang, id: cluster.RepairID(name), activity: "HoldNode", refusedAgain: true},
		{kind: api.TypeReleaseCluster, prepare: release, id: lifecycleID, activity: "StopWorkflows"}, // the last, since it cannot be undone
	},
}

func ichor(args ...string) []string { return append([]string{"ichor"}, args...) }

func (w *world) inPhase(phase cluster.Phase) func() bool {
	return func() bool { return w.record().Phase == phase }
}

// without reports whether the cloud has no such machine any more.
func (w *world) without(node string) func() bool {
	return func() bool { return w.MachinesOf(name)[node].ID == "" }
}

func provision(w *world) operation {
	w.gone()
	return operation{command: ichor("provision", "-f", w.Path), finished: w.inPhase(cluster.PhaseReady), born: 2, undoes: true}
}

func remove(w *world) operation {
	w.ready()
	w.ichor("backup", name) // for the next row
	return operation{command: ichor("delete", name), finished: w.inPhase(cluster.PhaseDeleted), mayGo: slices.Collect(maps.Keys(w.MachinesOf(name)))}
}

// release repeats the release of a released cluster. Those that are stopped on their way are in TestRelease of testsuite/lives.
func release(w *world) operation {
	if w.record().Phase != cluster.PhaseReleased {
		w.ready()
		w.ichor("export", name, "--unmanage", "--yes")
	}
	return operation{command: ichor("export", name, "--unmanage")}
}

func recoverLost(w *world) operation {
	if rec := w.record(); rec.Phase != cluster.PhaseDeleted || rec.Ref.UID == "" {
		w.ready()
		w.ichor("backup", name)
		w.gone()
	}
	return operation{command: ichor("recover", name), finished: w.inPhase(cluster.PhaseReady), born: 2}
}

func rotate(w *world) operation {
	w.ready()
	old := w.record().Pinned.Bundle
	return operation{command: ichor("rotate", name, string(cluster.TalosCA)), finished: func() bool {
		rec := w.record()
		return rec.Rotation == nil && rec.Pinned.Bundle != old
	}}
}

func restore(w *world) operation {
	w.ready()
	w.ichor("backup", name)
	lost := w.NodesOf(name, cluster.ControlPlaneGroup)
	w.ByHand(name, lost[0], stack.Vanish)
	return operation{command: ichor("restore", name, "--snapshot", "latest"), born: 1, mayGo: lost, finished: func() bool {
		return w.record().ControlPlanes[0].Name != lost[0]
	}}
}

// upgrade gives the cluster another system extension, which takes the steps of a new Talos.
func upgrade(w *world) operation {
	w.ready()
	next := "siderolabs/iscsi-tools"
	if slices.Contains(w.Cluster.Spec.Talos.Extensions, next) {
		next = "siderolabs/util-linux-tools"
	}
	w.Edit(func(s *cluster.Spec) { s.Talos.Extensions = []string{next} })
	return operation{command: ichor("upgrade", name, "--extensions", next), finished: w.rebooted(w.worker())}
}

// catchUp upgrades only the worker node, which is rolled back for that.
func catchUp(w *world) operation {
	w.ichor(rollback(w).command[1:]...)
	return operation{command: ichor("upgrade", name), finished: w.rebooted(w.worker())}
}

// rebooted reports whether a node has booted since now.
func (w *world) rebooted(node string) func() bool {
	before := w.boots(node)
	return func() bool { return w.boots(node) > before }
}

// rollback may be left undone: the node then runs what it did.
func rollback(w *world) operation {
	w.ready()
	if w.boots(w.worker()) == 1 {
		w.ichor(upgrade(w).command[1:]...)
	}
	return operation{command: ichor("rollback", name, w.worker())}
}

func changeFlavor(w *world) operation {
	w.ready()
	w.Edit(func(s *cluster.Spec) {
		g := &s.NodeGroups[0]
		if first := w.Spec(name).Spec.NodeGroups[0].Flavor; g.Flavor != first {
			g.Flavor = first
		} else {
			g.Flavor = s.ControlPlane.Flavor
		}
	})
	old := w.worker()
	return operation{command: ichor("apply", "-f", w.Path), born: 1, mayGo: []string{old}, finished: func() bool {
		return w.without(old)() && len(w.record().Pending) == 0
	}}
}

func replace(w *world) operation {
	w.ready()
	old := w.worker()
	return operation{command: ichor("replace", name, old), finished: w.without(old), born: 1, mayGo: []string{old}}
}

// grow adds a machine. The group's history has requests for fewer and more machines before that.
func grow(w *world) operation {
	w.ready()
	if len(w.NodesOf(name, group)) == 1 {
		w.scale("2")
	}
	w.scale("1")
	return operation{command: ichor("scale", name+"/"+group, "--to", "2"), born: 1, finished: func() bool { return len(w.NodesOf(name, group)) == 2 }}
}

// terminated ends a group of the cluster.
func terminated(id string) func(*world) run {
	return func(w *world) run {
		w.ready()
		w.must(w.terminate(run{id: id}))
		return w.latest(id)
	}
}

// continued ends the group, and returns an earlier run whose input has members that are gone. The worker keeps histories short from then on.
func continued(w *world) run {
	if w.stateful == (run{}) {
		w.ready()
		w.StopWorker()
		w.startWorker("ICHOR_GROUP_HISTORY=50")
		terminated(groupID)(w)
		w.ichor("apply", "-f", w.Path)
		old := w.worker()
		w.scale("2")
		w.until("the group continues as new", func() bool {
			w.stateful = w.latest(groupID)
			return w.history(w.stateful)[0].GetWorkflowExecutionStartedEventAttributes().GetContinuedExecutionRunId() != ""
		})
		w.ichor("scale", name+"/"+group, "--delete", old, "--wait")
		w.eventually("the group has its size", w.steady)
	}
	terminated(groupID)(w)
	return w.stateful
}

// removed is the run of a group that the cluster had, with a machine.
func removed(w *world) run {
	if w.former == (run{}) {
		w.ready()
		w.Edit(func(s *cluster.Spec) { e2e.AddGroup(s, "former") })
		w.ichor("apply", "-f", w.Path)
		w.former = w.latest(cluster.GroupID(name, "former"))
		w.Edit(func(s *cluster.Spec) { e2e.RemoveGroup(s, "former") })
		w.ichor("apply", "-f", w.Path)
		w.awaitEnd(w.former)
	}
	return w.former
}

// hang freezes a kubelet, which a reboot repairs. If that is slow, the node is replaced.
func hang(w *world) operation {
	w.ready()
	if w.Cluster.Spec.NodeGroups[0].Repair != cluster.RepairAuto {
		w.Edit(func(s *cluster.Spec) { s.NodeGroups[0].Repair = cluster.RepairAuto })
		w.ichor("apply", "-f", w.Path)
	}
	node := w.worker()
	return operation{born: 1, mayGo: []string{node}, start: func() {
		w.must(w.Break(w.T.Context(), w.MachinesOf(name)[node], map[string]any{"kubeletHangs": true}))
		// Kubernetes would do this 16 seconds later.
		silent := `{"status": {"conditions": [{"type": "Ready", "status": "Unknown", "reason": "NodeStatusUnknown"}]}}`
		_, err := w.client().CoreV1().Nodes().Patch(w.T.Context(), node, types.StrategicMergePatchType, []byte(silent), metav1.PatchOptions{}, "status")
		w.must(err)
	}}
}

// asks is a command that leaves the cluster as it is.
func asks(args ...string) func(*world) operation {
	return func(w *world) operation {
		w.ready()
		return operation{command: ichor(args...)}
	}
}

func checkAccount(w *world) operation { return asks("doctor", "-f", w.Path)(w) }

// snapshot is what the schedule of an older release starts.
func snapshot(w *world) operation {
	w.ready()
	return operation{start: func() {
		_, err := w.Temporal.ExecuteWorkflow(w.T.Context(), client.StartWorkflowOptions{
			ID: cluster.SnapshotID(name) + "-" + uuid.NewString(), TaskQueue: api.TaskQueue,
		}, api.TypeSnapshotCluster, api.SnapshotClusterInput{Cluster: name, Scheduled: true})
		w.must(err)
	}}
}

// tell publishes a failure as a worker does, and its end while the first message is being sent.
func tell(w *world) operation {
	w.ready()
	id := cluster.NoticesID(name)
	if w.runs(id, "") { // a failure stands until an operation succeeds
		w.ichor("apply", "-f", w.Path)
		w.awaitEnd(w.latest(id))
	}
	publish := func(notices ...cluster.Notice) {
		update := api.OwnMessage{Message: plan.NoticesUpdate{Cluster: name, Subject: "operation", At: time.Now(), Notices: notices}}
		_, err := w.Temporal.SignalWithStartWorkflow(w.T.Context(), id, api.SignalNotices, update, client.StartWorkflowOptions{TaskQueue: api.TaskQueue},
			api.TypeSendNotices, api.SendNoticesInput{Cluster: name})
		w.must(err)
	}
	return operation{start: func() {
		publish(cluster.Notice{ID: "failed", Type: cluster.NoticeFailed, What: "an operation has failed"})
		w.until("a message is sent", func() bool { return w.gate.holds() != "" })
		publish()
	}}
}

// scheduled is the next run of a schedule. It begins only if the schedule does not wait for the one before.
func scheduled(id string) func(*world) operation {
	return func(w *world) operation {
		w.ready()
		return operation{start: func() {
			schedule := w.Temporal.ScheduleClient().GetHandle(w.T.Context(), id)
			// The id of a run has its second, which cannot be used twice.
			w.Until("the schedule starts a run", func() bool {
				if w.gate.holds() == "" {
					w.must(schedule.Trigger(w.T.Context(), client.ScheduleTriggerOptions{}))
				}
				return w.gate.holds() != ""
			})
		}}
	}
}

const (
	source   = "fleet"
	gitToken = "git-token-0815"
)

// follow reads a repository without specs.
func follow(w *world) operation {
	if !w.follows {
		git, err := gitserver.Start(w.system.Context(), w.system.TempDir(), gitToken)
		w.must(err)
		w.system.Cleanup(func() { _ = git.Close() }) // nothing is pushed any more
		_, err = git.Push(w.T.Context(), map[string]string{"README.md": "No clusters yet."})
		w.must(err)
		w.ichor("source", "add", source, "--repository", git.URL, "--login", "env:GIT_TOKEN", "--every", "24h")
		w.follows = true
	}
	return scheduled(cluster.GitSourceID(source))(w)
}
