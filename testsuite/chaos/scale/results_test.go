//go:build systems

package scale

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"go.temporal.io/api/common/v1"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/workflows/api"
)

// record is Temporal's data of a group: every request, and every result that the group
// passed from one run to the next.
type record struct {
	runs int
	// asked are requests by id, as signals and as updates that the group took.
	asked map[string][]asked
	// results have the first and the last version of each result, since a cancellation
	// changes the result of its request.
	results map[string]*result
}

type asked struct {
	op     string
	req    api.ScaleRequest
	update bool
}

type result struct{ first, last api.ScaleResult }

// readRecord makes the group continue as new, so that its whole state is stored, and reads
// all its runs.
func readRecord(ctx context.Context, h *harness.Harness, group string) (*record, error) {
	id := cluster.GroupID(harness.Cluster, group)
	first, err := currentRun(ctx, h, id)
	if err != nil {
		return nil, err
	}
	now := first
	for now == first {
		for range 5 {
			if err := h.Temporal.SignalWorkflow(ctx, id, "", api.SignalAsk, nil); err != nil {
				return nil, err
			}
		}
		if now, err = currentRun(ctx, h, id); err != nil {
			return nil, err
		}
		time.Sleep(100 * time.Millisecond)
	}
	rec := &record{asked: map[string][]asked{}, results: map[string]*result{}}
	var inputs []api.GroupInput
	for run := now; run != ""; {
		in, previous, err := rec.read(ctx, h, id, run)
		if err != nil {
			return nil, err
		}
		inputs, run = append(inputs, in), previous
		rec.runs++
	}
	slices.Reverse(inputs)
	for _, in := range inputs {
		if in.State == nil {
			continue
		}
		for _, res := range in.State.Requests {
			if known := rec.results[res.RequestID]; known != nil {
				known.last = res
			} else {
				rec.results[res.RequestID] = &result{res, res}
			}
		}
	}
	return rec, nil
}

func currentRun(ctx context.Context, h *harness.Harness, id string) (string, error) {
	d, err := h.Temporal.DescribeWorkflowExecution(ctx, id, "")
	if err != nil {
		return "", err
	}
	return d.GetWorkflowExecutionInfo().GetExecution().GetRunId(), nil
}

func (rec *record) read(ctx context.Context, h *harness.Harness, id, run string) (in api.GroupInput, previous string, err error) {
	decode := converter.GetDefaultDataConverter().FromPayloads
	for it := h.Temporal.GetWorkflowHistory(ctx, id, run, false, enums.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); it.HasNext(); {
		e, err := it.Next()
		if err != nil {
			return in, "", err
		}
		var a asked
		var payloads *common.Payloads
		switch e.GetEventType() {
		case enums.EVENT_TYPE_WORKFLOW_EXECUTION_STARTED:
			s := e.GetWorkflowExecutionStartedEventAttributes()
			previous = s.GetContinuedExecutionRunId()
			if err := decode(s.GetInput(), &in); err != nil {
				return in, "", err
			}
		case enums.EVENT_TYPE_WORKFLOW_EXECUTION_SIGNALED:
			s := e.GetWorkflowExecutionSignaledEventAttributes()
			a.op, payloads = s.GetSignalName(), s.GetInput()
		case enums.EVENT_TYPE_WORKFLOW_EXECUTION_UPDATE_ACCEPTED:
			u := e.GetWorkflowExecutionUpdateAcceptedEventAttributes().GetAcceptedRequest().GetInput()
			a.op, payloads, a.update = u.GetName(), u.GetArgs(), true
		default: // no request
		}
		if payloads == nil || a.op == api.SignalAsk {
			continue
		}
		if err := decode(payloads, &a.req); err != nil {
			return in, "", fmt.Errorf("%s: %w", a.op, err)
		}
		rec.asked[a.req.RequestID] = append(rec.asked[a.req.RequestID], a)
	}
	return in, previous, nil
}

var (
	deleted   = regexp.MustCompile(`^(\d+) deleted,`)
	givenUp   = regexp.MustCompile(`^(\d+) of \d+ given up`)
	cancelled = regexp.MustCompile(`^(\d+) machines of `)
)

// chain requires of all results in their order that the target after each one is the
// target before it with the change of its request. It returns the last target.
func (rec *record) chain() (target int, err error) {
	all := make([]*result, 0, len(rec.results))
	for _, r := range rec.results {
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b *result) int {
		return cmp.Or(cmp.Compare(a.first.Generation, b.first.Generation), a.first.At.Compare(b.first.At))
	})
	var errs []error
	for _, r := range all {
		before, res := target, r.first
		req := api.ScaleRequest{}
		if list := rec.asked[res.RequestID]; len(list) > 0 {
			req = list[0].req
		}
		switch {
		case !res.Accepted && res.Message != "cancelled": // it had no effect
		case res.Op == api.SignalIncreaseSize:
			target += req.Delta
		case res.Op == api.SignalSetTarget && req.Target != nil:
			target = *req.Target
		default:
			for _, pattern := range []*regexp.Regexp{deleted, givenUp, cancelled} {
				if m := pattern.FindStringSubmatch(res.Message); m != nil {
					n, err := strconv.Atoi(m[1])
					errs = append(errs, err)
					target -= n
				}
			}
		}
		if res.Target != target {
			errs = append(errs, fmt.Errorf("the target was %d, then %s made it %d: %+v", before, res.Op, res.Target, res))
			target = res.Target
		}
	}
	return target, errors.Join(errs...)
}

// people checks the answers to operators: an accepted request has an accepted result, and a
// refused one has none.
func (rec *record) people(calls []*call) error {
	var errs []error
	for _, c := range calls {
		r := rec.results[c.id]
		switch {
		case !c.answered:
			errs = append(errs, fmt.Errorf("never answered: %s", c))
		case c.err == nil && (r == nil || !r.first.Accepted):
			errs = append(errs, fmt.Errorf("accepted, but the group has %+v: %s", r, c))
		case c.err != nil && r != nil && r.first.Accepted:
			errs = append(errs, fmt.Errorf("refused, but the group has %+v: %s", r, c))
		}
	}
	return errors.Join(errs...)
}

// tally counts an autoscaler's calls by their outcome.
type tally struct {
	accepted, refused, broken int
	// undone were answered with an error, stored, and cancelled; late took effect before
	// their cancellation; unknown had no answer and took effect.
	undone, late, unknown int
}

// autoscaler checks the answers to one autoscaler. It makes one call at a time, so the
// request of a call is the one that the provider sent during it.
func (rec *record) autoscaler(calls []*call, t *tally) error {
	var errs []error
	requests, taken := map[*call][]string{}, map[string]bool{}
	for id, list := range rec.asked {
		a := list[0]
		if a.op == api.SignalCancelRequest || a.update || a.req.At.IsZero() {
			continue
		}
		for _, c := range calls {
			if !a.req.At.Before(c.began) && !a.req.At.After(c.ended) {
				requests[c] = append(requests[c], id)
				taken[id] = true
			}
		}
	}
	for _, c := range calls {
		r, err := rec.resultOf(c, requests[c])
		if err == nil {
			err = t.add(c, r)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%w: %s", err, c))
		}
	}
	for id, list := range rec.asked {
		if a := list[0]; !a.req.At.IsZero() && !taken[id] {
			errs = append(errs, fmt.Errorf("no call is the cause of %s %+v", a.op, a.req))
		}
	}
	return errors.Join(errs...)
}

// resultOf is the result of the only request of a call, nil if it caused none.
func (rec *record) resultOf(c *call, ids []string) (*result, error) {
	switch {
	case len(ids) == 0:
		return nil, nil
	case len(ids) > 1:
		return nil, promise.NoDuplicate.Broken("one call became %v", ids)
	case rec.results[ids[0]] == nil:
		return nil, fmt.Errorf("request %s is stored and has no result", ids[0])
	}
	if a := rec.asked[ids[0]][0]; a.op != c.op {
		return nil, fmt.Errorf("became %s %+v", a.op, a.req)
	}
	return rec.results[ids[0]], nil
}

// add counts a call, and returns an error if the answer was not true.
func (t *tally) add(c *call, r *result) error {
	effect := r != nil && r.last.Accepted
	switch {
	case c.err == nil && (r == nil && c.op != api.SignalDeleteNodes || r != nil && !effect && r.last.Op == api.SignalIncreaseSize):
		// Nodes that are being deleted need no request.
		return fmt.Errorf("accepted, but the group has %+v", r)
	case c.err == nil:
		t.accepted++
	case !c.answered:
		t.broken++
		if effect {
			t.unknown++
		}
	case r == nil:
		t.refused++
	case !effect:
		t.undone++
	case c.op == api.SignalIncreaseSize:
		return fmt.Errorf("answered with an error, but the group has %+v", r)
	case !c.reported.IsZero() && r.last.At.After(c.reported):
		return fmt.Errorf("answered with an error, and took effect after the group was reported again at %s: %+v", c.reported.Format(time.StampMilli), r)
	default:
		t.late++
	}
	return nil
}

// once checks that no result was written twice for one id.
func (rec *record) once() error {
	var errs []error
	for id, r := range rec.results {
		if r.first != r.last && r.last.Message != "cancelled" {
			errs = append(errs, promise.NoDuplicate.Broken("%s took effect twice: %+v, then %+v", id, r.first, r.last))
		}
	}
	return errors.Join(errs...)
}
