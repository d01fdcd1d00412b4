package server

import (
	"net/http"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/access"
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/remote"
	"github.com/ichor-project/ichor/internal/signin"
)

// scope says who may use a route, and how its clusters are found. The zero value admits nobody.
type scope int

const (
	// public needs no sign-in. Its handler gets no visitor.
	public scope = iota + 1
	// signedIn needs no grant.
	signedIn
	// granted needs any grant, and its answer is filtered. A call that names a cluster is treated as onCluster.
	granted
	// onCluster needs the action on the cluster that a call names; for a page, the one in the wildcard {cluster}.
	onCluster
	// onSource needs the action on the affected clusters of a source; for a page, those of the wildcard {source}.
	onSource
)

// repetition says what happens to a request whose earlier attempt has no known outcome. By default it is not sent again.
type repetition int

const (
	// byGroup sends it again, since node groups remember request ids.
	byGroup repetition = iota + 1
	// byRun sends it again while the same operation runs, which remembers request ids.
	byRun
	// byStart finds the run that has its request id, and sends it again only if no run has begun since.
	byStart
)

// route is a row of the table from which the mux is built.
type route struct {
	method, pattern string
	on              scope
	needs           access.Action
	// records is the action in the trail; empty for a route that changes nothing, or whose handler calls visitor.API.
	records access.Action
	repeats repetition
	// within limits a request; default readTimeout, and changeTimeout for a POST of a page and a route that records.
	within time.Duration
	// serve returns an error instead of writing one.
	serve handler
}

type handler func(w http.ResponseWriter, r *http.Request, v *visitor) error

// routes is the table. No other code adds a handler to the mux.
func (s *Server) routes() []route {
	return slices.Concat(operationRoutes(), s.ownRoutes(), s.pages.routes())
}

// operationRoutes has a row for each method of ops.API.
func operationRoutes() []route {
	return []route{
		reads("Status", onCluster, access.View, asJSON(ops.API.Status)),
		reads("List", granted, access.View, asJSON(ops.API.List)),
		reads("Groups", granted, access.View, asJSON(ops.API.Groups)),
		reads("Group", onCluster, access.View, asJSON(ops.API.Group)),
		reads("Backups", onCluster, access.View, asJSON(ops.API.Backups)),
		reads("LastDrift", onCluster, access.View, asJSON(ops.API.LastDrift)),
		slow(reads("CheckDrift", onCluster, access.PlanConfigs, asJSON(ops.API.CheckDrift))),
		reads("Machines", granted, access.View, asJSON(ops.API.Machines)),

		reads("LatestRun", onCluster, access.View, asJSON(ops.API.LatestRun)),
		reads("Progress", onCluster, access.View, asJSON(ops.API.Progress)),
		reads("Outcome", onCluster, access.View, asJSON(ops.API.Outcome)),
		reads("GroupProgress", onCluster, access.View, asJSON(ops.API.GroupProgress)),
		reads("Obstacles", onCluster, access.View, asJSON(ops.API.Obstacles)),
		slow(reads("NodeWorkOutcome", onCluster, access.View, asJSON(ops.API.NodeWorkOutcome))),

		changes("Pause", onCluster, access.Pause, byRun, asJSON(ops.API.Pause)),
		changes("Resume", onCluster, access.Resume, byRun, asJSON(ops.API.Resume)),
		changes("Cancel", onCluster, access.Cancel, byRun, asJSON(ops.API.Cancel)),
		changes("Approve", onCluster, access.Approve, byRun, asJSON(ops.API.Approve)),
		changes("SkipNode", onCluster, access.Skip, byRun, asJSON(ops.API.SkipNode)),
		changes("Scale", onCluster, access.Scale, byGroup, asJSON(ops.API.Scale)),
		changes("PauseGroup", onCluster, access.Pause, byGroup, asJSON(ops.API.PauseGroup)),
		changes("ResumeGroup", onCluster, access.Resume, byGroup, asJSON(ops.API.ResumeGroup)),
		changes("Replace", onCluster, access.Replace, byStart, asJSON(ops.API.Replace)),
		changes("Backup", onCluster, access.Backup, byStart, asJSON(ops.API.Backup)),

		reads("DescribeDeletion", onCluster, access.Delete, asJSON(ops.API.DescribeDeletion)),
		changes("Delete", onCluster, access.Delete, byStart, asJSON(ops.API.Delete)),
		reads("DescribeRestore", onCluster, access.Restore, asJSON(ops.API.DescribeRestore)),
		changes("Restore", onCluster, access.Restore, byStart, asJSON(ops.API.Restore)),
		reads("DescribeRecovery", onCluster, access.Recover, asJSON(ops.API.DescribeRecovery)),
		changes("Recover", onCluster, access.Recover, byStart, asJSON(ops.API.Recover)),
		reads("DescribeRotation", onCluster, access.Rotate, asJSON(ops.API.DescribeRotation)),
		changes("Rotate", onCluster, access.Rotate, byStart, asJSON(ops.API.Rotate)),
		changes("Rollback", onCluster, access.Rollback, byStart, asJSON(ops.API.Rollback)),
		changes("AllowReset", onCluster, access.AllowReset, 0, asJSON(ops.API.AllowReset)),

		reads("ListSources", granted, access.View, asJSON(ops.API.ListSources)),
		reads("Source", onSource, access.View, asJSON(ops.API.Source)),
		changes("PauseSource", onSource, access.Pause, 0, asJSON(ops.API.PauseSource)),
		changes("ResumeSource", onSource, access.Resume, 0, asJSON(ops.API.ResumeSource)),
		changes("ApproveDeletions", onCluster, access.ApproveDeletion, 0, asJSON(ops.API.ApproveDeletions)),
		reads("Fleet", onSource, access.View, asJSON(ops.API.Fleet)),
		// For these two, fleetActions has the action.
		reads("DescribeFleetRequest", onSource, access.Approve, asJSON(ops.API.DescribeFleetRequest)),
		changes("SendFleetRequest", onSource, access.Approve, 0, asJSON(ops.API.SendFleetRequest)),
	}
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
		{method: get, pattern: remote.HealthPath, on: public, serve: healthy},
		{method: get, pattern: signin.LoginPath, on: public, serve: auth},
		{method: get, pattern: signin.CallbackPath, on: public, records: access.SignIn, serve: auth},
		{method: get, pattern: signin.LinkPath, on: public, records: access.SignIn, serve: auth},
		{method: post, pattern: remote.LoginPath, on: public, records: access.SignIn, serve: s.login},
		{method: post, pattern: remote.LogoutPath, on: signedIn, records: access.SignOut, serve: s.logout},
		{method: post, pattern: remote.WhoAmIPath, on: signedIn, serve: whoAmI},
		{method: post, pattern: remote.AuditPath, on: signedIn, serve: readAudit},
		{method: post, pattern: remote.KubernetesCredentialsPath, on: onCluster, needs: access.Kubeconfig, records: access.Kubeconfig, serve: s.certify},
		{method: post, pattern: remote.TalosCredentialsPath, on: onCluster, needs: access.Talosconfig, records: access.Talosconfig, serve: s.certify},
	}
}

func reads(name string, on scope, needs access.Action, serve handler) route {
	return route{method: http.MethodPost, pattern: remote.PathOf(name), on: on, needs: needs, serve: serve}
}

func changes(name string, on scope, action access.Action, repeats repetition, serve handler) route {
	rt := reads(name, on, action, serve)
	rt.records, rt.repeats = action, repeats
	return rt
}

// slow is for a call that waits for nodes.
func slow(rt route) route {
	rt.within = ops.PlanTimeout + 2*time.Minute
	return rt
}
