package server

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/remote"
	ui "github.com/ichor-project/ichor/internal/service/server/pages"
)

// pages serves browsers. A handler's visitor has the guarded API and the visible part of the trail. What the loop has read for all viewers
// must pass show with the filter of visitor.guard.filter.
type pages struct {
	s      *Server
	reader *pageReader
}

func newPages(s *Server) *pages { return &pages{s, &pageReader{s: s}} }

func (p *pages) routes() []route {
	const get, post = http.MethodGet, http.MethodPost
	all := []route{
		{method: get, pattern: "/static/{file}", on: ops.Public, serve: asset},
		{method: get, pattern: "/{$}", on: ops.SignedIn, serve: p.page((*pageRequest).fleet)},
		{method: get, pattern: "/clusters/{cluster}", on: ops.OnCluster, needs: access.View, serve: p.page((*pageRequest).cluster)},
		{method: get, pattern: "/clusters/{cluster}/change", on: ops.OnCluster, needs: access.View, serve: p.page((*pageRequest).change)},
		{method: get, pattern: "/clusters/{cluster}/nodes/{node}", on: ops.OnCluster, needs: access.View, serve: p.page((*pageRequest).node)},
		{method: get, pattern: "/clusters/{cluster}/operations", on: ops.OnCluster, needs: access.View, serve: p.page((*pageRequest).operations)},
		{method: get, pattern: "/sources", on: ops.Granted, needs: access.View, serve: p.page((*pageRequest).sources)},
		{method: get, pattern: "/sources/{source}", on: ops.OnSource, needs: access.View, serve: p.page((*pageRequest).source)},
		{method: get, pattern: "/sources/{source}/waves/{wave}", on: ops.OnSource, needs: access.View, serve: p.page((*pageRequest).wave)},
		{method: get, pattern: "/machines", on: ops.Granted, needs: access.View, serve: p.page((*pageRequest).machines)},
		{method: get, pattern: "/audit", on: ops.Granted, needs: access.View, serve: p.page((*pageRequest).trail)},
		{method: get, pattern: ui.ExportPath, on: ops.Granted, needs: access.View, serve: exportTrail},
		{method: get, pattern: "/access", on: ops.SignedIn, serve: p.page((*pageRequest).ownAccess)},
		{method: get, pattern: "/clusters/{cluster}/access", on: ops.OnCluster, needs: access.ViewAccess, serve: p.page((*pageRequest).clusterAccess)},
		{method: get, pattern: remote.TerminalPage, on: ops.SignedIn, serve: p.terminal},
		{method: post, pattern: remote.TerminalPage, on: ops.SignedIn, serve: p.terminal},
		{method: post, pattern: signOutPath, on: ops.SignedIn, records: access.SignOut, serve: p.signOut},
	}
	// The guarded API checks the role of a button, and records its refusal.
	for _, kind := range slices.Sorted(maps.Keys(buttons)) {
		all = append(all, route{method: post, pattern: ui.ActionPath(kind), on: ops.SignedIn, serve: p.act(kind)})
	}
	return all
}

// run forgets what no page asks for, until ctx ends.
func (p *pages) run(ctx context.Context) {
	p.s.every(ctx, time.Minute, "forget pages", p.reader.dropUnused)
}

// frame has what a page knows before it reads anything. v is nil without a sign-in.
func (p *pages) frame(r *http.Request, v *visitor) ui.Frame {
	f := ui.Frame{Local: p.s.signin.Local(), URL: r.URL.RequestURI(), Now: time.Now(), RequestID: ops.NewRequestID()}
	if v != nil {
		f.User, f.Claimed, f.AccessProblem = v.Person.User(), v.Person.Claimed(), v.accessProblem()
	}
	if c := p.s.c; c.TemporalUI != "" {
		f.Workflows = strings.TrimSuffix(c.TemporalUI, "/") + "/namespaces/" + url.PathEscape(cmp.Or(c.Namespace, "default")) + "/workflows"
	}
	if o, ok := r.Context().Value(outcomeKey{}).(outcome); ok {
		f.Result = &o.Result
	}
	return f
}

// render answers with a page. After a form, the status is that of its request.
func render(w http.ResponseWriter, r *http.Request, status int, page ui.Page) error {
	body, err := ui.Render(page)
	if err != nil {
		return fault.Wrap(fault.Internal, "render the page", err)
	}
	if o, ok := r.Context().Value(outcomeKey{}).(outcome); ok {
		status = o.status
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = bytes.NewReader(body).WriteTo(w) // the browser has left
	return nil
}

var failureTitles = map[int]string{
	http.StatusBadRequest: "This cannot be done", http.StatusForbidden: "Not allowed",
	http.StatusNotFound: "Not found", http.StatusConflict: "Not possible now", http.StatusTooManyRequests: "Too many requests",
	http.StatusServiceUnavailable: "Not available", http.StatusMisdirectedRequest: "Wrong address",
}

// fail shows an error.
func (p *pages) fail(w http.ResponseWriter, r *http.Request, status int, err error) {
	if status == http.StatusUnauthorized {
		if render(w, r, status, p.notSignedIn(r, err)) != nil {
			http.Error(w, err.Error(), status)
		}
		return
	}
	v := p.signedIn(r, status)
	m := ui.Message{Frame: p.frame(r, v), Title: cmp.Or(failureTitles[status], "Something has failed"), Text: err.Error()}
	if m.Live = status == http.StatusServiceUnavailable && r.Method == http.MethodGet && showsData(r.URL.Path); m.Result == nil && !m.Live {
		m.URL = "" // it may have a code
	}
	if status != http.StatusMisdirectedRequest {
		m.Link, m.Label = "/", "Go to the fleet"
	}
	page := ui.Page(&m)
	if v != nil && !v.Rights.Any() && r.Method == http.MethodGet {
		page = ui.NoGrant{Frame: m.Frame, Groups: v.Person.Groups, Warnings: v.Warnings}
	}
	if render(w, r, status, page) != nil {
		http.Error(w, err.Error(), status)
	}
}

// showsData reports whether a path is that of a page which only reads, so that its script may ask for it again.
func showsData(page string) bool {
	section, _, _ := strings.Cut(strings.TrimPrefix(page, "/"), "/")
	return page != ui.ExportPath && slices.Contains([]string{"", "clusters", "sources", "machines", "audit", "access"}, section)
}

// signedIn returns who has met an error; nil if that is not known. It may cost a read of the store, so it counts towards the limits.
func (p *pages) signedIn(r *http.Request, status int) *visitor {
	if status != http.StatusNotFound && status != http.StatusForbidden || p.s.limits.admit(r, p.s.c.BehindProxy) != nil {
		return nil
	}
	session, err := p.s.signin.Authenticate(r)
	if err != nil || session.Terminal {
		return nil
	}
	return p.s.visitorOf(session)
}

func asset(w http.ResponseWriter, r *http.Request, _ *visitor) error {
	name := r.PathValue("file")
	body := ui.Asset(name)
	if body == nil {
		return fault.New(fault.NotFound, "", "there is no such file")
	}
	if r.URL.RequestURI() == ui.AssetPath(name) { // during an update, a page of one release may ask a server of another
		w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	}
	w.Header().Set("Content-Type", mime.TypeByExtension(path.Ext(name)))
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(body))
	return nil
}
