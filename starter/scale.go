package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

func newScale(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "scale CLUSTER/GROUP",
		Short: "Change the size of a node group",
		Long: `scale resizes a node group or deletes specific nodes. Pass exactly one of --to, --by and
--delete. A node with local volumes stays, unless --delete names it and --lose its volumes.

Exit codes: 1 if machines fail during --wait; 3 for an unknown node or a size outside min
and max; 4 if the group is paused or being deleted, or keeps nodes that it should delete.

Nodes are drained before they are deleted, respecting PodDisruptionBudgets.

A request that gets no answer (exit code 7) may still be applied. Repeat it with the same
--request-id, which is applied only once.

JSON: the group's answer. With --wait, the event "result" has request and group.`,
		Example: `  ichor scale demo/worker --to 5 --wait
  ichor scale demo/worker --by +2 --reason "launch day"
  ichor scale demo/worker --delete demo-worker-k3vxa`,
		Args: cobra.ExactArgs(1),
	}
	var flags cli.RequestFlags
	flags.Add(c)
	to := c.Flags().Int("to", 0, "target number of machines, between min and max")
	by := c.Flags().String("by", "", "number of machines to add, such as +2")
	nodes := c.Flags().StringSlice("delete", nil,
		"nodes to delete, by name, provider ID or machine id; the group shrinks")
	force := c.Flags().Bool("force", false, "skip the drain")
	lose := c.Flags().StringSlice("lose", nil, cli.LoseUsage)
	wait := c.Flags().Bool("wait", false, "wait until the group reaches its size or fails")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		g, err := runs.ParseGroup(args[0])
		if err != nil {
			return err
		}
		base, err := flags.Request()
		if err != nil {
			return err
		}
		req := ops.ScaleRequest{GroupRequest: ops.GroupRequest{Request: base, Group: args[0]}, Force: *force, Lose: *lose}
		if cmd.Flags().Changed("to") {
			req.To = to
		}
		if cmd.Flags().Changed("by") {
			if req.By, err = increase(*by); err != nil {
				return err
			}
		}
		if cmd.Flags().Changed("delete") {
			req.Delete = append([]string{}, *nodes...)
		}
		begun := time.Now()
		res, err := cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.Scale, req)
		if err != nil {
			return err
		}
		if req.Delete != nil && !*wait {
			if err := awaitCheck(cmd.Context(), a, g, res.Target); err != nil {
				return err
			}
		}
		if err := printGroupReply(a.Terminal, args[0], res, *wait); err != nil || !*wait {
			return err
		}
		return followAndReport(cmd.Context(), a, g, req.Operation(), begun, &res.ScaleResult)
	}
	return c
}

// increase reads the number of --by. There is no decrease by a number: the target may have changed meanwhile,
// and the number does not say which nodes to delete.
func increase(s string) (int, error) {
	n, err := strconv.Atoi(s)
	switch {
	case err != nil || n == 0:
		return 0, cli.UsageError{Err: fmt.Errorf("--by: %q is not a number of machines to add, as +2", s)}
	case n < 0:
		return 0, cli.UsageError{Err: errors.New("--by only adds machines; to remove some, set the number with --to or name the nodes with --delete")}
	}
	return n, nil
}

func newPause(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "pause NAME | CLUSTER/GROUP",
		Short: "Pause an upgrade or a node group",
		Long: `pause NAME pauses a cluster's upgrade, apply or rotation. It drains no further node and deletes
no machine; nodes that are being upgraded in place finish. The pause of a change belongs to
the cluster: after a new commit, apply or cancel, the next change starts paused. You can also
pause a cluster before a change begins. Autoscaling and repair continue, but repair leaves
stopped machines alone.

pause CLUSTER/GROUP stops a node group from creating, replacing and deleting machines.

A paused group refuses scaling requests, including the Cluster Autoscaler's. To continue,
run ichor resume.`,
		Args: cobra.ExactArgs(1),
	}
	var flags cli.RequestFlags
	flags.Add(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		base, err := flags.Request()
		if err != nil {
			return err
		}
		if strings.Contains(args[0], "/") {
			return steerGroup(cmd.Context(), a, ops.PauseGroup, ops.GroupRequest{Request: base, Group: args[0]})
		}
		return a.PrintReply(cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.Pause, ops.ClusterRequest{Request: base, Cluster: args[0]}))
	}
	return c
}

// scaled is the answer of `ichor scale --wait`.
type scaled struct {
	Request api.ScaleResult `json:"request"`
	Group   api.GroupStatus `json:"group"`
}

// withKept adds to the outcome of a wait why a group has more machines than were requested. If the wait itself has failed, the status is old.
func withKept(g runs.GroupName, s api.GroupStatus, requested int, err error) error {
	i := slices.IndexFunc(s.Members, func(m api.GroupMember) bool { return m.KeptForVolumes != "" })
	if s.Target <= requested || i < 0 {
		return err
	}
	kept := fmt.Sprintf("%s keeps %d machines: %s", g, s.Target, s.Members[i].KeptForVolumes)
	if err == nil {
		return &report.RunError{Kind: fault.Unsafe, Message: kept}
	}
	if other, ok := errors.AsType[*report.RunError](err); ok {
		return &report.RunError{Kind: cmp.Or(other.Kind, fault.Unsafe), Message: other.Message + "; " + kept, Remedy: other.Remedy}
	}
	return err
}

// checkTimeout is how long a deletion without --wait waits for the check of its nodes.
const checkTimeout = 15 * time.Second

// awaitCheck fails if a group keeps nodes that it was asked to delete, for their local volumes. Without an answer the request stands.
func awaitCheck(ctx context.Context, a *cli.App, g runs.GroupName, requested int) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	for {
		now, _ := ops.GetGroupProgress.Call(ctx, a.Runs.Operations(), ops.GroupQuery{Group: g.String()})
		if now.Group == nil {
			return nil
		}
		if !slices.ContainsFunc(now.Group.Members, func(m api.GroupMember) bool { return m.Checking }) || !runs.Sleep(ctx, runs.PollEvery) {
			return withKept(g, *now.Group, requested, nil)
		}
	}
}

// steerGroup pauses or resumes a group.
func steerGroup(ctx context.Context, a *cli.App, operation ops.Typed[ops.GroupRequest, ops.GroupReply], r ops.GroupRequest) error {
	res, err := cli.Invoke(ctx, a.Terminal, a.Runs.Operations(), operation, r)
	if err != nil {
		return err
	}
	return printGroupReply(a.Terminal, r.Group, res, false)
}

// printGroupReply prints the answer of a group. In JSON it is left to the result of a wait.
func printGroupReply(ui *cli.Terminal, group string, res ops.GroupReply, wait bool) error {
	switch {
	case !ui.IsJSON():
		fmt.Fprintf(ui.Out, "%s: %s (request %s)\n", group, phrase.Printable(res.Message), res.RequestID)
	case !wait:
		return ui.PrintJSON(res)
	}
	return nil
}

// followAndReport follows a group until it has no operation in progress.
func followAndReport(ctx context.Context, a *cli.App, g runs.GroupName, op string, begun time.Time, res *api.ScaleResult) error {
	s, err := followGroup(ctx, a.Runs, g, op, begun)
	if res != nil && (op == api.SignalSetTarget || op == api.SignalDeleteNodes) {
		err = withKept(g, s, res.Target, err)
	}
	if err != nil {
		return err
	}
	if a.IsJSON() {
		if res == nil {
			return a.PrintResult(map[string]any{"group": s})
		}
		return a.PrintResult(scaled{Request: *res, Group: s})
	}
	fmt.Fprintf(a.Out, "\n%s: %s.\n", g, groupview.CountMembers(s).Describe(s.Target))
	return nil
}
