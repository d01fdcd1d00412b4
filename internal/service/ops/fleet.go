package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// GrantTimeout lets a source finish the run in progress, and read its branch once more.
const GrantTimeout = 2 * time.Minute

// FleetRequest steers the waves of a source.
type FleetRequest struct {
	Request
	Source string             `json:"source"`
	Action gitops.FleetAction `json:"action"`
	// Wave is the one to approve.
	Wave string `json:"wave,omitempty"`
	// Clusters are those to skip or to expedite. All expedites all that are held instead.
	Clusters []string `json:"clusters,omitempty"`
	All      bool     `json:"all,omitempty"`
	// Detach answers before a worker has read the request.
	Detach bool `json:"detach,omitempty"`
}

func (r *FleetRequest) subject() Subject {
	return Subject{Source: r.Source, Request: &r.Request, Detail: Details(
		Part("fleet", r.Action), Part("wave", r.Wave), Part("digest", phrase.Short(r.Seen.Digest)), strings.Join(r.Clusters, " "), partIf("all", r.All),
	)}
}

// FleetPreview says what a FleetRequest would do.
type FleetPreview struct {
	Operation string `json:"operation"`
	// Clusters are those whose changes it allows or skips.
	Clusters []string       `json:"clusters,omitempty"`
	Changes  []EqualChanges `json:"changes,omitempty"`
	// Question is confirmed by typing Answer; empty if there is nothing to confirm.
	Question string `json:"question,omitempty"`
	Answer   string `json:"answer,omitempty"`
	// Seen binds the request to these specs.
	Seen report.Seen `json:"seen,omitzero"`
	report.Warned
}

func (a sources) Fleet(ctx context.Context, r SourceQuery) (sourceview.FleetView, error) {
	st, err := runs.StoreOf(ctx, a.in)
	if err != nil {
		return sourceview.FleetView{}, err
	}
	src, err := NamedSource(ctx, st, r.Source)
	if err != nil {
		return sourceview.FleetView{}, err
	}
	views := []sourceview.SourceView{{Source: src}}
	if src.Waves != "" {
		a.addSchedules(ctx, views)
	}
	return sourceview.ReadFleet(ctx, st, src, views[0].Schedule)
}

// orderOf makes an order of a request, if that fits the fleet.
func orderOf(v sourceview.FleetView, r FleetRequest, by string) (order fleetOrder, err error) {
	switch {
	case r.Action == gitops.FleetPause:
		order = haltOrder(v.Source, by, r.Reason)
	case r.Action == gitops.FleetResume:
		order, err = resumeOrder(v)
		err = cmp.Or(err, checkHalt(r.Seen.Pause, v))
	case r.Action == gitops.FleetApprove:
		order, err = approveOrder(v, r.Wave, r.Seen.Digest)
	case r.Action == gitops.FleetSkip && len(r.Clusters) > 0:
		order, err = skipOrder(v, r.Clusters)
	case r.Action == gitops.FleetExpedite && r.All == (len(r.Clusters) == 0):
		order, err = expediteOrder(v, r.Clusters)
	default:
		return order, report.BadRequest{Err: fmt.Errorf("%q is no action for waves, or its clusters are missing", r.Action)}
	}
	if err == nil && len(r.Seen.Digests) > 0 && !maps.Equal(r.Seen.Digests, order.request.Clusters) {
		err = fault.New(fault.Conflict, order.op, "the clusters or their specs have changed since they were shown; nothing was done; see: %s",
			remedy.FleetShow(v.Source))
	}
	return order, cmp.Or(refuseWhilePaused(v, order), err)
}

// fleetDecision is an order with all that it was made of.
type fleetDecision struct {
	t       client.Client
	st      *store.Store
	fleet   sourceview.FleetView
	order   fleetOrder
	changes []EqualChanges
}

func (a sources) decide(ctx context.Context, r FleetRequest) (d fleetDecision, err error) {
	var src gitops.GitSource
	if d.t, d.st, src, err = a.withSource(ctx, r.Source); err != nil {
		return d, err
	}
	if d.fleet, err = sourceview.ReadFleet(ctx, d.st, src, sourceview.ReadSchedule(ctx, d.t, r.Source)); err != nil {
		return d, err
	}
	r.Clusters = slices.Clone(r.Clusters) // they get sorted
	if d.order, err = orderOf(d.fleet, r, a.by); err != nil {
		return d, err
	}
	d.changes, err = ChangesOf(ctx, a.queue, d.st, src, d.order.changes)
	return d, err
}

func (a sources) DescribeFleetRequest(ctx context.Context, r FleetRequest) (FleetPreview, error) {
	d, err := a.decide(ctx, r)
	if err != nil {
		return FleetPreview{}, err
	}
	o := d.order
	names := slices.Collect(maps.Keys(o.request.Clusters))
	for _, c := range o.changes {
		names = append(names, c.Name)
	}
	return FleetPreview{
		Operation: o.op, Clusters: phrase.Distinct(names), Changes: d.changes, Question: o.question, Answer: o.answer,
		Seen: report.Seen{Digest: o.request.Digest, Digests: o.request.Clusters},
	}, nil
}

func (a sources) SendFleetRequest(ctx context.Context, r FleetRequest) (FleetReply, error) {
	if err := r.complete(GrantTimeout); err != nil {
		return FleetReply{}, err
	}
	d, err := a.decide(ctx, r)
	if err != nil {
		return FleetReply{}, err
	}
	text, err := a.send(ctx, d.t, d.st, d.fleet, d.order, r)
	return FleetReply{Source: r.Source, Message: text, Changes: d.changes}, err
}

// FleetReply is the JSON of the commands that send a request.
type FleetReply struct {
	Source  string         `json:"source"`
	Message string         `json:"message"`
	Changes []EqualChanges `json:"changes,omitempty"`
	report.Warned
}

// send stores the request of an order, waits for its effect and returns what to tell.
func (a sources) send(ctx context.Context, t client.Client, st *store.Store, v sourceview.FleetView, order fleetOrder, r FleetRequest) (string, error) {
	order.request.At = time.Now().UTC()
	if err := a.request(ctx, t, st, v.GitSource, gitops.SourceRequest{Fleet: order.request}); err != nil {
		return "", err
	}
	switch {
	case v.Paused:
		return fmt.Sprintf("Source %s is paused, so running changes continue. The halt begins with its next sync, after: %s",
			v.Source, remedy.ResumeSource(v.Source)), nil
	case r.Detach:
		return fmt.Sprintf("The request is stored for the next sync; check it with: %s", remedy.FleetShow(v.Source)), nil
	}
	after, err := awaitGrant(ctx, t, st, v.GitSource, order.request, r.wait())
	if ctx.Err() != nil {
		return "", report.InterruptedError{Note: "Stopped waiting; the request stays stored."}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		why := cmp.Or(runs.NoWorkers(ctx, t, a.queue.Name()), "the source may be reading a commit")
		return "", report.Unanswered{Receiver: "source " + v.Source, Waited: r.wait(), Why: why, Look: remedy.FleetShow(v.Source)}
	}
	if err != nil {
		return "", err
	}
	return order.effect(after)
}
