package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	commonpb "go.temporal.io/api/common/v1"
	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// backend has the calls to Temporal.
type backend interface {
	// groups lists the workflow ids of running groups from the index, which may lag behind. An id may
	// be listed twice, and a group may have ended. Known groups may be left out.
	groups(ctx context.Context, cluster string, known []string) ([]string, error)
	// describe returns the current state of the run. NotFound means that Temporal has no such
	// workflow, or has deleted it.
	describe(ctx context.Context, id string) (description, error)
	// query returns the current state of the group. It needs a worker.
	query(ctx context.Context, id string) (api.GroupStatus, error)
	// history reads the signals of one run after an event, and how the run began
	// if after is 0. length is how many events there are, if that is known.
	history(ctx context.Context, id, runID string, after, length int64) (history, error)
	// signal makes a request durable. An error is Ambiguous unless it is certain
	// that the request did not arrive.
	signal(ctx context.Context, id, name, requestID string, arg any) error
}

// description has what Temporal knows of a group without a worker.
type description struct {
	runID  string
	length int64
	closed bool
	// found is when the server last named this run as the current one.
	found time.Time
	// busy is true while a worker has a workflow task of the group. Signals that arrive meanwhile
	// are durable, but appear in the history only after the task.
	busy bool
	// facts and memo are nil for a group that has not written them yet.
	facts *api.GroupFacts
	memo  *api.GroupMemo
}

// history is a part of one run.
type history struct {
	signals []signal // oldest first
	last    int64    // id of the last event
	// previous is the run before this one, input what this one began with; only
	// if the part reaches the beginning.
	previous string
	input    *api.GroupInput
	// original is the run whose events a reset run repeats, with the same ids; for any other run it
	// is the run itself. It is set when previous is.
	original string
}

// temporal is the real backend.
type temporal struct {
	client    client.Client
	namespace string
	converter converter.DataConverter
	identity  string
	members   memberCache
	// described has the last description of each running group by its workflow id. It makes the next call cheaper, and never replaces it.
	described sync.Map
}

// op names reads in errors.
const op = "read node groups from Temporal"

// readFault makes an error of a read Unavailable, whatever its reason: the state is not known.
func readFault(what string, err error) error {
	return fault.New(fault.Unavailable, op, "%s: %v", what, err)
}

func (t *temporal) groups(ctx context.Context, cluster string, known []string) ([]string, error) {
	all := api.ListedGroups(time.Now())
	query := fmt.Sprintf("%s = 'group' AND %s", api.AttrKind.GetName(), all)
	if cluster != "" {
		query += fmt.Sprintf(" AND %s = '%s'", api.AttrCluster.GetName(), strings.ReplaceAll(cluster, "'", "''"))
	}
	// If a query is refused, most likely no worker has added the search attributes yet. Only a list without them can
	// prove that there are no groups.
	var ids []string
	var err error
	for _, q := range slices.Compact([]string{query + excluding(known), query, all}) {
		ids, err = t.list(ctx, q)
		if _, refused := errors.AsType[*serviceerror.InvalidArgument](err); !refused {
			break
		}
	}
	if err != nil {
		return nil, readFault("list groups", err)
	}
	return ids, nil
}

// mostExcluded keeps a query at a few kilobytes.
const mostExcluded = 100

// excluding is the part of a query that leaves out some workflows. The server decodes and sends each that it lists, with its memo.
func excluding(ids []string) string {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return strings.ContainsAny(id, `'"\`) })
	if len(ids) == 0 {
		return ""
	}
	return " AND WorkflowId NOT IN ('" + strings.Join(ids[:min(len(ids), mostExcluded)], "', '") + "')"
}

// list returns the workflow ids of all executions that a query finds.
func (t *temporal) list(ctx context.Context, query string) (ids []string, err error) {
	for token := []byte(nil); ; {
		page, err := t.client.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{
			Namespace: t.namespace, PageSize: 1000, NextPageToken: token, Query: query,
		})
		if err != nil {
			return nil, err
		}
		for _, e := range page.GetExecutions() {
			ids = append(ids, e.GetExecution().GetWorkflowId())
		}
		if token = page.GetNextPageToken(); len(token) == 0 {
			return ids, nil
		}
	}
}

// field decodes a memo field; nil if there is none.
func field[T any](t *temporal, fields map[string]*commonpb.Payload, name string) (*T, error) {
	p, ok := fields[name]
	if !ok || len(p.GetData()) == 0 {
		return nil, nil
	}
	out := new(T)
	if err := t.converter.FromPayload(p, out); err != nil {
		return nil, fmt.Errorf("memo field %s: %w", name, err)
	}
	return out, nil
}

func (t *temporal) query(ctx context.Context, id string) (api.GroupStatus, error) {
	var a answer
	value, err := t.client.QueryWorkflow(ctx, id, "", api.QueryGroup)
	if err == nil {
		err = value.Get(&a)
	}
	if err == nil {
		a.GroupStatus.Members, err = t.members.decode(id, a.Members)
	}
	if err != nil {
		return api.GroupStatus{}, readFault(id, err)
	}
	return a.GroupStatus, nil
}

// historyPage is the largest number of events in one call; the server warns of more than 256. margin
// allows for events that were added since the length of the history was read.
const historyPage, margin = 250, 10

// pageOf returns the page size for the events after one. The time of a call grows with the page, so it
// is only as large as needed.
func pageOf(after, length int64) int32 {
	if length <= after {
		length = after + historyPage
	}
	return int32(min(length-after+margin, historyPage))
}

func (t *temporal) history(ctx context.Context, id, runID string, after, length int64) (history, error) {
	h := history{last: after}
	for token := []byte(nil); ; {
		page, err := t.client.WorkflowService().GetWorkflowExecutionHistoryReverse(ctx, &workflowservice.GetWorkflowExecutionHistoryReverseRequest{
			Namespace: t.namespace, Execution: &commonpb.WorkflowExecution{WorkflowId: id, RunId: runID},
			MaximumPageSize: pageOf(after, length), NextPageToken: token,
		})
		if isNotFound(err) {
			return h, fault.New(fault.NotFound, op, "%s: history of run %s: %v", id, runID, err)
		}
		if err != nil {
			return h, readFault(id+": history", err)
		}
		for _, e := range page.GetHistory().GetEvents() {
			if e.GetEventId() <= after {
				slices.Reverse(h.signals)
				return h, nil
			}
			h.last = max(h.last, e.GetEventId())
			t.take(&h, e)
		}
		if token = page.GetNextPageToken(); len(token) == 0 {
			slices.Reverse(h.signals)
			return h, nil
		}
	}
}

// take adds one event. Signals that the workflow does not understand are left out.
func (t *temporal) take(h *history, e *historypb.HistoryEvent) {
	switch e.GetEventType() {
	case enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_SIGNALED:
		a := e.GetWorkflowExecutionSignaledEventAttributes()
		if !slices.Contains(predicted, a.GetSignalName()) {
			return
		}
		s := signal{name: a.GetSignalName(), event: e.GetEventId(), at: e.GetEventTime().AsTime()}
		var payload converter.RawValue
		if p := a.GetInput().GetPayloads(); len(p) > 0 && t.converter.FromPayload(p[0], &payload) != nil {
			return
		}
		var problem string
		if s.req, problem = requestOf(s.name, payload); problem == "" {
			h.signals = append(h.signals, s)
		}
	case enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_STARTED:
		a := e.GetWorkflowExecutionStartedEventAttributes()
		h.previous, h.original = a.GetContinuedExecutionRunId(), a.GetOriginalExecutionRunId()
		var in api.GroupInput
		if p := a.GetInput().GetPayloads(); len(p) > 0 && t.converter.FromPayload(p[0], &in) == nil {
			h.input = &in
		}
	default: // no request
	}
}

// requestOf decodes a signal as the group does.
func requestOf(name string, payload converter.RawValue) (req api.ScaleRequest, problem string) {
	if name != api.SignalEnd {
		req, problem = api.Decode[api.ScaleRequest](payload, false)
		return req, cmp.Or(problem, api.Dropped[api.ScaleRequest](payload))
	}
	end, problem := api.Decode[api.EndGroup](payload, false)
	return api.ScaleRequest{RequestID: end.RequestID, Cluster: end.Cluster}, cmp.Or(problem, api.Dropped[api.EndGroup](payload))
}

// signalTimeout limits one attempt to send a signal. It is about a hundred times the usual time, and
// short enough for another attempt after one over a dead connection.
const signalTimeout = time.Second

func (t *temporal) signal(ctx context.Context, id, name, requestID string, arg any) error {
	payloads, err := t.converter.ToPayloads(api.OwnMessage{Message: arg})
	if err != nil {
		return fault.Wrap(fault.Internal, "encode signal "+name, err)
	}
	req := &workflowservice.SignalWorkflowExecutionRequest{
		Namespace: t.namespace, WorkflowExecution: &commonpb.WorkflowExecution{WorkflowId: id},
		SignalName: name, Input: payloads, Identity: t.identity, RequestId: requestID,
	}
	for sure := true; ; {
		try, cancel := context.WithTimeout(ctx, signalTimeout)
		_, err := t.client.WorkflowService().SignalWorkflowExecution(try, req)
		cancel()
		kind := signalKind(err)
		switch {
		case err == nil:
			return nil
		case kind != fault.Ambiguous && kind != fault.Unavailable:
			if !sure && kind != fault.NotFound {
				kind = fault.Ambiguous // an earlier attempt may have arrived, and counts if the run exists
			}
			return fault.New(kind, "signal "+name+" to "+id, "%v", err)
		}
		sure = sure && kind == fault.Unavailable
		select {
		case <-ctx.Done():
			if sure {
				return fault.New(fault.Unavailable, "signal "+name+" to "+id, "%v", err)
			}
			return fault.New(fault.Ambiguous, "signal "+name+" to "+id, "%v", err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// signalKind returns the kind of the error of one attempt. The server answers the errors that are named
// here before it writes anything. After any other, the signal may have arrived.
func signalKind(err error) fault.Kind {
	var (
		missing   *serviceerror.NotFound
		invalid   *serviceerror.InvalidArgument
		namespace *serviceerror.NamespaceNotFound
		denied    *serviceerror.PermissionDenied
		busy      *serviceerror.ResourceExhausted
	)
	switch {
	case err == nil:
		return ""
	case errors.As(err, &missing):
		return fault.NotFound
	case errors.As(err, &invalid):
		return fault.Invalid
	case errors.As(err, &denied):
		return fault.Unauthorized
	case errors.As(err, &busy), errors.As(err, &namespace):
		return fault.Unavailable
	}
	return fault.Ambiguous
}
