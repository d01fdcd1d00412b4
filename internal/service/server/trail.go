package server

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/remote"
	ui "github.com/ichor-project/ichor/internal/service/server/pages"
)

const (
	// ungrantedPage limits a page of the trail, and so the entries opened for it, for people without a grant. Anybody may have an account at the issuer.
	ungrantedPage = 5
	// mostExported limits an export, which the server holds in memory.
	mostExported = 10_000
	// fillWithin is how long a page of the trail looks for more entries once it has one. For the first it takes answerWithin.
	fillWithin = 2 * time.Second
)

func readAudit(w http.ResponseWriter, r *http.Request, v *visitor) error {
	q, err := decode[remote.AuditQuery](r)
	if err != nil {
		return err
	}
	page, err := v.audit(r.Context(), audit.Query{
		Cluster: q.Cluster, User: q.User, Action: q.Action, Outcome: q.Outcome, Search: q.Search,
		Since: q.Since, Until: q.Until, Limit: q.Limit, After: q.After,
	})
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, page)
}

// audit reads the part of the trail that the person may see.
func (v *visitor) audit(ctx context.Context, q audit.Query) (audit.Page, error) {
	d, err := v.guard.s.directories.read(ctx, 0)
	if err != nil {
		return audit.Page{}, v.guard.s.storeFault(err)
	}
	f := newFilter(v.Rights, d)
	if q.Cluster != "" && !f.sees(q.ClusterName()) {
		return audit.Page{}, access.NoCluster(q.ClusterName())
	}
	if !v.Rights.Any() {
		q.Limit = min(cmp.Or(q.Limit, ungrantedPage), ungrantedPage)
	}
	q.Visible = audit.VisibleTo(v.Rights, func(name, uid string) (map[string]string, bool) {
		c, ok := d.clusters[name]
		return c.labels, ok && c.uid == uid && uid != ""
	})
	q.Redact = func(e audit.Entry) audit.Entry {
		shown := show(f, e)
		// Hiding names in people's own words would tell them which clusters exist. These entries need no role.
		if e.Actor.ID == v.Person.ID() && (e.Outcome == audit.Refused || !v.Rights.Any()) {
			e.Error = shown.Error
			return e
		}
		return shown
	}
	page, err := v.guard.s.trail.Read(ctx, q)
	if !fault.Is(err, fault.Invalid) {
		err = v.guard.s.storeFault(err)
	}
	return page, err
}

// trailQuery reads the filters of the page, which its export has, too. Errors: Invalid.
func trailQuery(r *http.Request) (f ui.TrailFilters, q audit.Query, err error) {
	typed := func(key string) string { return strings.TrimSpace(r.URL.Query().Get(key)) }
	f = ui.TrailFilters{
		Cluster: typed("cluster"), Person: typed("user"), Action: typed("action"), Outcome: typed("outcome"), Search: typed("search"),
		Since: typed("since"), Until: typed("until"),
	}
	day := func(text string, later int) time.Time {
		t, wrong := time.Parse(time.DateOnly, text)
		if wrong == nil {
			return t.AddDate(0, 0, later)
		}
		if text != "" {
			err = fault.New(fault.Invalid, "", "write a date like 2026-12-31")
		}
		return time.Time{}
	}
	q = audit.Query{
		Cluster: f.Cluster, User: f.Person, Action: access.Action(f.Action), Outcome: audit.Outcome(f.Outcome), Search: f.Search,
		Since: day(f.Since, 0), Until: day(f.Until, 1), After: typed("after"),
	}
	return f, q, err
}

// trail is read for each request, and its page is not refreshed.
func (v *pageRequest) trail(context.Context) (ui.Page, error) {
	filters, q, err := trailQuery(v.r)
	page := ui.Trail{Frame: v.frame, TrailFilters: filters, After: q.After}
	if page.Read, page.Away = page.Now, ""; err == nil {
		page.Page, err = v.search(v.r.Context(), q)
	}
	if fault.Is(err, fault.Invalid, fault.NotFound) {
		page.Wrong, err = err.Error(), nil
	}
	return page, err
}

// search reads on where one read ends, since that opens only so many entries.
func (v *pageRequest) search(ctx context.Context, q audit.Query) (audit.Page, error) {
	began := time.Now()
	page, err := v.audit(ctx, q)
	if err != nil || page.Next == "" || len(page.Entries) >= audit.DefaultLimit {
		return page, err
	}
	err = v.guard.mayChangeNow() // it may read the whole trail
	for err == nil && page.Next != "" && len(page.Entries) < audit.DefaultLimit {
		if took := time.Since(began); took > answerWithin || took > fillWithin && len(page.Entries) > 0 {
			break
		}
		var more audit.Page
		q.After = page.Next
		more, err = v.audit(ctx, q)
		page = audit.Page{Entries: append(page.Entries, more.Entries...), Next: more.Next, Damaged: page.Damaged + more.Damaged}
	}
	return page, err
}

// exportTrail answers with all entries that match, or with none: a file that silently lacks some would pass for the whole.
func exportTrail(w http.ResponseWriter, r *http.Request, v *visitor) error {
	_, q, err := trailQuery(r)
	format := cmp.Or(r.URL.Query().Get("format"), "json")
	if format != "json" && format != "csv" {
		return fault.New(fault.Invalid, "", "the format must be json or csv")
	}
	if err = cmp.Or(err, v.guard.mayChangeNow()); err != nil { // it may read the whole trail
		return err
	}
	q.Limit = mostExported
	listed, err := audit.Reader(v.audit).Collect(r.Context(), q)
	switch {
	case errors.Is(r.Context().Err(), context.DeadlineExceeded):
		return fault.New(fault.Invalid, "", "the export takes longer than %s; choose fewer days, or a cluster", readTimeout)
	case err != nil:
		return err
	case listed.Damaged > 0 && format == "csv":
		return fault.New(fault.Invalid, "", "%d entries of these days are damaged, which CSV cannot say; export JSON, or choose other days", listed.Damaged)
	case listed.More:
		return fault.New(fault.Invalid, "", "more than %d entries match, which is the limit of an export; choose fewer days, or add a filter", mostExported)
	}
	w.Header().Set("Content-Disposition", `attachment; filename="ichor-audit.`+format+`"`)
	if format == "json" {
		return writeJSON(w, http.StatusOK, listed)
	}
	w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	_ = audit.WriteCSV(w, listed.Entries) // the browser has left
	return nil
}
