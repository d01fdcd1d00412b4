// Package cloudscale serves a simulated project through the cloudscale.ch REST API, version 1,
// so that the vendor's SDK and programs built on it work unchanged. What is not documented by
// the vendor follows the SDK's own integration suite; what that does not show either is marked
// in the code as a guess.
package cloudscale

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"

	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// API is an http.Handler for everything below /v1/.
type API struct {
	project *project.Project
	views   views
	mux     *http.ServeMux
	log     *slog.Logger
}

// New returns the API of a project.
func New(pr *project.Project, log *slog.Logger) *API {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	a := &API{project: pr, mux: http.NewServeMux(), log: log}
	a.views.a = a
	a.handle("GET /v1/regions", a.regions)
	a.handle("GET /v1/flavors", a.flavors)
	a.handle("GET /v1/images", a.stockImages)
	a.handle("GET /v1/project-logs", a.projectLogs)
	a.serverRoutes()
	a.networkRoutes()
	a.routerRoutes()
	a.volumeRoutes()
	a.imageRoutes()
	a.balancerRoutes()
	a.floatingRoutes()
	a.userRoutes()
	a.mux.HandleFunc("/", func(rw http.ResponseWriter, _ *http.Request) { a.fail(rw, errNotFound) })
	return a
}

// ServeHTTP implements http.Handler. It accepts any bearer token; one that begins with "read-only" may only read.
func (a *API) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !ok || token == "" {
		a.send(rw, http.StatusUnauthorized, obj{"detail": "Authentication credentials were not provided."})
		return
	}
	if strings.HasPrefix(token, "read-only") && r.Method != http.MethodGet {
		a.send(rw, http.StatusForbidden, obj{"detail": "You do not have permission to perform this action."})
		return
	}
	if p := strings.TrimSuffix(r.URL.Path, "/"); p != "" {
		r.URL.Path = p
	}
	a.mux.ServeHTTP(rw, r)
}

// views returns the JSON of resources.
type views struct{ a *API }

// obj is a JSON object.
type obj = map[string]any

// call is one request.
type call struct {
	*http.Request
	override faults.Override
	// anyTags takes keys of tags with any characters.
	anyTags bool
}

// id returns the id in the path.
func (c call) id() string { return c.PathValue("id") }

// href returns the absolute address of a resource on the server that was asked.
func (c call) href(format string, args ...any) string {
	return "http://" + c.Host + "/v1/" + fmt.Sprintf(format, args...)
}

// result is the status and the body of a successful response; the body may be nil.
type result struct {
	status int
	body   any
}

var noContent = result{status: http.StatusNoContent}

func ok(body any) (result, error)      { return result{http.StatusOK, body}, nil }
func created(body any) (result, error) { return result{http.StatusCreated, body}, nil }

// done returns the result of an action that has no response body.
func done(err error) (result, error) { return noContent, err }

// deref returns the value of an optional field, or its zero value.
func deref[T any](p *T) T {
	var zero T
	if p == nil {
		return zero
	}
	return *p
}

func (a *API) handle(pattern string, h func(call) (result, error)) {
	a.mux.HandleFunc(pattern, func(rw http.ResponseWriter, r *http.Request) {
		res, err := h(call{Request: r, override: faults.FromContext(r.Context()), anyTags: a.project.Limits().AnyTagKeys})
		if err != nil {
			a.fail(rw, err)
			return
		}
		if res.body == nil {
			rw.WriteHeader(res.status)
			return
		}
		a.send(rw, res.status, res.body)
	})
}

func (a *API) send(rw http.ResponseWriter, status int, body any) {
	rw.Header().Set("Content-Type", "application/json")
	rw.WriteHeader(status)
	if err := json.NewEncoder(rw).Encode(body); err != nil {
		a.log.Debug("answer not delivered", "error", err)
	}
}

var errNotFound = &project.Error{Kind: project.NotFound, Message: "Not found."}

func fieldError(field, message string) error {
	return &project.Error{Kind: project.Invalid, Field: field, Message: message}
}

// fail sends a refusal: errors about a field as {"field": ["…"]}, which is what
// the SDK cannot decode, all others as {"detail": "…"}.
func (a *API) fail(rw http.ResponseWriter, err error) {
	var e *project.Error
	if !errors.As(err, &e) {
		a.log.Error("internal error", "error", err)
		a.send(rw, http.StatusInternalServerError, obj{"detail": "A server error occurred."})
		return
	}
	status := http.StatusBadRequest
	if e.Kind == project.NotFound {
		status = http.StatusNotFound
	}
	if e.Field != "" {
		a.send(rw, status, obj{e.Field: []string{e.Message}})
		return
	}
	a.send(rw, status, obj{"detail": e.Message})
}
