// Package nodecmd has the commands that read from nodes: logs and support.
package nodecmd

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
)

// followEvery is the time between two reads of a log.
const followEvery = 2 * time.Second

// NewLogs returns the command logs.
func NewLogs(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "logs NAME NODE [SERVICE]",
		Short: "Show a node's services, or the log of one",
		Long: `logs prints the end of the log of one of Talos' services. Without SERVICE, it shows the node:
its versions, conditions, services, disks and events.

Through a server, operators read the logs of kubelet, etcd, trustd, containerd and udevd.
Other logs, such as machined, controller-runtime, kernel, apid and cri, may hold secrets and
need the role admin. The cluster's keys and tokens are masked, as is text in the form of a
credential.

JSON: the node's report, or lines and position. With --follow, one object for each read.`,
		Example: `  ichor logs demo demo-worker-k3vxa
  ichor logs demo demo-worker-k3vxa kubelet --follow`,
		Args: cobra.RangeArgs(2, 3),
	}
	var q ops.LogQuery
	var follow bool
	c.Flags().BoolVarP(&follow, "follow", "f", false, "print new lines until you press Ctrl-C, also across reboots")
	c.Flags().IntVar(&q.Lines, "tail", ops.DefaultLogLines, fmt.Sprintf("number of lines, at most %d", ops.MaxLogLines))
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if q.Cluster, q.Node = args[0], args[1]; len(args) == 3 {
			q.Service = args[2]
			return printLog(cmd.Context(), a, q, follow)
		}
		if follow || cmd.Flags().Changed("tail") {
			return cli.UsageError{Err: fmt.Errorf("--follow and --tail need a service after %s, such as kubelet", phrase.Printable(q.Node))}
		}
		n, err := cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.GetNode, q.NodeQuery)
		switch {
		case err != nil:
			return err
		case a.IsJSON():
			err = a.PrintJSON(n)
		default:
			err = printNode(a.Out, n)
		}
		if err == nil && n.Machine == nil && n.Object == nil {
			return fault.New(fault.Unavailable, "read node "+n.Name, "neither Talos nor Kubernetes reports on it")
		}
		return err
	}
	return c
}

func printLog(ctx context.Context, a *cli.App, q ops.LogQuery, follow bool) error {
	for away := false; ; {
		log, err := cli.Invoke(ctx, a.Terminal, a.Runs.Operations(), ops.GetLog, q)
		switch kind := report.KindOf(err); {
		case q.After != "" && ctx.Err() != nil:
			return nil //nolint:nilerr // that is how following ends
		case err == nil:
			if err := printLines(a, log, follow); err != nil || !follow {
				return err
			}
			q.After, away = log.Position, false
		case q.After == "" || kind != fault.Unavailable && kind != fault.NotYet && kind != fault.RateLimited:
			return err
		case !away:
			fmt.Fprintf(a.Err, "Waiting for the node: %s\n", phrase.Printable(err.Error()))
			away = true
		}
		runs.Sleep(ctx, followEvery)
	}
}

func printLines(a *cli.App, log ops.Log, follow bool) error {
	switch {
	case a.IsJSON() && !follow:
		return a.PrintJSON(log)
	case a.IsJSON() && len(log.Lines) > 0:
		return json.NewEncoder(a.Out).Encode(log)
	case log.Gap:
		fmt.Fprintln(a.Err, "Lines may be missing here: the node has rebooted, or logs faster than it is read.")
	}
	for _, line := range log.Lines {
		if _, err := fmt.Fprintln(a.Out, phrase.Printable(line)); err != nil {
			return err
		}
	}
	return nil
}
