package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// waitingChange returns the run with the cluster's lock if it has said that it would replace a node, or is replacing this one.
func waitingChange(ctx context.Context, t client.Client, name, node string) *lifecycle {
	l, err := describe(ctx, t, name)
	if err != nil || l == nil || !l.Running || l.runsAs() != api.TypeRollingUpgrade {
		return nil
	}
	if s, err := upgradeOf(ctx, t, name, l.RunID); err != nil || !s.TakesReplacement && !api.SameNode(name, s.Replacing(), node) {
		return nil
	}
	return l
}

// replaceThrough has a change that waits replace a node, and shows the progress.
func (a upgradeCommands) replaceThrough(ctx context.Context, t client.Client, l *lifecycle, name, node string, detach bool) error {
	req := api.UpgradeRequest{RequestID: newRequestID(), Node: node, By: currentUser()}
	_, err := a.requestUpgrade(ctx, t, name, l.RunID, api.SignalReplaceNode, req, requestTimeout)
	if _, silent := errors.AsType[unanswered](err); silent {
		return fault.New(fault.Unavailable, "replace "+node, "no answer within %s; check the workers with: %s; then run the command again",
			requestTimeout, remedy.Doctor())
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(a.err, "%s is waiting and holds the cluster's lock. It will replace the node and then continue to wait; %s stops both.\n",
		l.Type, remedy.Cancel(name))
	if detach {
		return a.started(name, l.RunID)
	}
	var out api.ReplaceNodeResult
	run := replacingRun{t.GetWorkflow(ctx, cluster.LifecycleID(name), l.RunID), t, name, node}
	if err := a.runs.follow(ctx, t, name, api.TypeReplaceNode, run, &out); err != nil {
		return err
	}
	return a.printRepaired(out, out.Message)
}

// replacingRun is a change that ends, for its watcher, with the replacement of a node.
type replacingRun struct {
	client.WorkflowRun
	temporal   client.Client
	name, node string
}

// Get implements client.WorkflowRun for a *api.ReplaceNodeResult.
func (r replacingRun) Get(ctx context.Context, result any) error {
	for {
		// It is read before the status: a run ends after its replacement, unless it is terminated.
		l, lerr := describe(ctx, r.temporal, r.name)
		s, err := upgradeOf(ctx, r.temporal, r.name, r.GetRunID())
		slices.Reverse(s.Replacements)
		i := slices.IndexFunc(s.Replacements, func(n api.NodeReplacement) bool { return api.SameNode(r.name, n.Node, r.node) })
		switch {
		case i >= 0 && s.Replacements[i].Result != nil:
			*result.(*api.ReplaceNodeResult) = *s.Replacements[i].Result
			return nil
		case i >= 0 && (s.Replacements[i].Failure != nil || s.Replacements[i].Blocked != nil):
			f := cmp.Or(s.Replacements[i].Failure, s.Replacements[i].Blocked)
			return &runError{Kind: f.Kind, Canceled: f.Kind == "", Message: f.Message, Remedy: f.Remedy}
		case err == nil && lerr == nil && (l == nil || !l.Running || l.RunID != r.GetRunID()):
			return &runError{Message: "the change was terminated; run the command again to continue the replacement"}
		case !sleep(ctx, pollEvery):
			return ctx.Err()
		}
	}
}
