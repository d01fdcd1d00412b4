package lifecycle

import (
	"fmt"
	"slices"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps of ProvisionCluster that others wait for or share, or that show how far they are.
const (
	stepResolve    = "resolve cloud, versions and image"
	stepSecrets    = "PKI bundle"
	stepImage      = "operating system image"
	stepInfra      = "network and endpoint"
	stepConfigs    = "base machine configs"
	stepControl    = "control plane machines"
	stepEndpoint   = "endpoint members"
	stepMachineAPI = "machine API"
	stepBootstrap  = "bootstrap etcd"
	stepAPI        = "Kubernetes API"
	stepManifests  = "secrets and manifests"
	stepGroups     = "node groups"
	stepReady      = "nodes ready"
	stepPublish    = "publish"
)

// ProvisionCluster creates the cluster of a spec, or finds that it exists. It runs under
// cluster.LifecycleID, the lock of the cluster. After a failure or a cancellation it deletes the
// cluster as DeleteCluster does, if the spec says so and the Kubernetes API has never served, and else keeps its resources.
// Worker nodes that never join are no failure.
func ProvisionCluster(ctx workflow.Context, in api.ProvisionInput) (api.ProvisionResult, error) {
	return (&provision{in: in}).run(ctx)
}

// ProvisionBeforeChange is ProvisionCluster for a caller that can change a cluster. If an unfinished creation has another spec, it finishes
// only the control plane, with that spec. Then the cluster is ready, the rest is due in its record, and corrected says that the change has to follow.
func ProvisionBeforeChange(ctx workflow.Context, in api.ProvisionInput) (_ api.ProvisionResult, corrected bool, _ error) {
	p := &provision{in: in, mayChange: runbook.Since(ctx, runbook.Release3)}
	out, err := p.run(ctx)
	return out, p.corrected, err
}

func (p *provision) run(ctx workflow.Context) (api.ProvisionResult, error) {
	in := p.in
	if in.Problem != "" {
		return api.ProvisionResult{}, runbook.Fail(fault.Invalid, "the input is not a cluster spec: %s", in.Problem)
	}
	name := in.Metadata.Name
	if err := runbook.CheckID(ctx, cluster.LifecycleID(name), api.TypeProvisionCluster); err != nil {
		return api.ProvisionResult{}, err
	}
	p.control = &controlPlane{provision: p}
	p.Spec, p.tables.book = in.Spec, &p.Runbook
	ref := cluster.Ref{Name: name, UID: cluster.UIDOf(name, workflow.GetInfo(ctx).OriginalRunID)}
	if err := p.Begin(ctx, api.TypeProvisionCluster, ref, cluster.PhaseCreating, slices.Concat(p.steps()...)); err != nil {
		return api.ProvisionResult{}, err
	}
	for _, line := range p.steps() {
		if err := p.Parallel(ctx, line); err != nil {
			return api.ProvisionResult{}, p.recover(ctx, p.missingAddons.explain(&p.Progress, err))
		}
		if p.result.Unchanged {
			break
		}
	}
	p.finishAddons(ctx)
	p.result.Message += p.addonText()
	return p.result, nil
}

// steps are the steps in their order; those on one line run at the same time.
func (p *provision) steps() [][]runbook.Phase {
	lines := [][]runbook.Phase{{{Name: "check spec, open record", Do: p.openRecord}}}
	if p.in.Spec.HasDatabase() {
		lines = append(lines, []runbook.Phase{{Name: stepDatabase, Do: p.tables.claim}})
	}
	bootstrap := runbook.Phase{Name: stepBootstrap, Do: p.control.bootstrap, When: p.control.canBootstrap}
	return append(lines,
		[]runbook.Phase{{Name: stepResolve, Do: p.resolve}},
		p.buildSteps(p.baseConfigs, bootstrap, unlessCorrected(p, p.nodesReady)),
		[]runbook.Phase{{Name: stepPublish, Do: p.publish}})
}

// buildSteps create the cluster, each as soon as it can. The arguments are what a recovery does differently.
func (p *provision) buildSteps(configs func(workflow.Context) error, etcd runbook.Phase, ready func(workflow.Context) error) []runbook.Phase {
	c := p.control
	steps := []runbook.Phase{
		{Name: stepSecrets, Do: identity{p}.create},
		{Name: stepImage, Do: p.image},
		{Name: stepInfra, Do: infrastructure{p}.create},
		{Name: stepConfigs, Do: configs, When: p.canRender},
		{Name: stepControl, Do: c.machines, When: p.After(stepImage, stepConfigs)},
		{Name: stepEndpoint, Do: c.endpointMembers, When: c.canSyncMembers},
		{Name: stepMachineAPI, Do: c.machineAPI, When: c.canAsk},
		etcd,
		{Name: stepAPI, Do: c.kubernetesAPI, When: p.After(stepBootstrap, stepInfra)},
		{Name: "etcd voters", Do: c.voters, When: p.After(stepControl, stepMachineAPI, stepBootstrap)},
		{Name: stepManifests, Do: unlessCorrected(p, c.addons), When: p.After(stepBootstrap)},
		{Name: stepGroups, Do: p.nodeGroups, When: func() bool { return c.started }},
	}
	if len(p.Spec.Addons) > 0 {
		steps = append(steps, runbook.Phase{Name: stepAddons, Do: unlessCorrected(p, c.beginAddons), When: p.After(stepBootstrap)})
	}
	return append(steps, runbook.Phase{Name: stepReady, Do: ready, When: p.After(stepGroups)})
}

// unlessCorrected leaves a step to the change that follows, since the recorded spec may be why it has failed.
func unlessCorrected(p *provision, do func(workflow.Context) error) func(workflow.Context) error {
	return func(ctx workflow.Context) error {
		if p.corrected {
			return nil
		}
		return do(ctx)
	}
}

// provision is a running ProvisionCluster.
type provision struct {
	runbook.Runbook
	in     api.ProvisionInput
	result api.ProvisionResult
	// mayChange and corrected are those of OpenRecord.
	mayChange, corrected bool
	// forChange is what a corrected creation leaves due.
	forChange []cluster.Work
	// resumed says that creates of an earlier run may still take effect.
	resumed       bool
	pinned        cluster.Pinned
	resourceSteps []cloud.Step
	resources     []cloud.Resource
	// machinesCanBegin says that the endpoint is recorded, while resources that machines do not need are still being created.
	machinesCanBegin bool
	control          *controlPlane
	// groups are the names of the groups that this run has started.
	groups []string
	// appliedAddons are the names of those that this run has applied.
	appliedAddons []string
	missingAddons missingAddons
	// recorded says that this run has opened a record, which a rollback closes.
	recorded bool
	tables   newTables
	// creates are the attempts for the infrastructure. rolledBack is the outcome of a rollback, if the list of resources does not tell it.
	creates    []*plan.CreateAttempt
	rolledBack runbook.Advised
	// keeps says that the failure deletes nothing.
	keeps bool
	// listFailed says that the remaining resources are not known.
	listFailed bool
}

// openRecord checks the spec and creates the record. If the cluster is ready with the same spec,
// the run ends successfully.
func (p *provision) openRecord(ctx workflow.Context) error {
	opts := p.Short("check the spec, open the record")
	// A retry cannot change that a cluster exists with another spec.
	opts.RetryPolicy.NonRetryableErrorTypes = []string{string(fault.Conflict)}
	// The call ignores a cancellation, because its result says whether there is a record to close.
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	out, err := runbook.Call(detached, &p.Caller, opts, runbook.A.Records.OpenRecord,
		activities.OpenRecordInput{Cluster: p.in.Cluster, UID: p.Ref().UID, Source: p.in.Source, MayChange: p.mayChange})
	if err != nil {
		return err
	}
	p.Spec, p.Progress.Cluster = out.Record.Spec, out.Record.Ref
	p.pinned, p.resumed, p.corrected = out.Record.Pinned, out.Resumed, out.Corrected
	if p.corrected {
		p.forChange = activities.WorkAfterControlPlane(p.Spec)
		p.Spec.Secrets = nil // their values may be missing, and this run sets none
	}
	p.result = api.ProvisionResult{Cluster: out.Record.Ref, Endpoint: out.Record.Endpoint}
	if out.Ready {
		p.result.Unchanged = true
		p.result.Message = fmt.Sprintf("cluster %q is already ready with the same spec; nothing was changed", p.Ref().Name)
		if err := p.restartGroups(ctx, out.Record); err != nil {
			return err
		}
		p.Phase(ctx, cluster.PhaseReady)
		return nil
	}
	p.recorded = true
	if p.resumed {
		// A run from before runbook.Release3 also rolls back the resources of an earlier one.
		p.BlocksOnRefusal, p.CreatesPending, p.tables.claimed = true, true, true
	}
	p.Phase(ctx, cluster.PhaseCreating)
	return nil
}

// resolve pins the versions and the image, so that later releases do not change them. A run that
// continues an earlier one uses the recorded ones.
func (p *provision) resolve(ctx workflow.Context) error {
	out, err := runbook.Call(ctx, &p.Caller, p.Short("resolve the cloud account"), runbook.A.Cloud.ResolveCloud,
		cloudact.ResolveCloudInput{Ref: p.Ref(), Spec: p.Spec})
	if err != nil {
		return err
	}
	p.CloudContext = api.CloudContext{Account: out.Account, Capabilities: out.Capabilities, Timing: out.Timing}
	p.resourceSteps, p.BlocksOnRefusal = out.Steps, true
	if p.pinned.TalosVersion != "" {
		return nil
	}
	p.pinned, err = runbook.Call(ctx, &p.Caller, p.Short("resolve versions, schematic and image"), runbook.A.Cloud.FreezeVersions,
		cloudact.PinVersionsInput{Spec: p.Spec, Capabilities: out.Capabilities})
	if err != nil {
		return err
	}
	return p.save(ctx, activities.RecordChange{Pinned: &p.pinned})
}

func (p *provision) save(ctx workflow.Context, change activities.RecordChange) error {
	change.Ref = p.Ref()
	_, err := runbook.Call(ctx, &p.Caller, p.Short("update the record"), runbook.A.Records.UpdateRecord, change)
	return err
}

// image imports or adopts the cluster's images, each under its own lock.
func (p *provision) image(ctx workflow.Context) error {
	for _, f := range p.pinned.Images() {
		out, err := runbook.HoldImage(ctx, &p.Caller, runbook.ImageInput(p.Ref(), p.Spec, f, p.CloudContext))
		if err != nil {
			return err
		}
		p.pinned = p.pinned.WithImageID(f.Image, out.ID)
	}
	return p.save(ctx, activities.RecordChange{Pinned: &p.pinned})
}

// canRender reports whether all is known that machine configs name.
func (p *provision) canRender() bool {
	return p.After(stepSecrets)() && (p.machinesCanBegin || p.After(stepInfra)())
}

func (p *provision) baseConfigs(ctx workflow.Context) error {
	out, err := runbook.Call(ctx, &p.Caller, p.Short("render and store base machine configs"), runbook.A.Records.EnsureBaseConfigs,
		activities.EnsureBaseConfigsInput{Ref: p.Ref()})
	if err != nil {
		return err
	}
	p.pinned.BaseConfig = out.BaseConfig
	return p.save(ctx, activities.RecordChange{Pinned: &p.pinned})
}

// publish makes the cluster ready in the record. Credentials are created from the stored bundle on
// demand.
func (p *provision) publish(ctx workflow.Context) error {
	err := runbook.Do(ctx, &p.Caller, p.Short("schedule sweeps for orphaned machines"), runbook.A.Sweeps.EnsureSweep, sweep.EnsureSweepInput{Ref: p.Ref()})
	if err != nil {
		return err
	}
	// What the addons lack stays due until finishAddons, or the next ichor apply, has done it.
	left := append(cluster.WorkOn(cluster.WorkAddon, p.addonsWithout(p.appliedAddons)...), p.forChange...)
	if err := p.save(ctx, activities.RecordChange{Phase: cluster.PhaseReady, Pending: left}); err != nil {
		return err
	}
	p.tables.keep(ctx)
	for _, name := range p.GroupNames() {
		for _, m := range p.Groups[name].Members {
			if m.Overdue == "" {
				p.result.Nodes++
			} else {
				p.result.Missing = append(p.result.Missing, api.MissingNode{Group: name, Reason: m.Overdue})
			}
		}
	}
	p.result.Message = fmt.Sprintf("cluster %q is ready: %s; run: %s", p.Ref().Name, p.nodesText(), remedy.Kubeconfig(p.Ref().Name))
	p.Phase(ctx, cluster.PhaseReady)
	return nil
}

// recover ends a run that failed or was cancelled: it rolls back or keeps the resources, lists the
// remaining ones, and returns the first error.
func (p *provision) recover(ctx workflow.Context, err error) error {
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	p.Progress.Failure = runbook.FailureOf(err)
	if !p.recorded {
		return err // nothing was created
	}
	end, why := p.rollback, ""
	if p.Spec.OnFailure != cluster.OnFailureKeep && runbook.Since(ctx, runbook.Release3) {
		why = rollbackGuard{p}.mayHaveServed(detached)
	}
	if p.keeps = why != "" || p.Spec.OnFailure == cluster.OnFailureKeep; p.keeps {
		end = p.keep
	}
	refusal := end(detached, err)
	outcome := p.outcome()
	outcome.Text += p.tables.left
	if why != "" {
		outcome.Text = "the cluster is not rolled back, because " + why + "; " + outcome.Text
	}
	if refusal != nil {
		outcome = p.leave(detached, refusal)
	}
	if temporal.IsCanceledError(err) {
		return temporal.NewCanceledError(outcome.Text, p.Progress.Remaining)
	}
	return runbook.Fail(runbook.KindOf(err), "%s; %s", runbook.Cause(err), outcome)
}

// accountCheckTimeout is short because a person waits for the result.
const accountCheckTimeout = 2 * time.Minute

// CheckAccount lists what the account lacks for a spec, before anything costs money. It only reads,
// takes no lock and leaves no record.
func CheckAccount(ctx workflow.Context, in api.CheckAccountInput) (api.CheckAccountResult, error) {
	d := &runbook.Caller{}
	opts := d.Short("check the account")
	opts.ScheduleToCloseTimeout = accountCheckTimeout
	var out api.CheckAccountResult
	err := workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, opts), runbook.A.Cloud.CheckAccount, in).Get(ctx, &out)
	if err != nil {
		return out, runbook.Fail(runbook.KindOf(err), "%s", runbook.Cause(err))
	}
	out.Workflows = []string{
		api.TypeApplyCluster, api.TypePlanCluster, api.TypeCheckDrift, api.TypeFollowSource, api.TypeSendNotices, api.TypeBackupCluster,
		api.TypeRecoverCluster, api.TypeRotateSecrets, api.TypeReleaseCluster, api.TypeImportCluster, api.TypeFollowSource + "/waves",
	}
	return out, nil
}
