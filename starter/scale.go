package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

func newScale(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "scale CLUSTER/GROUP",
		Short: "Change the size of a node group",
		Long: `scale resizes a node group or deletes specific nodes. Pass exactly one of --to, --by and
--delete. Scaling down skips nodes with local volumes. With --delete or --force, Ichor
deletes even those nodes and their data.

Exit codes: 1 if machines fail during --wait; 3 for an unknown node or a size outside min
and max; 4 if the group is paused or being deleted, or keeps nodes that it should delete.

Nodes are drained before they are deleted, respecting PodDisruptionBudgets.

A request that gets no answer (exit code 7) may still be applied. Repeat it with the same
--request-id, which is applied only once.

JSON: the group's answer. With --wait, the event "result" has request and group.`,
		Example: `  ichor scale demo/worker --to 5 --wait
  ichor scale demo/worker --by +2 --reason "release day"
  ichor scale demo/worker --delete demo-worker-k3vxa`,
		Args: cobra.ExactArgs(1),
	}
	var flags requestFlags
	flags.add(c)
	to := c.Flags().Int("to", 0, "target number of machines, between min and max")
	by := c.Flags().String("by", "", "number of machines to add, such as +2")
	nodes := c.Flags().StringSlice("delete", nil,
		"nodes to delete, by name, provider ID or machine id; the group shrinks")
	force := c.Flags().Bool("force", false, "skip the drain and the check for local volumes")
	wait := c.Flags().Bool("wait", false, "wait until the group reaches its size or fails")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		g, err := parseGroup(args[0])
		if err != nil {
			return err
		}
		if err := flags.complete(); err != nil {
			return err
		}
		req := api.ScaleRequest{RequestID: flags.id, Origin: api.OriginPerson, Reason: flags.reason, By: currentUser(), Force: *force}
		given := 0
		var op string
		if cmd.Flags().Changed("to") {
			given++
			op, req.Target = api.SignalSetTarget, to
			if *to < 0 {
				return usageError{errors.New("--to must not be negative")}
			}
		}
		if cmd.Flags().Changed("by") {
			given++
			op = api.SignalIncreaseSize
			if req.Delta, err = increase(*by); err != nil {
				return err
			}
		}
		if cmd.Flags().Changed("delete") {
			given++
			op, req.Nodes = api.SignalDeleteNodes, *nodes
			for _, n := range *nodes {
				if strings.TrimSpace(n) == "" {
					return usageError{errors.New("--delete names an empty node")}
				}
			}
		}
		switch {
		case given != 1:
			return usageError{errors.New("give exactly one of --to, --by and --delete")}
		case *force && op == api.SignalIncreaseSize:
			return usageError{errors.New("--force cannot be combined with --by, which deletes nothing")}
		}
		return groupCommands{a}.requestAndReport(cmd.Context(), g, op, req, flags.timeout, *wait)
	}
	return c
}

// increase reads the number of --by. There is no decrease by a number: the target may have changed meanwhile,
// and the number does not say which nodes to delete.
func increase(s string) (int, error) {
	n, err := strconv.Atoi(s)
	switch {
	case err != nil || n == 0:
		return 0, usageError{fmt.Errorf("--by: %q is not a number of machines to add, as +2", s)}
	case n < 0:
		return 0, usageError{errors.New("--by only adds machines; to remove some, set the number with --to or name the nodes with --delete")}
	}
	return n, nil
}

func newPause(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "pause NAME | CLUSTER/GROUP",
		Short: "Pause an upgrade or a node group",
		Long: `pause NAME pauses a cluster's upgrade, apply or rotation. It drains no further node and deletes
no machine; nodes that are being upgraded in place finish. The pause of a change belongs to
the cluster: after a new commit, apply or cancel, the next change starts paused. You can also
pause a cluster before a change begins. Autoscaling and repair continue.

pause CLUSTER/GROUP stops a node group from creating, replacing and deleting machines.

A paused group refuses scaling requests, including the Cluster Autoscaler's. To continue,
run ichor resume.`,
		Args: cobra.ExactArgs(1),
	}
	var flags requestFlags
	flags.add(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !strings.Contains(args[0], "/") {
			return upgradeCommands{a}.pauseCluster(cmd.Context(), args[0], flags)
		}
		return groupCommands{a}.pauseOrResume(cmd.Context(), args[0], api.SignalPause, flags)
	}
	return c
}

// pauseOrResume pauses or resumes a group.
func (a groupCommands) pauseOrResume(ctx context.Context, name, op string, flags requestFlags) error {
	g, err := parseGroup(name)
	if err != nil {
		return err
	}
	if err := flags.complete(); err != nil {
		return err
	}
	return a.requestAndReport(ctx, g, op, api.ScaleRequest{RequestID: flags.id, Origin: api.OriginPerson, Reason: flags.reason, By: currentUser()},
		flags.timeout, false)
}

// scaled is the answer of `ichor scale --wait`.
type scaled struct {
	Request api.ScaleResult `json:"request"`
	Group   api.GroupStatus `json:"group"`
}

// requestAndReport sends a request to a group, prints the answer and, with wait, follows the group.
func (a groupCommands) requestAndReport(ctx context.Context, g groupName, op string, req api.ScaleRequest, within time.Duration, wait bool) error {
	var err error
	if req.Cluster, err = a.owner(ctx, g.cluster, req.Nodes); err != nil {
		return err
	}
	t, err := a.temporal.dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	begun := time.Now()
	res, err := a.request(ctx, t, g, op, req, within)
	if err != nil {
		return err
	}
	if a.isJSON() && !wait {
		return a.printJSON(res)
	}
	if !a.isJSON() {
		fmt.Fprintf(a.out, "%s: %s (request %s)\n", g, printable(res.Message), res.RequestID)
	}
	if !wait {
		return nil
	}
	return a.followAndReport(ctx, t, g, op, begun, &res)
}

// followAndReport follows a group until it has no operation in progress.
func (a groupCommands) followAndReport(ctx context.Context, t client.Client, g groupName, op string, begun time.Time, res *api.ScaleResult) error {
	s, err := a.followGroup(ctx, t, g, op, begun)
	if res != nil && op == api.SignalSetTarget {
		err = withKept(g, s, res.Target, err)
	}
	if err != nil {
		return err
	}
	if a.isJSON() {
		if res == nil {
			return a.printResult(map[string]any{"group": s})
		}
		return a.printResult(scaled{Request: *res, Group: s})
	}
	fmt.Fprintf(a.out, "\n%s: %s.\n", g, countMembers(s).describe(s.Target))
	return nil
}

// withKept adds to the outcome of a wait why a group has more machines than were requested. If the wait itself has failed, the status is old.
func withKept(g groupName, s api.GroupStatus, requested int, err error) error {
	i := slices.IndexFunc(s.Members, func(m api.GroupMember) bool { return m.Spared != "" })
	if s.Target <= requested || i < 0 {
		return err
	}
	kept := fmt.Sprintf("%s keeps %d machines: %s", g, s.Target, s.Members[i].Spared)
	if err == nil {
		return &runError{Kind: fault.Unsafe, Message: kept}
	}
	if other, ok := errors.AsType[*runError](err); ok {
		return &runError{Kind: cmp.Or(other.Kind, fault.Unsafe), Message: other.Message + "; " + kept, Remedy: other.Remedy}
	}
	return err
}

// owner returns the cluster with its uid in the store, so that the request cannot reach a group of another
// cluster with the same name. Without a record, as for clusters that Ichor did not create, and with a store that
// cannot be read, the request is sent without the uid. Errors: Conflict for a released cluster, and if one of the nodes to delete
// has the name of an earlier one, since the request may be a repetition.
func (a groupCommands) owner(ctx context.Context, name string, nodes []string) (cluster.Ref, error) {
	rec := a.store.meant(ctx, name)
	if rec.Phase == cluster.PhaseDeleted {
		return cluster.Ref{}, nil
	}
	for _, node := range nodes {
		if n := rec.Nodes[path.Base(node)]; n.Reused { // its provider ID ends with its name
			return rec.Ref, cmp.Or[error](refuseReleased(rec), fault.New(fault.Conflict, "delete "+node,
				"an earlier node had this name, too; nothing was deleted. To delete the latest one, pass its machine id: --delete %s", n.MachineID))
		}
	}
	return rec.Ref, refuseReleased(rec)
}
