package temporal

import (
	"cmp"
	"context"
	"strconv"
	"time"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	failurepb "go.temporal.io/api/failure/v1"
	schedulepb "go.temporal.io/api/schedule/v1"
	"go.temporal.io/api/serviceerror"
	api "go.temporal.io/api/workflowservice/v1"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// recentActions is how many of its starts a schedule remembers.
const recentActions = 10

var errNoSchedule = serviceerror.NewNotFound("schedule not found")

// schedule starts a workflow at an interval, unless the last one still runs.
type schedule struct {
	*Server
	id       string
	settings *schedulepb.Schedule
	info     *schedulepb.ScheduleInfo

	running     bool
	lastResult  *commonpb.Payloads
	lastFailure *failurepb.Failure
}

// set replaces the settings, and with them the times of the starts.
func (s *schedule) set(to *schedulepb.Schedule) error {
	spec := to.GetSpec()
	if len(spec.GetInterval()) != 1 || len(spec.GetStructuredCalendar())+len(spec.GetCronString()) > 0 || spec.GetJitter().AsDuration() > 0 ||
		to.GetPolicies().GetOverlapPolicy() > enumspb.SCHEDULE_OVERLAP_POLICY_SKIP || to.GetPolicies().GetPauseOnFailure() {
		return s.unsupported("the settings of schedule %s: %v %v", s.id, spec, to.GetPolicies())
	}
	to.State = cmp.Or(to.GetState(), &schedulepb.ScheduleState{})
	s.settings = to
	s.wait(to)
	return nil
}

// wait sets a timer for the next start. Intervals count from the Unix epoch.
func (s *schedule) wait(settings *schedulepb.Schedule) {
	times := settings.GetSpec().GetInterval()[0]
	every := times.GetInterval().AsDuration()
	s.after(every-(time.Duration(time.Now().UnixNano())-times.GetPhase().AsDuration())%every, func() {
		if s.settings != settings {
			return
		}
		if !settings.GetState().GetPaused() {
			s.start()
		}
		s.wait(settings)
	})
}

func (s *schedule) start() {
	action := s.settings.GetAction().GetStartWorkflow()
	id := action.GetWorkflowId() + "-" + time.Now().UTC().Format(time.RFC3339)
	if s.running || s.current[id].open() {
		s.info.OverlapSkipped++
		return
	}
	s.running = true
	by := &commonpb.Payload{Metadata: map[string][]byte{"encoding": []byte("json/plain"), "type": []byte("Keyword")}, Data: []byte(strconv.Quote(s.id))}
	r := s.begin(fill(&beginning{
		WorkflowId: id, LastCompletionResult: s.lastResult, ContinuedFailure: s.lastFailure,
		SearchAttributes: &commonpb.SearchAttributes{
			IndexedFields: upsert(action.GetSearchAttributes().GetIndexedFields(), map[string]*commonpb.Payload{"TemporalScheduledById": by}),
		},
	}, action), nil, s.runEnded)
	r.bill(scheduleActions)
	s.info.ActionCount++
	recent := s.info.GetRecentActions()
	s.info.RecentActions = append(recent[max(0, len(recent)+1-recentActions):],
		&schedulepb.ScheduleActionResult{ScheduleTime: timestamppb.Now(), ActualTime: timestamppb.Now(), StartWorkflowResult: r.execution()})
}

func (s *schedule) runEnded(last *run) {
	s.running = false
	if result := last.lastEvent().GetWorkflowExecutionCompletedEventAttributes().GetResult(); result != nil {
		s.lastResult, s.lastFailure = result, nil
	}
	s.lastFailure = cmp.Or(last.lastEvent().GetWorkflowExecutionFailedEventAttributes().GetFailure(), s.lastFailure)
}

// patch pauses, resumes or triggers the schedule. A trigger starts a paused one, too.
func (s *schedule) patch(p *schedulepb.SchedulePatch) {
	if p.GetTriggerImmediately() != nil {
		s.start()
	}
	if note := cmp.Or(p.GetPause(), p.GetUnpause()); note != "" {
		s.settings.State.Paused, s.settings.State.Notes = p.GetPause() != "", note
	}
}

func (c *connection) createSchedule(_ context.Context, in *api.CreateScheduleRequest) (*api.CreateScheduleResponse, error) {
	if c.schedules[in.GetScheduleId()] != nil {
		return nil, serviceerror.NewWorkflowExecutionAlreadyStarted("the schedule exists already", "", "")
	}
	s := &schedule{Server: c.Server, id: in.GetScheduleId(), info: &schedulepb.ScheduleInfo{CreateTime: timestamppb.Now()}}
	if err := s.set(in.GetSchedule()); err != nil {
		return nil, err
	}
	c.schedules[s.id] = s
	s.patch(in.GetInitialPatch())
	return &api.CreateScheduleResponse{}, nil
}

func (c *connection) describeSchedule(_ context.Context, in *api.DescribeScheduleRequest) (*api.DescribeScheduleResponse, error) {
	s := c.schedules[in.GetScheduleId()]
	if s == nil {
		return nil, errNoSchedule
	}
	return &api.DescribeScheduleResponse{Schedule: s.settings, Info: s.info}, nil
}

func (c *connection) updateSchedule(_ context.Context, in *api.UpdateScheduleRequest) (*api.UpdateScheduleResponse, error) {
	s := c.schedules[in.GetScheduleId()]
	if s == nil {
		return nil, errNoSchedule
	}
	s.info.UpdateTime = timestamppb.Now()
	return &api.UpdateScheduleResponse{}, s.set(in.GetSchedule())
}

func (c *connection) patchSchedule(_ context.Context, in *api.PatchScheduleRequest) (*api.PatchScheduleResponse, error) {
	s := c.schedules[in.GetScheduleId()]
	if s == nil {
		return nil, errNoSchedule
	}
	s.patch(in.GetPatch())
	return &api.PatchScheduleResponse{}, nil
}

// deleteSchedule leaves a run that has started alone.
func (c *connection) deleteSchedule(_ context.Context, in *api.DeleteScheduleRequest) (*api.DeleteScheduleResponse, error) {
	s := c.schedules[in.GetScheduleId()]
	if s == nil {
		return nil, errNoSchedule
	}
	s.settings = nil
	delete(c.schedules, s.id)
	return &api.DeleteScheduleResponse{}, nil
}
