package starter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// rollbackInput has the flags that are given as its strategy, also those that are false, so that they override the spec.
type rollbackInput struct {
	api.RollbackInput
	Given map[string]any `json:"strategy,omitempty"`
}

func newRollback(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "rollback NAME NODE",
		Short: "Boot a node into its previous Talos version",
		Long: `rollback drains a node and boots it from its other boot slot, which holds the previous Talos
installation. A second rollback undoes the first.

It exits with 4 if the other slot is empty, does not boot, or has an etcd version that
cannot read the current data.

etcd keeps its quorum. The cluster's record does not change, so ichor upgrade returns the
node to the recorded version.`,
		Example: `  ichor rollback demo demo-worker-k3vxa
  ichor rollback demo demo-cp-7hq2c --other-slot v1.14.0`,
		Args: cobra.ExactArgs(2),
	}
	drain := c.Flags().Duration("drain-timeout", 0, "how long a drain may take before the operation blocks (default 10m)")
	single := c.Flags().Bool("single-control-plane", false, "allow Kubernetes API downtime on a cluster with one control plane")
	other := c.Flags().String("other-slot", "",
		"Talos version in a control plane's other slot (default: the previous minor version)")
	detach := c.Flags().Bool("detach", false, "start the operation and return")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *drain < 0 || *drain > 0 && *drain < time.Second {
			return usageError{errors.New("--drain-timeout must be a second or more")}
		}
		in := rollbackInput{api.RollbackInput{Cluster: args[0], Node: args[1], OtherSlot: *other}, map[string]any{}}
		if cmd.Flags().Changed("drain-timeout") {
			in.Given["drainTimeout"] = cluster.Duration(*drain)
		}
		if cmd.Flags().Changed("single-control-plane") {
			in.Given["singleControlPlane"] = *single
		}
		return a.repair(cmd.Context(), args[0], args[1], api.TypeRollbackNode, args[0]+": roll back "+args[1], in, *detach)
	}
	return c
}

// repair starts a workflow that works on one node of a cluster, and shows it.
func (a *app) repair(ctx context.Context, name, node, kind, summary string, in any, detach bool) error {
	if err := validName(name); err != nil {
		return err
	}
	if node == "" {
		return usageError{errors.New("the name of the node is empty")}
	}
	t, rec, err := a.store.dialRecord(ctx, name)
	if err != nil {
		return err
	}
	defer t.Close()
	a.store.tellOwner(ctx, name, afterRepair)
	if kind == api.TypeReplaceNode {
		if l := waitingChange(ctx, t, name, node); l != nil {
			return upgradeCommands{a}.replaceThrough(ctx, t, l, name, node, detach)
		}
	}
	if err := a.queue.served(ctx, t, kind); err != nil {
		return err
	}
	run, err := a.runs.start(ctx, t, name, kind, summary, "", []temporal.SearchAttributeUpdate{
		api.AttrPhase.ValueSet(string(cluster.PhaseRepairing)), api.AttrCloud.ValueSet(rec.Spec.Cloud.Provider),
	}, in)
	if err != nil {
		return err
	}
	if detach {
		return a.started(name, run.GetRunID())
	}
	var out map[string]any // as the run says it
	if err := a.runs.follow(ctx, t, name, kind, run, &out); err != nil {
		return err
	}
	message, _ := out["message"].(string) // every result has one
	return a.printRepaired(out, message)
}

func (ui *console) printRepaired(result any, message string) error {
	if ui.isJSON() {
		return ui.printResult(result)
	}
	fmt.Fprintln(ui.out)
	printMessage(ui.out, message)
	return nil
}
