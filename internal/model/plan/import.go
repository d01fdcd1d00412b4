package plan

import (
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// NeedsImport refuses to create the cluster of a spec that describes one that runs. A creation would look for free machines, and its
// rollback would reset those of an unfinished import. rec is zero if the name was never used. Errors: Conflict.
func NeedsImport(name string, spec cluster.Spec, rec cluster.Record) error {
	op, next := "create cluster "+name, remedy.Import(remedy.File, remedy.TalosconfigFile)
	switch {
	case rec.Importing():
		return fault.New(fault.Conflict, op, "its import has not finished; unless that is running, run: %s", next)
	case spec.Talos.IsPlain() && (rec.Phase == "" || rec.Phase == cluster.PhaseDeleted):
		return fault.New(fault.Conflict, op, "a spec with spec.talos.base: plain describes a cluster that runs already; import it with: %s", next)
	}
	return nil
}

// KeepsImported refuses to delete an imported cluster without consent to the reset of its machines. One that was given holds until the
// deletion has finished. Errors: Unsafe.
func KeepsImported(rec cluster.Record, consent bool) error {
	if consent || !rec.IsImported() || rec.Importing() || rec.Phase == cluster.PhaseDeleting || rec.Phase == cluster.PhaseDeleted {
		return nil
	}
	name := rec.Ref.Name
	return fault.New(fault.Unsafe, "delete cluster "+name, "it was imported, and a deletion resets machines that Ichor has not installed; "+
		"nothing was changed. To keep it running without Ichor, run: %s. To wipe its machines, run: %s",
		remedy.FinishRelease(name), remedy.DeleteImported(name))
}
