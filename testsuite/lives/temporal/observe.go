package temporal

import (
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
)

// Run describes a run of a workflow.
type Run struct {
	ID, RunID, Type string
	Status          enumspb.WorkflowExecutionStatus
	// CancelRequested and Closed are zero until that happens.
	Started, CancelRequested, Closed time.Time
}

func (r *run) summary() Run {
	out := Run{
		ID: r.id, RunID: r.runID, Type: r.began.GetWorkflowType().GetName(), Status: r.status,
		Started: r.events[0].GetEventTime().AsTime(), CancelRequested: r.cancelRequested,
	}
	if !r.open() {
		out.Closed = r.closed.AsTime()
	}
	return out
}

// Runs returns all runs in the order of their starts, also those whose retention has passed.
func (s *Server) Runs() []Run {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]Run, len(s.runs))
	for i, r := range s.runs {
		out[i] = r.summary()
	}
	return out
}

// History returns the events of one of these runs, which the caller must not change.
func (s *Server) History(runID string) []*historypb.HistoryEvent {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.runs, func(r *run) bool { return r.runID == runID }); i >= 0 {
		return slices.Clone(s.runs[i].events)
	}
	return nil
}
