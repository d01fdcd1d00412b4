package nodegroup

import (
	"slices"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// A group at rest leaves its reads to MonitorNodes. The monitor only wakes it: all that the group acts on, it has read itself.

// cleanCheck is a comparison with the cloud that has found nothing to do. The monitor may repeat it while the group stays as it was.
type cleanCheck struct {
	input    watch.InspectGroupInput
	observed *watch.Observed
	// generation and inspected are those of the group's state when the last such comparison began.
	generation int64
	inspected  time.Time
}

// currentCleanCheck returns the last clean check, unless the group has changed since or wants another comparison.
func currentCleanCheck(g *group) *cleanCheck {
	if a := g.lastCleanCheck; a != nil && a.generation == g.state.Generation && a.inspected.Equal(g.state.Inspected) {
		return a
	}
	return nil
}

// noteCleanCheck records the outcome of a comparison. One that repeats the last one keeps its identity, so that the monitor's goes on.
func (c *comparison) noteCleanCheck(now cleanCheck, agrees bool) {
	last := c.lastCleanCheck
	switch {
	case !agrees || needsComparisons(c.group):
		c.lastCleanCheck = nil
	case last != nil && last.generation == now.generation && api.Equal(last.input, now.input) && api.Equal(last.observed, now.observed):
		*last = now
	default:
		c.lastCleanCheck = &now
	}
}

// needsComparisons reports whether a group has something to try again or to forget, which it does when it wakes for a comparison.
func needsComparisons(g *group) bool {
	return hasProblem(g) || g.state.Template != nil && g.state.Template.Incomplete ||
		slices.ContainsFunc(g.state.Members, func(m *api.Member) bool {
			return m.Phase != api.MemberReady || m.Lease != nil || m.KeptForVolumes != ""
		})
}

// comparisonDue is when the group compares itself with the cloud next.
func comparisonDue(g *group) time.Time {
	every := g.Timing().Reconcile
	if g.delegated != nil && g.delegated == currentCleanCheck(g) {
		every *= watch.ComparisonsPerOwn
	}
	return g.state.Inspected.Add(every)
}

// delegable returns the comparison that the monitor may repeat, if any. It compares when it reads the nodes, so not more often than that.
func (w *readiness) delegable() *cleanCheck {
	if w.Timing().Reconcile <= w.watchInterval() {
		return nil
	}
	return currentCleanCheck(w.group)
}

// rest waits until the monitor has seen a change or the request is outdated, and reports whether the nodes are to be read at once.
func (w *readiness) rest(ctx workflow.Context, nodes watch.WatchNodesInput, outdated func() bool) bool {
	in, reconcile := watch.AwaitChangeInput{Nodes: nodes, Every: w.watchInterval()}, w.Timing().Reconcile
	if w.delegated = w.delegable(); w.delegated != nil {
		in.Comparison = &watch.Comparison{Input: w.delegated.input, Observed: w.delegated.observed, Last: w.state.Inspected, Every: reconcile}
	}
	defer func() { w.delegated, w.watchBegan = nil, workflow.Now(ctx) }()
	woken := workflow.ExecuteActivity(workflow.WithActivityOptions(ctx, workflow.ActivityOptions{
		Summary: "wait for a change of the nodes of " + w.in.Group, RetryPolicy: &temporal.RetryPolicy{MaximumAttempts: 1},
		StartToCloseTimeout: maxRunAge + watch.ComparisonsPerOwn*max(reconcile, 0), // the run ends first, if anything wakes it
	}), runbook.A.Watch.AwaitChange, in)
	err := workflow.Await(ctx, func() bool {
		now := w.delegable()
		return woken.IsReady() || outdated() || now != nil && now != w.delegated
	})
	if err != nil || !woken.IsReady() {
		return err == nil
	}
	var change watch.Change
	if err := woken.Get(ctx, &change); err != nil {
		return false // its time is over
	}
	if w.monitorReport = change.Nodes; change.Cloud {
		w.compareSoon(workflow.Now(ctx))
		w.dirty = true
	}
	return !workflow.GetInfo(ctx).GetContinueAsNewSuggested()
}
