package repair

import (
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const (
	stepReapply = "apply spec changes made after the snapshot"
	// reapplyWithin limits each part of it. Webhooks may need worker nodes that are still broken.
	reapplyWithin = 3 * time.Minute
)

// reapply gives the restored cluster the nodes, labels, taints, Secrets, addons and manifests of its record, also those of Talos, which may be
// newer than the snapshot. What fails does not fail the restoration: the result names it, and the next change applies what the record
// says is due.
func (s *restoration) reapply(ctx workflow.Context) error {
	if s.data.KeepsObjects {
		return s.deleteLostNodes(ctx)
	}
	spec, ref := s.record.Spec, s.Ref()
	within := func(what string) workflow.ActivityOptions {
		return s.Waiting(what, min(reapplyWithin, s.Timing().Joined))
	}
	failed := func(what string, err error) bool {
		if err != nil {
			s.missing = append(s.missing, what+" ("+runbook.MessageOf(err)+")")
		}
		return err != nil
	}
	s.BlocksOnRefusal = false // the reference of a Secret may have been withdrawn since it was set
	var due []cluster.Work
	_, err := runbook.Call(ctx, &s.Caller, within("nodes that are gone"), runbook.A.Etcd.DeleteLostNodes, etcdact.DeleteLostNodesInput{Ref: ref})
	failed("the removal of nodes that are gone", err)
	// Talos never updates them, so kube-proxy would stay at the version of the snapshot.
	out, err := runbook.Call(ctx, &s.Caller, within("Talos' bootstrap manifests"), runbook.A.Manifests.SyncBootstrapManifests,
		manifestact.SyncBootstrapInput{Ref: ref, Nodes: s.controlPlanes().Targets()})
	if err == nil && out.Reason != "" {
		err = runbook.Fail(fault.NotYet, "%s", out.Reason)
	}
	if failed("Talos' bootstrap manifests", err) {
		due = append(due, cluster.Work{Kind: cluster.WorkBootstrap})
	}
	_, err = runbook.Call(ctx, &s.Caller, within("labels and taints"), runbook.A.Drift.RestoreNodes,
		drift.RestoreNodesInput{Ref: ref, AllTaints: true})
	failed("labels and taints", err)
	if len(spec.Secrets) > 0 {
		_, err := runbook.Call(ctx, &s.Caller, within("secrets"), runbook.A.Manifests.SetKubeSecrets, manifestact.SetKubeSecretsInput{Ref: ref})
		failed("Secrets", err)
	}
	if len(spec.Addons) > 0 { // manifests may need their kinds
		out, err := runbook.Call(ctx, &s.Caller, within("addons"), runbook.A.Addons.InstallAddons, addons.InstallAddonsInput{Ref: ref, Behind: true})
		failed("addons", err)
		for _, p := range out.Problems {
			s.missing = append(s.missing, p.String())
		}
		for _, a := range spec.Addons {
			if !slices.Contains(out.Applied, a.Name) {
				due = append(due, cluster.Work{Kind: cluster.WorkAddon, Name: a.Name})
			}
		}
	}
	if len(spec.Manifests) > 0 {
		_, err := runbook.Call(ctx, &s.Caller, within("manifests"), runbook.A.Manifests.ApplyUpgradeManifests,
			manifestact.ApplyUpgradeManifestsInput{Ref: ref})
		if failed("manifests", err) {
			due = append(due, activities.WorkOnObjects(spec.Manifests, nil)...)
		}
	}
	if spec.HasIsolation() { // the snapshot may be older
		in := manifestact.IsolatePodsInput{Ref: ref}
		pods, err := runbook.Call(ctx, &s.Caller, within("isolate pods"), runbook.A.Manifests.IsolatePods, in)
		if len(pods.Misplaced) > 0 {
			_, err = runbook.CallDisruptive(ctx, s.Disruption(plan.ForRestore), within("restart DaemonSets"), runbook.A.Manifests.PlaceDaemonSets, in)
		}
		failed("the admission policy for control planes", err)
	}
	if len(due) == 0 {
		return ctx.Err()
	}
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	_, err = runbook.Call(detached, &s.Caller, s.Short("record what is left to apply"), runbook.A.Records.UpdateRecord,
		activities.RecordChange{Ref: ref, Pending: due})
	return err
}

// renewCredential replaces the cluster's own cloud credential in the restored objects. A rotation may have deleted it since, and no new node
// becomes ready without the cloud's controller. reapply reports a failure. No run of an older release has such a record.
func (s *restoration) renewCredential(ctx workflow.Context) {
	if activities.HasOwnCredential(s.record) {
		defer func(blocks bool) { s.BlocksOnRefusal = blocks }(s.BlocksOnRefusal)
		s.BlocksOnRefusal = false
		_, _ = runbook.Call(ctx, &s.Caller, s.Waiting("the cluster's cloud credential", min(reapplyWithin, s.Timing().Joined)),
			runbook.A.Manifests.SetKubeSecrets, manifestact.OnlyOwnCredential(s.Ref(), s.record.Spec))
	}
}

// missingText says what reapply has left; empty if nothing.
func (s *restoration) missingText() string {
	if len(s.missing) == 0 {
		return ""
	}
	return ". Not applied again: " + strings.Join(s.missing, "; ") + "; run: " + string(remedy.Reapply(remedy.File))
}
