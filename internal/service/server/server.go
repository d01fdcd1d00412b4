// Package server is ichor server: the API and the pages for people who hold neither Temporal's credentials nor the store's key. Its state
// is in the store, so any number may run. Its routes say who may use what, and guard.go enforces that for the API and the pages alike.
package server

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// Config describes a server.
type Config struct {
	// URL, Issuer, ClientID, ClientSecret, IssuerCA and Claims are those of signin.Config. Without an issuer the server is local.
	URL          string
	Issuer       string
	ClientID     string
	ClientSecret secrets.Value
	IssuerCA     string
	signin.Claims
	// Access is nil for a local server.
	Access *access.Holder
	// BehindProxy takes the address of a request from the last entry of X-Forwarded-For.
	BehindProxy bool
	// TemporalUI is the URL of Temporal's UI, and Namespace that of the runs. Pages link there unless the URL is empty.
	TemporalUI, Namespace string

	// Installation gives Temporal, which may be away. Its store is not used.
	Installation runs.Installation
	Store        *store.Store
	Log          *slog.Logger
}

// Server answers requests. Run must run beside it.
type Server struct {
	c      Config
	site   *url.URL
	log    *slog.Logger
	signin *signin.Service
	trail  *audit.Trail
	// temporal fails at once while Temporal is away, and so does service. following waits for it instead.
	temporal           *installation
	service, following *ops.Service
	directories        *directories
	limits             *limits
	pages              *pages
	logReads           recordedReads

	// table has the routes by method and pattern.
	table   map[string]route
	handler http.Handler
	// reading ends when the server stops taking requests, and changing when it stops waiting for them.
	reading, changing       context.Context
	endReading, endChanging context.CancelFunc
}

// New checks a configuration, and writes a changed access file to the trail. It contacts neither Temporal nor the issuer. Errors: Invalid,
// and those of the store.
func New(c Config) (*Server, error) {
	s := &Server{c: c, log: cmp.Or(c.Log, slog.New(slog.DiscardHandler)), limits: newLimits(), table: map[string]route{}}
	s.trail = audit.New(c.Store, s.log, time.Now)
	s.temporal = &installation{Installation: c.Installation, store: c.Store}
	s.service, s.following = ops.New(s.temporal), ops.New(waitingInstallation{s.temporal})
	s.directories = &directories{store: c.Store, reading: make(chan struct{}, 1)}
	s.pages = newPages(s)
	var err error
	s.signin, err = signin.New(signin.Config{
		URL: c.URL, Issuer: c.Issuer, ClientID: c.ClientID, ClientSecret: c.ClientSecret, IssuerCA: c.IssuerCA, Claims: c.Claims,
		Pipelines: c.Access.Pipelines, Store: c.Store, Trail: s.trail, Log: s.log, Now: time.Now, Fail: s.pages.fail,
	})
	if err != nil {
		return nil, err
	}
	if s.site, err = url.Parse(strings.TrimSuffix(c.URL, "/")); err != nil {
		return nil, fault.Wrap(fault.Invalid, "check the server's URL", err)
	}
	if err := c.Access.Record(context.Background(), s.recordAccess); err != nil {
		return nil, err
	}
	s.reading, s.endReading = context.WithCancel(context.Background())
	s.changing, s.endChanging = context.WithCancel(context.Background())
	mux := http.NewServeMux()
	for _, rt := range s.routes() {
		s.table[rt.method+" "+rt.pattern] = rt
		mux.Handle(rt.method+" "+rt.pattern, s.admit(rt))
	}
	s.handler = s.protect(mux)
	return s, nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.handler.ServeHTTP(w, r) }

// Routes returns the method and the pattern of each route, such as "POST /api/v1/status".
func (s *Server) Routes() (out []string) {
	for _, rt := range s.routes() {
		out = append(out, rt.method+" "+rt.pattern)
	}
	return out
}

// visitor is a person who has signed in, for one request.
type visitor struct {
	signin.Session
	Rights access.Rights
	// API is guarded: it checks the role, writes the trail, and hides what the person may not see.
	API ops.API

	guard *guard
}

func (s *Server) visitorOf(session signin.Session) *visitor {
	caller := ops.Caller{Name: session.Person.User(), Verified: true}
	g := &guard{s: s, rights: s.c.Access.For(session.Person)}
	if session.Token != nil {
		g.rights = session.Token.Rights()
	}
	g.direct = func(ctx context.Context, c ops.Call) error {
		if c.Follows {
			return s.following.As(caller)(ctx, c)
		}
		return s.service.As(caller)(ctx, c)
	}
	return &visitor{Session: session, Rights: g.rights, API: g.handle, guard: g}
}
