package plan

import (
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// RefuseReplica returns why the control plane of a record cannot use a generation, or nil. One that has its file fills an empty one. Errors: Invalid.
func RefuseReplica(has cluster.ReplicaState, rec cluster.Record) error {
	switch name := rec.Ref.Name; {
	case has.Closed && !rec.RestoresReplica():
		return fault.New(fault.Invalid, "", "the replica %s is closed, so the store has an outdated record; run: %s", has.Address, remedy.Restore(name))
	case has.Position == 0 && rec.Phase != cluster.PhaseReady:
		return fault.New(fault.Invalid, "", "the replica %s is empty; name the bucket and prefix with which the creation began, or begin anew after: %s",
			has.Address, remedy.Delete(name))
	}
	return nil
}

// RefuseFormer returns why a cluster must not leave the replica former for another, or nil. Errors: Invalid.
func RefuseFormer(has, former cluster.ReplicaState) error {
	if former.Generation != has.Generation || former.Position <= has.Position {
		return nil
	}
	return fault.New(fault.Invalid, "", "%s lacks writes of the cluster's replica %s, which still answers; name that one, and apply another URL afterwards",
		has.Address, former.Address)
}

// FinishRestore says what to do about a record that RestoresReplica.
func FinishRestore(rec cluster.Record) remedy.Remedy {
	return "a restore has closed the replica of the control plane, and is not finished; run: " + remedy.RestoreFrom(rec.Ref.Name, rec.Restoring.Key)
}

// RefuseLag returns why a replica may lack more than the last writes, or nil. Errors: Unavailable.
func RefuseLag(has cluster.ReplicaState, rec cluster.Record, now time.Time) error {
	if !has.IsBehind(now) {
		return nil
	}
	return fault.New(fault.Unavailable, "", "%s; check that the control plane runs and reaches the bucket: %s", LastWrite(has), remedy.Status(rec.Ref.Name))
}

// LastWrite says up to when a replica has the writes.
func LastWrite(has cluster.ReplicaState) string {
	if has.Position == 0 {
		return fmt.Sprintf("the replica %s is empty", has.Address)
	}
	return fmt.Sprintf("the last write in the replica %s is of %s", has.Address, has.Written.UTC().Format(time.RFC3339))
}

// OnlyByRestore says how a control plane gets a new machine if none can join beside it.
func OnlyByRestore(name string) remedy.Remedy {
	return "with this datastore only a restore replaces the control plane, during which the Kubernetes API is down: " + remedy.Restore(name)
}

// Limits of the wait for the last upload of a closed generation, since its last progress. A control plane looks for the marker every ten seconds.
const (
	finalOfSilent  = 20 * time.Second
	finalOfRunning = time.Minute
)

// AwaitsFinal reports whether the control plane of a closed generation may still finish it. moved is when it was closed or last got a
// transaction, and runs says that the machine answers the worker.
func AwaitsFinal(has cluster.ReplicaState, runs bool, moved, now time.Time) bool {
	return !has.Final && now.Sub(moved) < finalOfRunning && (runs || now.Sub(has.Written) < finalOfSilent)
}
