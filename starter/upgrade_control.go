package starter

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

func newApprove(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "approve NAME [NODE]",
		Short: "Approve an upgrade step, or deletions from Git",
		Long: `approve continues an upgrade that is waiting for approval. With NODE, the upgrade must be
waiting for that node. If no upgrade is running, approve allows the deletions that a Git
source is waiting for.`,
		Args: cobra.RangeArgs(1, 2),
	}
	commit := c.Flags().String("commit", "", "approve only the deletions of this commit, even during an upgrade")
	var flags requestFlags
	flags.add(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("commit") {
			return approveCommit(cmd.Context(), a, args, *commit)
		}
		r, err := forNode(&flags, args)
		if err != nil {
			return err
		}
		return approve(cmd.Context(), a, r)
	}
	return c
}

func newSkipNode(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "skip-node NAME NODE",
		Short: "Skip a node in a running upgrade",
		Long: `skip-node skips a pending, failed or blocked node in a running upgrade. A blocked node is
returned to a safe state and uncordoned. The next upgrade updates skipped nodes.

If the upgrade is waiting for a machine to join or leave, you can skip that machine too.`,
		Args: cobra.ExactArgs(2),
	}
	var flags requestFlags
	flags.add(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		r, err := forNode(&flags, args)
		if err != nil {
			return err
		}
		return a.printReply(invoke(cmd.Context(), a.terminal, a.runs.operations().SkipNode, r))
	}
	return c
}

// forNode returns the request for the arguments NAME [NODE].
func forNode(f *requestFlags, args []string) (r ops.NodeRequest, err error) {
	if r.Cluster = args[0]; len(args) > 1 {
		if r.Node = args[1]; r.Node == "" {
			return r, usageError{Err: errors.New("the name of the node is empty")}
		}
	}
	r.Request, err = f.request()
	return r, err
}

// approve approves the step of a running upgrade. Without an operation it approves the deletions for which a source waits.
func approve(ctx context.Context, a *app, r ops.NodeRequest) error {
	via := a.runs.operations()
	if r.Node == "" {
		latest, err := invoke(ctx, a.terminal, via.LatestRun, ops.ClusterQuery{Cluster: r.Cluster})
		if err != nil {
			return err
		}
		if l := latest.Lifecycle; l == nil || !l.Running {
			reply, err := invoke(ctx, a.terminal, via.ApproveDeletions, ops.DeletionsRequest{ClusterRequest: r.ClusterRequest, IfAny: true})
			if err != nil || reply.Source != "" {
				return a.printSourceReply(reply, err)
			}
			return fault.New(fault.NotFound, api.SignalApprove+" cluster "+r.Cluster, "no upgrade is running")
		}
	}
	return a.printReply(invoke(ctx, a.terminal, via.Approve, r))
}

func newCancel(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "cancel NAME",
		Short: "Stop a cluster's running operation at a safe point",
		Long: `cancel stops a cluster's running operation at its next safe point and reports what was done.
To continue, repeat the original command.

If you cancel an upgrade, nodes that have started installing or rebooting finish upgrading.
The other nodes are uncordoned. A partly created cluster is deleted or kept, according to
spec.onFailure. A pause or a soak also holds for the next run.

A run that no worker has started is terminated. Work on a node that has outlived its
operation, as after a reset in the Temporal UI, is stopped too.`,
		Args: cobra.ExactArgs(1),
	}
	detach := c.Flags().Bool("detach", false, "do not wait for the operation to stop")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		return cancelOperation(cmd.Context(), a, args[0], *detach)
	}
	return c
}

func cancelOperation(ctx context.Context, a *app, name string, detach bool) error {
	via := a.runs.operations()
	c, err := invoke(ctx, a.terminal, via.Cancel, ops.ClusterRequest{Cluster: name})
	switch {
	case err != nil || c.Terminated != "":
		return printCanceled(a.terminal, c.Terminated, err)
	case detach && !a.isJSON():
		return nil
	case detach && c.Run == nil:
		return a.printJSON(map[string]string{"cluster": name, "type": api.TypeUpgradeNode, "runID": c.NodeWork[0].RunID})
	case detach:
		return a.printJSON(map[string]string{"cluster": name, "type": c.Run.Type, "runID": c.Run.RunID})
	}
	prefix, texts := "canceled: ", []string{}
	if c.Run != nil {
		var result struct {
			Message string `json:"message"`
		}
		err := a.runs.followRun(ctx, via, *c.Run, &result)
		switch failed, ok := errors.AsType[*report.RunError](err); {
		case ok && failed.Canceled:
			texts = append(texts, failed.Message)
		case err != nil:
			return err
		default:
			prefix, texts = "it ended before it could be canceled: ", append(texts, result.Message)
		}
	}
	nodes, err := invoke(ctx, a.terminal, via.NodeWorkOutcome, ops.NodeWorkQuery{Cluster: name, Work: c.NodeWork})
	return printCanceled(a.terminal, prefix+strings.Join(append(texts, nodes.Texts...), "; "), err)
}

// printCanceled prints how a canceled run has ended, unless there is an error.
func printCanceled(ui *terminal, text string, err error) error {
	if err != nil {
		return err
	}
	if ui.isJSON() {
		return ui.printResult(map[string]string{"message": text})
	}
	fmt.Fprintln(ui.out)
	printMessage(ui.out, text)
	return nil
}
