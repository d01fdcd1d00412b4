package starter

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

func newNotify(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "notify NAME",
		Short: "Send a test notification to a cluster's receivers",
		Long: `notify sends a test notification to the receivers in spec.notify. If there are none, it uses
the Ichor workers' --notify setting. Test alerts are resolved immediately.

Exit codes: 1 if a receiver rejects the notification, 5 if there are no receivers.`,
		Example: `  ichor notify demo`,
		Args:    cobra.ExactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return testReceivers(cmd.Context(), a, args[0]) },
	}
}

// testReceivers sends test messages. A receiver that does not accept one is an error.
func testReceivers(ctx context.Context, a *cli.App, name string) error {
	if err := runs.ValidName(name); err != nil {
		return err
	}
	t, _, err := a.Store.DialRecord(ctx, name)
	if err != nil {
		return err
	}
	defer t.Close()
	if err := a.Queue.NeedWorker(ctx, t, "send a test notification"); err != nil {
		return err
	}
	run, err := t.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: cluster.NoticesID(name) + "-test-" + uuid.NewString(), TaskQueue: a.Config.TaskQueue, WorkflowExecutionTimeout: ops.PlanTimeout,
		StaticSummary: name + ": test notifications",
	}, api.TypeSendNotices, api.SendNoticesInput{Cluster: name, Test: true})
	if err != nil {
		return connect.CLI.Fault("start "+api.TypeSendNotices, err)
	}
	var r api.SendNoticesResult
	if err := report.RunFailure(runs.AwaitOutcomeWithin(ctx, ops.PlanTimeout, run, &r)); err != nil {
		return err
	}
	if a.IsJSON() {
		err = a.PrintResult(r)
	} else {
		for _, s := range r.Sent {
			if s.Problem == "" {
				fmt.Fprintf(a.Out, "✔ %s\n", phrase.Printable(s.Receiver.String()))
			} else {
				fmt.Fprintf(a.Out, "✘ %s\n  %s\n", phrase.Printable(s.Receiver.String()), phrase.Printable(s.Problem))
			}
		}
	}
	for _, s := range r.Sent {
		if s.Problem != "" && err == nil {
			err = &report.RunError{Message: r.Message}
		}
	}
	return err
}
