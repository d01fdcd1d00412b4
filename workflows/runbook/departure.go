package runbook

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// departureAttempts limits the attempts of one check. Without an answer no node counts as having left.
const departureAttempts = 3

// Departed returns which of some nodes have left the cluster, according to their groups and the cloud. Control planes never
// count: etcd still has their members.
func (d *Caller) Departed(ctx workflow.Context, ref cluster.Ref, nodes []wire.UpgradeTarget) watch.FindDepartedResult {
	if nodes = mayDepart(nodes); len(nodes) == 0 || ctx.Err() != nil {
		return watch.FindDepartedResult{}
	}
	own := &Caller{CloudContext: d.CloudContext} // a refused credential blocks nothing here
	opts := own.Short("check whether nodes have left the cluster")
	opts.RetryPolicy.MaximumAttempts, opts.WaitForCancellation = departureAttempts, false
	var all watch.FindDepartedResult
	for _, some := range batches(nodes) {
		out, err := Call(ctx, own, opts, A.Watch.FindDeparted, watch.FindDepartedInput{Ref: ref, Nodes: some})
		if err != nil && ctx.Err() == nil {
			workflow.GetLogger(ctx).Warn("it is not known whether nodes have left", "cluster", ref.Name, "error", MessageOf(err))
		}
		all.Gone, all.Leaving = append(all.Gone, out.Gone...), append(all.Leaving, out.Leaving...)
	}
	return all
}

func mayDepart(nodes []wire.UpgradeTarget) []wire.UpgradeTarget {
	return slices.DeleteFunc(slices.Clone(nodes), func(t wire.UpgradeTarget) bool { return t.Role != cluster.RoleWorker })
}

// Departure ends work on nodes when one of them leaves the cluster, as after a scale-down or a spot interruption.
type Departure struct {
	Caller *Caller
	Ref    cluster.Ref
	Nodes  []wire.UpgradeTarget
	// Patience is the time before the first check, and the least time between two.
	Patience time.Duration
	// OnlyGone, unless nil, reports whether the work has to go on for now although a group removes the node.
	OnlyGone func() bool
	// Interrupt, unless nil, ends the parts of the work that ignore a cancellation.
	Interrupt func()

	left bool
	stop workflow.CancelFunc
}

// checksPerWait makes the pause between two checks a share of the time that the work has taken, so that a workflow that is
// blocked for a year has about a hundred of them in its history.
const checksPerWait = 8

// Watch runs work, and cancels it when a node has left. It reports whether the work has failed or was cancelled with a node that
// has left; the error is nil then.
func (d *Departure) Watch(ctx workflow.Context, work func(workflow.Context) error) (left bool, err error) {
	if len(mayDepart(d.Nodes)) == 0 {
		return false, work(ctx)
	}
	workCtx, stop := workflow.WithCancel(ctx)
	d.stop = stop
	workflow.GoNamed(workCtx, "departure", func(ctx workflow.Context) {
		began := workflow.Now(ctx)
		for Sleep(ctx, max(d.Patience, workflow.Now(ctx).Sub(began)/checksPerWait), "check whether the node has left the cluster") == nil {
			d.Check(ctx)
		}
	})
	err = work(workCtx)
	stop()
	if err != nil && d.Check(ctx) {
		return true, nil
	}
	return false, err
}

// Check asks now whether a node of the watched work has left, and ends the work if so.
func (d *Departure) Check(ctx workflow.Context) bool {
	if d.left || d.stop == nil {
		return d.left
	}
	found := d.Caller.Departed(ctx, d.Ref, d.Nodes)
	if len(found.Gone) > 0 || len(found.Leaving) > 0 && (d.OnlyGone == nil || !d.OnlyGone()) {
		d.left = true
		d.stop()
		if d.Interrupt != nil {
			d.Interrupt()
		}
	}
	return d.left
}

// Left reports whether a check has found that a node has left.
func (d *Departure) Left() bool { return d.left }
