package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/remote"
)

const (
	readTimeout   = 2 * time.Minute
	changeTimeout = remote.MaxTimeout + time.Minute
	// sendTimeout is the time for an answer after its request's limit.
	sendTimeout = 30 * time.Second

	contentPolicy = "default-src 'self'; base-uri 'none'; object-src 'none'; form-action 'self'; frame-ancestors 'none'"
)

// statusError is an error with an HTTP status that its kind does not imply.
type statusError struct {
	error
	status int
}

func (e statusError) Unwrap() error { return e.error }

func withStatus(status int, kind fault.Kind, format string, args ...any) error {
	return statusError{fault.New(kind, "", format, args...), status}
}

// statusOf returns the HTTP status of an error. Only a missing sign-in has 401.
func statusOf(err error) int {
	if e, ok := errors.AsType[statusError](err); ok {
		return e.status
	}
	if report.KindOf(err) == fault.Unauthorized {
		return http.StatusForbidden
	}
	if kind := report.KindOf(err); kind == fault.Ambiguous || kind == fault.NotYet {
		return http.StatusConflict
	}
	return cmp.Or(map[int]int{
		report.ExitUsage: http.StatusBadRequest, report.ExitInvalid: http.StatusBadRequest, report.ExitConflict: http.StatusConflict,
		report.ExitNotFound: http.StatusNotFound, report.ExitUnavailable: http.StatusServiceUnavailable, report.ExitUnanswered: http.StatusGatewayTimeout,
	}[report.ExitCode(err)], http.StatusInternalServerError)
}

func isCall(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, remote.Prefix) }

// fail answers with an error: in JSON for a call, and otherwise as a page.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	if isCall(r) {
		refuse(w, err, nil)
		return
	}
	s.pages.fail(w, r, statusOf(err), err)
}

// protect has the checks and headers of all requests.
func (s *Server) protect(mux *http.ServeMux) http.Handler {
	origins := http.NewCrossOriginProtection()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range map[string]string{
			"Content-Security-Policy": contentPolicy, "Cache-Control": "no-store", "X-Content-Type-Options": "nosniff", "Referrer-Policy": "same-origin",
			"Cross-Origin-Resource-Policy": "same-origin",
		} {
			w.Header().Set(name, value)
		}
		if s.site.Scheme == "https" {
			w.Header().Set("Strict-Transport-Security", "max-age=31536000")
		}
		r.Body = http.MaxBytesReader(w, r.Body, remote.MaxBody)
		switch _, pattern := mux.Handler(r); {
		case r.URL.Path != remote.HealthPath && !s.isOwnHost(r.Host):
			s.fail(w, r, withStatus(http.StatusMisdirectedRequest, fault.Invalid,
				"this server answers only at %s; a proxy must pass on the Host header", s.site))
		case origins.Check(r) != nil:
			s.fail(w, r, fault.New(fault.Unauthorized, "", "the request comes from a page of another origin, so nothing was done"))
		case r.ContentLength > remote.MaxBody:
			s.fail(w, r, errTooLarge)
		case pattern == "" && isCall(r) && r.Method != http.MethodPost:
			w.Header().Set("Allow", http.MethodPost)
			s.fail(w, r, withStatus(http.StatusMethodNotAllowed, fault.Invalid, "every call of the API is a POST"))
		case pattern == "" && isCall(r):
			s.fail(w, r, withStatus(http.StatusNotFound, fault.Invalid, "the server has no such call; it may be older than your command line"))
		case pattern == "":
			s.fail(w, r, fault.New(fault.NotFound, "", "there is no such page"))
		default:
			mux.ServeHTTP(w, r)
		}
	})
}

var errTooLarge = withStatus(http.StatusRequestEntityTooLarge, fault.Invalid, "the request is larger than the limit of %d KiB", remote.MaxBody>>10)

// isOwnHost keeps pages of other names that resolve to this server from reading it.
func (s *Server) isOwnHost(host string) bool {
	port := map[string]string{"http": "80", "https": "443"}[s.site.Scheme]
	own := net.JoinHostPort(s.site.Hostname(), cmp.Or(s.site.Port(), port))
	return strings.EqualFold(host, own) || strings.EqualFold(host+":"+port, own)
}

// admit lets through the requests that a route allows.
func (s *Server) admit(rt route) http.Handler {
	within := readTimeout
	if rt.records != "" || rt.method == http.MethodPost && !strings.HasPrefix(rt.pattern, remote.Prefix) {
		within = changeTimeout
	}
	life := s.changing
	if within == readTimeout {
		life = s.reading
	}
	within = cmp.Or(rt.within, within)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), within)
		defer cancel()
		defer context.AfterFunc(life, cancel)()
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(within + sendTimeout)) // not every writer has one
		r = r.WithContext(ctx)
		if err := s.serve(rt, w, r); err != nil {
			s.fail(w, r, err)
		}
	})
}

func (s *Server) serve(rt route, w http.ResponseWriter, r *http.Request) error {
	if rt.pattern != remote.HealthPath {
		if err := s.limits.admit(r, s.c.BehindProxy); err != nil {
			return err
		}
	}
	if rt.records == access.SignIn && !s.limits.signIns.allow(addressOf(r, s.c.BehindProxy)) {
		return tooMany("your address has tried to sign in more than %d times", signInBurst)
	}
	if rt.on == ops.Public {
		return rt.serve(w, r, nil)
	}
	// A request counts when it is complete. Otherwise a sender could hold back its end until after the end of the sign-in.
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return unreadable(err)
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	session, err := s.signin.Authenticate(r)
	if refusal, is := errors.AsType[signin.Refusal](err); is {
		s.refuseToken(r, refusal)
	}
	if err == nil && session.Terminal != isCall(r) {
		err = fault.New(fault.Unauthorized, "", "the API takes a bearer token, and pages take a cookie; run: %s", remedy.Login(s.site.String()))
	}
	if err != nil {
		return statusError{err, signin.StatusOf(err)}
	}
	leave, err := s.limits.enter(r, session.Person.ID())
	if err != nil {
		return err
	}
	defer leave()
	v := s.visitorOf(session)
	if rt.pattern == remote.TerminalPage && r.Method == http.MethodPost { // a code is an object in the store, and needs no grant
		if err := v.guard.mayChangeNow(); err != nil {
			return err
		}
	}
	if !isCall(r) { // the guard checks a call once its body is read
		if err := v.guard.checkPage(r, rt); err != nil {
			return err
		}
	}
	return rt.serve(w, r, v)
}

func healthy(w http.ResponseWriter, _ *http.Request, _ *visitor) error {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Write([]byte("ok\n"))
	return nil
}
