package upgrade

import (
	"fmt"
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Scope is what all parts of a change share.
type Scope struct {
	Book         *runbook.Runbook
	Cluster      *Cluster
	PlanProgress *PlanProgress
	State        *api.UpgradeState
	Strategy     *upgradeplan.UpgradeStrategy
	Warnings     Warnings
	// PlanOnly says that the run changes nothing. It collects refusals to the end of the plan.
	PlanOnly bool
}

// Stages brings the cluster from one supported state to the next, and records each.
type Stages struct {
	*Scope
	Control *Control
	// ApplyObjects brings the Kubernetes objects from an earlier spec to the one that was just recorded.
	ApplyObjects func(ctx workflow.Context, before cluster.Spec) error

	// advanced says that this run has finished work on a node for the first time.
	advanced bool
}

// Prepare waits until a stage may begin, renders its configs, and stores a snapshot of etcd if the stage needs one.
func (s *Stages) Prepare(ctx workflow.Context, stage upgradeplan.Stage) (want wire.PinnedStage, err error) {
	s.PlanProgress.nodes, s.PlanProgress.work = nil, "" // those of the stage before are done
	if err := s.AwaitStart(ctx, stage); err != nil {
		return want, err
	}
	if want, err = s.resolve(ctx, stage, true); err != nil {
		return want, err
	}
	// A broken control plane may give no snapshot, and the change that is taken back has stored one.
	if stage.Installs() && !s.HasBrokenControlPlane() {
		err = s.saveOnce(ctx, stage)
	}
	return want, err
}

// Run brings the record and all nodes to a prepared stage.
func (s *Stages) Run(ctx workflow.Context, stage upgradeplan.Stage, want wire.PinnedStage) error {
	s.State.Begun = true
	switch stage.Kind {
	case upgradeplan.StageTalos:
		return s.talosStage(ctx, stage, want)
	case upgradeplan.StageKubernetes:
		return s.kubernetesStage(ctx, stage, want)
	case upgradeplan.StageConfig:
		err := s.configStage(ctx, stage, want, api.WorkConfig)
		if e := stage.Early; err == nil && e != nil {
			s.State.Early = slices.DeleteFunc(slices.Clone(s.State.Early), func(o upgradeplan.EarlyConfig) bool { return o.Before == e.Before })
			s.Cluster.Resolved.ConfigChanged = s.Cluster.Resolved.ConfigChanged && !e.Wanted
		}
		return err
	case upgradeplan.StageMachines:
		if err := s.configStage(ctx, stage, want, api.WorkReplace); err != nil {
			return err
		}
		return s.ReleaseFormer(ctx)
	}
	return runbook.Fail(fault.Internal, "a stage of kind %s is not known", stage.Kind)
}

// newRollout returns the rollout for one kind of work.
func (s *Stages) newRollout() *rollout {
	return &rollout{Scope: s.Scope, control: s.Control, advanced: &s.advanced}
}

// AwaitStart waits for the approval of a stage, for a maintenance window, and for the end of a pause.
func (s *Stages) AwaitStart(ctx workflow.Context, stage upgradeplan.Stage) error {
	if s.Strategy.Approve == upgradeplan.ApproveStage {
		if err := s.Control.awaitApproval(ctx, aboutStage(stage), func() bool { return false }); err != nil {
			return err
		}
	}
	// A stage changes the cluster even before its first node.
	if !s.Control.MayDelayNodes() {
		return s.Control.awaitThenGo(ctx, s.Control.awaitUnpaused)
	}
	if err := s.Control.awaitThenGo(ctx, s.Control.awaitWindow); err != nil {
		return err
	}
	return s.Book.AskGroups(ctx, s.Cluster.ReportingGroups()) // nodes may have been replaced meanwhile
}

// talosStage changes the image of new machines first, so that nodes added by the autoscaler are up
// to date.
func (s *Stages) talosStage(ctx workflow.Context, stage upgradeplan.Stage, want wire.PinnedStage) error {
	if err := s.NewImage(ctx, want.Recorded()); err != nil {
		return err
	}
	record := func(ctx workflow.Context) error { return s.commit(ctx, *want.Recorded()) }
	if err := s.newRollout().runRecorded(ctx, stage, &want, api.WorkTalos, record); err != nil {
		return err
	}
	return s.ReleaseFormer(ctx)
}

// kubernetesStage upgrades one component after the other on all control planes, so that no
// component is newer than an API server that it uses. The kubelets and the config of new machines
// follow.
func (s *Stages) kubernetesStage(ctx workflow.Context, stage upgradeplan.Stage, want wire.PinnedStage) error {
	if err := s.pullImages(ctx, stage, want.ForNodes()); err != nil {
		return err
	}
	for _, work := range controlPlaneWork {
		if err := s.newRollout().run(ctx, stage, want.ForNodes(), work); err != nil {
			return err
		}
	}
	return s.configStage(ctx, stage, want, api.WorkKubelet)
}

// configStage records the configs for new machines first, and then changes the nodes.
func (s *Stages) configStage(ctx workflow.Context, stage upgradeplan.Stage, want wire.PinnedStage, work api.NodeWork) error {
	r := s.newRollout()
	record := func(ctx workflow.Context) error { return s.CommitAndApply(ctx, want.Recorded()) }
	if wanted := stage.Early == nil || stage.Early.Wanted; work == api.WorkConfig && wanted && s.needsTrial() {
		r.trials, r.proven, record = s.Cluster.Resolved.Trials, s.afterTrial(record), s.beforeTrial
	} else if had := s.Book.Spec.Network.AdminCIDRs; work == api.WorkConfig && removesAdministrators(had, want.Spec) {
		r.proven, record = record, func(ctx workflow.Context) error {
			spec := want.Recorded().Spec
			spec.Network.AdminCIDRs = had
			first, err := runbook.Call(ctx, &s.Book.Caller, s.Book.Short("render configs with the previous administrators"),
				runbook.A.Versions.FreezeLeg, versionact.PinStageInput{Ref: s.Book.Ref(), Spec: spec, To: stage.Recorded()})
			if err != nil {
				return err
			}
			return s.CommitAndApply(ctx, &first)
		}
	}
	return r.runRecorded(ctx, stage, &want, work, record)
}

// removesAdministrators reports whether a spec may lock the worker out. A node that runs takes that back, a new machine cannot.
func removesAdministrators(had []string, want cluster.Spec) bool {
	return slices.ContainsFunc(had, func(c string) bool { return !slices.Contains(want.Network.AdminCIDRs, c) })
}

// CommitAndApply records a stage that installs no Talos, and applies its manifests.
func (s *Stages) CommitAndApply(ctx workflow.Context, want *wire.PinnedStage) error {
	had := s.Book.Spec
	if err := s.Commit(ctx, want); err != nil {
		return err
	}
	if len(s.State.Unhealthy) > 0 && s.PlanProgress.Done < len(s.PlanProgress.Plan.Stages) {
		return nil // the Kubernetes API may need the nodes first; the record says what is due after them
	}
	return s.ApplyObjects(ctx, had)
}

// Commit is the part of CommitAndApply that needs no Kubernetes API.
func (s *Stages) Commit(ctx workflow.Context, want *wire.PinnedStage) error {
	for _, f := range s.Cluster.Resolved.Record.Pinned.Images() {
		want.Pinned = want.Pinned.WithImageID(f.Image, f.ImageID)
	}
	mayNeedImage := len(s.Cluster.RestoredGroups()) > 0 || len(plan.ReplacedGroups(s.Book.Spec, s.Cluster.Resolved.Spec)) > 0
	// The record gets another Talos without a stage for it if all nodes have that already.
	other := want.Pinned.Image != s.Cluster.Resolved.Record.Pinned.Image
	if slices.ContainsFunc(want.Pinned.Images(), func(f cluster.Pinned) bool { return f.ImageID == "" }) &&
		(mayNeedImage || other || lacksGroupImage(want.Pinned)) {
		if err := s.NewImage(ctx, want); err != nil {
			return err
		}
	}
	return s.commit(ctx, *want)
}

// lacksGroupImage reports whether the cloud may not have the own image of a group.
func lacksGroupImage(pinned cluster.Pinned) bool {
	return slices.ContainsFunc(pinned.Variants, func(v cluster.Variant) bool { return v.ImageID == "" })
}

// ResolveStage renders the configs of a stage.
func (s *Stages) ResolveStage(ctx workflow.Context, stage upgradeplan.Stage) (wire.PinnedStage, error) {
	return s.resolve(ctx, stage, false)
}

// resolve is ResolveStage, which also stores the stage if nodes are to get it.
func (s *Stages) resolve(ctx workflow.Context, stage upgradeplan.Stage, store bool) (wire.PinnedStage, error) {
	in := versionact.PinStageInput{Ref: s.Book.Ref(), Spec: s.stageSpec(stage), To: stage.To, Record: stage.Record, Early: stage.Early != nil, Store: store}
	if last := s.Cluster.Resolved; last.Spec.Cloud.HasPool() { // machines get their own images with the first stage that installs Talos
		in.ImagesOf = last.Spec.Cloud.Pool
		in.KeepsImages = stage.Kind != upgradeplan.StageTalos && (stage.To.Talos != last.Pinned.TalosVersion || stage.To.Schematic != last.Pinned.Schematic)
	}
	return runbook.Call(ctx, &s.Book.Caller, s.Book.Short("render configs for "+DescribeStage(stage)), runbook.A.Versions.FreezeLeg, in)
}

// stageSpec is the spec during a stage. Config changes that do not come from versions have a stage
// of their own: the last, unless the pre-flight has put it earlier. Groups are added and removed after it.
func (s *Stages) stageSpec(stage upgradeplan.Stage) cluster.Spec {
	own := slices.ContainsFunc(s.PlanProgress.Plan.Stages, func(l upgradeplan.StagePlan) bool { return l.Kind == upgradeplan.StageConfig })
	if stage.Early == nil && (!own || !stage.Installs()) {
		spec := s.Cluster.withCurrentGroups(s.Cluster.Resolved.Spec)
		if have := max(s.Book.Spec.ControlPlane.Replicas, len(s.Cluster.ControlPlanes())); s.HasBrokenControlPlane() && have < spec.ControlPlane.Replicas {
			spec.ControlPlane.Replicas = s.Book.Spec.ControlPlane.Replicas // the others are added later
		}
		return spec
	}
	spec, to := s.Book.Spec, stage.Recorded()
	spec.NodeGroups = append(slices.Clip(spec.NodeGroups), s.Cluster.RestoredGroups()...)
	if s.Cluster.Resolved.PatchesMachines {
		spec.Cloud.Pool = s.Cluster.Resolved.Record.Spec.Cloud.Pool
	}
	if spec = stage.Configs(spec, s.Cluster.Resolved.Spec); stage.Early != nil {
		return spec
	}
	spec.Talos.Version, spec.Kubernetes.Version = to.Talos, to.Kubernetes
	if to.Schematic == s.Cluster.Resolved.Pinned.Schematic {
		spec.Talos = spec.Talos.WithImageOf(s.Cluster.Resolved.Spec.Talos)
		if to.Talos == s.Cluster.Resolved.Pinned.TalosVersion {
			return upgradeplan.WithGroupSchematics(spec, s.Cluster.Resolved.Spec)
		}
	}
	return spec
}

// SaveEtcd stores a snapshot before the control plane is changed.
func (s *Stages) SaveEtcd(ctx workflow.Context) error {
	name := fmt.Sprintf("upgrade-%s-%d", workflow.GetInfo(ctx).OriginalRunID, len(s.State.Snapshots)+1)
	planes := s.Cluster.ControlPlanes()
	if len(planes) == 0 {
		return runbook.Fail(fault.Unsafe, "no control plane has joined the cluster")
	}
	member := slices.IndexFunc(planes, func(t wire.UpgradeTarget) bool {
		n := s.Cluster.FindObserved(t.Node.Name)
		return n.Problem == "" && !n.LeftEtcd
	})
	out, err := runbook.Call(ctx, &s.Book.Caller, s.Book.Refusable("snapshot of etcd", runbook.TransferLimit), runbook.A.Snapshots.SnapshotEtcd,
		backup.SnapshotInput{NodeWorkInput: s.nodeWork(planes[max(member, 0)]), Name: name})
	if err != nil {
		return err
	}
	s.State.Snapshots = append(s.State.Snapshots, out)
	return nil
}

func (s *Stages) nodeWork(t wire.UpgradeTarget) activities.NodeWorkInput {
	return activities.NodeWorkInput{Ref: s.Book.Ref(), Target: t, Holder: cluster.NodeWorkID(s.Book.Ref().Name, t.Node.Name)}
}

// NewImage takes the image of a stage into use, under the lock of the image. The record names the
// image first, so that a deletion of the cluster releases it.
func (s *Stages) NewImage(ctx workflow.Context, want *wire.PinnedStage) error {
	for _, f := range want.Pinned.Images() {
		had := func(o cluster.Pinned) bool { return o.Image == f.Image }
		if !slices.ContainsFunc(s.Cluster.Resolved.Record.Pinned.Images(), had) {
			if err := s.Cluster.UpdateRecord(ctx, "record the image to be used", activities.RecordChange{
				Holding: &cluster.FormerImage{Image: f.Image, ImageURL: f.ImageURL, Schematic: f.Schematic, TalosVersion: f.TalosVersion, Arch: f.Arch},
			}); err != nil {
				return err
			}
		}
		out, err := runbook.HoldImage(ctx, &s.Book.Caller, runbook.ImageInput(s.Book.Ref(), want.Spec, f, s.Book.CloudContext))
		if err != nil {
			return err
		}
		want.Pinned = want.Pinned.WithImageID(f.Image, out.ID)
	}
	return nil
}

// commit records a stage and tells every group to create new machines from it.
func (s *Stages) commit(ctx workflow.Context, want wire.PinnedStage) error {
	unused, err := s.Cluster.unusedTalos(ctx, want.Pinned.TalosVersion)
	if err != nil {
		return err
	}
	opts := s.Cluster.ConflictIsFinal("record " + want.Pinned.TalosVersion + ", Kubernetes " + want.Pinned.KubernetesVersion)
	rec, err := runbook.Call(ctx, &s.Book.Caller, opts, runbook.A.Records.CommitLeg,
		activities.CommitStageInput{
			Ref: s.Book.Ref(), From: s.Cluster.Resolved.Record.SpecDigest, Spec: want.Spec, SpecDigest: want.SpecDigest, Pinned: want.Pinned,
			UnusedTalos: unused, Renewed: s.Cluster.Resolved.Renewed,
		})
	if err != nil {
		return err
	}
	s.Cluster.Resolved.Record, s.Book.Spec = rec, rec.Spec
	return s.ConfigureGroups(ctx, want.SpecDigest)
}

// ConfigureGroups tells every group the recorded settings of its new machines, and its bounds. A group applies a
// request with the same key once.
func (s *Stages) ConfigureGroups(ctx workflow.Context, key string) error {
	rec := s.Cluster.Resolved.Record
	have, err := s.zoneResources(ctx)
	if err != nil {
		return err
	}
	inputs := runbook.GroupInputs{Ref: s.Book.Ref(), Spec: rec.Spec, CloudContext: s.Book.CloudContext, Pinned: rec.Pinned, Resources: have}
	for _, in := range inputs.All() {
		// The first digits of a run id are a time: two upgrades within a minute have the same.
		req := api.ConfigureRequest{RequestID: workflow.GetInfo(ctx).OriginalRunID + "-" + key, Input: in}
		err := workflow.SignalExternalWorkflow(ctx, cluster.GroupID(s.Book.Ref().Name, in.Group), "", api.SignalConfigure, req).Get(ctx, nil)
		if err != nil && !runbook.IsNotRunning(err) {
			return err
		}
	}
	return nil
}

// zoneResources returns what the cluster owns if it spans several zones. Each zone has a subnet of its own, which groups
// have to know.
func (s *Stages) zoneResources(ctx workflow.Context) ([]cloud.Resource, error) {
	if len(cloudact.InfrastructureSpec(s.Book.Ref(), s.Book.Spec).Zones) < 2 {
		return nil, nil
	}
	owned, err := s.Book.Owned(ctx)
	return owned.Resources, err
}

// ReleaseFormer releases images from which no new machine is created any more.
func (s *Stages) ReleaseFormer(ctx workflow.Context) error {
	for _, f := range s.Cluster.Resolved.Record.Former.Images {
		if err := s.Book.ReleaseImage(ctx, runbook.PinnedImage(f)); err != nil {
			return err
		}
		if err := s.Cluster.UpdateRecord(ctx, "update the record", activities.RecordChange{Released: f.Image, LeftTalos: f.TalosVersion}); err != nil {
			return err
		}
	}
	return nil
}
