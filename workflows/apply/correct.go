package apply

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps that put right what was changed without Ichor.
const (
	stepCorrectCloud = "correct cloud drift"
	stepCorrectNodes = "correct labels and taints"
	stepRestore      = "restore manifests and Secrets"
)

// restoreWithin limits the attempts to apply manifests and Secrets again. They were accepted before, so nothing is worth waiting for.
const restoreWithin = 5 * time.Minute

// correctCloud gives the network the recorded settings again and lets groups replace machines that were deleted. It comes
// first: without access to the nodes and the Kubernetes API there is no upgrade. What cannot be compared is left to the
// upgrade, which needs it or not.
func (a *application) correctCloud(ctx workflow.Context) error {
	if a.in.State != nil {
		return nil // the run before has done it
	}
	groups, err := runbook.ReadAllGroups(ctx, &a.Caller, a.record)
	if err != nil {
		return err
	}
	in := groups.CompareInput(a.record)
	in.Cloud = a.in.Spec.WithDefaults(a.record.Spec.Cloud.Credentials, "").Cloud // it may have other credentials
	found, err := runbook.Call(ctx, &a.Caller, a.Short("compare the cloud with the record"), runbook.A.Drift.CompareCloud, in)
	if err != nil || len(found.Steps)+len(found.Gone) == 0 && !found.Members {
		return ctx.Err()
	}
	return a.Step(ctx, stepCorrectCloud, func(ctx workflow.Context) error {
		if err := a.OpenAccount(ctx, in.Cloud); err != nil {
			return err
		}
		if err := a.correctNetwork(ctx, in, found); err != nil || a.lacksAPI {
			return err // without the API, verify has the machines replaced
		}
		return a.replaceGone(ctx, groups, found.Gone)
	})
}

// correctNetwork corrects the resources that differ, and the members of the endpoint.
func (a *application) correctNetwork(ctx workflow.Context, in drift.CompareCloudInput, found drift.CompareCloudResult) error {
	have := found.Have
	for _, s := range found.Steps {
		// An earlier run may have been stopped while it created this.
		ev := plan.CreateAttempt{Unanswered: true, SentAt: workflow.Now(ctx)}
		r, err := runbook.EnsureResource(ctx, &a.Caller, in.Cloud, cloud.EnsureResourceRequest{Owner: a.Owner(), Step: s, Have: have}, &ev)
		if err != nil {
			return runbook.Failed(s.Title, err)
		}
		have = append(slices.DeleteFunc(slices.Clone(have), func(o cloud.Resource) bool { return o.Kind == r.Kind && o.ID == r.ID }), r)
		a.corrected = append(a.corrected, s.Title)
	}
	if !found.Members {
		return nil
	}
	a.corrected = append(a.corrected, "load balancer")
	req := cloud.SyncMembersRequest{Owner: a.Owner(), Have: have, Members: found.Serving(in.ControlPlanes)}
	// The pre-flight needs the endpoint. If no member gets healthy, the change may be the fix.
	_, err := runbook.SyncMembers(ctx, &a.Caller, cloudact.SyncEndpointInput{Cloud: in.Cloud, SyncMembersRequest: req}, !a.lacksAPI)
	return runbook.Failed("load balancer", err)
}

// replaceGone lets groups look for their machines now, and waits until they have replaced those that were deleted. A
// paused group does not, and the upgrade says so.
func (a *application) replaceGone(ctx workflow.Context, groups runbook.AnsweredGroups, gone []driftplan.GroupMachine) error {
	gone = slices.DeleteFunc(slices.Clone(gone), func(m driftplan.GroupMachine) bool { return slices.Contains(groups.Paused, m.Group) })
	var asked []string
	for _, m := range gone {
		if slices.Contains(asked, m.Group) {
			continue
		}
		asked = append(asked, m.Group)
		err := workflow.SignalExternalWorkflow(ctx, cluster.GroupID(a.Ref().Name, m.Group), "", api.SignalResume, api.ScaleRequest{
			RequestID: workflow.GetInfo(ctx).OriginalRunID + "-look-" + m.Group, Cluster: a.Ref(), Reason: "machines were deleted without Ichor",
		}).Get(ctx, nil)
		if err != nil && !runbook.IsNotRunning(err) {
			return err
		}
	}
	for _, m := range gone {
		err := runbook.Do(ctx, &a.Caller, a.Waiting("wait until "+m.Name+" is replaced", a.Timing().Delete), runbook.A.Groups.WaitReplaced,
			temporalact.ReplaceInput{Ref: a.Ref(), Group: m.Group, Machine: m.ID})
		if err != nil {
			return runbook.Failed("replace "+m.Name, err)
		}
		a.corrected = append(a.corrected, "machine "+m.Name)
	}
	return runbook.ForEach(ctx, "join", maxParallelCalls, asked, a.awaitMembers)
}

// correctNodes gives nodes the labels and taints that they lack and, if that is wanted, applies all manifests and Secrets
// again. It comes last, when the record has the wanted spec.
func (a *application) correctNodes(ctx workflow.Context) error {
	out, err := runbook.Call(ctx, &a.Caller, a.Short(stepCorrectNodes), runbook.A.Drift.RestoreNodes,
		drift.RestoreNodesInput{Ref: a.Ref(), FormerTaints: a.in.Restore})
	if err != nil {
		return runbook.Failed(stepCorrectNodes, err)
	}
	for _, n := range out.Changed {
		a.corrected = append(a.corrected, "node "+n)
	}
	if !a.in.Restore {
		return nil
	}
	return a.Step(ctx, stepRestore, func(ctx workflow.Context) error {
		set, err := runbook.Call(ctx, &a.Caller, a.Waiting("secrets", restoreWithin), runbook.A.Manifests.SetKubeSecrets,
			manifestact.SetKubeSecretsInput{Ref: a.Ref()})
		if err != nil {
			return err
		}
		applied, err := runbook.Call(ctx, &a.Caller, a.Waiting("manifests", restoreWithin), runbook.A.Manifests.ApplyUpgradeManifests,
			manifestact.ApplyUpgradeManifestsInput{Ref: a.Ref()})
		a.corrected = append(a.corrected, fmt.Sprintf("manifests (%d) and Secrets (%d)", len(applied.Applied), len(set.Set)))
		if err != nil || len(a.in.Spec.Addons) == 0 {
			return err
		}
		addons, err := runbook.Call(ctx, &a.Caller, a.Waiting("addons", a.Timing().Joined), runbook.A.Addons.InstallAddons,
			addons.InstallAddonsInput{Ref: a.Ref(), Restore: true})
		a.corrected = append(a.corrected, fmt.Sprintf("addons (%d)", len(addons.Applied)))
		for _, p := range addons.Problems {
			a.warnings = append(a.warnings, plan.Refusal{Field: "addon " + p.Addon, Reason: p.ObjectProblem.String()})
			a.failedAddons = append(a.failedAddons, p.Addon)
		}
		return err
	})
}

// reportCorrected adds to the result what was put right.
func (a *application) reportCorrected(out *api.ApplyResult) {
	if len(a.corrected) == 0 {
		return
	}
	if out.Corrected = a.corrected; out.Unchanged {
		out.Unchanged, out.Message = false, fmt.Sprintf("cluster %q matches its spec again", a.Ref().Name)
	}
	out.Message += "; corrected: " + strings.Join(a.corrected, ", ")
}
