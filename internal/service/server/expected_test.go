package server_test

import (
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/service/remote"
	"github.com/ichor-project/ichor/testsuite/people"
)

// Those who may use a route. Viewer, operator and admin have their role on shop only.
const (
	anybody   = "stranger nobody auditor viewer operator admin root"
	members   = "nobody auditor viewer operator admin root"
	readers   = "auditor viewer operator admin root"
	teamUsers = "viewer operator admin root"
	operators = "operator admin root"
	admins    = "admin root"
	onlyRoot  = "root"
)

// Bodies. NAME stands for a cluster, as the wildcards of a pattern do.
const (
	aCluster = `{"cluster": "NAME"}`
	aGroup   = `{"group": "NAME/worker"}`
	aNode    = `{"cluster": "NAME", "node": "n1"}`
	aSource  = `{"source": "NAME-git"}`

	shown       = `id=1&seen={"runID":"r","asks":"a","target":1,"digest":"d","digests":{"n":"d"}}`
	clusterForm = shown + "&cluster=NAME&group=worker&node=n1&to=2&confirm=NAME"
	sourceForm  = shown + "&source=NAME-git&wave=w"
)

// expectation says who may send a request to a route.
type expectation struct{ route, body, who string }

// expected is written from the manual, not from the server's table. A route has a row for each kind of request.
var expected = []expectation{
	{"GET /healthz", "", anybody},
	{"GET /auth/login", "", anybody},
	{"GET /auth/callback", "", anybody},
	{"GET /auth/link", "", anybody},
	{"POST /api/v1/login", `{"code": "wrong"}`, anybody},
	{"POST /api/v1/whoami", `{}`, members},
	{"POST /api/v1/audit", `{}`, members},
	{"POST /api/v1/audit", aCluster, readers},
	{"POST /api/v1/logout", `{"user": "other@example.com"}`, onlyRoot},
	{"POST /api/v1/list-tokens", `{}`, onlyRoot},
	{"POST /api/v1/create-token", `{"name": "t", "grant": {"role": "viewer"}}`, onlyRoot},
	{"POST /api/v1/revoke-token", `{"name": "t"}`, onlyRoot},
	{"POST /api/v1/access", aCluster, admins},

	{"POST /api/v1/list", `{}`, readers},
	{"POST /api/v1/groups", `{}`, readers},
	{"POST /api/v1/machines", `{}`, readers},
	{"POST /api/v1/list-sources", `{}`, readers},
	{"POST /api/v1/status", aCluster, readers},
	{"POST /api/v1/groups", aCluster, readers},
	{"POST /api/v1/group", aGroup, readers},
	{"POST /api/v1/backups", aCluster, readers},
	{"POST /api/v1/backups", `{"cluster": "NAME", "from": "file:///none"}`, ""},
	{"POST /api/v1/last-drift", aCluster, readers},
	{"POST /api/v1/node", aNode, readers},
	{"POST /api/v1/log", `{"cluster": "NAME", "node": "n1", "service": "kubelet"}`, operators},
	{"POST /api/v1/log", `{"cluster": "NAME", "node": "n1", "service": "machined"}`, admins},
	{"POST /api/v1/log", `{"cluster": "NAME", "node": "n1", "service": "cri"}`, admins},
	{"POST /api/v1/log", `{"cluster": "NAME", "node": "n1", "service": "apid"}`, admins},
	{"POST /api/v1/latest-run", aCluster, readers},
	{"POST /api/v1/progress", aCluster, readers},
	{"POST /api/v1/outcome", `{"run": ` + aCluster + `}`, readers},
	{"POST /api/v1/group-progress", aGroup, readers},
	{"POST /api/v1/obstacles", `{"run": ` + aCluster + `}`, readers},
	{"POST /api/v1/obstacles", `{"group": "NAME/worker", "run": {"cluster": "shop"}}`, readers},
	{"POST /api/v1/node-work-outcome", aCluster, readers},
	{"POST /api/v1/source", aSource, readers},
	{"POST /api/v1/fleet", aSource, readers},

	{"POST /api/v1/credentials-kubernetes", aCluster, teamUsers},
	{"POST /api/v1/credentials-talos", aCluster, admins},
	{"POST /api/v1/check-drift", aCluster, operators},
	{"POST /api/v1/pause", aCluster, operators},
	{"POST /api/v1/resume", aCluster, operators},
	{"POST /api/v1/cancel", aCluster, operators},
	{"POST /api/v1/approve", aCluster, operators},
	{"POST /api/v1/skip-node", aNode, operators},
	{"POST /api/v1/scale", `{"group": "NAME/worker", "to": 2}`, operators},
	{"POST /api/v1/pause-group", aGroup, operators},
	{"POST /api/v1/resume-group", aGroup, operators},
	{"POST /api/v1/backup", aCluster, operators},
	{"POST /api/v1/pause-source", aSource, operators},
	{"POST /api/v1/pause-source", `{"source": "NAME-git", "cluster": "NAME"}`, operators},
	{"POST /api/v1/resume-source", aSource, operators},
	{"POST /api/v1/describe-fleet-request", `{"source": "NAME-git", "action": "approve", "wave": "w"}`, operators},
	{"POST /api/v1/send-fleet-request", `{"source": "NAME-git", "action": "pause"}`, operators},
	{"POST /api/v1/send-fleet-request", `{"source": "NAME-git", "action": "resume"}`, operators},
	{"POST /api/v1/send-fleet-request", `{"source": "NAME-git", "action": "approve", "wave": "w"}`, operators},
	{"POST /api/v1/send-fleet-request", `{"source": "NAME-git", "action": "skip", "clusters": ["NAME"]}`, operators},
	{"POST /api/v1/send-fleet-request", `{"source": "NAME-git", "action": "release", "all": true}`, operators},

	{"POST /api/v1/approve-deletions", aCluster, admins},
	{"POST /api/v1/describe-deletion", aCluster, admins},
	{"POST /api/v1/delete", aCluster, admins},
	{"POST /api/v1/describe-restore", aCluster, admins},
	{"POST /api/v1/restore", aCluster, admins},
	{"POST /api/v1/restore", `{"cluster": "NAME", "pool": {"ref": "none"}}`, ""},
	{"POST /api/v1/describe-recovery", aCluster, admins},
	{"POST /api/v1/describe-recovery", `{"cluster": "NAME", "from": "file:///none"}`, ""},
	{"POST /api/v1/recover", aCluster, admins},
	{"POST /api/v1/recover", `{"cluster": "NAME", "from": "file:///none"}`, ""},
	{"POST /api/v1/recover", `{"cluster": "NAME", "pool": {"file": "none"}}`, ""},
	{"POST /api/v1/describe-rotation", aCluster, admins},
	{"POST /api/v1/rotate", aCluster, admins},
	{"POST /api/v1/rollback", aNode, admins},
	{"POST /api/v1/allow-reset", aNode, admins},
	{"POST /api/v1/unprotect", aCluster, admins},
	{"POST /api/v1/replace", aNode, admins},
	{"POST /api/v1/scale", `{"group": "NAME/worker", "to": 0, "force": true}`, admins},
	{"POST /api/v1/scale", `{"group": "NAME/worker", "delete": ["n1"], "lose": ["u-data"]}`, admins},

	{"GET /static/{file}", "", anybody},
	{"GET /{$}", "", members},
	{"GET /terminal", "", members},
	{"POST /terminal", "", members},
	{"GET /clusters/{cluster}", "", readers},
	{"GET /clusters/{cluster}/change", "", readers},
	{"GET /clusters/{cluster}/nodes/{node}", "", readers},
	{"GET /clusters/{cluster}/operations", "", readers},
	{"GET /sources", "", readers},
	{"GET /sources/{source}", "", readers},
	{"GET /sources/{source}/waves/{wave}", "", readers},
	{"GET /machines", "", readers},
	{"GET /audit", "", readers},
	{"GET /audit/export", "", readers},
	{"GET /access", "", members},
	{"GET /clusters/{cluster}/access", "", admins},
	{"POST /actions/pause", clusterForm, operators},
	{"POST /actions/resume", clusterForm, operators},
	{"POST /actions/cancel", clusterForm, operators},
	{"POST /actions/approve", clusterForm, operators},
	{"POST /actions/skip-node", clusterForm, operators},
	{"POST /actions/backup", clusterForm, operators},
	{"POST /actions/scale", clusterForm, operators},
	{"POST /actions/resume-group", clusterForm, operators},
	{"POST /actions/approve-deletions", clusterForm, admins},
	{"POST /actions/source-resume", sourceForm, operators},
	{"POST /actions/fleet-pause", sourceForm, operators},
	{"POST /actions/fleet-resume", sourceForm, operators},
	{"POST /actions/fleet-approve", sourceForm, operators},
	{"POST /actions/fleet-skip", sourceForm + "&cluster=NAME", operators},
	{"POST /sign-out", "", members}, // last, since it ends the sign-in
}

func (e expectation) send(p *people.Person, name string) people.Answer {
	method, pattern, _ := strings.Cut(e.route, " ")
	fill := strings.NewReplacer("NAME", name, "{cluster}", name, "{source}", name+"-git", "{wave}", "w", "{node}", "n1", "{file}", "icon.svg", "{$}", "")
	a := p.Send(method, fill.Replace(pattern), fill.Replace(e.body))
	a.Body = requestID.ReplaceAllString(a.Body, "")
	return a
}

var requestID = regexp.MustCompile(`cli-[0-9a-f]{16}`)

func (e expectation) namesCluster() bool {
	return strings.Contains(e.body, "NAME") || strings.Contains(e.route, "{cluster}") || strings.Contains(e.route, "{source}")
}

// automated are pipelines and tokens, each with the role of a person.
const automated = "operator-pipeline root-pipeline viewer-token admin-token root-token"

func (w *world) sender(person string) *people.Person {
	switch role, kind, _ := strings.Cut(person, "-"); {
	case kind == "pipeline":
		return w.pipeline(role)
	case person == "root-token":
		return w.token(role, `{"role": "admin"}`)
	case kind == "token":
		return w.token(role, `{"role": "`+role+`", "labels": {"team": "a"}}`)
	case person == "stranger":
		return people.Stranger(w.t, w)
	}
	return w.member(person)
}

// wanted is the verdict for a person and a cluster.
func (e expectation) wanted(person, name string) string {
	person, kind, _ := strings.Cut(person, "-")
	switch {
	case kind == "":
	case !strings.Contains(e.route, remote.Prefix):
		person = "stranger" // pages take only cookies
	case strings.Contains(e.route, "-token"):
		return "refused"
	}
	sees := person == "auditor" || person == "root" || name == "shop" && person != "nobody"
	switch may := slices.Contains(strings.Fields(e.who), person); {
	case person == "stranger" && !may:
		return "sign in"
	case e.namesCluster() && !sees:
		return "not found"
	case !may:
		return "refused"
	}
	return "allowed"
}

// verdictOf reads an answer. Without Temporal, an allowed request may well fail.
func verdictOf(a people.Answer, person string) string {
	switch {
	case a.Status == http.StatusUnauthorized && !strings.Contains(a.Body, "the code is wrong"):
		return "sign in"
	case a.Status == http.StatusNotFound && (strings.Contains(a.Body, "you have no role on") || person == "nobody"):
		return "not found"
	case a.Status == http.StatusForbidden:
		return "refused"
	case a.Status == http.StatusTooManyRequests, a.Status == http.StatusInternalServerError, strings.Contains(a.Body, "read the request"),
		strings.Contains(a.Body, "form is incomplete"):
		return "wrong"
	}
	return "allowed"
}

// tellsOfBank passes over the person's own refusals in the trail, which repeat the source that they have named.
func tellsOfBank(a people.Answer) bool {
	own := `"Subject">source bank-git<`
	if a.Header.Get("Content-Disposition") != "" { // an export
		own = `"source":"bank-git"`
	}
	return strings.Contains(strings.ReplaceAll(a.Body, own, ""), "bank")
}

func TestEveryRouteAgainstEveryRole(t *testing.T) {
	inWorld(t, func(w *world) {
		rows := map[string]bool{}
		for _, e := range expected {
			rows[e.route] = true
		}
		if diff := cmp.Diff(slices.Sorted(maps.Keys(rows)), slices.Sorted(slices.Values(w.Routes()))); diff != "" {
			w.t.Fatalf("the rows (-) differ from the routes (+):\n%s", diff)
		}
		for _, person := range strings.Fields(anybody + " " + automated) {
			p := w.sender(person)
			for _, e := range expected {
				for _, name := range []string{"shop", "bank"} {
					if name == "bank" && !e.namesCluster() {
						continue
					}
					time.Sleep(time.Second) // for the limits of rates
					a, want := e.send(p, name), e.wanted(person, name)
					if got := verdictOf(a, person); got != want {
						w.t.Errorf("%s sends %s %s for %s: %s, want %s\n%d %.300s", person, e.route, e.body, name, got, want, a.Status, a.Body)
					}
					if want == "not found" {
						synctest.Wait() // the first request may have begun a refresh of the page's data
						a, missing := e.send(p, name), e.send(p, "qqqq")
						if a.Status != missing.Status || strings.ReplaceAll(missing.Body, "qqqq", name) != a.Body {
							w.t.Errorf("%s can tell %s from a missing cluster by %s:\n%s", person, name, e.route, cmp.Diff(a, missing))
						}
					} else if want != "sign in" && !strings.HasPrefix(person, "root") && person != "auditor" && tellsOfBank(a) {
						w.t.Errorf("%s learns of bank from %s: %s", person, e.route, a.Body)
					}
				}
			}
		}
	})
}

func TestEveryCallIsExplained(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/server.md")
	inWorld(t, func(w *world) {
		w.must(err)
		for _, route := range w.Routes() {
			if name, is := strings.CutPrefix(route, "POST "+remote.Prefix); is && !strings.Contains(string(page), "`"+name+"`") {
				w.t.Errorf("docs/reference/server.md does not explain %s", name)
			}
		}
	})
}
