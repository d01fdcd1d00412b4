package apply

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

// sizes reduces node groups to their max.
type sizes struct {
	*scope
	// confirmed says that groups are to be reduced: those in only, or all if that is empty.
	confirmed bool
	only      []string

	// requests counts the requests to groups, for their ids.
	requests int
}

// reduce reduces one oversized group after the other, each in a step of its own.
func (s *sizes) reduce(ctx workflow.Context) error {
	for _, g := range s.oversized() {
		step := "reduce group " + g.Name
		if err := s.Book.Step(ctx, step, func(ctx workflow.Context) error {
			x := s.control.Disruption(step, step)
			if err := x.AwaitAdmission(ctx); err != nil {
				return err
			}
			return x.Run(ctx, func() error { return s.shrink(ctx, x, g) })
		}); err != nil {
			return err
		}
	}
	return nil
}

// sizeOf is the number of machines that count towards the target of a group, according to its reports.
func (s *sizes) sizeOf(group string) int {
	n := 0
	if v := s.Book.Groups[group]; v != nil {
		for _, m := range v.Members {
			if m.Counted() {
				n++
			}
		}
	}
	return n
}

// oversized are the wanted node groups that have more machines than their max and are to be reduced.
func (s *sizes) oversized() []cluster.NodeGroup {
	if !s.confirmed {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.Cluster.Resolved.Spec.NodeGroups), func(g cluster.NodeGroup) bool {
		return s.sizeOf(g.Name) <= g.Max || len(s.only) > 0 && !slices.Contains(s.only, g.Name)
	})
}

// oversizedText names the groups that were not reduced to their max; empty when there are none.
func (s *sizes) oversizedText() string {
	var out []string
	for _, g := range s.oversized() {
		out = append(out, fmt.Sprintf("%s (%s, max %d)", g.Name, phrase.Count(s.sizeOf(g.Name), "machine"), g.Max))
	}
	if len(out) == 0 {
		return ""
	}
	return "; groups with more machines than their max: " + strings.Join(out, ", ")
}

// shrink lets a group drain and delete its machines beyond max, and waits until they are gone. The group
// chooses them: those that are not ready first.
func (s *sizes) shrink(ctx workflow.Context, x *runbook.Disruption, g cluster.NodeGroup) error {
	s.State.Begun = true
	ask := func() error { return s.Book.AskGroups(ctx, []string{cluster.GroupID(s.Book.Ref().Name, g.Name)}) }
	if err := ask(); err != nil {
		return err
	}
	had, before := s.sizeOf(g.Name), slices.Clone(s.Book.Group(g.Name).Members)
	for try := 1; s.sizeOf(g.Name) > g.Max; try++ {
		switch why := s.Book.Group(g.Name).Paused; {
		case why != "":
			return runbook.Fail(fault.Conflict, "the group has more machines than its max of %d, and is paused (%s); resume it first: %s",
				g.Max, why, remedy.ResumeGroup(s.Book.Ref().Name, g.Name))
		case try > maxRequests:
			return runbook.Fail(fault.Conflict, "the group keeps %s, more than its max of %d; see: %s",
				phrase.Count(s.sizeOf(g.Name), "machine"), g.Max, remedy.Group(s.Book.Ref().Name, g.Name))
		}
		if err := s.setTarget(ctx, x, g); err != nil {
			return err
		}
		if err := ask(); err != nil {
			return err
		}
		if s.sizeOf(g.Name) <= g.Max {
			break
		}
		// After its start, a group applies requests when it has compared itself with the cloud.
		if err := runbook.Sleep(ctx, time.Duration(try)*s.Book.Timing().Backoff, "wait until group "+g.Name+" accepts the request"); err != nil {
			return err
		}
	}
	if err := s.awaitRemovals(ctx, g, before); err != nil {
		return err
	}
	if had > g.Max {
		s.outcome.reduced = append(s.outcome.reduced, g.Name)
		s.outcome.others = append(s.outcome.others, fmt.Sprintf("group %s was reduced from %d to %s", g.Name, had, phrase.Count(g.Max, "machine")))
	}
	return nil
}

// awaitRemovals waits for the deletion of the members that have left a group. One with local volumes returns, and another one
// leaves instead if there is any.
func (s *sizes) awaitRemovals(ctx workflow.Context, g cluster.NodeGroup, before []api.MemberStatus) error {
	hasLeft := func(m api.MemberStatus) bool {
		return !slices.ContainsFunc(s.Book.Group(g.Name).Members, func(o api.MemberStatus) bool { return o.ID == m.ID })
	}
	why := fmt.Sprintf("see: %s", remedy.Group(s.Book.Ref().Name, g.Name))
	for {
		var rest []api.MemberStatus
		for _, m := range before {
			if !hasLeft(m) {
				rest = append(rest, m)
			} else if err := s.waitGone(ctx, m); runbook.ReasonOf(err) == fault.LocalVolumes {
				why = runbook.MessageOf(err)
			} else if err != nil {
				return err
			}
		}
		if len(rest) == len(before) {
			return nil
		}
		if err := s.Book.AskGroups(ctx, []string{cluster.GroupID(s.Book.Ref().Name, g.Name)}); err != nil {
			return err
		}
		if n := s.sizeOf(g.Name); n > g.Max {
			return runbook.Fail(fault.Unsafe, "the group keeps %s, more than its max of %d; %s", phrase.Count(n, "machine"), g.Max, why)
		}
		before = rest
	}
}

// maxRequests is how often a group is asked for its max before an operator decides.
const maxRequests = 10

// setTarget sets the size of a group to its max. Each request has an id of its own, since a group answers
// a repeated one as before, even if that was a refusal.
func (s *sizes) setTarget(ctx workflow.Context, x *runbook.Disruption, g cluster.NodeGroup) error {
	s.requests++
	err := x.Signal(ctx, cluster.GroupID(s.Book.Ref().Name, g.Name), api.SignalSetTarget, api.ScaleRequest{
		RequestID: fmt.Sprintf("%s-size-%s-%d", workflow.GetInfo(ctx).WorkflowExecution.RunID, g.Name, s.requests),
		Cluster:   s.Book.Ref(), Target: new(g.Max), Reason: fmt.Sprintf("the spec allows at most %s", phrase.Count(g.Max, "machine")),
		Drain: s.Strategy.DrainOverride(s.Book.Spec, g.Name).Request(), Removal: true, Lose: s.Cluster.Lose,
	})
	if runbook.IsNotRunning(err) {
		return runbook.Fail(fault.NotFound, "group %s does not run; start it with: %s", g.Name, remedy.StartGroups(remedy.File))
	}
	return err
}

// waitGone waits until a group has deleted a machine. When a disruption budget holds up its drain, an operator
// is told, and the group continues.
func (s *sizes) waitGone(ctx workflow.Context, m api.MemberStatus) error {
	in := temporalact.ReplaceInput{Ref: s.Book.Ref(), Group: m.Group, Machine: m.ID, Pausable: true}
	return runbook.WithRetries(ctx, func(ctx workflow.Context) error {
		limit := upgrade.DrainLimit(*s.Strategy, s.Book.Timing()) + s.Book.Timing().Delete
		return runbook.Do(ctx, &s.Book.Caller, s.Book.Waiting("wait until "+m.Name+" is deleted", limit), runbook.A.Groups.WaitReplaced, in)
	}, func(ctx workflow.Context, why string) error {
		return s.control.WaitForOperator(ctx, "reduce group "+m.Group+": "+why)
	})
}
