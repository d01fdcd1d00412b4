package runbook

import (
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Turn is the disturbance of one node, after which nothing may be worse than before: see docs/reference/conditions.md. The zero value
// compares nothing.
type Turn struct {
	watch.NoteNodeResult
	caller *Caller
	ref    cluster.Ref
	// Passed says that the node was seen to be no worse. The baseline of one that was replaced is that of its successor by then.
	Passed bool
}

// noteWithin limits the read before a turn, which waits for a few minutes if the node is not settled.
const noteWithin = 10 * time.Minute

// BeginTurn notes the conditions of a node that is about to be disturbed.
func (d *Caller) BeginTurn(ctx workflow.Context, ref cluster.Ref, node wire.UpgradeTarget, of cluster.TurnKind) (Turn, error) {
	if !Since(ctx, Release3) {
		return Turn{}, nil
	}
	out, err := Call(ctx, d, d.Waiting("read the conditions of "+node.Node.Name, noteWithin), A.Watch.NoteNode,
		watch.NoteNodeInput{Ref: ref, Target: node, Of: of})
	if err != nil {
		return Turn{}, err
	}
	return Turn{NoteNodeResult: out, caller: d, ref: ref}, nil
}

// Replaces says that a new machine is about to be requested in place of the node, and has to meet its baseline.
func (t *Turn) Replaces(ctx workflow.Context) { t.Baseline.Replaced = workflow.Now(ctx) }

// Await returns when the node is no worse than before. Errors: NotYet, with the condition and its remedy, when the time is over.
func (t *Turn) Await(ctx workflow.Context) error {
	if t.caller == nil {
		return nil
	}
	out, err := Call(ctx, t.caller, t.caller.Waiting("conditions of "+t.Baseline.Node.Name, t.caller.Timing().Joined), A.Watch.VerifyNodes,
		watch.VerifyNodesInput{Ref: t.ref, Baselines: []cluster.NodeBaseline{t.Baseline}})
	if t.Passed = err == nil; len(out.Successors) > 0 {
		t.Baseline = out.Successors[0]
	}
	return err
}

// Postpone records the baseline of a node that has not passed, so that it is compared before a change disturbs another one.
func (t *Turn) Postpone(ctx workflow.Context) error {
	if t.caller == nil || t.Passed {
		return nil
	}
	_, err := Call(ctx, t.caller, t.caller.Short("record how "+t.Baseline.Node.Name+" was"), A.Watch.VerifyNodes,
		watch.VerifyNodesInput{Ref: t.ref, Baselines: []cluster.NodeBaseline{t.Baseline}, Later: true})
	return err
}
