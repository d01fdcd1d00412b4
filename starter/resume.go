package starter

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

func newResume(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "resume NAME | CLUSTER/GROUP",
		Short: "Retry blocked operations, or resume after a pause",
		Long: `resume NAME retries everything that is blocked in a cluster, ends its pause and retries the
failed nodes of its upgrade. Paused node groups stay paused.

resume CLUSTER/GROUP resumes one node group and retries its failed machines.`,
		Args: cobra.ExactArgs(1),
	}
	var flags requestFlags
	flags.add(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if strings.Contains(args[0], "/") {
			return groupCommands{a}.pauseOrResume(cmd.Context(), args[0], api.SignalResume, flags)
		}
		given := ""
		for _, f := range []string{"reason", "request-id", "timeout"} {
			if cmd.Flags().Changed(f) {
				given = f
			}
		}
		return a.resume(cmd.Context(), args[0], flags, given)
	}
	return c
}

// resume retries all blocked workflows of a cluster. Only an upgrade answers, so the flags are
// refused without one or a pause; given is one of them that was set.
func (a *app) resume(ctx context.Context, name string, flags requestFlags, given string) error {
	if err := flags.complete(); err != nil {
		return err
	}
	st, err := a.store.openStore(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	rec, err := record(ctx, st, name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	t, l, err := a.temporal.dialRun(ctx, name)
	if err != nil {
		return err
	}
	defer t.Close()
	if err := a.runs.tellMisplaced(ctx, t, name, rec); err != nil {
		return err
	}
	upgrading := l != nil && l.Running && l.runsAs() == api.TypeRollingUpgrade
	if given != "" && !upgrading && !rec.Pause.Active() {
		return usageError{fmt.Errorf("--%s requires CLUSTER/GROUP or a running upgrade", given)}
	}
	unpaused := false
	if rec.Pause.Active() {
		if upgrading, unpaused, err = a.runs.endPause(ctx, t, st, name, l, flags.timeout); err != nil {
			return err
		}
	}
	told, paused, err := a.resumeBlocked(ctx, t, name, rec, upgrading)
	if err != nil {
		return err
	}
	out := map[string]any{"told": told, "paused": paused}
	if upgrading {
		// Last, since a refusal of the upgrade is an error: it is neither paused nor blocked.
		req := api.UpgradeRequest{RequestID: flags.id, Reason: flags.reason, By: currentUser()}
		answer, err := upgradeCommands{a}.requestUpgrade(ctx, t, name, "", api.SignalResume, req, flags.timeout)
		if err != nil {
			return err
		}
		told++
		out["told"], out["upgrade"], out["requestID"] = told, answer.Message, flags.id
	}
	if unpaused {
		out["unpaused"] = true
	} else if told == 0 && len(paused) == 0 {
		return fault.New(fault.NotFound, "resume cluster "+name, "no operation is running")
	}
	if a.isJSON() {
		return a.printJSON(out)
	}
	fmt.Fprintf(a.out, "Resumed %s.\n", count(told, "run"))
	printResumed(a.out, name, out, paused)
	return nil
}

// printResumed prints what has become of the upgrade, the pause and the paused groups.
func printResumed(w io.Writer, name string, result map[string]any, paused []string) {
	if answer, ok := result["upgrade"]; ok {
		fmt.Fprintf(w, "The upgrade: %s\n", printable(fmt.Sprint(answer)))
	}
	if result["unpaused"] != nil {
		fmt.Fprintf(w, "The pause has ended. See what is left to do with: %s\n", remedy.Status(name))
	}
	for _, g := range paused {
		fmt.Fprintf(w, "%s stays paused; resume it with: %s\n", g, remedy.ResumeGroup(name, path.Base(g)))
	}
}

// endPause ends the recorded pause of a cluster while no operation runs. It reports whether an upgrade has the pause instead, which then
// takes the request. While another operation runs, the request is meant for that one, and the pause stays.
func (rc *runControl) endPause(ctx context.Context, t client.Client, st *store.Store, name string, l *lifecycle, wait time.Duration,
) (upgrading, ended bool, err error) {
	if l == nil || !l.Running {
		if ended, err = endRecordedPause(ctx, st, name); err != nil {
			return false, false, err
		}
		l, _ = describe(ctx, t, name) // one that has begun meanwhile may have read the pause
	}
	switch {
	case l == nil || !l.Running:
	case l.runsAs() == api.TypeRollingUpgrade:
		if paused := awaitInherited(ctx, t, name, wait); paused || !ended {
			return true, false, nil
		}
	case !ended:
		fmt.Fprintf(rc.ui.err, "Changes stay paused while %s runs; afterwards run again: %s\n", l.Type, remedy.EndPause(name))
	}
	return false, ended, nil
}

// tellMisplaced names the runs that no signal makes continue. It fails if the operation of the cluster is a mistaken run.
func (rc *runControl) tellMisplaced(ctx context.Context, t client.Client, name string, rec cluster.Record) error {
	for _, s := range rc.queue.misplacedRuns(ctx, t, idsOf(name), append([]string{cluster.LifecycleID(name)}, rec.GroupWorkflows...)...) {
		if s.mistaken() && s.id == cluster.LifecycleID(name) {
			return s.err(fault.Unavailable, "resume cluster "+name)
		}
		fmt.Fprintln(rc.ui.err, printable(s.problem().String()))
	}
	return nil
}

// resumeBlocked tells the workflows of a cluster to retry, except a running upgrade. It returns how many
// there are, and the groups that stay paused.
func (a *app) resumeBlocked(ctx context.Context, t client.Client, name string, rec cluster.Record, upgrading bool) (told int, paused []string, err error) {
	children, err := blockingWorkflows(ctx, t, name, rec)
	if err != nil {
		return 0, nil, err
	}
	var ids []string
	if !upgrading {
		ids = append(ids, cluster.LifecycleID(name))
	}
	paused = []string{}
	for _, g := range groupsOf(name, rec) {
		if _, memo, err := (groupCommands{a}).memo(ctx, t, g); err == nil && memo.Paused {
			paused = append(paused, g.String())
			continue
		}
		ids = append(ids, g.workflowID())
	}
	for _, id := range append(ids, children...) {
		err := t.SignalWorkflow(ctx, id, "", api.SignalResume, nil)
		switch {
		case err == nil:
			told++
		case !ended(err):
			return told, paused, connect.CLI.Fault("resume "+id, err)
		}
	}
	return told, paused, nil
}

// blockingWorkflows are the workflow ids for which the lifecycle run of a cluster waits: nodes of its upgrade, running
// image imports and releases, and those of other clusters with the same image. Work on a node may outlive an upgrade that was reset.
func blockingWorkflows(ctx context.Context, t client.Client, name string, rec cluster.Record) ([]string, error) {
	var out []string
	d, err := t.DescribeWorkflowExecution(ctx, cluster.LifecycleID(name), "")
	if err != nil && !ended(err) {
		return nil, connect.CLI.Fault("look for runs of cluster "+name, err)
	}
	for _, child := range d.GetPendingChildren() {
		if kind := child.GetWorkflowTypeName(); kind == api.TypeHoldImage || kind == api.TypeUpgradeNode {
			out = append(out, child.GetWorkflowId())
		}
	}
	imports := rec.Pinned.Image != "" && api.Running(d.GetWorkflowExecutionInfo().GetStatus())
	image := "/" + rec.Pinned.Image + "-" + rec.Spec.Cloud.Zone
	all, err := listRunning(ctx, t, "WorkflowType IN ('"+api.TypeHoldImage+"', '"+api.TypeUpgradeNode+"')")
	for _, e := range all {
		id := e.GetExecution().GetWorkflowId()
		if (imports && strings.HasSuffix(id, image) || strings.HasPrefix(id, cluster.NodeWorkID(name, ""))) && !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return out, connect.CLI.Fault("look for imports of the image, and work on nodes", err)
}
