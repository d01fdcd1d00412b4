package server

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/backupfind"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/remote"
)

// guard stands between one person and ops.API.
type guard struct {
	s      *Server
	rights access.Rights
	// direct checks nothing. Its author is the person.
	direct ops.API
	// shown is set while a page asks which buttons to offer. The guard then decides by it, and sends and records nothing.
	shown *directory
}

func (g *guard) actor() audit.Actor { return audit.Verified(g.rights.Person()) }

// handle makes a call as the row of its operation allows.
func (g *guard) handle(ctx context.Context, c ops.Call) error {
	if r, is := c.Request.(*ops.DeletionsRequest); is && r.IfAny {
		if none, err := g.awaitsNoDeletions(ctx, r.Cluster); none {
			return err
		}
	}
	rt, sub := routeOf(c.Operation), subjectOf(c)
	if g.shown != nil {
		return g.offer(ctx, rt, &sub, c.Request)
	}
	on, err := g.check(ctx, rt, &sub)
	e := audit.Entry{
		Actor: g.actor(), Action: cmp.Or(sub.action, rt.records), Cluster: on.Name, UID: on.uid, Labels: on.Labels,
		Group: sub.Group, Source: sub.Source, Detail: sub.Detail,
	}
	a := attempt{rt: rt, request: sub.Request}
	if r := sub.Request; r != nil {
		e.Reason, e.RequestID, a.chosenID, a.byName = r.Reason, r.ID, r.ID != "" && on.uid != "", r.Seen.UID == ""
	}
	a.entry = e
	var f filter
	if err == nil {
		f, err = g.admit(ctx, rt, c, on)
	}
	if err != nil && (rt.records != "" || readsLog(e.Action)) {
		err = g.refuse(ctx, e, err)
	}
	if err != nil {
		return err
	}
	if rt.records == "" {
		err = g.direct(ctx, c)
	} else {
		err = g.change(ctx, a, c)
	}
	if err == nil && readsLog(e.Action) {
		if err := g.recordLogRead(ctx, e); err != nil {
			return err
		}
	}
	if _, stopped := errors.AsType[report.InterruptedError](err); stopped || errors.Is(err, context.Canceled) {
		err = fault.New(fault.Unavailable, "", "the server has stopped waiting for the answer; what was sent may still be applied")
		if rt.records != "" && sub.Request != nil {
			err = &report.Failure{
				Kind: fault.Ambiguous, ExitCode: report.ExitUnanswered, RequestID: sub.Request.ID,
				Message: "the server has stopped waiting for the answer; request " + sub.Request.ID + " may still be applied",
			}
		}
	}
	f.apply(c.Answer)
	return f.failure(err)
}

// admit checks what the role alone does not decide, and returns the filter for the answer.
func (g *guard) admit(ctx context.Context, rt route, c ops.Call, on target) (f filter, err error) {
	if _, dials := c.Request.(*ops.NodeQuery); dials || rt.needs == access.PlanConfigs { // that starts a run which asks every node
		if err := g.mayChangeNow(); err != nil {
			return f, err
		}
	}
	if err := g.checkLoss(ctx, rt, c.Request, on); err != nil {
		return f, err
	}
	if f, err = g.filter(ctx, map[ops.Authorization]time.Duration{ops.OnCluster: directoryAge}[rt.on]); err != nil {
		return f, err
	}
	f = f.sparing(c.Request)
	return f, g.bind(f, rt, c, on)
}

// target is the cluster of a request, as its record was when the role was checked. It is empty if there is no single one.
type target struct {
	access.Cluster
	// uid is empty without a record.
	uid string
	// record is empty for a request to a source.
	record cluster.Record
}

// check decides whether the person may use a route for a subject.
func (g *guard) check(ctx context.Context, rt route, sub *subject) (on target, err error) {
	needs := cmp.Or(sub.action, rt.needs)
	switch {
	case rt.on == ops.SignedIn:
	case rt.on == ops.Granted && sub.Cluster == "":
		if !g.rights.Any() {
			err = fault.New(fault.Unauthorized, "", "%s has no role on any cluster; ask an administrator for a grant in the access file", g.actor().User)
		}
	case sub.Invalid != nil:
	case rt.on == ops.Granted, rt.on == ops.OnCluster:
		on, err = g.checkCluster(ctx, needs, sub.Cluster)
	case rt.on == ops.OnSource:
		on, err = g.checkSource(ctx, needs, sub)
	default:
		err = fault.New(fault.Internal, "", "the route %q has no row", rt.pattern)
	}
	return on, cmp.Or(err, sub.Invalid, sub.OnlyDirect)
}

// checkPage is check for the address of a page.
func (g *guard) checkPage(r *http.Request, rt route) error {
	q := logAskedBy(r)
	if q.Service == "" {
		_, err := g.check(r.Context(), rt, &subject{Subject: ops.Subject{Cluster: q.Cluster, Source: r.PathValue("source")}})
		return err
	}
	on, err := g.check(r.Context(), rt, new(subjectOf(ops.Call{Request: &q})))
	return g.refuse(r.Context(), g.logEntry(q, on), err)
}

// checkCluster reads the present labels of a cluster. Without a readable record it has none, so only grants by name or for all clusters
// select it, and all others get the answer for a cluster that they may not see.
func (g *guard) checkCluster(ctx context.Context, needs access.Action, name string) (target, error) {
	if err := runs.ValidName(name); err != nil {
		return target{}, err
	}
	rec, err := g.record(ctx, name)
	if fault.Is(err, fault.Unavailable, fault.Unauthorized, fault.RateLimited) {
		return target{}, g.s.storeFault(err)
	}
	if fault.Is(err, fault.NotFound) {
		err = nil
	}
	on := target{access.Cluster{Name: name, Labels: rec.Labels}, rec.Ref.UID, rec}
	return on, cmp.Or(g.rights.Check(needs, on.Cluster), err)
}

func (g *guard) record(ctx context.Context, name string) (cluster.Record, error) {
	if g.shown != nil {
		return g.shown.records[name], nil
	}
	rec, _, err := g.s.c.Store.Record(ctx, name)
	return rec, err
}

func (g *guard) directory(ctx context.Context) (directory, error) {
	if g.shown != nil {
		return *g.shown, nil
	}
	return g.s.directories.read(ctx, 0)
}

// filter returns the person's filter, by a directory of at most an age.
func (g *guard) filter(ctx context.Context, age time.Duration) (filter, error) {
	switch {
	case g.rights.MayOnAll(access.Delete):
		return newFilter(g.rights, directory{}), nil
	case g.rights.MayOnAll(access.View): // it hides nothing, and only advice depends on the labels
		d, _ := g.s.directories.read(ctx, directoryAge)
		return newFilter(g.rights, d), nil
	}
	d, err := g.s.directories.read(ctx, age)
	return newFilter(g.rights, d), g.s.storeFault(err)
}

// bind keeps a request to the cluster whose labels were checked. For people with the role on all clusters, any cluster of that name will do.
func (g *guard) bind(f filter, rt route, c ops.Call, on target) error {
	anyCluster := g.rights.MayOnAll(rt.needs)
	switch r := c.Request.(type) {
	case *ops.ListQuery:
		r.Within = f.within(r.Within)
	case *ops.OutcomeQuery:
		if r.Wait <= 0 || r.Wait > cluster.Duration(remote.MaxWait) {
			r.Wait = cluster.Duration(remote.MaxWait)
		}
	case *ops.DeleteRequest:
		if r.WasGone = r.WasGone && (anyCluster || on.uid == ""); r.WasGone {
			return nil
		}
	case *ops.RecoverRequest:
		if anyCluster { // the backup may be that of an earlier cluster
			return nil
		}
		if uid, _ := backupfind.UIDOfBackup(r.Cluster, r.Backup); uid != "" && uid != on.uid { // ops reports a wrong key
			return fault.New(fault.Unauthorized, "", "the backup is not of this cluster; %s", remedy.AskForGrant(string(access.Admin), ""))
		}
	}
	r := c.Subject().Request
	switch {
	case r == nil || on.Name == "":
	case r.Seen.UID == "":
		r.Seen.UID = on.uid
	case r.Seen.UID != on.uid && !anyCluster:
		return fault.New(fault.Conflict, "work on cluster "+on.Name, "the cluster with uid %s was deleted; nothing was done; see: %s",
			fault.Clip(phrase.Printable(r.Seen.UID), audit.MaxName), remedy.Status(on.Name))
	}
	return nil
}

func (g *guard) mayChangeNow() error {
	if !g.s.limits.changes.allow(g.actor().ID) {
		return tooMany("you have made more than %d changes at once, or more than one a second", changeBurst)
	}
	return nil
}

// storeFault keeps the text of an error of the store from people, since it may name other clusters. Its kind must not look like a refusal.
func (s *Server) storeFault(err error) error {
	if err == nil {
		return nil
	}
	if !errors.Is(err, context.Canceled) {
		s.log.Error("cannot use the store", "error", err)
	}
	return fault.New(fault.Unavailable, "", "the server cannot use its store, so nothing was done; its log says why; try again later")
}

// awaitsNoDeletions lets operators approve upgrades: ichor approve first asks for deletions, which only administrators may approve.
func (g *guard) awaitsNoDeletions(ctx context.Context, name string) (bool, error) {
	if _, err := g.checkCluster(ctx, access.View, name); err != nil {
		return false, nil //nolint:nilerr // the check of the request reports it
	}
	d, err := g.directory(ctx)
	return err != nil || !slices.Contains(d.awaitingApproval, name), g.s.storeFault(err)
}
