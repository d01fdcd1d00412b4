package repair

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/datastore"
	"github.com/ichor-project/ichor/workflows/disaster"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps of RestoreCluster that show how far they are.
const (
	stepRead    = "read the snapshot"
	stepRestore = "restore etcd"
	stepVoteAll = "all vote in etcd"
)

// RestoreCluster restores a cluster whose control planes have lost etcd for good. It replaces all
// control planes, starts a new etcd from a snapshot on one of them, and adds the others. Then the
// old machines are deleted. It runs under cluster.LifecycleID, the lock of the cluster. Until the
// end the record names the old machines, so that a repetition finds their replacements. With kine
// the snapshot is optional; see package datastore.
func RestoreCluster(ctx workflow.Context, in api.RestoreInput) (api.RestoreResult, error) {
	s := &restoration{in: in}
	if err := s.begin(ctx, api.TypeRestoreCluster, in.Cluster, "", in.Problem, []runbook.Phase{{Name: stepOpen}}); err != nil {
		return api.RestoreResult{}, err
	}
	s.data = &datastore.Run{Runbook: s.Runbook, Record: &s.record, In: &s.in}
	s.patches = disaster.Patches{Book: s.Runbook, New: in.Patches}
	err := disaster.ExplainLockOut(ctx, s.Runbook, s.run(ctx), in.WithFile(remedy.Restore(in.Cluster)))
	if err == nil {
		s.result.Cluster, s.result.Message = s.Ref(), s.message()
		if s.admins != nil {
			s.result.Message += s.admins.CloseFormer(ctx)
		}
		s.result.Message += s.controlPlanes().NotWorking(ctx) + s.undeletedText(ctx) + s.recoveryText()
	}
	return s.result, s.finish(ctx, s.data.WithOldMachines(err))
}

// restoration is a running RestoreCluster.
type restoration struct {
	repair
	in     api.RestoreInput
	result api.RestoreResult
	store  datastore.Datastore
	data   *datastore.Run
	left   disaster.Survivors
	// admins is nil unless the input has other administrators.
	admins  *disaster.Administrators
	patches disaster.Patches
	// takenBy is the latest time of the snapshot's data; zero if it is not known.
	takenBy time.Time
	// missing are the parts of the spec that could not be applied again.
	missing []string
	// rotations is what the result says about secrets that are newer than the data of etcd.
	rotations string
}

// run reads the record and checks the datastore. Then it shows and takes the other steps.
func (s *restoration) run(ctx workflow.Context) error {
	if err := s.Step(ctx, stepOpen, s.openAndAdmit); err != nil {
		return err
	}
	s.store = datastore.Of(s.data)
	objects, err := s.store.Check(ctx)
	if err != nil {
		return err
	}
	steps := s.steps(ctx, objects)
	for _, p := range steps {
		s.Progress.Steps = append(s.Progress.Steps, api.StepStatus{Name: p.Name, State: api.StepPending})
	}
	return s.Sequential(ctx, steps)
}

// steps are those after the check. The restored objects are backed up as early as possible: from etcd, that takes the recorded control planes.
func (s *restoration) steps(ctx workflow.Context, objects datastore.Plan) []runbook.Phase {
	const backUp = "back up the restored objects"
	loads, mayGoBack, external := s.data.Loads(), !s.data.KeepsObjects, s.store.IsExternal()
	return slices.Concat(
		stepIf(loads, stepRead, s.readSnapshot),
		objects.Fence,
		stepIf(objects.InPlace, stepProtect, s.protect),
		objects.Load,
		step("new control plane machines", s.machines),
		step("endpoint members", s.syncEndpoint),
		step("machine API", s.waitMachineAPIs),
		stepIf(mayGoBack && !objects.InPlace, stepProtect, s.protect),
		step(stepRestore, s.restoreEtcd),
		step("Kubernetes API", s.waitKubernetes),
		step(stepVoteAll, s.waitVoters),
		step("control planes ready", s.waitReady),
		step("delete the old machines", s.data.DeleteOld),
		step("delete old Node objects", s.deleteNodeObjects),
		stepIf(mayGoBack, stepRejoin, s.rejoin),
		stepIf(loads && external, backUp, s.data.BackUpRestored),
		step("record the control planes", s.recordControlPlanes),
		stepIf(mayGoBack, stepReapply, s.reapply),
		stepIf(!mayGoBack, stepLostNodes, s.deleteLostNodes),
		stepIf(!external && runbook.Since(ctx, runbook.Release3), backUp, s.data.BackUpRestored),
	)
}

func step(name string, do func(workflow.Context) error) []runbook.Phase {
	return []runbook.Phase{{Name: name, Do: do}}
}

func stepIf(needed bool, name string, do func(workflow.Context) error) []runbook.Phase {
	if !needed {
		return nil
	}
	return step(name, do)
}

// message says which objects the cluster has, and what is left for people to do.
func (s *restoration) message() string {
	name, planes := s.in.Cluster, strings.Join(s.result.ControlPlanes, ", ")
	left := s.rotations + s.missingText() + disaster.UnfinishedText(s.record) + s.left.Text(s.record)
	if s.data.Loads() {
		return fmt.Sprintf("cluster %q is restored from the snapshot %s on the control planes %s; later changes are lost", name, s.in.Snapshot.Key, planes) +
			s.data.Undo + left
	}
	return fmt.Sprintf("cluster %q is restored on the control planes %s, with %s", name, planes, s.store.Objects()) +
		api.UnusedBackup(name, s.data.Unused) + left
}

// readSnapshot fails if the snapshot is damaged or of another cluster.
func (s *restoration) readSnapshot(ctx workflow.Context) error {
	out, err := runbook.Call(ctx, &s.Caller, s.Transferring(stepRead, s.Timing().Image), runbook.A.Restores.CheckSnapshot,
		backup.CheckSnapshotInput{Ref: s.Ref(), Snapshot: s.in.Snapshot})
	s.takenBy = out.TakenBy
	return err
}

// restoreEtcd starts a new etcd on the machine that an earlier run has chosen, or else on the first.
func (s *restoration) restoreEtcd(ctx workflow.Context) error {
	nodes := s.controlPlanes().Targets()
	at := max(0, slices.IndexFunc(nodes, func(t wire.UpgradeTarget) bool { return t.Node.MachineID == s.record.BootstrapMachine }))
	s.SetDetail(ctx, stepRestore, "on %s", nodes[at].Node.Name)
	return s.RetryWhenResumed(ctx, "etcd", func(ctx workflow.Context) error {
		if err := s.patches.Apply(ctx, nodes); err != nil {
			return err
		}
		if err := s.store.Connect(ctx, nodes); err != nil {
			return err
		}
		return s.blamePatch(s.data.StartEtcd(ctx, nodes, at, s.record.BootstrapMachine))
	})
}

// blamePatch is for the error that blocks a restore whose new control planes do not serve.
func (s *restoration) blamePatch(err error) error {
	return s.patches.Explain(err, "cancel this run, and run", remedy.RestoreFrom(s.in.Cluster, s.in.Snapshot.Key))
}

func (s *restoration) waitKubernetes(ctx workflow.Context) error {
	if err := s.admitOnWorkers(ctx); err != nil {
		return err
	}
	err := s.RetryWhenResumed(ctx, "Kubernetes API", func(ctx workflow.Context) error {
		return s.blamePatch(runbook.Do(ctx, &s.Caller, s.Waiting("Kubernetes API", s.Timing().Bootstrap), runbook.A.Kube.WaitKubernetesAPI,
			kubeact.WaitAPIInput{Ref: s.Ref()}))
	})
	if err == nil && !s.data.KeepsObjects {
		s.rotations = s.RedoRotations(ctx, s.record.Revoked)
	}
	return err
}

func (s *restoration) waitVoters(ctx workflow.Context) error { return s.allVote(ctx, stepVoteAll) }

// waitReady leaves failed nodes to an unfinished recovery or creation, if their etcd works. The recorded spec may be the cause, and can be
// corrected only after this restore. It needs no version gate, since older releases restore only ready clusters.
func (s *restoration) waitReady(ctx workflow.Context) error {
	s.renewCredential(ctx)
	err := s.awaitNew(ctx, runbook.Ready)
	failed := slices.ContainsFunc(s.controlPlanes().Members(), func(m api.MemberStatus) bool { return m.Phase == api.MemberFailed })
	if err == nil || ctx.Err() != nil || !failed || s.record.Phase == cluster.PhaseReady {
		return err
	}
	return s.waitVoters(ctx)
}

// deleteNodeObjects deletes the Node objects of the old control planes, which are part of the
// snapshot.
func (s *restoration) deleteNodeObjects(ctx workflow.Context) error {
	for _, n := range s.data.Old {
		if err := s.controlPlanes().DeleteNodeObject(ctx, n); err != nil {
			return err
		}
	}
	return nil
}
