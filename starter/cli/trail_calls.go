package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/server"
)

// errNothingApproved is the outcome of an approval of deletions that nothing waits for.
var errNothingApproved = fault.New(fault.NotFound, "", "nothing waits for an approval")

// around returns an API whose changes are in the trail.
func (d *directTrail) around(direct ops.API) ops.API {
	return func(ctx context.Context, c ops.Call) error {
		entry, changes := server.EntryOf(c)
		if !changes {
			return direct(ctx, c)
		}
		var err error
		_ = d.DoRun(ctx, entry, func() (audit.Run, error) { // its error is err, or only for the trail
			err = direct(ctx, c)
			if reply, ok := c.Answer.(*ops.SourceReply); ok && err == nil && reply.Source == "" {
				return audit.Run{}, errNothingApproved
			}
			return runOf(c.Answer), err
		})
		return err
	}
}

// runOf returns the run that an answer names, if any.
func runOf(answer any) audit.Run {
	var r ops.Run
	started := false
	switch a := answer.(type) {
	case *ops.Started:
		r, started = a.Run, a.Run.Replacing == ""
	case *ops.Deletion:
		r, started = a.Run, !a.Stopping
	case *ops.Cancellation:
		r = *cmp.Or(a.Run, &r)
	}
	if r.RunID == "" {
		return audit.Run{}
	}
	return audit.Run{WorkflowID: r.WorkflowID(), RunID: r.RunID, Started: started}
}

// outcomeOf gives an error the kind by which the trail tells a failure from an unknown outcome.
func outcomeOf(err error) error {
	kind := report.KindOf(err)
	switch code := ExitCode(err); {
	case err == nil:
		return nil
	case code == report.ExitUnanswered || code == report.ExitInterrupted:
		kind = fault.Ambiguous
	case code == report.ExitUsage:
		kind = fault.Invalid
	case errors.Is(err, runs.ErrMayHaveStarted):
		kind = fault.Ambiguous
	}
	return fault.Wrap(cmp.Or(kind, fault.Internal), "", err)
}
