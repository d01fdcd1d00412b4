//go:build systems

package console

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/testsuite/browser"
	"github.com/ichor-project/ichor/testsuite/dex"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/gitserver"
	"github.com/ichor-project/ichor/testsuite/proc"
)

const (
	shop     = "shop"
	shopPage = "/clusters/shop"

	admin    = "ada@example.com"
	operator = "olga@example.com"
	viewer   = "vera@example.com"
	stranger = "sam@example.com"

	staffGrants = `grants:
  - {groups: [platform], role: admin}
  - {groups: [shop-team], role: operator, labels: {team: shop}}
`
	allGrants = staffGrants + "  - {users: [" + viewer + "], role: viewer, clusters: [shop]}\n"
)

var users = []dex.User{
	{Email: admin, Groups: []string{"platform"}},
	{Email: operator, Groups: []string{"shop-team"}},
	{Email: viewer},
	{Email: stranger, Groups: []string{"sales", "<b>guests</b>"}},
}

// world is a system with one cluster, a server, its issuer and a browser.
type world struct {
	*e2e.System
	spec         cluster.Cluster
	address, url string
	server       *proc.Process
	issuer       *dex.Server
	browser      *browser.Browser
	git          *gitserver.Server
	// neighbor serves neighborPage on another port of loopback.
	neighbor     *httptest.Server
	neighborPage atomic.Value
	// home is that of the viewer's terminal.
	home string
	// variables are those of that terminal, besides HOME and PATH.
	variables []string
}

func start(t *testing.T, workers int) *world {
	t.Helper()
	w := &world{System: e2e.Start(t, e2e.Options{}), home: t.TempDir()}
	w.spec = w.Upgradable(shop, workers)
	w.spec.Metadata.Labels = map[string]string{"team": "shop", "env": "prod"}
	w.spec.Spec.NodeGroups[0].Min, w.spec.Spec.Kubernetes.Version = 0, e2e.NewKubernetes
	created := w.Background("apply", "-f", w.Write(w.spec), "--yes")

	var err error
	w.address, err = proc.FreeAddress()
	w.must(err)
	w.url = "http://" + w.address
	w.issuer = dex.Start(t, filepath.Join(e2e.Bin, "tools", "dex"), w.url+signin.CallbackPath, users...)
	w.neighbor = httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		page, _ := w.neighborPage.Load().(string)
		_, _ = io.WriteString(out, `<!DOCTYPE html><link rel="icon" href="data:,">`+page)
	}))
	t.Cleanup(w.neighbor.Close)
	w.git, err = gitserver.Start(t.Context(), t.TempDir(), "")
	w.must(err)
	t.Cleanup(func() { _ = w.git.Close() })
	w.browser = browser.Start(t, w.url, w.issuer.Issuer, w.neighbor.URL)

	w.CheckResult(<-created, e2e.OK, nil, "ichor apply")
	w.grant(allGrants)
	w.startServer()
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the last lines of the server's log:\n%s", w.server.Tail(25))
		}
	})
	return w
}

func (w *world) must(err error) {
	w.T.Helper()
	if err != nil {
		w.T.Fatal(err)
	}
}

func (w *world) accessFile() string { return filepath.Join(w.Dir(), "access.yaml") }

// grant replaces the access file.
func (w *world) grant(text string) {
	w.T.Helper()
	w.must(os.Rename(w.File(text), w.accessFile()))
}

func (w *world) startServer() {
	w.T.Helper()
	var err error
	w.server, err = w.StartServer(w.T.Context(), w.address, "--url", w.url, "--access", w.accessFile(), "--temporal-ui", w.neighbor.URL,
		"--issuer", w.issuer.Issuer, "--client-id", dex.ClientID, "--client-secret", "file:"+w.File(dex.ClientSecret))
	w.must(err)
}

// visit opens a page in a new browser, and signs in at the form to which that leads.
func (w *world) visit(email, path string) *browser.Page {
	w.T.Helper()
	p := w.browser.NewPage(w.T)
	p.Open(w.url + path)
	w.signIn(p, email)
	return p
}

// signIn begins at the page that offers it, or at Dex, to which ichor login leads a browser that is signed in.
func (w *world) signIn(p *browser.Page, email string) {
	w.T.Helper()
	const offer = `a[href^="` + signin.LoginPath + `"]`
	p.AllowFailedLoads("status of 401")
	if p.Wait(offer + ", " + dex.PasswordField); strings.HasPrefix(p.URL(), w.url+"/") {
		p.Click(offer)
	}
	p.Wait(dex.PasswordField)
	if at := p.URL(); !strings.HasPrefix(at, w.issuer.Issuer+"/") {
		w.T.Fatalf("the form is at %s, not at Dex", at)
	}
	p.Type(dex.EmailField, email)
	p.Type(dex.PasswordField, dex.Password+browser.Enter)
	w.want("the name in the page", p.Text("#user"), email)
}

// press opens the dialog of a button, gives a reason if there is one, and confirms. It returns the answer.
func (w *world) press(p *browser.Page, action, reason string) string {
	w.T.Helper()
	p.Click(button(action))
	if reason != "" {
		p.Type(dialog+" [name=reason]", reason)
	}
	return w.submit(p, dialog)
}

// submit sends a form, and returns the answer.
func (w *world) submit(p *browser.Page, form string) string {
	w.T.Helper()
	browser.Evaluate[bool](p, `document.getElementById("result")?.remove(), true`) // that of the previous form
	p.Click(form + " button[id$=-submit]")
	return p.Text("#result")
}

// dialog selects the dialog that is open.
const dialog = ".dialog:popover-open"

func button(action string) string { return "[data-action=" + action + "]" }

// want requires that a text has all parts.
func (w *world) want(what, text string, parts ...string) {
	w.T.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			w.T.Fatalf("%s lacks %q:\n%s", what, part, text)
		}
	}
}

// picture requires that a page fits a phone, and takes its screenshots if they are wanted.
func (w *world) picture(p *browser.Page, name string) {
	w.T.Helper()
	take := func(suffix string) {
		if dir := os.Getenv("ICHOR_TEST_SCREENSHOTS"); dir != "" {
			p.Screenshot(filepath.Join(dir, name+suffix+".png"))
		}
	}
	take("")
	p.SetDark(true)
	take("-dark")
	p.SetDark(false)
	p.SetViewport(browser.Phone)
	take("-phone")
	if width := browser.Evaluate[int64](p, "document.documentElement.scrollWidth"); width > browser.Phone.Width {
		w.T.Errorf("the page %s is %d pixels wide on a phone with %d", name, width, browser.Phone.Width)
	}
	p.SetViewport(browser.Wide)
}
