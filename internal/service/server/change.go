package server

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/remote"
)

// These objects make the repetitions of a change count once, on any server:
//
//	requests/EXPIRY-ENTRY         an attempt has begun; it has the ops.Latest of that moment
//	requests/EXPIRY-ENTRY.answer  its reply, if that is final
//	requests/EXPIRY-ENTRY.open    it has ended without a known outcome
const (
	requestsFolder = "requests/"
	// requestLifetime is how long a repetition gets the first answer. A later one is refused.
	requestLifetime = 24 * time.Hour
	// awaitFirst is how long a repetition waits for an attempt that may still run, as after a double click.
	awaitFirst = 30 * time.Second
	pollFirst  = 100 * time.Millisecond
)

// attempt is one try of a change that the person may make.
type attempt struct {
	rt      route
	entry   audit.Entry
	request *ops.Request
	// chosenID says that the sender has chosen an id for a cluster with a record, and byName that they have not named its uid.
	chosenID, byName bool
}

func (a attempt) key() string {
	return fmt.Sprintf("%s%d-%s", requestsFolder, a.entry.Time.Add(requestLifetime).Unix(), a.entry.ID)
}

// reply is what an attempt has answered.
type reply struct {
	// Answer is a pointer.
	Answer  any             `json:"answer"`
	Failure *report.Failure `json:"failure,omitempty"`
}

// change writes the entry, sends a request unless that was done before, and writes the outcome. It goes on if the sender leaves: a browser
// drops the first request of a double click.
func (g *guard) change(ctx context.Context, a attempt, c ops.Call) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
	defer cancel()
	defer context.AfterFunc(g.s.changing, cancel)()
	before, err := g.begin(ctx, &a)
	if err != nil {
		return err
	}
	first := false
	if a.entry.Outcome == audit.Unknown && time.Since(a.entry.Time) < requestLifetime {
		err = g.s.create(ctx, a.key(), before)
		if first = err == nil; !first && !fault.Is(err, fault.Conflict) {
			return g.s.storeFault(err)
		}
	}
	found := false
	if !first {
		if r := (reply{Answer: c.Answer}); g.s.awaitReply(ctx, a, &r) {
			return r.Failure.Err()
		}
		if found, err = g.repeat(ctx, a, before, c.Answer); err != nil {
			return err
		}
	}
	if found {
		before = ops.Latest{} // that run is its own
	} else {
		err = g.direct(ctx, c)
	}
	err = g.tellFirstApprover(ctx, a, before, err)
	g.finish(ctx, a, runOf(c.Answer, before), reply{c.Answer, report.FailureOf(err)}, err)
	return err
}

// begin completes a request and writes its entry. It returns the run that the request would meet.
func (g *guard) begin(ctx context.Context, a *attempt) (before ops.Latest, err error) {
	a.request.ID = cmp.Or(a.request.ID, ops.NewRequestID())
	a.entry.RequestID = a.request.ID
	switch {
	case a.request.Timeout > cluster.Duration(remote.MaxTimeout):
		return before, fault.New(fault.Invalid, "", "--timeout must be at most %s through a server", remote.MaxTimeout)
	case len(a.request.Reason) > audit.MaxText:
		return before, fault.New(fault.Invalid, "", "the reason has %d bytes; the limit is %d", len(a.request.Reason), audit.MaxText)
	}
	if err := cmp.Or(a.request.Validate(), g.mayChangeNow()); err != nil {
		return before, err
	}
	if err := g.refuseUsedID(ctx, *a); err != nil {
		return before, err
	}
	if _, err := g.s.temporal.Temporal(ctx); err != nil {
		return before, err
	}
	if a.rt.repeats == ops.ByRun || a.rt.repeats == ops.ByStart {
		if before, err = g.s.service.Latest(ctx, a.entry.Cluster, a.rt.records == access.Backup); err != nil {
			return before, err
		}
	}
	a.entry, err = g.s.trail.Begin(ctx, a.entry)
	return before, g.s.storeFault(err)
}

// refuseUsedID refuses two requests that would be new to the trail. One is a repetition that meets a later cluster of the same name. The
// other has the id of another person's request: runs know only the id, so they would repeat that answer and do nothing.
func (g *guard) refuseUsedID(ctx context.Context, a attempt) error {
	own := a.entry
	if !a.chosenID {
		return nil
	}
	page, err := g.s.trail.Read(ctx, audit.Query{
		Cluster: own.Cluster, Since: time.Now().Add(-requestLifetime), Limit: audit.MaxLimit,
		Visible: func(e audit.Entry) bool {
			switch {
			case e.RequestID != own.RequestID:
				return false
			case e.Actor.ID == own.Actor.ID:
				return a.byName && e.Action == own.Action && e.UID != own.UID
			}
			return a.rt.repeats != ops.Once && e.UID == own.UID && e.Actor.Verified && e.Outcome != audit.Refused
		},
	})
	switch {
	case len(page.Entries) == 0:
		return g.s.storeFault(err)
	case page.Entries[0].UID == own.UID:
		return fault.New(fault.Conflict, "", "%s has used the request id %s, so nothing was done; choose another, or see: %s",
			page.Entries[0].Actor.User, own.RequestID, remedy.Audit(own.Cluster))
	}
	return fault.New(fault.Conflict, "", "request %s was for an earlier cluster with the name %s, so nothing was done; see: %s",
		own.RequestID, own.Cluster, remedy.Status(own.Cluster))
}

// awaitReply reads the final reply of an earlier attempt, if there is one or it comes soon.
func (s *Server) awaitReply(ctx context.Context, a attempt, r *reply) bool {
	for end := time.Now().Add(awaitFirst); ; {
		if s.read(ctx, a.key()+".answer", r) == nil {
			return true
		}
		late := time.Now().After(end) || time.Since(a.entry.Time) > changeTimeout
		if a.entry.Outcome != audit.Unknown || late || s.read(ctx, a.key()+".open", new(bool)) == nil {
			return false
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(pollFirst):
		}
	}
}

// repeat decides about a request whose earlier attempt has left no reply. Without an error it may be sent again, unless its run was found.
func (g *guard) repeat(ctx context.Context, a attempt, now ops.Latest, answer any) (found bool, err error) {
	e := a.entry
	if e.Outcome != audit.Unknown {
		return false, fault.New(fault.Conflict, "", "request %s of %s is %s, and was not sent again; see: %s",
			e.RequestID, e.Time.Format(time.RFC3339), e.Outcome, remedy.Audit(e.Cluster))
	}
	var then ops.Latest
	if err := g.s.read(ctx, a.key(), &then); err != nil && !fault.Is(err, fault.NotFound) {
		return false, g.s.storeFault(err)
	}
	same := then.Run.RunID == now.Run.RunID
	switch started := startedOf(answer); {
	case time.Since(e.Time) >= requestLifetime:
	case a.rt.repeats == ops.ByStart && !same && now.RequestID == e.RequestID && started != nil:
		started.Run = now.Run
		return true, nil
	case a.rt.repeats == ops.ByGroup, a.rt.repeats == ops.ByStart && same, a.rt.repeats == ops.ByRun && same && now.Running:
		return false, nil
	}
	look := remedy.Status(e.Cluster)
	if e.Source != "" {
		look = remedy.ShowSource(e.Source)
	}
	return false, &report.Failure{
		Kind: fault.Ambiguous, ExitCode: report.ExitUnanswered, RequestID: e.RequestID, Remedy: look,
		Message: fmt.Sprintf("request %s may have been applied at %s, so it was not sent again; before you make a new one, see: %s",
			e.RequestID, e.Time.Format(time.RFC3339), look),
	}
}

// finish writes the outcome. The action has happened, so a failure to write is only logged.
func (g *guard) finish(ctx context.Context, a attempt, run audit.Run, r any, failure error) {
	kind := fault.Ambiguous // a call that has failed on its way may have arrived
	switch code := report.ExitCode(failure); code {
	case report.ExitUsage, report.ExitInvalid, report.ExitConflict, report.ExitNotFound:
		kind = cmp.Or(report.KindOf(failure), fault.Invalid)
	case report.ExitFailed:
		if f := report.FailureOf(failure); f.Run != nil && f.Kind != "" && f.Kind != fault.Internal {
			kind = f.Kind
		}
	}
	key := a.key() + ".answer"
	if failure != nil {
		failure = fault.New(kind, "", "%s", failure.Error())
	}
	if fault.Is(failure, fault.Ambiguous) {
		key, r = a.key()+".open", true
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace/4)
	defer cancel()
	err := g.s.create(ctx, key, r)
	if fault.Is(err, fault.Conflict) {
		err = nil
	}
	if err := cmp.Or(g.s.trail.Finish(ctx, a.entry, run, failure), err); err != nil {
		g.s.log.ErrorContext(ctx, "cannot store the outcome of a request", "id", a.entry.ID, "error", err)
	}
}

// startedOf takes a pointer to an answer; nil if that has no run.
func startedOf(answer any) *ops.Started {
	switch a := answer.(type) {
	case *ops.Started:
		return a
	case *ops.Deletion:
		return &a.Started
	}
	return nil
}

// runOf returns the run that a request has started, or else the one that it has met.
func runOf(answer any, before ops.Latest) audit.Run {
	if s := startedOf(answer); s != nil && s.Run.RunID != "" {
		return audit.Run{WorkflowID: s.Run.WorkflowID(), RunID: s.Run.RunID, Started: s.Run.RunID != before.Run.RunID}
	}
	if before.Running {
		return audit.Run{WorkflowID: before.Run.WorkflowID(), RunID: before.Run.RunID}
	}
	return audit.Run{}
}

// tellFirstApprover adds to the failure of an approval who has been quicker.
func (g *guard) tellFirstApprover(ctx context.Context, a attempt, before ops.Latest, failure error) error {
	own, kind := a.entry, report.KindOf(failure)
	if own.Action != access.Approve && own.Action != access.ApproveDeletion || kind != fault.Conflict && kind != fault.NotFound {
		return failure
	}
	run := cmp.Or(a.request.Seen.RunID, before.Run.RunID)
	page, _ := g.s.trail.Read(ctx, audit.Query{Cluster: own.Cluster, Since: time.Now().Add(-requestLifetime), Visible: func(e audit.Entry) bool {
		return e.ID != own.ID && e.Action == own.Action && e.Cluster == own.Cluster && e.UID == own.UID && e.Source == own.Source
	}}) // without it the failure stays as it is
	text := ""
	for _, e := range page.Entries {
		switch at := e.Time.UTC().Format(time.DateTime) + " UTC"; {
		case e.Outcome == audit.Refused || e.Outcome == audit.Failed || e.Run.RunID != "" && e.Run.RunID != run:
		case e.Detail == own.Detail && e.Detail != "":
			text = fmt.Sprintf("; %s approved this first, at %s", e.Actor.User, at)
		case text == "" && e.Outcome == audit.Done && own.Source == "":
			text = fmt.Sprintf("; the last approval was that of %s, at %s", e.Actor.User, at)
		}
	}
	f := report.FailureOf(failure)
	if f.Message += text; f.Run != nil {
		f.Run.Message += text
	}
	return f
}

func (s *Server) create(ctx context.Context, key string, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return s.c.Store.CreateObject(ctx, key, secrets.NewValue(body))
}

func (s *Server) read(ctx context.Context, key string, out any) error {
	v, err := s.c.Store.GetObject(ctx, key)
	if err != nil {
		return err
	}
	return json.Unmarshal(v.Reveal(), out)
}

// expireRequests deletes what no repetition reads any more, an hour late for clocks that differ.
func (s *Server) expireRequests(ctx context.Context) error {
	keys, err := s.c.Store.List(ctx, requestsFolder)
	for _, key := range keys {
		text, _, _ := strings.Cut(path.Base(key), "-")
		if at, wrong := strconv.ParseInt(text, 10, 64); wrong == nil && time.Since(time.Unix(at, 0)) > time.Hour {
			err = cmp.Or(err, s.c.Store.DeleteObject(ctx, key))
		}
	}
	return err
}
