package snapshot_test

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// carried is the input of groupWorkflow, which continues as new with it.
type carried struct {
	api.GroupInput
	Scaling scaling.State `json:"scaling"`
	Runs    int           `json:"runs"`
}

// renewAfter is the number of signals after which groupWorkflow continues as new.
const renewAfter = 5

// groupWorkflow answers like the workflow of a node group and creates no machines. Its members stay
// placeholders.
func groupWorkflow(ctx workflow.Context, in carried) error {
	s, facts := &in.Scaling, scaling.FactsOf(in.GroupInput, nil, time.Hour)
	s.Facts = facts
	err := workflow.SetQueryHandler(ctx, api.QueryGroup, func() (api.GroupStatus, error) {
		shown := s.Results[max(0, len(s.Results)-scaling.ShownResults):]
		return api.GroupStatus{GroupFacts: facts, Target: s.Target(), Members: s.Members, Requests: shown}, nil
	})
	if err != nil {
		return err
	}
	publish := func() error {
		info := workflow.GetInfo(ctx)
		m := api.GroupMemo{RunID: info.WorkflowExecution.RunID, EventID: int64(info.GetCurrentHistoryLength()), Target: s.Target()}
		for _, member := range s.Members {
			m.Want(&api.Member{GroupMember: member})
		}
		return workflow.UpsertMemo(ctx, map[string]any{api.MemoFacts: facts, api.MemoState: m})
	}
	if err := workflow.UpsertTypedSearchAttributes(ctx, api.AttrCluster.ValueSet("demo"), api.AttrKind.ValueSet("group")); err != nil {
		return err
	}
	for n := 0; ; {
		if err := publish(); err != nil {
			return err
		}
		if n >= renewAfter {
			in.Runs++
			return workflow.NewContinueAsNewError(ctx, api.TypeScaleNodeGroup, in)
		}
		if err := workflow.Await(ctx, func() bool {
			return slices.ContainsFunc(scaling.Ops, func(op string) bool { return workflow.GetSignalChannel(ctx, op).Len() > 0 })
		}); err != nil {
			return err
		}
		for _, op := range scaling.Ops {
			for {
				var req api.ScaleRequest
				if !workflow.GetSignalChannel(ctx, op).ReceiveAsync(&req) {
					break
				}
				n++
				*s, _ = scaling.Apply(*s, scaling.Request{ScaleRequest: req, Op: op, Now: workflow.Now(ctx)})
				s.Members = slices.DeleteFunc(s.Members, func(m api.GroupMember) bool { return m.Leaving() })
			}
		}
	}
}
