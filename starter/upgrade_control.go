package starter

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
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
	step := upgradeRequestCommand(a, c, api.SignalApprove).RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("commit") {
			return sourceCommands{a}.approveCommit(cmd.Context(), args, *commit)
		}
		return step(cmd, args)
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
	return upgradeRequestCommand(a, c, api.SignalSkipNode)
}

// upgradeRequestCommand makes a command that asks a running upgrade for something.
func upgradeRequestCommand(a *app, c *cobra.Command, op string) *cobra.Command {
	var flags requestFlags
	flags.add(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		node := ""
		if len(args) > 1 {
			if node = args[1]; node == "" {
				return usageError{errors.New("the name of the node is empty")}
			}
		}
		return upgradeCommands{a}.sendUpgradeRequest(cmd.Context(), args[0], op, node, flags)
	}
	return c
}

// sendUpgradeRequest asks the running upgrade of a cluster for something.
func (a upgradeCommands) sendUpgradeRequest(ctx context.Context, name, op, node string, flags requestFlags) error {
	if err := validName(name); err != nil {
		return err
	}
	if err := flags.complete(); err != nil {
		return err
	}
	t, l, err := a.temporal.dialRun(ctx, name)
	if err != nil {
		return err
	}
	defer t.Close()
	if (l == nil || !l.Running) && op == api.SignalApprove && node == "" {
		if found, err := sourceCommands(a).approveRemovals(ctx, t, name, ""); found || err != nil {
			return err
		}
	}
	switch s := a.queue.strandedRun(ctx, t, cluster.LifecycleID(name)); {
	case l == nil || !l.Running:
		return fault.New(fault.NotFound, op+" cluster "+name, "no upgrade is running")
	case s.mistaken():
		return s.err(fault.Unavailable, op+" cluster "+name)
	case l.runsAs() != api.TypeRollingUpgrade && (l.Type != api.TypeRotateSecrets || op != api.SignalPause):
		return fault.New(fault.Conflict, op+" cluster "+name, "%s runs (run %s), and only upgrades accept this request; watch it with: %s", l.Type,
			l.RunID, remedy.Watch(name))
	}
	run, req := "", api.UpgradeRequest{RequestID: flags.id, Node: node, Reason: flags.reason, By: currentUser()}
	if op == api.SignalApprove {
		run = l.RunID // a later run asks for something else
		if req.Asks, err = askedStep(ctx, t, name, run, flags.timeout); err != nil {
			return err
		}
	}
	res, err := a.requestUpgrade(ctx, t, name, run, op, req, flags.timeout)
	if err != nil {
		return err
	}
	if a.isJSON() {
		return a.printJSON(map[string]string{"cluster": name, "requestID": flags.id, "message": res.Message})
	}
	fmt.Fprintf(a.out, "%s: %s\n", name, printable(res.Message))
	return nil
}

// askedStep reads which step of a run waits for an approval; it is empty if none does. Like a request, it waits for a worker.
func askedStep(ctx context.Context, t client.Client, name, runID string, wait time.Duration) (*string, error) {
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		s, err := upgradeOf(waiting, t, name, runID)
		if fault.Is(err, fault.Unauthorized) {
			return nil, err
		}
		if err == nil || waiting.Err() == nil && !fault.Is(err, fault.Unavailable) { // a run that has not begun its upgrade refuses the query
			return &s.Asks, nil
		}
		select {
		case <-waiting.Done():
			if ctx.Err() != nil {
				return nil, interrupted{}
			}
			return nil, fault.New(fault.Unavailable, "approve cluster "+name,
				"could not read within %s which step is waiting, so nothing was approved; check the workers with: %s; then run the command again",
				wait, remedy.Doctor())
		case <-time.After(pollEvery):
		}
	}
}

// requestUpgrade sends a request to an upgrade and waits for its answer. A later run does not know the
// id, but refuses what is already done. With a run id, the request goes to no other run.
func (a upgradeCommands) requestUpgrade(
	ctx context.Context, t client.Client, name, runID, op string, req api.UpgradeRequest, wait time.Duration,
) (api.UpgradeAnswer, error) {
	var answer api.UpgradeAnswer
	err := a.runs.sendUpdate(ctx, t, updateRequest{
		workflowID: cluster.LifecycleID(name), runID: runID, op: op, id: req.RequestID, request: req, answer: &answer,
		receiver: "cluster " + name, refused: name + ": " + op, afterInterrupt: "check with: " + string(remedy.Status(name)),
		noRun: func(ctx context.Context) error {
			l, err := describe(ctx, t, name)
			if err == nil && (l == nil || !l.Running) {
				return fault.New(fault.NotFound, op+" cluster "+name, "the upgrade has ended")
			}
			if err == nil && runID != "" && l.RunID != runID {
				return fault.New(fault.Conflict, op+" cluster "+name,
					"the upgrade continued in a new run; see what it waits for with: %s", remedy.Status(name))
			}
			return nil // the request is repeated
		},
	}, wait)
	return answer, err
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
		return upgradeCommands{a}.cancel(cmd.Context(), args[0], *detach)
	}
	return c
}

var toContinue = "; to continue, " + remedy.Repeat()

// cancelEffects describes what a run does after its cancellation.
var cancelEffects = map[string]remedy.Remedy{
	api.TypeRollingUpgrade:   "no other node is started; a node that was not rebooted yet keeps its system, a rebooted one is finished",
	api.TypeProvisionCluster: "it stops at the next safe point and rolls back or keeps its resources, as the spec says",
	api.TypeApplyCluster:     "it stops at the next safe point" + toContinue,
	api.TypeDeleteCluster:    "it stops at the next safe point" + toContinue,
	api.TypeReleaseCluster:   "it stops if it has not stopped the node groups yet, and finishes otherwise",
	api.TypeImportCluster:    "it is removed from the store unless it has finished its backup; no node is changed",
	api.TypeRollbackNode:     "the rollback is finished if the node is already rebooting, and dropped otherwise",
	api.TypeRestoreCluster:   "it stops before its next step" + toContinue,
	api.TypeReplaceNode:      "it stops before its next step" + toContinue,
	api.TypeRotateSecrets:    "it stops before its next step, and says how to continue",
}

func (a upgradeCommands) cancel(ctx context.Context, name string, detach bool) error {
	if err := validName(name); err != nil {
		return err
	}
	t, l, err := a.temporal.dialRun(ctx, name)
	if err != nil {
		return err
	}
	defer t.Close()
	work, unlisted := a.cancelNodeWork(ctx, t, name, l)
	switch runs := l != nil && l.Running; {
	case unlisted != nil && !runs:
		return unlisted
	case unlisted != nil:
		fmt.Fprintf(a.err, "ichor: %v\n", unlisted)
	case !runs:
		return a.cancelOnlyNodeWork(ctx, t, name, work, detach)
	}
	// Without a run id, since an upgrade may have continued in a new run.
	if err := t.CancelWorkflow(ctx, cluster.LifecycleID(name), ""); err != nil {
		if ended(err) {
			return fault.New(fault.NotFound, "cancel cluster "+name, "the run has just ended")
		}
		return connect.CLI.Fault("cancel "+l.Type, err)
	}
	a.store.tellCancel(ctx, name)
	if text, err := a.queue.endUnbegun(ctx, t, name, l.RunID); err != nil || text != "" {
		return a.printCanceled(text, err)
	}
	fmt.Fprintf(a.err, "Canceling %s (run %s): %s.\n", l.Type, l.RunID, cancelEffects[l.runsAs()])
	if detach {
		if a.isJSON() {
			return a.printJSON(map[string]string{"cluster": name, "type": l.Type, "runID": l.RunID})
		}
		return nil
	}
	var result struct {
		Message string `json:"message"`
	}
	err = a.runs.follow(ctx, t, name, l.Type, t.GetWorkflow(ctx, cluster.LifecycleID(name), l.RunID), &result)
	text := "it ended before it could be canceled: " + result.Message
	if failed, ok := errors.AsType[*runError](err); ok && failed.Canceled {
		text, err = "canceled: "+failed.Message, nil
	}
	if err != nil {
		return err
	}
	nodes, err := awaitNodeWork(ctx, t, work)
	return a.printCanceled(strings.Join(append([]string{text}, nodes...), "; "), err)
}

// printCanceled prints how a canceled run has ended, unless there is an error.
func (a upgradeCommands) printCanceled(text string, err error) error {
	if err != nil {
		return err
	}
	if a.isJSON() {
		return a.printResult(map[string]string{"message": text})
	}
	fmt.Fprintln(a.out)
	printMessage(a.out, text)
	return nil
}
