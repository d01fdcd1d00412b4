package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// waitingChange returns the run with the cluster's lock if it has said that it would replace a node, or is replacing this one.
func waitingChange(ctx context.Context, t client.Client, name, node string) *runs.Lifecycle {
	l, err := runs.DescribeRun(ctx, t, name)
	if err != nil || l == nil || !l.Running || l.RunsAs() != api.TypeRollingUpgrade {
		return nil
	}
	if s, err := runs.UpgradeOf(ctx, t, name, l.RunID); err != nil || !s.TakesReplacement && !api.SameNode(name, s.Replacing(), node) {
		return nil
	}
	return l
}

// replaceThrough has a change that waits replace a node.
func (a direct) replaceThrough(ctx context.Context, t client.Client, l *runs.Lifecycle, r ReplaceRequest, out *Started) error {
	name, req := r.Cluster, api.UpgradeRequest{RequestID: r.ID, Node: r.Node, Lose: r.Lose, Reason: r.Reason, By: a.by}
	_, err := requestUpgrade(ctx, requester{a.queue, &out.Warned}, t, name, l.RunID, api.SignalReplaceNode, req, r.wait())
	if _, silent := errors.AsType[report.Unanswered](err); silent {
		return fault.New(fault.Unavailable, "replace "+r.Node, "no answer within %s; check the workers with: %s; then run the command again",
			r.wait(), remedy.Doctor())
	}
	if err != nil {
		return err
	}
	out.Tell("%s is waiting and holds the cluster's lock. It will replace the node and then continue to wait; %s stops both.", l.Type, remedy.Cancel(name))
	out.Run = Run{Cluster: name, Type: api.TypeReplaceNode, RunID: l.RunID, Replacing: r.Node}
	return nil
}

// replacingRun is a change that ends, for its watcher, with the replacement of a node.
type replacingRun struct {
	client.WorkflowRun
	temporal   client.Client
	name, node string
}

// Get implements client.WorkflowRun. The result is an api.ReplaceNodeResult.
func (r replacingRun) Get(ctx context.Context, result any) error {
	for {
		// It is read before the status: a run ends after its replacement, unless it is terminated.
		l, lerr := runs.DescribeRun(ctx, r.temporal, r.name)
		s, err := runs.UpgradeOf(ctx, r.temporal, r.name, r.GetRunID())
		slices.Reverse(s.Replacements)
		i := slices.IndexFunc(s.Replacements, func(n api.NodeReplacement) bool { return api.SameNode(r.name, n.Node, r.node) })
		switch {
		case i >= 0 && s.Replacements[i].Result != nil:
			body, err := json.Marshal(s.Replacements[i].Result)
			return cmp.Or(err, json.Unmarshal(body, result))
		case i >= 0 && (s.Replacements[i].Failure != nil || s.Replacements[i].Blocked != nil):
			f := cmp.Or(s.Replacements[i].Failure, s.Replacements[i].Blocked)
			return &report.RunError{Kind: f.Kind, Canceled: f.Kind == "", Message: f.Message, Remedy: f.Remedy}
		case err == nil && lerr == nil && (l == nil || !l.Running || l.RunID != r.GetRunID()):
			return &report.RunError{Message: "the change was terminated; run the command again to continue the replacement"}
		case !runs.Sleep(ctx, runs.PollEvery):
			return ctx.Err()
		}
	}
}
