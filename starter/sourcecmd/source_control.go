package sourcecmd

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

func newSourcePause(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "pause NAME",
		Short: "Pause syncing of a source or of one cluster",
		Long: `pause stops syncing. Changes in progress continue; use ichor cancel to stop them.

With waves, soak times and health gates stop too. To pause the running upgrades and keep
watching the clusters, use ichor fleet pause instead.`,
		Args: cobra.ExactArgs(1),
	}
	reason := c.Flags().String("reason", "", "reason, shown in Temporal")
	only := c.Flags().String("cluster", "", "pause only this cluster")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("cluster") {
			if *reason != "" {
				return cli.UsageError{Err: errors.New("--reason cannot be combined with --cluster")}
			}
			if err := runs.ValidName(*only); err != nil {
				return err
			}
		}
		r := ops.SourceRequest{Request: ops.Request{Reason: *reason}, Source: args[0], Cluster: *only}
		return a.PrintSourceReply(cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.PauseSource, r))
	}
	return c
}

func newSourceResume(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "resume NAME",
		Short: "Resume syncing and retry failed changes",
		Long: `resume syncs now and retries failed or refused changes. It does not end the halt of a source
with waves; ichor fleet resume does.`,
		Args: cobra.ExactArgs(1),
	}
	commit := c.Flags().String("commit", "", "resume after a force push, accepting the history that contains this commit")
	only := c.Flags().String("cluster", "", "resume only this cluster; required if it was paused or canceled individually")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := runs.ValidName(*only); err != nil && cmd.Flags().Changed("cluster") {
			return err
		}
		r := ops.SourceRequest{Source: args[0], Cluster: *only, Commit: *commit}
		return a.PrintSourceReply(cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.ResumeSource, r))
	}
	return c
}

func newSourceRemove(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a source and keep its clusters",
		Args:  cobra.ExactArgs(1),
		RunE:  func(cmd *cobra.Command, args []string) error { return removeSource(cmd.Context(), a, args[0]) },
	}
}

func removeSource(ctx context.Context, a *cli.App, name string) error {
	st, err := a.Store.OpenStore(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	src, err := ops.NamedSource(ctx, st, name)
	if err != nil {
		return err
	}
	t, err := a.Temporal.Dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	err = a.Store.Trail.Do(ctx, audit.Entry{Action: cli.ActionRemoveSource, Source: name}, func() error {
		if err := t.ScheduleClient().GetHandle(ctx, cluster.GitSourceID(name)).Delete(ctx); err != nil && !runs.Ended(err) {
			return connect.CLI.Fault("remove the schedule of source "+name, err)
		}
		if err := endFleetNotices(ctx, t, st, src); err != nil {
			return err
		}
		return st.Sources().Delete(ctx, name)
	})
	return a.PrintSourceReply(ops.SourceReply{Source: name, Message: "Source " + name + " is removed; its clusters stay."}, err)
}

// endFleetNotices ends the notices about the waves of a source, which no run will do after its removal.
func endFleetNotices(ctx context.Context, t client.Client, st *store.Store, src gitops.GitSource) error {
	status, _ := st.Sources().Status(ctx, src) // a source can be removed although that is damaged
	for _, n := range status.Fleet.Published {
		end := gitops.EndOfFleetNotice(src.Name, n, time.Now())
		end.Outcome = "the source was removed"
		if err := t.SignalWorkflow(ctx, cluster.NoticesID(n.Cluster), "", api.SignalNotices, end); err != nil && !runs.Ended(err) {
			return connect.CLI.Fault("end the notices of source "+src.Name, err)
		}
	}
	return nil
}

// ApproveCommit approves what the file of a cluster deletes in a commit.
func ApproveCommit(ctx context.Context, a *cli.App, args []string, commit string) error {
	if len(args) > 1 {
		return cli.UsageError{Err: errors.New("--commit approves deletions of a source, and NODE a step of an upgrade; give one of them")}
	}
	if err := ops.CheckCommit(commit); err != nil {
		return err
	}
	var r ops.DeletionsRequest
	r.Cluster, r.Seen.Commit = args[0], commit
	return a.PrintSourceReply(cli.Invoke(ctx, a.Terminal, a.Runs.Operations(), ops.ApproveDeletions, r))
}
