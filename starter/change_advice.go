package starter

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
)

// changeAdvice names the command that changes an existing cluster to the wanted spec in a file, and lists the
// fields that no command can change.
func changeAdvice(rec cluster.Record, want cluster.Spec, file string) (advice string, cannot []string) {
	name := rec.Ref.Name
	switch rec.Phase {
	case cluster.PhaseReady:
	case cluster.PhaseCreating:
		return fmt.Sprintf("it is still being created: wait until it is ready (ichor watch %s), then `ichor apply -f %s` changes it", name, file), nil
	case cluster.PhaseFailed:
		return fmt.Sprintf("its creation failed and its resources were kept: run ichor apply again with the recorded spec, or remove them with "+
			"`ichor delete %s`", name), nil
	case cluster.PhaseDeleting:
		return fmt.Sprintf("its deletion has not finished: run `ichor delete %s`, then the name is free", name), nil
	default:
		return "a newer version of Ichor wrote its record: use that version, or choose another name", nil
	}
	for _, r := range plan.ImmutableChanges(rec.Spec, want) {
		cannot = append(cannot, r.Field+": "+r.Reason)
	}
	command := fmt.Sprintf("`ichor apply -f %s`", file)
	if len(cannot) == 0 {
		return command + " changes it", nil
	}
	return command + " changes the other fields once you revert these; a new cluster needs another name", cannot
}
