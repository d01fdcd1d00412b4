package server

import (
	"context"
	"fmt"
	"net/http"

	"github.com/ichor-project/ichor/internal/remote"
	"github.com/ichor-project/ichor/internal/signin"
)

// pages serves browsers. A handler's visitor has the guarded API and the visible part of the trail. What is read for all viewers, through
// Server.service, must pass show with the filter of visitor.guard.filter.
type pages struct{ s *Server }

func newPages(s *Server) *pages { return &pages{s} }

func (p *pages) routes() []route {
	return []route{
		{method: http.MethodGet, pattern: "/{$}", on: signedIn, serve: p.home},
		{method: http.MethodPost, pattern: remote.TerminalPage, on: signedIn, serve: p.code},
	}
}

// run reads for all viewers until ctx ends.
func (*pages) run(context.Context) {}

// fail shows an error. A browser without a sign-in is sent to the issuer, unless it comes from there.
func (p *pages) fail(w http.ResponseWriter, r *http.Request, status int, err error) {
	if status == http.StatusUnauthorized && !p.s.signin.Local() && r.Method == http.MethodGet && r.URL.Path != signin.CallbackPath {
		http.Redirect(w, r, signin.LoginURL(r.URL.RequestURI()), http.StatusSeeOther)
		return
	}
	http.Error(w, err.Error(), status)
}

func (*pages) home(w http.ResponseWriter, _ *http.Request, v *visitor) error {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprintf(w, "Signed in as %s, with the groups %q.\n", v.Person.User(), v.Person.Groups)
	return nil
}

func (p *pages) code(w http.ResponseWriter, r *http.Request, v *visitor) error {
	code, err := p.s.signin.Code(r.Context(), v.Session, r.FormValue("challenge"))
	if err == nil {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprintln(w, code)
	}
	return err
}
