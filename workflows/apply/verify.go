package apply

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/drift"
	"github.com/ichor-project/ichor/workflows/runbook"
)

const (
	// comparisons is how often a cluster is compared before a difference counts: nodes come and go meanwhile.
	comparisons = 3
	// comparisonWithin limits each of them.
	comparisonWithin = 2 * time.Minute
	// mostNamed limits the differences in the message of a result.
	mostNamed = 5
)

// verify compares the cluster with its spec after the change, and adds what is left to the result. Unless it is cancelled, the run
// succeeds all the same: the change is done, and its report is wanted.
func (a *application) verify(ctx workflow.Context) error {
	out := &a.result
	a.Progress.Cluster = out.Cluster
	for n := 1; ; n++ {
		found, err := drift.Compare(ctx, api.CheckDriftInput{Cluster: a.in.Metadata.Name, Within: cluster.Duration(comparisonWithin)})
		for _, name := range a.unreachable { // the result warns of them
			found.Harmless = append(found.Harmless, found.Unanswered[name])
		}
		// Machines that are no nodes count only as missing from the min of their group.
		out.Unknown = slices.DeleteFunc(found.Unknown, func(u string) bool { return slices.Contains(found.Harmless, u) })
		if out.Differences = a.withChangedBack(found.Differences); err != nil {
			out.Unknown = []string{"the whole cluster: " + runbook.MessageOf(err)}
		}
		var ignored []string
		if out.Created {
			ignored = driftplan.UnverifiedAtCreation(out.Differences)
			out.Differences = driftplan.EnforceUnverified(out.Differences, ignored)
		}
		if n == 1 {
			a.retryFirstMachines(ctx, found.Groups.Failed)
			if a.awaitOverdue(ctx, found.Groups) {
				continue
			}
		}
		if out.IsMet() {
			a.recordVerdict(ctx, activities.SettleRecordInput{Verified: found.Unverified})
			return nil
		}
		if n == comparisons || !a.settle(ctx, found, n) {
			a.recordVerdict(ctx, activities.SettleRecordInput{Unverified: ignored})
			reportUnmet(out)
			return ctx.Err()
		}
	}
}

// recordVerdict tells later runs which settings of machines they have to demand. An error does not change the verdict of this one.
func (a *application) recordVerdict(ctx workflow.Context, in activities.SettleRecordInput) {
	if in.Ref = a.Ref(); len(in.Verified)+len(in.Unverified) > 0 {
		_, _ = runbook.Call(ctx, &a.Caller, a.Short("record what was verified"), runbook.A.Records.SettleRecord, in)
	}
}

// retryFirstMachines lets new node groups try their failed machines again, which they do not by themselves. Errors do not count,
// since a comparison shows what is missing.
func (a *application) retryFirstMachines(ctx workflow.Context, failed []string) {
	for _, group := range failed {
		if runbook.HasGroup(a.in.Spec, group) {
			id := cluster.GroupID(a.Ref().Name, group)
			_ = workflow.SignalExternalWorkflow(ctx, id, "", api.SignalAttach, api.GroupMessage{Cluster: a.Ref()}).Get(ctx, nil)
		}
	}
}

// withChangedBack tolerates no other values in the objects of manifests that this run has changed.
func (a *application) withChangedBack(all []driftplan.Difference) []driftplan.Difference {
	for i, d := range all {
		named := func(m cluster.Manifest) bool { return m.Name == d.Manifest }
		now := slices.IndexFunc(a.in.Spec.Manifests, named)
		if now < 0 || a.result.Created {
			continue
		}
		had := slices.ContainsFunc(a.record.Spec.Manifests, func(m cluster.Manifest) bool { return named(m) && m.SHA256 == a.in.Spec.Manifests[now].SHA256 })
		if !had || a.in.Restore {
			all[i].Tolerated = false
			all[i].Remedy = "another client has changed it after it was applied; " + remedy.YieldFields()
		}
	}
	return all
}

// settle waits for what groups do by themselves after the nth comparison: they replace machines that are gone, and grow to their min. It
// returns false when it is cancelled. Other errors do not count, since the next comparison shows what is left.
func (a *application) settle(ctx workflow.Context, found drift.Comparison, n int) bool {
	if n == 1 && len(found.Gone) > 0 {
		_ = a.replaceGone(ctx, found.Groups, found.Gone)
	}
	short := map[string]int{}
	var names []string
	for _, g := range a.in.Spec.NodeGroups {
		has := found.Groups.Targets(func(m runbook.AnsweredMember) bool { return m.Group == g.Name })
		if !a.waitedForMin && len(has) < g.Min && slices.Contains(found.Groups.Names, g.Name) {
			short[g.Name], names = g.Min, append(names, g.Name)
		}
	}
	_ = runbook.ForEach(ctx, "grow", maxParallelCalls, names, func(ctx workflow.Context, group string) error {
		_, _ = runbook.Call(ctx, &a.Caller, a.Waiting("wait until group "+group+" has its min", a.Timing().Joined), runbook.A.Groups.ReadGroup,
			temporalact.ReadGroupInput{Ref: a.Ref(), Group: group, Until: joined, AtLeast: short[group]})
		return nil
	})
	if len(names) > 0 {
		a.waitedForMin = true
		return ctx.Err() == nil
	}
	return runbook.Sleep(ctx, time.Duration(n)*a.Timing().Backoff, "compare again") == nil
}

// reportUnmet begins the message of a result with what the cluster lacks.
func reportUnmet(out *api.ApplyResult) {
	var left []string
	for _, d := range driftplan.Unmet(out.Differences) {
		left = append(left, d.String())
	}
	verdict := "does not match its spec"
	if len(left) == 0 {
		verdict = "could not be compared with its spec"
	}
	for _, u := range out.Unknown {
		left = append(left, "not known: "+u)
	}
	if more := len(left) - mostNamed; more > 0 {
		left = append(left[:mostNamed], fmt.Sprintf("and %d more", more))
	}
	done := out.Message
	out.Message = fmt.Sprintf("cluster %q %s: %s", out.Cluster.Name, verdict, strings.Join(left, "; "))
	switch {
	case len(out.Corrected) > 0 && out.Upgraded == 0:
		out.Message += "; corrected: " + strings.Join(out.Corrected, ", ")
	case !out.Unchanged && !out.Created:
		out.Message += "; the change of " + done
	}
	out.Unchanged = false
}
