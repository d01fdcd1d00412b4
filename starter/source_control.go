package starter

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// withSource calls f with a source that exists, its store and Temporal.
func (a sourceCommands) withSource(ctx context.Context, name string, f func(client.Client, *store.Store, cluster.GitSource) error) error {
	st, err := a.store.openStore(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	src, err := a.named(ctx, st, name)
	if err != nil {
		return err
	}
	t, err := a.temporal.dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	return f(t, st, src)
}

// done prints what a command did.
func (a sourceCommands) done(name, format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	if a.isJSON() {
		return a.printJSON(map[string]string{"source": name, "message": text})
	}
	_, err := fmt.Fprintln(a.out, text)
	return err
}

func newSourcePause(a sourceCommands) *cobra.Command {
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
		ctx, name := cmd.Context(), args[0]
		if cmd.Flags().Changed("cluster") {
			if *reason != "" {
				return usageError{errors.New("--reason cannot be combined with --cluster")}
			}
			return a.pauseCluster(ctx, name, *only)
		}
		return a.withSource(ctx, name, func(t client.Client, _ *store.Store, _ cluster.GitSource) error {
			note := strings.TrimSpace("paused by " + currentUser() + " " + *reason)
			err := t.ScheduleClient().GetHandle(ctx, cluster.GitSourceID(name)).Pause(ctx, client.SchedulePauseOptions{Note: note})
			if err != nil {
				return connect.CLI.Fault("pause source "+name, err)
			}
			return a.done(name, "Source %s is paused.", name)
		})
	}
	return c
}

// commitID is a commit's id, or enough of its first digits to identify it.
var commitID = regexp.MustCompile(`^[0-9a-f]{7,64}$`)

var errCommitID = usageError{errors.New("--commit must be the id of a commit, or at least its first seven digits")}

func newSourceResume(a sourceCommands) *cobra.Command {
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
		ctx, name := cmd.Context(), args[0]
		if cmd.Flags().Changed("cluster") {
			if *commit != "" {
				return usageError{errors.New("--commit is for the whole source; give it without --cluster")}
			}
			return a.resumeCluster(ctx, name, *only)
		}
		if *commit != "" && !commitID.MatchString(*commit) {
			return errCommitID
		}
		return a.withSource(ctx, name, func(t client.Client, st *store.Store, src cluster.GitSource) error {
			err := t.ScheduleClient().GetHandle(ctx, cluster.GitSourceID(name)).Unpause(ctx, client.ScheduleUnpauseOptions{Note: "resumed by " + currentUser()})
			if err != nil && !missing(err) {
				return connect.CLI.Fault("resume source "+name, err)
			}
			if err := a.request(ctx, t, st, src, cluster.SourceRequest{Retry: true, Commit: *commit}); err != nil {
				return err
			}
			a.tellHeld(ctx, st, name)
			return a.done(name, "Source %s is syncing; check it with: %s", name, remedy.ShowSource(name))
		})
	}
	return c
}

func newSourceRemove(a sourceCommands) *cobra.Command {
	return &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a source and keep its clusters",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, name := cmd.Context(), args[0]
			return a.withSource(ctx, name, func(t client.Client, st *store.Store, src cluster.GitSource) error {
				if err := t.ScheduleClient().GetHandle(ctx, cluster.GitSourceID(name)).Delete(ctx); err != nil && !missing(err) {
					return connect.CLI.Fault("remove the schedule of source "+name, err)
				}
				if err := endFleetNotices(ctx, t, st, src); err != nil {
					return err
				}
				if err := st.Sources().Delete(ctx, name); err != nil {
					return err
				}
				return a.done(name, "Source %s is removed; its clusters stay.", name)
			})
		},
	}
}

// endFleetNotices ends the notices about the waves of a source, which no run will do after its removal.
func endFleetNotices(ctx context.Context, t client.Client, st *store.Store, src cluster.GitSource) error {
	status, _ := st.Sources().Status(ctx, src) // a source can be removed although that is damaged
	for _, n := range status.Fleet.Published {
		end := plan.EndOfFleetNotice(src.Name, n, time.Now())
		end.Outcome = "the source was removed"
		if err := t.SignalWorkflow(ctx, cluster.NoticesID(n.Cluster), "", api.SignalNotices, end); err != nil && !missing(err) {
			return connect.CLI.Fault("end the notices of source "+src.Name, err)
		}
	}
	return nil
}

// approveRemovals approves the deletion of machines for which a source waits, and reports whether one does. Those
// who approve upgrades need no store, so one that cannot be read is only mentioned. With a commit, only its file is approved.
func (a sourceCommands) approveRemovals(ctx context.Context, t client.Client, name, commit string) (bool, error) {
	st, err := a.store.openStore(ctx)
	if err != nil && commit != "" {
		return false, err
	}
	if err != nil {
		fmt.Fprintln(a.err, "Cannot check whether a Git source is waiting for approval: "+printable(err.Error()))
		return false, nil
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	sources, err := st.Sources().Names(ctx)
	if err != nil {
		return false, err
	}
	for _, source := range sources {
		v, err := viewSource(ctx, st, source)
		if fault.Is(err, fault.NotFound) {
			continue // removed in between
		}
		if err != nil {
			return false, err
		}
		for _, c := range v.Status.Clusters {
			if c.Name != name || c.State != cluster.FollowApproval {
				continue
			}
			at := cluster.GitCommit{ID: c.Commit}.Short()
			if !strings.HasPrefix(c.Commit, commit) && !strings.HasPrefix(v.Status.Commit.ID, commit) {
				return false, fault.New(fault.Conflict, "approve cluster "+name,
					"the commit waiting for approval is %s, which deletes %s; nothing was approved", at, strings.Join(c.Removes, ", "))
			}
			if err := a.request(ctx, t, st, v.Source, cluster.SourceRequest{Cluster: name, Digest: c.Digest, RemoveGroups: c.Removes}); err != nil {
				return false, err
			}
			return true, a.done(source, "Approved: source %s deletes parts of cluster %s: %s (commit %s)",
				source, name, strings.Join(c.Removes, ", "), at)
		}
	}
	return false, nil
}

// approveCommit approves what the file of a cluster deletes in a commit. An upgrade that runs gets no approval.
func (a sourceCommands) approveCommit(ctx context.Context, args []string, commit string) error {
	name := args[0]
	switch {
	case len(args) > 1:
		return usageError{errors.New("--commit approves deletions of a source, and NODE a step of an upgrade; give one of them")}
	case !commitID.MatchString(commit):
		return errCommitID
	}
	if err := validName(name); err != nil {
		return err
	}
	t, err := a.temporal.dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	found, err := a.approveRemovals(ctx, t, name, commit)
	if err == nil && !found {
		return fault.New(fault.NotFound, "approve cluster "+name, "no source is waiting for approval; see: %s", remedy.ListSources())
	}
	return err
}
