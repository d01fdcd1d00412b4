package plancmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// ChangeAdvice names the command that changes an existing cluster to the wanted spec in a file, and lists the
// fields that no command can change. flags are those of typedStrategy.
func ChangeAdvice(rec cluster.Record, want cluster.Spec, file string, flags ...string) (advice string, cannot []string) {
	name, apply := rec.Ref.Name, remedy.ApplyEdited(file, flags...)
	does, anew := "changes it", "a new cluster needs another name"
	switch phase := rec.Phase; {
	case phase == cluster.PhaseReady:
	case rec.TakesCorrection():
		does, anew = "finishes its creation, and changes it", fmt.Sprintf("or begin anew after `%s`", remedy.Delete(name))
	case phase == cluster.PhaseFailed && rec.Recovers():
		return fmt.Sprintf("its recovery has not finished: run `%s`, then `%s` changes it", remedy.Recover(name), apply), nil
	case phase == cluster.PhaseCreating:
		return fmt.Sprintf("it is still being created: wait until it is ready (%s), then `%s` changes it", remedy.Watch(name), apply), nil
	case phase == cluster.PhaseFailed:
		return fmt.Sprintf("its creation failed and its resources were kept: run `%s` again with the recorded spec, or remove them with `%s`",
			remedy.ContinueApply(file), remedy.Delete(name)), nil
	case phase == cluster.PhaseDeleting:
		return fmt.Sprintf("its deletion has not finished: run `%s`, then the name is free", remedy.FinishDeletion(name)), nil
	default:
		return "a newer version of Ichor wrote its record: use that version, or choose another name", nil
	}
	for _, r := range plan.ImmutableChanges(rec.Spec, want) {
		cannot = append(cannot, r.Field+": "+r.Reason)
	}
	command := "`" + string(apply) + "`"
	if len(cannot) == 0 {
		return command + " " + does, nil
	}
	return command + " changes the other fields once you revert these; " + anew, cannot
}

// TypedStrategy returns the strategy flags of a command as words to type after another command.
func TypedStrategy(c *cobra.Command) (words []string) {
	var known cobra.Command
	new(StrategyFlags).AddStrategyFlags(&known)
	c.Flags().Visit(func(f *pflag.Flag) {
		if known.Flags().Lookup(f.Name) == nil {
			return
		}
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, v := range values {
			switch f.NoOptDefVal {
			case "":
				words = append(words, "--"+f.Name, v)
			case v:
				words = append(words, "--"+f.Name)
			default:
				words = append(words, "--"+f.Name+"="+v)
			}
		}
	})
	return words
}

// OutdatedSpecAdvice names the edits after which a spec has what the flags of an upgrade ask for; empty if it needs none.
func OutdatedSpecAdvice(spec cluster.Spec, in api.UpgradeInput) string {
	if in.Spec != nil {
		spec = *in.Spec
	}
	var edits []string
	for _, f := range []struct{ field, has, wanted string }{
		{"talos.version", spec.Talos.Version, in.TalosVersion},
		{"talos.schematic", spec.Talos.Schematic, in.Schematic},
		{"kubernetes.version", spec.Kubernetes.Version, in.KubernetesVersion},
	} {
		if f.wanted != "" && f.wanted != f.has {
			edits = append(edits, "spec."+f.field+" to "+f.wanted)
		}
	}
	if in.Extensions != nil && !slices.Equal(slices.Sorted(slices.Values(in.Extensions)), slices.Sorted(slices.Values(spec.Talos.Extensions))) {
		edits = append(edits, "spec.talos.extensions to ["+strings.Join(in.Extensions, ", ")+"]")
	}
	if len(edits) == 0 {
		return ""
	}
	return "Before the next ichor apply, update the cluster's file: set " + strings.Join(edits, ", and ") + "."
}
