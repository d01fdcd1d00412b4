// Package rotate replaces certificate authorities and keys of a cluster that runs.
package rotate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps of RotateSecrets beside those of each secret.
const (
	stepPlan   = "check the machine configs"
	stepBefore = "snapshot of etcd before the first change"
	stepAfter  = "snapshot of etcd after the last change"

	stepCredential = "replace the cluster's cloud credential"
)

// RotateSecrets replaces certificate authorities and keys of a cluster. It runs under cluster.LifecycleID, the lock of the cluster, so that
// upgrades and restorations wait. The nodes first accept a new secret, then use it, and lose the old one last. Each phase is recorded before the
// first node has it, and proven on every node before the next one. Started again after a failure or a cancellation, it continues.
func RotateSecrets(ctx workflow.Context, in api.RotateInput) (api.RotateResult, error) {
	r := &rotation{in: in}
	if err := r.begin(ctx); err != nil {
		return r.result, err
	}
	err := r.Step(ctx, stepPlan, r.plan)
	if err == nil && in.State == nil {
		err = r.Step(ctx, stepBefore, r.prepare)
	}
	for err == nil && len(r.left) > 0 {
		err = r.replace(ctx, r.left[0])
	}
	if err == nil && activities.HasOwnCredential(r.record) { // no run of an older release has such a record
		err = r.Step(ctx, stepCredential, r.cloudCredential)
	}
	if err == nil {
		err = r.Step(ctx, stepAfter, r.lastSnapshot)
	}
	return r.finish(ctx, err)
}

// replace replaces one secret, or continues an earlier run.
func (r *rotation) replace(ctx workflow.Context, name cluster.SecretName) error {
	if err := r.Step(ctx, string(name)+": make a new one", func(ctx workflow.Context) error { return r.renew(ctx, name) }); err != nil {
		return err
	}
	for _, s := range rotationplan.RemainingRotation(*r.record.Rotation) {
		if err := r.Step(ctx, r.stepName(s), func(ctx workflow.Context) error { return r.phase(ctx, s) }); err != nil {
			return err
		}
		if err := r.continueAsNew(ctx); err != nil {
			return err
		}
	}
	return r.Step(ctx, string(name)+": finish", r.complete)
}

// phase brings the nodes of a role to a phase.
func (r *rotation) phase(ctx workflow.Context, s rotationplan.RotationStep) error {
	if r.skipsWorkers(s) {
		return nil
	}
	if err := r.pause(ctx, s); err != nil {
		return err
	}
	if err := r.advance(ctx, s); err != nil {
		return err
	}
	if err := r.configure(ctx, s); err != nil {
		return err
	}
	if steps := rotationplan.RotationSteps(r.record.Rotation.Secret); s == steps[len(steps)-1] {
		return r.objects(s).revoke(ctx)
	}
	if s.Phase != cluster.RotationUse || s.Role != cluster.RoleControlPlane {
		return nil
	}
	return r.objects(s).renew(ctx)
}

// pause gives people the time to bring the new service account key to verifiers outside the cluster, before it signs the first token.
func (r *rotation) pause(ctx workflow.Context, s rotationplan.RotationStep) error {
	now := *r.record.Rotation
	if !r.in.PauseBeforeSigning || now.Secret != cluster.ServiceAccountKey || s.Phase != cluster.RotationUse || rotationplan.IsRecorded(now, s) {
		return nil
	}
	return r.AwaitResume(ctx, "sign with the new service-account-key",
		"paused as asked; give both keys to the verifiers outside the cluster: "+string(remedy.SigningKeys()))
}

// stepName is the name of a step in the progress.
func (r *rotation) stepName(s rotationplan.RotationStep) string {
	return string(r.record.Rotation.Secret) + ": " + describe(s)
}

func describe(s rotationplan.RotationStep) string {
	who := map[cluster.Role]string{cluster.RoleControlPlane: "control planes", cluster.RoleWorker: "workers"}[s.Role]
	return who + " " + map[cluster.RotationPhase]string{
		cluster.RotationAccept: "accept the new one",
		cluster.RotationUse:    "use the new one",
		cluster.RotationDrop:   "refuse the old one",
	}[s.Phase]
}

// rotation is a running RotateSecrets.
type rotation struct {
	runbook.Runbook
	in     api.RotateInput
	record cluster.Record
	// left are the secrets that are not replaced yet.
	left   []cluster.SecretName
	result api.RotateResult
	// replaces has the names of all that this and earlier runs replace.
	replaces string
	pauses   *pauses
}

// begin checks the input, takes the cluster's lock and starts the progress.
func (r *rotation) begin(ctx workflow.Context) error {
	switch in := r.in; {
	case in.Problem != "":
		return runbook.Fail(fault.Invalid, "the input of %s is not valid: %s", api.TypeRotateSecrets, in.Problem)
	case in.Cluster == "":
		return runbook.Fail(fault.Invalid, "cluster: is required, the name of the cluster")
	case in.OldTokens != nil && *in.OldTokens < 0:
		return runbook.Fail(fault.Invalid, "oldTokens: must not be negative")
	}
	if err := runbook.CheckID(ctx, cluster.LifecycleID(r.in.Cluster), api.TypeRotateSecrets); err != nil {
		return err
	}
	err := r.Begin(ctx, api.TypeRotateSecrets, cluster.Ref{Name: r.in.Cluster}, cluster.PhaseRepairing, []runbook.Phase{{Name: stepPlan}})
	runbook.Watch(ctx, r.runState)
	if err != nil {
		return err
	}
	r.pauses = &pauses{book: &r.Runbook}
	return r.pauses.handle(ctx)
}

// plan decides what to replace. Everything that would be refused is refused here.
func (r *rotation) plan(ctx workflow.Context) error {
	in := rotate.PlanRotationInput{Name: r.in.Cluster, Secrets: r.in.Secrets}
	if s := r.in.State; s != nil {
		in.Secrets, r.result = s.Left, s.Result
	}
	out, err := runbook.Call(ctx, &r.Caller, r.conflictIsFinal("check which secrets can be replaced"), runbook.A.Rotations.PlanRotation, in)
	if runbook.KindOf(err) == fault.NotFound {
		return runbook.Fail(fault.NotFound, "there is no cluster %q", r.in.Cluster)
	}
	if err != nil {
		return err
	}
	rec := out.Record
	r.record, r.Spec, r.Progress.Cluster, r.Progress.Endpoint = rec, rec.Spec, rec.Ref, rec.Endpoint
	r.left, r.result.Cluster = out.Secrets, rec.Ref
	if r.in.State == nil {
		r.result.Kept = out.Left
	}
	if len(r.left) == 0 {
		return runbook.Fail(fault.Invalid, "none of the secrets can be replaced: %s", reasons(out.Left))
	}
	if err := r.OpenAccount(ctx, rec.Spec.Cloud); err != nil {
		return err
	}
	r.BlocksOnRefusal = true
	r.replaces = names(slices.Concat(r.result.Secrets, r.left))
	if err := runbook.RequireDatabase(ctx, &r.Runbook); err != nil {
		return err
	}
	if err := r.checkOtherNodes(ctx); err != nil {
		return err
	}
	r.SetDetail(ctx, stepPlan, "%s", names(r.left))
	r.Phase(ctx, cluster.PhaseRepairing)
	return nil
}

// conflictIsFinal has the options for activities that do not repeat a Conflict: the record does not change by itself.
func (r *rotation) conflictIsFinal(summary string) workflow.ActivityOptions {
	opts := r.Short(summary)
	opts.RetryPolicy.NonRetryableErrorTypes = []string{string(fault.Conflict)}
	return opts
}

// prepare waits for the end of a pause while a cancellation still leaves nothing unfinished, and then stores a snapshot.
func (r *rotation) prepare(ctx workflow.Context) error {
	r.pauses.inherit(r.record.Pause)
	if err := r.pauses.disruption().AwaitAdmission(ctx); err != nil {
		return err
	}
	return r.snapshot(ctx)
}

// snapshotAttempts limits the attempts, so that the operator soon knows that no control plane answers.
const snapshotAttempts = 5

func (r *rotation) snapshot(ctx workflow.Context) error {
	opts := r.Waiting("snapshot of etcd", r.Timing().Image)
	opts.RetryPolicy.MaximumAttempts = snapshotAttempts
	out, err := runbook.Call(ctx, &r.Caller, opts, runbook.A.Snapshots.StoreSnapshot, backup.StoreSnapshotInput{Ref: r.Ref(), At: workflow.Now(ctx)})
	if err == nil {
		r.result.Snapshots = append(r.result.Snapshots, out.Snapshot)
	}
	return err
}

// backUp stores a backup. The new secrets are copied beside it, so that a recovery does not bring back the old ones.
func (r *rotation) backUp(ctx workflow.Context) error {
	opts := r.Waiting("back up etcd", runbook.TransferLimit)
	opts.RetryPolicy.MaximumAttempts = snapshotAttempts
	out, err := runbook.Call(ctx, &r.Caller, opts, runbook.A.Backups.TakeBackup, backup.TakeBackupInput{Ref: r.Ref(), At: workflow.Now(ctx)})
	if err != nil {
		return err
	}
	r.result.Snapshots = append(r.result.Snapshots, wire.SnapshotResult{Key: out.Backup.Key, SHA256: out.Backup.SHA256, Bytes: out.Backup.Bytes})
	opts.Summary = "verify the backup"
	checked, err := runbook.Call(ctx, &r.Caller, opts, runbook.A.Backups.CheckBackup, backup.CheckBackupInput{Ref: r.Ref(), Key: out.Backup.Key})
	if err == nil && !checked.Backup.Proven() {
		err = runbook.Fail(fault.Invalid, "the backup %s is damaged", out.Backup.Key)
	}
	return err
}

// credentialWithin limits the attempts to replace the cloud credential.
const credentialWithin = 5 * time.Minute

// cloudCredential gives the controllers the credential that follows from the new secrets. As with lastSnapshot, a failure is only noted.
func (r *rotation) cloudCredential(ctx workflow.Context) error {
	r.BlocksOnRefusal = false
	defer func() { r.BlocksOnRefusal = true }()
	_, err := runbook.Call(ctx, &r.Caller, r.Waiting(stepCredential, credentialWithin), runbook.A.Manifests.SetKubeSecrets,
		manifestact.OnlyOwnCredential(r.Ref(), r.Spec))
	if err != nil && ctx.Err() == nil {
		r.Note(ctx, "the cluster's cloud credential is not replaced: %s; then run: %s", runbook.MessageOf(err), remedy.Reapply(remedy.File))
	}
	return ctx.Err()
}

// lastSnapshot only notes a failure. Everything is replaced by then, and a failed run would have people replace it once more.
func (r *rotation) lastSnapshot(ctx workflow.Context) error {
	if err := r.backUp(ctx); err != nil && ctx.Err() == nil {
		r.Note(ctx, "there is no snapshot of etcd with the new secrets: %s; take one with: %s", runbook.MessageOf(err), remedy.Backup(r.in.Cluster))
	}
	return ctx.Err()
}

func (r *rotation) update(rec cluster.Record, err error) error {
	if err == nil {
		r.record = rec
	}
	return err
}

// id names the rotation in the record. That of an earlier run is continued under its own.
func (r *rotation) id() rotate.RotationInput {
	return rotate.RotationInput{Ref: r.Ref(), ID: r.record.Rotation.ID}
}

func (r *rotation) renew(ctx workflow.Context, name cluster.SecretName) error {
	return r.update(runbook.Call(ctx, &r.Caller, r.conflictIsFinal("store a new "+string(name)), runbook.A.Rotations.BeginRotation,
		rotate.BeginRotationInput{
			RotationInput: rotate.RotationInput{Ref: r.Ref(), ID: workflow.GetInfo(ctx).OriginalRunID + "-" + string(name)},
			Secret:        name, From: r.record.Pinned.Bundle,
		}))
}

// advance records the phase, so that new machines get it.
func (r *rotation) advance(ctx workflow.Context, s rotationplan.RotationStep) error {
	return r.update(runbook.Call(ctx, &r.Caller, r.conflictIsFinal("record: "+describe(s)), runbook.A.Rotations.AdvanceRotation,
		rotate.AdvanceRotationInput{RotationInput: r.id(), Step: s}))
}

func (r *rotation) complete(ctx workflow.Context) error {
	name := r.record.Rotation.Secret
	err := r.update(runbook.Call(ctx, &r.Caller, r.conflictIsFinal("update the record"), runbook.A.Rotations.FinishRotation, r.id()))
	if err == nil {
		r.left = slices.DeleteFunc(r.left, func(o cluster.SecretName) bool { return o == name })
		r.result.Secrets = append(r.result.Secrets, name)
	}
	return err
}

// continueAsNew continues in a new run when the history is long. The record has the phase.
func (r *rotation) continueAsNew(ctx workflow.Context) error {
	if !workflow.GetInfo(ctx).GetContinueAsNewSuggested() || r.pauses.holds() { // the next run would not know the pause
		return nil
	}
	next := r.in
	next.State = &api.RotateState{Left: r.left, Result: r.result}
	return workflow.NewContinueAsNewError(ctx, RotateSecrets, next)
}

// finish reports what was replaced, and makes the cluster ready again.
func (r *rotation) finish(ctx workflow.Context, err error) (api.RotateResult, error) {
	if workflow.IsContinueAsNewError(err) {
		return r.result, err
	}
	if rest := r.rest(); err != nil && rest.Text != "" {
		if temporal.IsCanceledError(err) {
			r.Progress.Notes = append(r.Progress.Notes, rest.Text)
		} else {
			err = runbook.Fail(runbook.KindOf(err), "%s; %s", runbook.Cause(err), rest)
		}
	}
	r.Progress.Failure = runbook.FailureOf(err)
	if r.Ref().UID != "" {
		r.Phase(ctx, cluster.PhaseReady)
	}
	r.Details(ctx)
	if err != nil {
		return r.result, err
	}
	r.result.Exposures = rotationplan.Exposures(r.result.Secrets)
	switch { // the machine configs of control planes have these
	case r.Spec.HasReplica():
		r.result.Exposures = append(r.result.Exposures, rotationplan.BucketExposure)
	case r.Spec.RunsKine():
		r.result.Exposures = append(r.result.Exposures, rotationplan.DatabaseExposure)
	}
	r.result.Message = r.message()
	return r.result, nil
}

// rest says what a run leaves that has ended early, with the command that continues it. Without names, or with all of them, the command would
// replace once more what is replaced, and end the credentials that people have just got.
func (r *rotation) rest() runbook.Advised {
	begun := r.record.Rotation
	if begun == nil && len(r.result.Secrets) == 0 || len(r.left) == 0 {
		return runbook.Advised{}
	}
	var text string
	switch {
	case begun != nil && rotationplan.WorkersAhead(*begun):
		text = "the replacement of machine-token is not finished: until it is, " + rotationplan.WorkersAheadHarm + "; "
	case begun != nil:
		text = fmt.Sprintf("the replacement of %s is not finished, and both the old and the new one may be accepted; ", begun.Secret)
	}
	again := remedy.ContinueRotation
	if r.in.ControlPlanesFirst && begun != nil && begun.Secret == cluster.MachineToken {
		again = remedy.RotateControlPlanesFirst
	}
	return runbook.Advise("%sto continue: %s", text, again(r.in.Cluster, r.arguments()...))
}

// arguments are the secrets that are left, and the flags that the user has given for them.
func (r *rotation) arguments() (out []string) {
	for _, name := range r.left {
		out = append(out, string(name))
	}
	if r.in.OldTokens != nil {
		out = append(out, "--old-tokens", time.Duration(*r.in.OldTokens).String())
	}
	if r.in.PauseBeforeSigning {
		out = append(out, "--pause-before-signing")
	}
	if r.in.LockOutOtherNodes {
		out = append(out, "--lock-out-other-nodes")
	}
	return out
}

// message says what is new and what to do.
func (r *rotation) message() string {
	text := fmt.Sprintf("cluster %q has a new %s; %d nodes refuse the old one", r.in.Cluster, names(r.result.Secrets), r.result.Nodes)
	if len(r.result.Secrets) > 1 {
		text = fmt.Sprintf("cluster %q has new secrets: %s; %d nodes refuse the old ones", r.in.Cluster, names(r.result.Secrets), r.result.Nodes)
	}
	var create []string
	if slices.Contains(r.result.Secrets, cluster.KubernetesCA) {
		create = append(create, string(remedy.Kubeconfig(r.in.Cluster)))
	}
	if slices.Contains(r.result.Secrets, cluster.TalosCA) {
		create = append(create, string(remedy.Talosconfig(r.in.Cluster)))
	}
	if len(create) > 0 {
		text += "; create new credentials with: " + strings.Join(create, ", ")
	}
	text += "; back up the store now: its earlier archives lack the new secrets"
	if others := r.result.OtherNodes; len(others) > 0 {
		text += "; these nodes are in no node group, and do not have the new secrets: " + strings.Join(others, ", ")
	}
	if others := r.result.OtherTokens; len(others) > 0 {
		text += "; other bootstrap tokens stay valid until their Secrets in kube-system are deleted: " + strings.Join(others, ", ")
	}
	if len(r.result.Kept) > 0 {
		text += "; cannot be replaced: " + reasons(r.result.Kept)
	}
	var open []string
	for _, e := range r.result.Exposures {
		open = append(open, e.Name+" ("+e.Allows+")")
	}
	return text + "; not replaced, and still usable by anyone who has a copy: " + strings.Join(open, ", ")
}

func names(list []cluster.SecretName) string {
	out := make([]string, 0, len(list))
	for _, name := range list {
		out = append(out, string(name))
	}
	return strings.Join(out, ", ")
}

func reasons(list []plan.Refusal) string {
	out := make([]string, 0, len(list))
	for _, r := range list {
		out = append(out, r.Field+" ("+r.Reason+")")
	}
	return strings.Join(out, ", ")
}
