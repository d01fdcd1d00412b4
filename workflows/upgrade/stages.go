package upgrade

import (
	"fmt"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// stages brings the cluster from one supported state to the next, and records each.
type stages struct {
	*upgrade
	control   *control
	manifests *manifests
	rollout   *rollout
}

func (s *stages) runStage(ctx workflow.Context, stage plan.Stage) error {
	s.nodes, s.work = nil, "" // those of the stage before are done
	if err := s.awaitStart(ctx, stage); err != nil {
		return err
	}
	want, err := s.resolveStage(ctx, stage)
	if err != nil {
		return err
	}
	// A broken control plane may give no snapshot, and the change that is taken back has stored one.
	if (stage.Kind == plan.StageTalos || stage.Kind == plan.StageKubernetes) && !s.hasBrokenControlPlane() {
		if err := s.saveEtcd(ctx); err != nil {
			return err
		}
	}
	s.state.Begun, s.manifests.bootstrapSynced = true, false
	switch stage.Kind {
	case plan.StageTalos:
		err = s.talosStage(ctx, stage, want)
	case plan.StageKubernetes:
		err = s.kubernetesStage(ctx, stage, want)
	case plan.StageConfig:
		err = s.configStage(ctx, stage, want, api.WorkConfig)
	case plan.StageMachines:
		if err = s.configStage(ctx, stage, want, api.WorkReplace); err == nil {
			err = s.releaseFormer(ctx)
		}
	default:
		err = runbook.Fail(fault.Internal, "a stage of kind %s is not known", stage.Kind)
	}
	if err != nil || s.curesLater() { // a rollout may need what the next stage puts back
		return err
	}
	return s.manifests.syncBootstrap(ctx)
}

// awaitStart waits for the approval of a stage, for a maintenance window, and for the end of a pause.
func (s *stages) awaitStart(ctx workflow.Context, stage plan.Stage) error {
	if s.in.Strategy.Approve == plan.ApproveStage {
		if err := s.control.awaitApproval(ctx, aboutStage(stage), func() bool { return false }); err != nil {
			return err
		}
	}
	// A stage changes the cluster even before its first node.
	if !s.control.takesTurns(ctx) {
		return workflow.Await(ctx, func() bool { return !s.state.Paused })
	}
	if err := s.control.awaitWindow(ctx); err != nil {
		return err
	}
	return s.AskGroups(ctx, s.reportingGroups()) // nodes may have been replaced meanwhile
}

// talosStage changes the image of new machines first, so that nodes added by the autoscaler are up
// to date.
func (s *stages) talosStage(ctx workflow.Context, stage plan.Stage, want activities.PinnedStage) error {
	if err := s.newImage(ctx, want.Recorded()); err != nil {
		return err
	}
	record := func(ctx workflow.Context) error { return s.commit(ctx, *want.Recorded()) }
	if err := s.rollout.runRecorded(ctx, stage, &want, api.WorkTalos, record); err != nil {
		return err
	}
	return s.releaseFormer(ctx)
}

// kubernetesStage upgrades one component after the other on all control planes, so that no
// component is newer than an API server that it uses. The kubelets and the config of new machines
// follow.
func (s *stages) kubernetesStage(ctx workflow.Context, stage plan.Stage, want activities.PinnedStage) error {
	if err := s.pullImages(ctx, want.ForNodes()); err != nil {
		return err
	}
	for _, work := range []api.NodeWork{api.WorkAPIServer, api.WorkControllerManager, api.WorkScheduler} {
		if err := s.rollout.run(ctx, stage, want.ForNodes(), work); err != nil {
			return err
		}
	}
	return s.configStage(ctx, stage, want, api.WorkKubelet)
}

// configStage records the configs for new machines first, and then changes the nodes.
func (s *stages) configStage(ctx workflow.Context, stage plan.Stage, want activities.PinnedStage, work api.NodeWork) error {
	record := func(ctx workflow.Context) error { return s.commitAndApply(ctx, want.Recorded()) }
	if had := s.Spec.Network.AdminCIDRs; work == api.WorkConfig && removesAdministrators(ctx, had, want.Spec) {
		s.rollout.proven, record = record, func(ctx workflow.Context) error {
			spec := want.Recorded().Spec
			spec.Network.AdminCIDRs = had
			first, err := runbook.Call(ctx, &s.Caller, s.Short("render configs with the former administrators"), runbook.AVersions.FreezeLeg,
				activities.PinStageInput{Ref: s.Ref(), Spec: spec, To: stage.Recorded()})
			if err != nil {
				return err
			}
			return s.commitAndApply(ctx, &first)
		}
	}
	return s.rollout.runRecorded(ctx, stage, &want, work, record)
}

// removesAdministrators reports whether a spec may lock the worker out. A node that runs takes that back, a new machine cannot.
func removesAdministrators(ctx workflow.Context, had []string, want cluster.Spec) bool {
	some := slices.ContainsFunc(had, func(c string) bool { return !slices.Contains(want.Network.AdminCIDRs, c) })
	return some && workflow.GetVersion(ctx, changeAdminsProven, workflow.DefaultVersion, 1) >= 1
}

// commitAndApply records a stage that installs no Talos, and applies its manifests.
func (s *stages) commitAndApply(ctx workflow.Context, want *activities.PinnedStage) error {
	for _, f := range s.resolved.Record.Pinned.Images() {
		want.Pinned = want.Pinned.WithImageID(f.Image, f.ImageID)
	}
	mayNeedImage := s.restoresGroup() || len(plan.ReplacedGroups(s.Spec, s.resolved.Spec)) > 0
	// The record gets another Talos without a stage for it if all nodes have that already.
	other := want.Pinned.Image != s.resolved.Record.Pinned.Image
	if slices.ContainsFunc(want.Pinned.Images(), func(f cluster.Pinned) bool { return f.ImageID == "" }) &&
		(mayNeedImage || other && neverDown(ctx) || lacksGroupImage(ctx, want.Pinned)) {
		if err := s.newImage(ctx, want); err != nil {
			return err
		}
	}
	had := s.Spec
	if err := s.commit(ctx, *want); err != nil {
		return err
	}
	if len(s.state.Unhealthy) > 0 && s.stagesDone < len(s.plan.Stages) {
		return nil // the Kubernetes API may need the nodes first; the record says what is due after them
	}
	return s.manifests.apply(ctx, had)
}

// lacksGroupImage reports whether the cloud may not have the own image of a group.
func lacksGroupImage(ctx workflow.Context, pinned cluster.Pinned) bool {
	return slices.ContainsFunc(pinned.Variants, func(v cluster.Variant) bool { return v.ImageID == "" }) &&
		workflow.GetVersion(ctx, changeGroupImage, workflow.DefaultVersion, 1) >= 1
}

func (s *stages) resolveStage(ctx workflow.Context, stage plan.Stage) (activities.PinnedStage, error) {
	out, err := runbook.Call(ctx, &s.Caller, s.Short("render configs for "+describeStage(stage)), runbook.AVersions.FreezeLeg,
		activities.PinStageInput{Ref: s.Ref(), Spec: s.stageSpec(stage), To: stage.To, Record: stage.Record})
	if err == nil && stage.Record != (plan.Versions{}) && out.Record == nil && neverDown(ctx) {
		err = runbook.Fail(fault.Unsafe, "a worker of an older release has rendered this stage, and would record the versions of nodes that lag behind; "+
			"update all workers, then continue the upgrade")
	}
	return out, err
}

// stageSpec is the spec during a stage. Config changes that do not come from versions have a stage
// of their own, the last. Groups are added and removed after it.
func (s *stages) stageSpec(stage plan.Stage) cluster.Spec {
	own := slices.ContainsFunc(s.plan.Stages, func(l plan.StagePlan) bool { return l.Kind == plan.StageConfig })
	if !own || stage.Kind == plan.StageConfig || stage.Kind == plan.StageMachines {
		return s.withCurrentGroups(s.resolved.Spec)
	}
	spec, to := s.Spec, stage.Recorded()
	spec.Talos.Version, spec.Kubernetes.Version = to.Talos, to.Kubernetes
	if to.Schematic == s.resolved.Pinned.Schematic {
		spec.Talos.Schematic, spec.Talos.Extensions = s.resolved.Spec.Talos.Schematic, s.resolved.Spec.Talos.Extensions
		if to.Talos == s.resolved.Pinned.TalosVersion {
			return plan.WithGroupSchematics(spec, s.resolved.Spec)
		}
	}
	return spec
}

// saveEtcd stores a snapshot before the control plane is changed.
func (s *stages) saveEtcd(ctx workflow.Context) error {
	name := fmt.Sprintf("upgrade-%s-%d", workflow.GetInfo(ctx).OriginalRunID, len(s.state.Snapshots)+1)
	planes := s.controlPlanes()
	if len(planes) == 0 {
		return runbook.Fail(fault.Unsafe, "no control plane has joined the cluster")
	}
	out, err := runbook.Call(ctx, &s.Caller, s.Refusable("snapshot of etcd", s.Timing().Image), runbook.AEtcd.SnapshotEtcd,
		activities.SnapshotInput{NodeWorkInput: s.nodeWork(planes[0]), Name: name})
	if err != nil {
		return err
	}
	s.state.Snapshots = append(s.state.Snapshots, out)
	return nil
}

func (s *stages) nodeWork(t activities.UpgradeTarget) activities.NodeWorkInput {
	return activities.NodeWorkInput{Ref: s.Ref(), Target: t, Holder: cluster.NodeWorkID(s.Ref().Name, t.Node.Name)}
}

// newImage takes the image of a stage into use, under the lock of the image. The record names the
// image first, so that a deletion of the cluster releases it.
func (s *stages) newImage(ctx workflow.Context, want *activities.PinnedStage) error {
	for _, f := range want.Pinned.Images() {
		had := func(o cluster.Pinned) bool { return o.Image == f.Image }
		if !slices.ContainsFunc(s.resolved.Record.Pinned.Images(), had) {
			if err := s.updateRecord(ctx, "record the image to be used", activities.RecordChange{
				Holding: &cluster.FormerImage{Image: f.Image, ImageURL: f.ImageURL, Schematic: f.Schematic, TalosVersion: f.TalosVersion, Arch: f.Arch},
			}); err != nil {
				return err
			}
		}
		out, err := runbook.HoldImage(ctx, &s.Caller, runbook.ImageInput(s.Ref(), want.Spec, f, s.CloudContext))
		if err != nil {
			return err
		}
		want.Pinned = want.Pinned.WithImageID(f.Image, out.ID)
	}
	return nil
}

// commit records a stage and tells every group to create new machines from it.
func (s *stages) commit(ctx workflow.Context, want activities.PinnedStage) error {
	unused, err := s.unusedTalos(ctx, want.Pinned.TalosVersion)
	if err != nil {
		return err
	}
	rec, err := runbook.Call(ctx, &s.Caller, s.conflictIsFinal("record "+want.Pinned.TalosVersion+", Kubernetes "+want.Pinned.KubernetesVersion),
		runbook.ARecords.CommitLeg,
		activities.CommitStageInput{
			Ref: s.Ref(), From: s.resolved.Record.SpecDigest, Spec: want.Spec, SpecDigest: want.SpecDigest, Pinned: want.Pinned,
			UnusedTalos: unused,
		})
	if err != nil {
		return err
	}
	s.resolved.Record, s.Spec = rec, rec.Spec
	return s.configureGroups(ctx, want.SpecDigest)
}

// configureGroups tells every group the recorded settings of its new machines, and its bounds. A group applies a
// request with the same key once.
func (s *stages) configureGroups(ctx workflow.Context, key string) error {
	rec := s.resolved.Record
	have, err := s.zoneResources(ctx)
	if err != nil {
		return err
	}
	inputs := runbook.GroupInputs{Ref: s.Ref(), Spec: rec.Spec, CloudContext: s.CloudContext, Pinned: rec.Pinned, Resources: have}
	for _, in := range inputs.All() {
		// The first digits of a run id are a time: two upgrades within a minute have the same.
		req := api.ConfigureRequest{RequestID: workflow.GetInfo(ctx).OriginalRunID + "-" + key, Input: in}
		err := workflow.SignalExternalWorkflow(ctx, cluster.GroupID(s.Ref().Name, in.Group), "", api.SignalConfigure, req).Get(ctx, nil)
		if err != nil && !runbook.IsNotRunning(err) {
			return err
		}
	}
	return nil
}

// zoneResources returns what the cluster owns if it spans several zones. Each zone has a subnet of its own, which groups
// have to know.
func (s *stages) zoneResources(ctx workflow.Context) ([]cloud.Resource, error) {
	if len(activities.InfrastructureSpec(s.Ref(), s.Spec).Zones) < 2 || workflow.GetVersion(ctx, changeZones, workflow.DefaultVersion, 1) < 1 {
		return nil, nil
	}
	owned, err := s.Owned(ctx)
	return owned.Resources, err
}

// releaseFormer releases images from which no new machine is created any more.
func (s *stages) releaseFormer(ctx workflow.Context) error {
	for _, f := range s.resolved.Record.Former {
		if err := s.ReleaseImage(ctx, runbook.PinnedImage(f)); err != nil {
			return err
		}
		if err := s.updateRecord(ctx, "update the record", activities.RecordChange{Released: f.Image}); err != nil {
			return err
		}
	}
	return nil
}

// maxParallelPulls limits the nodes that pull images at the same time.
const maxParallelPulls = 10

// pullImages lets every node that will run them pull its new images before anything changes.
func (s *stages) pullImages(ctx workflow.Context, want activities.PinnedStage) error {
	nodes := slices.DeleteFunc(s.targets(nil), func(t activities.UpgradeTarget) bool {
		return slices.Contains(s.state.Skipped, t.Node.MachineID) || s.isLeftOut(t.Node.MachineID)
	})
	return runbook.ForEach(ctx, "pull images", maxParallelPulls, nodes, func(ctx workflow.Context, t activities.UpgradeTarget) error {
		return runbook.Failed(t.Node.Name,
			runbook.Do(ctx, &s.Caller, s.Refusable("pull images on "+t.Node.Name, s.Timing().Image), runbook.ATalos.PullComponentImages,
				activities.PullComponentsInput{NodeWorkInput: s.nodeWork(t), Stage: want}))
	})
}
