package server

import (
	"net/http"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/remote"
)

// route is a row of the table from which the mux is built.
type route struct {
	method, pattern string
	on              ops.Authorization
	needs           access.Action
	// records is the action in the trail; empty for a route that changes nothing, or whose handler calls visitor.API.
	records access.Action
	repeats ops.Repetition
	// within limits a request; default readTimeout, and changeTimeout for a POST of a page and a route that records.
	within time.Duration
	// serve returns an error instead of writing one. That of a public route gets no visitor.
	serve handler
}

type handler func(w http.ResponseWriter, r *http.Request, v *visitor) error

// routes is the table. No other code adds a handler to the mux.
func (s *Server) routes() []route {
	return slices.Concat(operationRoutes(), s.ownRoutes(), s.pages.routes())
}

func operationRoutes() (all []route) {
	for _, op := range ops.Operations() {
		all = append(all, routeOf(op))
	}
	return all
}

func routeOf(op *ops.Operation) route {
	rt := route{method: http.MethodPost, pattern: remote.Prefix + op.Name, on: op.On, needs: op.Needs, repeats: op.Repeats, serve: asJSON(op)}
	if op.Changes {
		rt.records = op.Needs
	}
	if op.Slow {
		rt.within = ops.PlanTimeout + 2*time.Minute
	}
	return rt
}

// ownRoutes has the calls that the server answers itself. Package signin records sign-ins.
func (s *Server) ownRoutes() []route {
	const get, post = http.MethodGet, http.MethodPost
	browser := s.signin.Handler()
	auth := func(w http.ResponseWriter, r *http.Request, _ *visitor) error {
		browser.ServeHTTP(w, r)
		return nil
	}
	return []route{
		{method: get, pattern: remote.HealthPath, on: ops.Public, serve: healthy},
		{method: get, pattern: signin.LoginPath, on: ops.Public, serve: auth},
		{method: get, pattern: signin.CallbackPath, on: ops.Public, records: access.SignIn, serve: auth},
		{method: get, pattern: signin.LinkPath, on: ops.Public, records: access.SignIn, serve: auth},
		{method: post, pattern: remote.LoginPath, on: ops.Public, records: access.SignIn, serve: s.login},
		{method: post, pattern: remote.LogoutPath, on: ops.SignedIn, records: access.SignOut, serve: s.logout},
		{method: post, pattern: remote.WhoAmIPath, on: ops.SignedIn, serve: whoAmI},
		{method: post, pattern: remote.AuditPath, on: ops.SignedIn, serve: readAudit},
		{method: post, pattern: remote.AccessPath, on: ops.OnCluster, needs: access.ViewAccess, serve: listAccess},
		{method: post, pattern: remote.ListTokensPath, on: ops.SignedIn, serve: listTokens},
		{method: post, pattern: remote.CreateTokenPath, on: ops.SignedIn, records: access.CreateToken, serve: s.createToken},
		{method: post, pattern: remote.RevokeTokenPath, on: ops.SignedIn, records: access.RevokeToken, serve: s.revokeToken},
		{method: post, pattern: remote.KubernetesCredentialsPath, on: ops.OnCluster, needs: access.Kubeconfig, records: access.Kubeconfig, serve: s.certify},
		{method: post, pattern: remote.TalosCredentialsPath, on: ops.OnCluster, needs: access.Talosconfig, records: access.Talosconfig, serve: s.certify},
	}
}
