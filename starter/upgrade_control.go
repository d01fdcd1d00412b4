package starter

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/sourcecmd"
	"github.com/ichor-project/ichor/workflows/api"
)

func newApprove(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "approve NAME [NODE]",
		Short: "Approve an upgrade step, or deletions from Git",
		Long: `approve continues an upgrade that is waiting for approval. With NODE, the upgrade must be
waiting for that node. If no upgrade is running, approve allows the deletions that a Git
source is waiting for.`,
		Args: cobra.RangeArgs(1, 2),
	}
	commit := c.Flags().String("commit", "", "approve only the deletions of this commit, even during an upgrade")
	var flags cli.RequestFlags
	flags.Add(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("commit") {
			return sourcecmd.ApproveCommit(cmd.Context(), a, args, *commit)
		}
		r, err := forNode(&flags, args)
		if err != nil {
			return err
		}
		return approve(cmd.Context(), a, r)
	}
	return c
}

func newSkipNode(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "skip-node NAME NODE",
		Short: "Skip a node in a running upgrade",
		Long: `skip-node skips a pending, failed or blocked node in a running upgrade. A blocked node is
returned to a safe state and uncordoned. The next upgrade updates skipped nodes.

If the upgrade is waiting for a machine to join or leave, you can skip that machine too.`,
		Args: cobra.ExactArgs(2),
	}
	var flags cli.RequestFlags
	flags.Add(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		r, err := forNode(&flags, args)
		if err != nil {
			return err
		}
		return a.PrintReply(cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.SkipNode, r))
	}
	return c
}

// forNode returns the request for the arguments NAME [NODE].
func forNode(f *cli.RequestFlags, args []string) (r ops.NodeRequest, err error) {
	if r.Cluster = args[0]; len(args) > 1 {
		if r.Node = args[1]; r.Node == "" {
			return r, cli.UsageError{Err: errors.New("the name of the node is empty")}
		}
	}
	r.Request, err = f.Request()
	return r, err
}

// approve approves the step of a running upgrade. Without an operation it approves the deletions for which a source waits.
func approve(ctx context.Context, a *cli.App, r ops.NodeRequest) error {
	via := a.Runs.Operations()
	if r.Node == "" {
		latest, err := cli.Invoke(ctx, a.Terminal, via, ops.GetLatestRun, ops.ClusterQuery{Cluster: r.Cluster})
		if err != nil {
			return err
		}
		if l := latest.Lifecycle; l == nil || !l.Running {
			reply, err := cli.Invoke(ctx, a.Terminal, via, ops.ApproveDeletions, ops.DeletionsRequest{ClusterRequest: r.ClusterRequest, IfAny: true})
			if err != nil || reply.Source != "" {
				return a.PrintSourceReply(reply, err)
			}
			return fault.New(fault.NotFound, api.SignalApprove+" cluster "+r.Cluster, "no upgrade is running")
		}
	}
	return a.PrintReply(cli.Invoke(ctx, a.Terminal, via, ops.Approve, r))
}

func newCancel(a *cli.App) *cobra.Command {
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

func cancelOperation(ctx context.Context, a *cli.App, name string, detach bool) error {
	via := a.Runs.Operations()
	c, err := cli.Invoke(ctx, a.Terminal, via, ops.Cancel, ops.ClusterRequest{Cluster: name})
	switch {
	case err != nil || c.Terminated != "":
		return printCanceled(a.Terminal, c.Terminated, err)
	case detach && !a.IsJSON():
		return nil
	case detach && c.Run == nil:
		return a.PrintJSON(map[string]string{"cluster": name, "type": api.TypeUpgradeNode, "runID": c.NodeWork[0].RunID})
	case detach:
		return a.PrintJSON(map[string]string{"cluster": name, "type": c.Run.Type, "runID": c.Run.RunID})
	}
	prefix, texts := "canceled: ", []string{}
	if c.Run != nil {
		var result struct {
			Message string `json:"message"`
		}
		err := a.Runs.FollowRun(ctx, via, *c.Run, &result)
		switch failed, ok := errors.AsType[*report.RunError](err); {
		case ok && failed.Canceled:
			texts = append(texts, failed.Message)
		case err != nil:
			return err
		default:
			prefix, texts = "it ended before it could be canceled: ", append(texts, result.Message)
		}
	}
	nodes, err := cli.Invoke(ctx, a.Terminal, via, ops.GetNodeWorkOutcome, ops.NodeWorkQuery{Cluster: name, Work: c.NodeWork})
	return printCanceled(a.Terminal, prefix+strings.Join(append(texts, nodes.Texts...), "; "), err)
}

// printCanceled prints how a canceled run has ended, unless there is an error.
func printCanceled(ui *cli.Terminal, text string, err error) error {
	if err != nil {
		return err
	}
	return ui.PrintOutcome(map[string]string{"message": text}, text)
}
