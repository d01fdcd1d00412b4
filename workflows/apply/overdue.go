package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// awaitOverdue has groups try again for the worker nodes that the creation of the cluster has ended without, and adds those that
// do not come to the result. It reports whether there were any.
func (a *application) awaitOverdue(ctx workflow.Context, groups runbook.AnsweredGroups) bool {
	names := slices.DeleteFunc(slices.Clone(groups.Names), func(group string) bool {
		return !slices.ContainsFunc(groups.Members, func(m runbook.AnsweredMember) bool { return m.Group == group && m.Overdue != "" })
	})
	if len(names) == 0 || a.result.Created {
		return false
	}
	a.retryFirstMachines(ctx, names)
	a.waitedForMin = true
	for _, group := range names {
		size := 0
		for _, m := range groups.Members {
			if s := (api.MemberStatus{Phase: api.MemberPhase(m.Phase), Surge: m.Surge, Kept: m.Kept}); m.Group == group && s.Counted() {
				size++
			}
		}
		in := temporalact.ReadGroupInput{Ref: a.Ref(), Group: group, Until: []string{string(api.MemberReady)}, AtLeast: size}
		state, err := runbook.Call(ctx, &a.Caller, a.Waiting("wait for the missing nodes of "+group, a.Timing().Provision), runbook.A.Groups.ReadGroup, in)
		if err != nil {
			in.Until, in.AtLeast = nil, 0
			state, _ = runbook.Call(ctx, &a.Caller, a.Short("read group "+group), runbook.A.Groups.ReadGroup, in) // the next comparison reports an error
		}
		for _, m := range state.Members {
			if m.Overdue != "" {
				a.result.Missing = append(a.result.Missing, api.MissingNode{Group: group, Reason: m.Overdue})
			}
		}
	}
	return true
}
