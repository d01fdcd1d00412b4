package datastore

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// Steps that move a replica to its next generation. A deletion closes it, too.
const (
	stepReplica      = "read the replica"
	StepCloseReplica = "close the replica"
	stepFillReplica  = "fill a new generation of the replica"
)

// sqlite has the objects on the control plane, and a replica in a bucket. It closes the old one's generation of the replica, and fills the next
// for the new one. A machine that an earlier run has created is given that, too.
type sqlite struct {
	kine
	found backup.FoundReplica
	next  backup.GenerationInput
	// disk is the result of lastControlPlane. consents says that a person accepts the loss of what only that machine has.
	disk     string
	consents bool
}

// Check plans to fill the next generation before the old machine is stopped, which on a pool wipes its disk.
func (s *sqlite) Check(ctx workflow.Context) (Plan, error) {
	if err := s.Step(ctx, stepReplica, s.find); err != nil {
		return Plan{}, err
	}
	fence := []runbook.Phase{{Name: "check the old control plane", Do: s.checkOld(s.proveStoppable)}}
	if s.Record.Replica.FilledBy != s.next.By {
		if fence = append(fence, runbook.Phase{Name: StepCloseReplica, Do: s.close}); s.Loads() {
			fence = append(fence, runbook.Phase{Name: stepSave, Do: s.saveClosed})
		}
	}
	if s.supersedes { // before the next generation exists, which a repetition would take for that of the failed machine
		fence = append(fence, runbook.Phase{Name: "record the failed control plane as the old one", Do: s.adopt})
	}
	return Plan{Fence: fence, Load: []runbook.Phase{{Name: stepFillReplica, Do: s.load}, {Name: "stop the old control plane", Do: s.endEtcd}}}, nil
}

// Recover gives the new control plane a generation of the replica, unless an earlier run of this recovery has, and that is intact and has not
// lost its machine. A machine keeps its generation, since its disk may have later writes.
func (s *sqlite) Recover(ctx workflow.Context, found backup.FindBackupResult) (err error) {
	if s.disk, err = s.lastControlPlane(ctx); err != nil {
		return err
	}
	had, recovery, used := s.Record.Replica, "recovery "+s.Record.Recovery.ID, s.Record.BootstrapMachine != ""
	s.next = backup.GenerationInput{Ref: s.Ref(), From: found.Generation, By: had.FilledBy, Snapshot: s.In.Snapshot}
	begun := strings.HasPrefix(had.FilledBy, recovery) || used && runbook.Since(ctx, runbook.Release3) // a restore may have replaced its machine
	if !begun || !found.KeepsObjects || had.Generation != found.Generation || found.Closed || used && s.disk == "" {
		s.next.By = recovery + " after " + strconv.Itoa(found.Generation)
		if err := s.closeToRecover(ctx); err != nil {
			return err
		}
	}
	rec, err := s.fill(ctx)
	s.Record.Replica, s.KeepsObjects = rec.Replica, found.KeepsObjects && rec.Replica.Complete
	return err
}

// closeToRecover ends the generation. The machine of an earlier run may have the only copy of its writes, so this asks as a restore does.
// If that machine's last upload repairs the replica, the snapshot is not loaded again.
func (s *sqlite) closeToRecover(ctx workflow.Context) error {
	if s.disk == "" || !runbook.Since(ctx, runbook.Release3) {
		_, err := CloseReplica(ctx, s.Runbook, plan.ForRestore, s.next)
		return err
	}
	if err := s.close(ctx); err != nil || !s.found.Final || !s.Loads() {
		return err
	}
	err := s.read(ctx)
	if s.found.Holds {
		s.next.Snapshot = wire.SnapshotResult{}
	}
	return err
}

func (s *sqlite) read(ctx workflow.Context) (err error) {
	s.found, err = runbook.Call(ctx, &s.Caller, fewAttempts(s.Transferring(stepReplica, s.Timing().Image)), runbook.A.Restores.FindReplica, s.objects())
	return err
}

func (s *sqlite) Objects() string { return api.ReplicaObjects(s.Record.Replica) }

// find fails unless the replica has the objects, or the input a snapshot. A run continues an unfinished restore, unless it names another
// snapshot, or the generation of that restore cannot be used, or its machine is lost or has failed.
func (s *sqlite) find(ctx workflow.Context) (err error) {
	if err := s.read(ctx); err != nil {
		return err
	}
	s.preferObjects(s.found.Holds)
	if s.disk, err = s.lastControlPlane(ctx); err != nil {
		return err
	}
	if s.supersedes, err = s.successorFailed(ctx); err != nil {
		return err
	}
	began := s.Record.Restoring
	follows := s.Record.Replica.FilledBy == restoreID(began)
	unused := s.found.Position == 1 && !s.Record.BootstrapsSuccessor() // one may serve without uploading
	usable := s.found.Holds && !s.found.Closed && s.found.Generation == s.Record.Replica.Generation && (unused || s.disk != "")
	if s.continues = follows && s.Loads() && began.Key == s.In.Snapshot.Key; s.continues {
		s.Undo = ". If the objects from before the restore could be read, they are in the first backup since " + began.Since.Format(time.RFC3339) + ": " +
			string(remedy.ListBackups(s.In.Cluster))
	}
	if !follows || !usable || s.supersedes || s.Loads() && !s.continues {
		began = cluster.Restoring{Key: s.In.Snapshot.Key, Since: workflow.Now(ctx).UTC()}
	}
	s.consents = follows && unused // the earlier run has asked
	s.next = backup.GenerationInput{Ref: s.Ref(), From: s.found.Generation, By: restoreID(began), Restoring: began, Snapshot: s.In.Snapshot}
	return nil
}

// successorFailed reports whether an earlier run has made a control plane that this one has to replace. A recovery deletes no machine.
func (s *sqlite) successorFailed(ctx workflow.Context) (bool, error) {
	if !s.Record.BootstrapsSuccessor() || s.In.OnlyIfGone && s.disk != "" {
		return false, nil
	}
	if err := s.askGroups(ctx); err != nil {
		return false, err
	}
	m, ok := s.FindMember(s.Record.BootstrapMachine)
	return ok && m.Phase == api.MemberFailed, nil
}

// lastControlPlane returns the name of the machine that has served last; empty if it is gone.
func (s *sqlite) lastControlPlane(ctx workflow.Context) (string, error) {
	machines, err := runbook.ListMachines(ctx, s.Runbook)
	for _, m := range machines {
		if m.Ref.ID == s.Record.BootstrapMachine && m.State != cloud.MachineDeleting {
			return m.Name, nil
		}
	}
	return "", err
}

func restoreID(r cluster.Restoring) string {
	return "restore " + r.Since.UTC().Format(time.RFC3339Nano)
}

// proveStoppable fails for a control plane that may run and cannot be stopped.
func (s *sqlite) proveStoppable(ctx workflow.Context, in etcdact.EtcdLossInput) error {
	if in.UnreachableIsLost { // if it is unreachable, the person has given up its disk
		if err := s.proveLoss(ctx, in); runbook.KindOf(err) != fault.Unsafe {
			s.consents = !s.Record.BootstrapsSuccessor()
			return err
		}
	}
	return s.proveStoppableAll(ctx, in)
}

// close ends the old generation. It asks first if the replica is behind, while a cancellation still leaves the cluster as it is, and
// afterwards if the last upload does not arrive.
func (s *sqlite) close(ctx workflow.Context) (err error) {
	if s.found.Behind && !s.found.Closed && s.mustAsk() {
		err = s.askForDisk(ctx, "Nothing has been changed yet")
	}
	for reconnected := false; err == nil; reconnected = true {
		err = s.RetryWhenResumed(ctx, "replica", func(ctx workflow.Context) (err error) {
			s.found.ReplicaState, err = CloseReplica(ctx, s.Runbook, plan.ForRestore, s.next)
			return err
		})
		switch {
		case err != nil, s.found.Final:
			return err
		case !reconnected && s.reconnect(ctx):
		case s.mustAsk():
			err = s.askForDisk(ctx, "The control plane stops serving when it reaches the bucket")
		default:
			return nil
		}
	}
	return err
}

// reconnect gives the last control plane the recorded key and image, for lack of which it may not upload, and reports whether it has answered.
func (s *sqlite) reconnect(ctx workflow.Context) bool {
	m, ok := s.FindMember(s.Record.BootstrapMachine)
	return ok && s.disk != "" && s.restart(ctx, fewAttempts(s.Short("connect "+m.Name+" to the bucket")), runbook.AddressOf(m)) == nil
}

func (s *sqlite) mustAsk() bool { return s.disk != "" && !s.consents }

// askForDisk blocks the run, since a disk may have later writes than the replica.
func (s *sqlite) askForDisk(ctx workflow.Context, state string) error {
	s.consents = true
	return s.ask(ctx, fmt.Sprintf("%s, and the disk of %s may have later writes, which this restore deletes. %s. To keep them, first let that "+
		"machine run and reach the bucket. To go on, with them or without, run: %s", plan.LastWrite(s.found.ReplicaState), s.disk, state,
		remedy.Resume(s.In.Cluster)))
}

// saveClosed backs up the objects that the snapshot replaces. A control plane uploads missing files before it finishes.
func (s *sqlite) saveClosed(ctx workflow.Context) (err error) {
	before := "the restore"
	if s.continues {
		before = "this run"
	}
	if s.found.Holds || s.found.Final {
		_, err = s.saveAt(ctx, s.next.Restoring.Since, before)
	}
	return err
}

func (s *sqlite) load(ctx workflow.Context) error {
	return s.RetryWhenResumed(ctx, "replica", func(ctx workflow.Context) error {
		rec, err := s.fill(ctx)
		if err == nil {
			*s.Record, s.KeepsObjects = rec, rec.Replica.Complete
		}
		return err
	})
}

// fill makes the generation after a closed one, and returns the record.
func (s *sqlite) fill(ctx workflow.Context) (cluster.Record, error) {
	return runbook.Call(ctx, &s.Caller, s.Transferring(stepFillReplica, s.Timing().Image), runbook.A.Restores.FillReplica, s.next)
}

// CloseReplica ends a generation, and with it the Kubernetes API of its control plane.
func CloseReplica(ctx workflow.Context, l *runbook.Runbook, reason plan.DisruptionReason, in backup.GenerationInput) (cluster.ReplicaState, error) {
	opts := fewAttempts(l.Transferring(StepCloseReplica, l.Timing().Image))
	return runbook.CallDisruptive(ctx, l.Disruption(reason), opts, runbook.A.Restores.CloseReplica, in)
}
