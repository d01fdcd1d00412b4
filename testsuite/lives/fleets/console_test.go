package fleets

import (
	"html"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/testsuite/canary"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/people"
)

var (
	hiddenField = regexp.MustCompile(`<input type="hidden" name="(\w+)" value="([^"]*)"`)
	greenState  = regexp.MustCompile(`class="(?:[^"]* )?ok"`)
)

// shownForm is a form as a page has had it.
type shownForm struct {
	person *people.Person
	action string
	fields url.Values
}

func (m *team) wantPage(a people.Answer, status int, texts ...string) string {
	m.T.Helper()
	_, body, _ := strings.Cut(a.Body, `<div class="page">`)
	for _, text := range append(texts, "") {
		if a.Status != status || !strings.Contains(body, text) {
			m.T.Fatalf("the page has status %d, want %d and %q:\n%s", a.Status, status, text, body)
		}
	}
	return body
}

// opens opens a page when the server's last read of it is out of date.
func (m *team) opens(p *people.Person, path string, texts ...string) string {
	m.T.Helper()
	time.Sleep(25 * time.Second)
	return m.wantPage(p.Get(path), http.StatusOK, texts...)
}

func (m *team) form(p *people.Person, path, kind string) shownForm {
	m.T.Helper()
	f := shownForm{p, "/actions/" + kind, url.Values{}}
	_, rest, _ := strings.Cut(m.opens(p, path, `action="`+f.action+`"`), `action="`+f.action+`"`)
	inner, _, _ := strings.Cut(rest, "</form>")
	for _, field := range hiddenField.FindAllStringSubmatch(inner, -1) {
		f.fields.Set(field[1], html.UnescapeString(field[2]))
	}
	return f
}

// send has names and values of typed fields in turn.
func (f shownForm) send(typed ...string) people.Answer {
	fields := maps.Clone(f.fields)
	for pair := range slices.Chunk(typed, 2) {
		fields.Set(pair[0], pair[1])
	}
	return f.person.Post(f.action, fields)
}

func TestConsole(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		m := newTeam(l, "clusters: [demo]")
		m.opens(m.vera, "/", "Healthy", " / 3 ready")
		m.pressesButtons()
		m.viewersShareReads("/", "/clusters/demo")
		m.pagesWithoutTemporal()
		m.pagesHaveNoSecrets(lives.Demo)
	})
}

func (m *team) pressesButtons() {
	const page = "/clusters/demo"
	m.Deliver(lives.File{Planes: 1, Max: 3, Talos: 1, Kubernetes: 1, Waits: lives.ForApproval})
	m.Await("it asks", func() bool { return m.Progress().PendingApproval != "" })
	first := m.Progress().PendingApproval
	m.opens(m.vera, page, "Needs the role operator.", `class="timeline"`, "https://temporal.invalid/namespaces/default/workflows/cluster%2Fdemo%2Flifecycle/")
	m.opens(m.olga, page, "drains and reboots its nodes")
	m.opens(m.vera, page+"/operations", ">Needs approval<", "<h2>Creation</h2>")
	early, late := m.form(m.olga, "/", "approve"), m.form(m.otto, page, "approve")
	m.wantPage(shownForm{m.vera, late.action, late.fields}.send(), http.StatusForbidden, "Not done.", "lacks the role")
	time.Sleep(time.Second) // for the order of the trail
	m.wantPage(early.send("reason", "<b>go</b>"), http.StatusOK, "Done.", `id="clusters"`)
	m.Await("it asks again", func() bool { return !slices.Contains([]string{"", first}, m.Progress().PendingApproval) })
	second := m.Progress().PendingApproval
	m.wantPage(late.send(), http.StatusConflict, "olga@example.com approved this first", "&lt;b&gt;go&lt;/b&gt;", "This approves "+second)
	m.wantPage(late.send("seen", "{}"), http.StatusBadRequest, "incomplete")
	m.wantTrail(access.Approve, "vera refused", "olga done", "otto failed")

	m.wantPage(m.form(m.olga, page, "pause").send(), http.StatusOK, `data-action="resume"`)
	stale := m.form(m.otto, page, "resume")
	m.wantPage(m.form(m.olga, page, "resume").send(), http.StatusOK, `data-action="pause"`)
	m.wantPage(m.form(m.olga, page, "pause").send(), http.StatusOK, `data-action="resume"`)
	m.wantPage(stale.send(), http.StatusConflict, "paused meanwhile")
	m.wantPage(m.form(m.olga, page, "resume").send(), http.StatusOK, `data-action="pause"`)
	m.wantPage(m.form(m.olga, page, "cancel").send(), http.StatusOK, "Canceling")
	m.Await("the upgrade has ended", m.Idle)
	m.Deliver(lives.File{Planes: 1, Max: 3, Talos: 1})
	m.Await("the file is applied", m.Idle)

	scale := m.form(m.olga, page, "scale")
	m.wantPage(scale.send("to", "many"), http.StatusBadRequest, "whole number")
	m.wantPage(scale.send("to", "3"), http.StatusOK, "is set to 3")
	m.wantPage(scale.send("to", "3"), http.StatusOK, "is set to 3")
	m.wantPage(scale.send("to", "2"), http.StatusConflict, "has changed from 2 to 3")
	m.wantTrail(access.Scale, "olga done", "olga failed")
	m.wantPage(m.form(m.olga, page, "backup").send(), http.StatusOK, "Requested.", "For the state of this backup")
	m.Pass(10 * time.Minute)
	m.opens(m.vera, page, "Healthy", "Readable", "3 of 3 ready")
	m.opens(m.vera, "/", `4<span class="muted"> / 4 ready`) // its groups are at rest
}

// viewersShareReads counts calls at the beginning of a minute, where the upkeep of the server always makes the same ones.
func (m *team) viewersShareReads(paths ...string) {
	var calls atomic.Int64
	count := func(_ string, send func() error) error {
		calls.Add(1)
		return send()
	}
	m.between.Store(&count)
	defer m.between.Store(nil)
	during := func(viewers int) int64 {
		time.Sleep(time.Until(time.Now().Add(3 * time.Minute).Truncate(time.Minute)))
		calls.Store(0)
		for range 5 {
			var all sync.WaitGroup
			for i := range viewers {
				p := []*people.Person{m.root, m.olga, m.otto, m.vera}[i%4]
				all.Go(func() {
					time.Sleep(time.Duration(i) * 100 * time.Millisecond)
					if slices.ContainsFunc(paths, func(path string) bool { return p.Get(path).Status != http.StatusOK }) {
						m.T.Error("a viewer gets no page")
					}
				})
			}
			time.Sleep(2 * time.Second) // as the script does
			all.Wait()
		}
		return calls.Load()
	}
	before, one, twenty, after := during(0), during(1), during(20), during(0)
	m.T.Logf("calls in ten seconds: %d without viewers, %d for one, %d for twenty, and %d when they have left", before, one, twenty, after)
	if one <= before || twenty > one || after > before {
		m.T.Error("viewers do not share their calls")
	}
}

func (m *team) pagesWithoutTemporal() {
	pause := m.form(m.olga, "/clusters/demo", "pause")
	down := func(string, func() error) error { return status.Error(codes.Canceled, "the connection is closed") }
	m.between.Store(&down)
	for _, body := range []string{
		m.opens(m.olga, "/", "Temporal is unreachable", `id="cluster-demo"`, "Unknown"),
		m.opens(m.olga, "/clusters/demo", "not current", "Off while Temporal is unreachable.", "ichor kubeconfig demo"),
		m.wantPage(pause.send(), http.StatusServiceUnavailable, "Not done.", "reach Temporal"),
	} {
		if greenState.MatchString(body) || strings.Contains(body, `action="/actions/`) {
			m.T.Errorf("without Temporal a page is green, or has a form:\n%s", body)
		}
	}
	node := "/clusters/demo/nodes/" + m.Names(lives.Workers)[0]
	if a := m.olga.Get(node); a.Status != http.StatusServiceUnavailable || !strings.Contains(a.Body, `<body data-url="`+node+`" data-live>`) {
		m.T.Errorf("the page of a node has status %d, or does not go on by itself:\n%s", a.Status, a.Body)
	}
	m.between.Store(nil)
	m.opens(m.olga, "/", `class="badge ok"`)
}

// pagesHaveNoSecrets scans the pages of a cluster, those of all, some further ones, and the trail.
func (m *team) pagesHaveNoSecrets(name string, more ...string) {
	set := m.secrets()
	texts := map[string]string{"the trail": m.root.Wants(http.StatusOK, "audit", `{"limit": 500}`).Body}
	for _, path := range append(more, "/", "/clusters/"+name, "/clusters/"+name+"/change", "/sources", "/machines", "/audit") {
		m.opens(m.root, path, "<h1>")
		texts[path] = html.UnescapeString(m.root.Get(path).Body)
	}
	for where, text := range texts {
		if err := canary.Error(set.Scan(where, []byte(text))); err != nil {
			m.T.Error(err)
		}
	}
}

// People approve the wave and the deletions that they have read, and see no cluster of another team. Only operators see what a patch changes.
func TestConsoleWithWaves(t *testing.T) {
	waves := lives.WavesFile("{name: all, soak: 0s, approve: true}")
	lives.InFleet(t, time.Time{}, waves, map[string]*lives.Member{"store": {Env: "test", Addon: 1}, "bank": {Env: "prod"}}, func(f *lives.FleetLife) {
		const source, wave, change = "/sources/fleet", "/sources/fleet/waves/all", "/clusters/store/change"
		m := newTeam(f.Life, "labels: {env: test}")
		f.Push("Both get a patch.", func(m *lives.Member) { m.Sysctl++ })
		f.Reaches("approval approval")
		m.opens(m.root, "/", "Review wave", "cluster-bank")
		m.opens(m.olga, wave, "spec.controlPlane.patches", "Needs the role operator on every cluster")
		for _, path := range []string{"/", "/sources", source, wave, change, "/clusters/store", "/audit"} {
			if body := m.opens(m.olga, path, "<h1>"); strings.Contains(body, "bank") || strings.Contains(body, "vm.max_map_count") != (path == change) ||
				strings.Contains(m.vera.Get(path).Body, "vm.max_map_count") {
				f.T.Errorf("%s shows the other cluster, or a patch to others than operators:\n%s", path, body)
			}
		}
		m.wantPage(m.form(m.olga, source, "fleet-pause").send(), http.StatusOK, "Halted")
		m.wantPage(m.form(m.root, "/", "fleet-resume").send(), http.StatusOK, "has ended")
		read := m.form(m.root, wave, "fleet-approve")
		f.Push("A commit follows the review.", func(m *lives.Member) { m.Sysctl++ }, "store")
		m.wantPage(read.send(), http.StatusConflict, "have changed since they were shown", f.Head[:7])
		m.wantPage(m.form(m.root, wave, "fleet-approve").send(), http.StatusOK, "Approved: wave all", `id="waves"`)
		f.AwaitRest()

		waits := func() bool { return f.Followed("store").State == gitops.FollowApproval }
		f.Push("The addon goes.", func(m *lives.Member) { m.Addon = 0 }, "store")
		f.Await("it waits", waits)
		m.opens(m.olga, change, "Needs the role admin.")
		read = m.form(m.root, change, "approve-deletions")
		m.wantPage(read.send("confirm", "stor"), http.StatusBadRequest, "type the name")
		f.Push("Another commit arrives.", func(m *lives.Member) { m.Sysctl++ }, "store")
		f.Await("it waits again", waits)
		m.wantPage(read.send("confirm", "store"), http.StatusConflict, "nothing was approved", "<code>"+f.Head[:7], "spec.controlPlane.patches")
		m.wantPage(m.form(m.root, change, "approve-deletions").send("confirm", "store"), http.StatusOK, "Approved")
		m.wantTrail(access.ApproveDeletion, "root failed", "root done")
	})
}
