package lifecycle

import (
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/datastore"
	"github.com/ichor-project/ichor/workflows/disaster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps of RecoverCluster that ProvisionCluster does not have.
const (
	stepFind  = "read the backup and the record"
	stepLost  = "confirm that the machines are lost"
	stepClean = "delete Node objects of lost machines"
)

// RecoverCluster brings a cluster back that has lost all control planes, with their machines, from a backup of etcd. It
// needs the store and the cloud account only: Temporal may be empty. It takes the steps of ProvisionCluster, with the
// recorded keys, versions and spec, and restores etcd where that bootstraps it. It deletes nothing: after a failure,
// the same command continues. With kine, etcd starts empty, and only an empty database gets the objects of a backup.
func RecoverCluster(ctx workflow.Context, in api.RecoverInput) (api.RecoverResult, error) {
	var none api.RecoverResult
	switch {
	case in.Problem != "":
		return none, runbook.Fail(fault.Invalid, "the input of %s is not valid: %s", api.TypeRecoverCluster, in.Problem)
	case in.Cluster == "":
		return none, runbook.Fail(fault.Invalid, "cluster: is required, the name of the cluster")
	}
	if err := runbook.CheckID(ctx, cluster.LifecycleID(in.Cluster), api.TypeRecoverCluster); err != nil {
		return none, err
	}
	r := &recovery{provision: &provision{}, in: in}
	r.control = &controlPlane{provision: r.provision}
	r.left = disaster.Survivors{Book: &r.Runbook, Configure: true}
	r.patches = disaster.Patches{Book: &r.Runbook, New: in.Patches}
	lines := r.steps()
	if err := r.Begin(ctx, api.TypeRecoverCluster, cluster.Ref{Name: in.Cluster}, cluster.PhaseCreating, slices.Concat(lines...)); err != nil {
		return none, err
	}
	for _, line := range lines {
		if err := r.Parallel(ctx, line); err != nil {
			return none, r.failed(ctx, disaster.ExplainLockOut(ctx, &r.Runbook, err, in.WithFile(remedy.Recover(in.Cluster))))
		}
	}
	r.finishAddons(ctx) // the backup may be older than those of the spec
	out := api.RecoverResult{ProvisionResult: r.result, Moved: r.endpoint != "" && r.endpoint != r.result.Endpoint}
	data, unused := r.dataText()
	out.Message = fmt.Sprintf("cluster %q is back: %s, with %s; run: %s", in.Cluster, r.nodesText(), data, remedy.Kubeconfig(in.Cluster)) + unused
	if left := r.backup.Record.Rotation; left != nil {
		out.Message += fmt.Sprintf(". The replacement of its %s is not finished; continue it with: %s", left.Secret,
			remedy.ContinueRotation(in.Cluster, string(left.Secret)))
	}
	if r.backup.Outdated {
		out.Message += ". The store had an older record, so the spec and secrets come from the copy kept with the backups"
	}
	out.Message += r.rotations + r.addonText() + disaster.UnfinishedText(r.backup.Record) + r.left.Text(r.backup.Record)
	if out.Moved {
		out.Message += fmt.Sprintf(". Its Kubernetes API has moved to %s, so older kubeconfigs do not work", out.Endpoint)
	}
	if r.admins != nil {
		out.Message += r.admins.CloseFormer(ctx)
	}
	out.Message += runbook.ControlPlanes{Runbook: &r.Runbook}.NotWorking(ctx)
	if r.unready != nil {
		return none, runbook.Fail(runbook.KindOf(r.unready), "%s. Its nodes are not all ready: %s. If the spec is the cause, correct it; then run: %s",
			out.Message, runbook.MessageOf(r.unready), remedy.ApplyEdited(remedy.File))
	}
	return out, nil
}

// recovery is a running RecoverCluster.
type recovery struct {
	*provision
	in       api.RecoverInput
	backup   backup.FindBackupResult
	endpoint string // before the loss
	store    datastore.Datastore
	data     *datastore.Run
	left     disaster.Survivors
	// admins is nil unless the input has other administrators.
	admins  *disaster.Administrators
	patches disaster.Patches
	// rotations is what the result says about secrets that are newer than the data of etcd.
	rotations string
	// unready is the failure of a control plane's node, which is left to a change.
	unready error
}

// awaitReady waits for the nodes. The recorded spec may be why a control plane fails, and only that of a ready cluster can be corrected. So
// that failure does not stop the other steps, and the nodes stay due.
func (r *recovery) awaitReady(ctx workflow.Context) error {
	err := r.awaitNodes(ctx, r.left.Accepts)
	failed := slices.ContainsFunc(r.control.members(), func(m api.MemberStatus) bool { return m.Phase == api.MemberFailed })
	if err == nil || ctx.Err() != nil || !failed || !runbook.Since(ctx, runbook.Release3) {
		return err
	}
	r.unready, r.forChange = err, activities.WorkUntil(cluster.WorkFirstNodes)
	return nil
}

// steps are the steps in their order; those on one line run at the same time.
func (r *recovery) steps() [][]runbook.Phase {
	restore := runbook.Phase{Name: stepBootstrap, Do: r.restore, When: r.After(stepControl, stepMachineAPI)}
	return [][]runbook.Phase{
		{{Name: stepFind, Do: r.find}},
		{{Name: stepLost, Do: r.confirm}},
		{{Name: stepResolve, Do: r.resolve}},
		append(r.buildSteps(r.configs, restore, r.awaitReady),
			runbook.Phase{Name: stepClean, Do: r.clean, When: r.After(stepAPI)},
			runbook.Phase{Name: stepLeft, Do: r.rejoinLeft, When: r.After(stepAPI, stepGroups)}),
		{{Name: stepPublish, Do: r.publish}},
	}
}

// find reads the whole backup before anything changes.
func (r *recovery) find(ctx workflow.Context) error {
	var err error
	r.backup, err = runbook.Call(ctx, &r.Caller, r.Transferring(stepFind, r.Timing().Image), runbook.A.Backups.FindBackup,
		backup.FindBackupInput{Name: r.in.Cluster, Key: r.in.Key, Where: r.in.Where})
	rec := r.backup.Record
	if err != nil {
		return err
	}
	r.Spec, r.Progress.Cluster, r.endpoint, r.resumed = rec.Spec, rec.Ref, rec.Endpoint, rec.Recovers()
	from := r.backup.Backup
	r.data = &datastore.Run{Runbook: &r.Runbook, Record: &r.backup.Record, In: &api.RestoreInput{
		Cluster: r.in.Cluster, OnlyIfGone: true, Pool: r.in.Pool, Admins: r.in.Admins, Patches: r.in.Patches,
		Snapshot: wire.SnapshotResult{Key: from.Key, SHA256: from.SHA256, Bytes: from.Bytes},
	}}
	r.store = datastore.Of(r.data)
	if r.admins, err = disaster.NewAdministrators(ctx, &r.Runbook, rec, r.in.Admins); err != nil {
		return err
	}
	return r.OpenAccount(ctx, rec.Spec.Cloud)
}

// confirm fails unless no control plane is left, and no workflow owns the machines. Then it prepares the record.
func (r *recovery) confirm(ctx workflow.Context) error {
	rec := r.backup.Record
	if !r.resumed {
		if err := r.confirmLost(ctx, rec); err != nil {
			return err
		}
	} else {
		machines, err := runbook.ListMachines(ctx, &r.Runbook)
		if err != nil {
			return err
		}
		r.left.Find(machines)
	}
	key := r.in.Key
	if r.backup.KeepsObjects {
		key = ""
	}
	opts := r.Short("prepare the record")
	opts.RetryPolicy.NonRetryableErrorTypes = []string{string(fault.Conflict)} // it says what to type
	rec, err := runbook.Call(ctx, &r.Caller, opts, runbook.A.Records.ReopenRecord,
		activities.ReopenRecordInput{Ref: rec.Ref, TakenBy: r.backup.Backup.TakenBy(), Survivors: r.left.ForRecord(ctx), Recovery: cluster.Recovery{
			ID: workflow.GetInfo(ctx).WorkflowExecution.RunID, Key: key, Where: r.in.Where,
		}})
	if err != nil {
		return err
	}
	r.pinned, r.recorded, r.BlocksOnRefusal = rec.Pinned, true, true
	if r.in.Pool != (cluster.Source{}) {
		if rec, err = disaster.RecordPool(ctx, &r.Runbook, r.in.Pool); err != nil {
			return err
		}
	}
	if rec, err = r.admit(ctx, rec); err != nil {
		return err
	}
	r.result, r.pinned.BaseConfig = api.ProvisionResult{Cluster: rec.Ref}, rec.Pinned.BaseConfig
	r.backup.Record = rec
	if key != "" && rec.Recovery.Key != key && rec.BootstrapMachine != "" {
		return runbook.Fail(fault.Conflict, "the recovery from %s has begun; continue it with the same backup", rec.Recovery.Key)
	}
	r.Phase(ctx, cluster.PhaseCreating)
	return nil
}

func (r *recovery) confirmLost(ctx workflow.Context, rec cluster.Record) error {
	key, newPool := r.backup.Backup.Key, r.in.Pool != cluster.Source{}
	restore := r.in.WithFile(remedy.RestoreFrom(r.in.Cluster, key))
	for _, id := range rec.GroupWorkflows {
		err := workflow.SignalExternalWorkflow(ctx, id, "", api.SignalAsk, api.GroupMessage{Cluster: rec.Ref}).Get(ctx, nil)
		switch {
		case err == nil:
			return runbook.Fail(fault.Conflict, "the node group %s runs and replaces its machines; restore only etcd, with: %s",
				runbook.GroupOf(id), restore)
		case !runbook.IsNotRunning(err):
			return err
		}
	}
	if len(rec.ControlPlanes) > 0 {
		if _, err := runbook.Call(ctx, &r.Caller, r.Waiting(stepLost, r.Timing().Bootstrap), runbook.A.Etcd.ProveEtcdLost,
			etcdact.EtcdLossInput{
				Ref: rec.Ref, Nodes: activities.ControlPlanes(rec.ControlPlanes), Snapshot: key, NewPool: newPool, NewPatches: r.in.Patches != nil,
			}); err != nil {
			return err
		}
	}
	machines, err := runbook.ListMachines(ctx, &r.Runbook)
	if err != nil {
		return err
	}
	for _, m := range machines {
		if m.Role == cluster.RoleControlPlane && m.State != cloud.MachineDeleting {
			return runbook.Fail(fault.Conflict, "the machine of the control plane %s exists; to replace it and restore etcd, run: %s", m.Name, restore)
		}
	}
	r.left.Find(machines)
	r.resumed = len(machines) > 0 // worker nodes that are left are adopted
	return nil
}

// configs renders the base configs, and gets the objects ready before any API server runs.
func (r *recovery) configs(ctx workflow.Context) error {
	if err := r.baseConfigs(ctx); err != nil {
		return err
	}
	if err := r.patches.Record(ctx, &r.backup.Record); err != nil {
		return err
	}
	return r.store.Recover(ctx, r.backup)
}

// restore starts etcd from the backup on one control plane, which is recorded before, so that a repetition uses the
// same. If its machine was lost since then, another one takes its place.
func (r *recovery) restore(ctx workflow.Context) error {
	rec, err := runbook.Call(ctx, &r.Caller, r.Short("read the record"), runbook.A.Records.GetRecord, activities.GetRecordInput{Name: r.Ref().Name})
	if err != nil {
		return err
	}
	if err := r.admitOnWorkers(ctx); err != nil {
		return err
	}
	nodes := activities.ControlPlanes(r.control.reachable())
	if err := r.patches.Apply(ctx, nodes); err != nil {
		return err
	}
	if err := r.store.Connect(ctx, nodes); err != nil {
		return err
	}
	at := slices.IndexFunc(nodes, func(t wire.UpgradeTarget) bool { return t.Node.MachineID == rec.BootstrapMachine })
	if at >= 0 || rec.BootstrapMachine == "" {
		return r.restoreOn(ctx, nodes, max(at, 0), "")
	}
	machines, err := runbook.ListMachines(ctx, &r.Runbook)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(machines, func(m cloud.Machine) bool {
		return m.Ref.ID == rec.BootstrapMachine && m.State != cloud.MachineDeleting
	}) {
		return runbook.Fail(fault.Unsafe,
			"etcd was restored on machine %s, which exists and does not answer. "+
				"Restart it in the cloud, or delete it there if that does not help; then run: %s",
			rec.BootstrapMachine, r.in.WithFile(remedy.Recover(r.in.Cluster)))
	}
	// One of the others may have joined that etcd. It refuses a restore on those that have not.
	before := rec.BootstrapMachine
	for i, t := range nodes {
		if err = r.restoreOn(ctx, nodes, i, before); runbook.KindOf(err) != fault.Unsafe {
			return err
		}
		before = t.Node.MachineID
	}
	return err
}

// restoreOn starts etcd on one of the control planes. before is the machine that the record names for another one.
func (r *recovery) restoreOn(ctx workflow.Context, nodes []wire.UpgradeTarget, at int, before string) error {
	r.control.bootstrapped = nodes[at].Node.Address
	return r.data.StartEtcd(ctx, nodes, at, before)
}

// goesBack reports whether the objects are those of a backup, or lack the last writes.
// With kine, an earlier run or an unfinished restore may have loaded them.
func (r *recovery) goesBack() bool {
	return !r.data.KeepsObjects || r.backup.Record.Recovery.Key != "" || !r.backup.Record.Restoring.Since.IsZero()
}

// dataText says which objects the cluster has, and what it means that a backup was not needed. That follows a sentence.
func (r *recovery) dataText() (data, unused string) {
	if !r.backup.KeepsObjects {
		return "the data of " + r.backup.Backup.At.Format(time.RFC3339), ""
	}
	if r.in.Key != r.backup.Record.Recovery.Key {
		unused = api.UnusedBackup(r.in.Cluster, r.in.Key)
	}
	return r.store.Objects(), unused
}

// clean deletes revoked secrets and the Node objects of machines that are gone, and updates the objects that name the endpoint:
// Talos only creates them, and the restored ones name the former one.
func (r *recovery) clean(ctx workflow.Context) error {
	if r.goesBack() {
		r.rotations = r.RedoRotations(ctx, r.backup.Record.Revoked)
	}
	if _, err := runbook.Call(ctx, &r.Caller, r.Waiting(stepClean, r.Timing().Joined), runbook.A.Etcd.DeleteLostNodes,
		etcdact.DeleteLostNodesInput{Ref: r.Ref()}); err != nil {
		return err
	}
	if err := r.restoreLeft(ctx); err != nil {
		return err
	}
	_, err := runbook.Call(ctx, &r.Caller, r.Waiting("apply Talos' bootstrap manifests", r.Timing().Joined), runbook.A.Manifests.SyncBootstrapManifests,
		manifestact.SyncBootstrapInput{Ref: r.Ref(), Nodes: activities.ControlPlanes(r.control.reachable())})
	return err
}

// failed ends a recovery that failed or was cancelled. All that was created stays, and the next one continues there.
func (r *recovery) failed(ctx workflow.Context, err error) error {
	r.Progress.Failure = runbook.FailureOf(err)
	if !r.recorded {
		return err // nothing was changed
	}
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	_ = r.recordFailure(detached, cluster.PhaseFailed, err) // it is noted
	r.Phase(detached, cluster.PhaseFailed)
	if temporal.IsCanceledError(err) {
		return temporal.NewCanceledError("what was created stays; run the same command to continue")
	}
	if r.control.awaitsRestore() {
		return err
	}
	const kept = "%s; what was created is kept; run the same command to continue"
	if len(r.control.reachable()) == 0 {
		return runbook.Fail(runbook.KindOf(err), kept, runbook.Cause(err))
	}
	if r.After(stepMachineAPI)() && !r.After(stepAPI)() {
		err = r.patches.Explain(runbook.Fail(runbook.KindOf(err), "%s", runbook.Cause(err)), "and run", remedy.Recover(r.in.Cluster))
	}
	key := r.backup.Backup.Key
	if r.store.IsExternal() { // it has the objects by now
		key = ""
	}
	return runbook.Fail(runbook.KindOf(err), kept+". If the new control planes are lost or broken, first replace them with: %s",
		runbook.Cause(err), r.in.WithFile(remedy.RestoreFrom(r.in.Cluster, key)))
}
