//go:build systems

package browser_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/server"
	"github.com/ichor-project/ichor/testsuite/browser"
	"github.com/ichor-project/ichor/testsuite/people"
)

const (
	ann      = "ann@example.com"
	shopPage = "/clusters/shop"
)

// console is a server without Temporal, with the record of one cluster, and with an issuer that keeps a session.
type console struct {
	t       *testing.T
	url     string
	store   *store.Store
	server  *server.Server
	issuer  *people.KeepingIssuer
	browser *browser.Browser
	// frozen fails the refreshes of pages. loses drops the answer to the next sign-out, and closes lost, for which /lost waits.
	frozen, loses atomic.Bool
	lost          chan struct{}
}

func startConsole(t *testing.T) *console {
	c := &console{t: t, issuer: people.StartKeepingIssuer(t, ann, "platform"), lost: make(chan struct{})}
	var err error
	c.store, err = store.Create(t.Context(), store.Options{URL: "file://" + t.TempDir() + "/store"})
	c.must(err)
	t.Cleanup(func() { _ = c.store.Close() })
	rec := cluster.Record{Ref: cluster.Ref{Name: "shop", UID: "0123456789ab"}, Phase: cluster.PhaseReady}
	_, err = c.store.PutRecord(t.Context(), rec, 0)
	c.must(err)
	file := filepath.Join(t.TempDir(), "access.yaml")
	c.must(os.WriteFile(file, []byte("grants: [{groups: [platform], role: admin}]"), 0o600))
	holder, err := access.Open(file, slog.New(slog.DiscardHandler))
	c.must(err)

	front := httptest.NewUnstartedServer(c)
	c.url = "http://" + front.Listener.Addr().String()
	c.server, err = server.New(server.Config{
		URL: c.url, Issuer: c.issuer.URL, ClientID: people.ClientID, Access: holder, Store: c.store, Installation: runs.Opened{},
	})
	c.must(err)
	front.Start()
	t.Cleanup(front.Close)
	c.browser = browser.Start(t, c.url, c.issuer.URL)
	return c
}

func (c *console) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path == "/lost":
		select {
		case <-c.lost:
		case <-r.Context().Done():
		}
	case r.URL.Path == "/sign-out" && c.loses.Swap(false):
		c.server.ServeHTTP(httptest.NewRecorder(), r)
		close(c.lost)
		<-r.Context().Done()
	case r.Header.Get("Sec-Fetch-Mode") == "cors" && c.frozen.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	default:
		c.server.ServeHTTP(w, r)
	}
}

func (c *console) open(p *browser.Page, path string) *browser.Page {
	p.AllowFailedLoads("status of 401", "status of 503")
	p.Open(c.url + path)
	return p
}

// signIn requires that a page waits for a click with a text, and that nothing but that click leads to the issuer, and back to a path.
func (c *console) signIn(p *browser.Page, text, path string, before int64) {
	c.t.Helper()
	p.WaitText(text)
	if n := c.issuer.SignIns.Load(); n != before {
		c.t.Fatalf("the issuer has signed in %d times, want %d", n, before)
	}
	p.ClickText("Sign in")
	if name := p.Text("#user"); name != ann || p.URL() != c.url+path {
		c.t.Fatalf("the sign-in ends as %s at %s", name, p.URL())
	}
}

// logOut does what ichor logout --user does.
func (c *console) logOut() {
	found, err := signin.FindRevocation(c.t.Context(), c.store, ann, func(access.Person) bool { return true })
	c.must(err)
	_, err = found.Apply(c.t.Context(), c.store)
	c.must(err)
}

func TestASignOutLastsAtAnIssuerThatKeepsASession(t *testing.T) {
	c := startConsole(t)
	p := c.open(c.browser.NewPage(t), shopPage)
	c.signIn(p, "Not signed in", shopPage, 0)

	t.Log("a second tab")
	second := c.open(p.NewTab(), "/access")
	second.Click("#sign-out")
	second.WaitText("Signed out")
	c.open(second, "/access").WaitText("Not signed in")
	c.signIn(p, "Not signed in", shopPage, 1)

	t.Log("an open page after ichor logout --user")
	c.logOut()
	c.signIn(p, "Not signed in", shopPage, 2)

	t.Log("a button after the end")
	c.frozen.Store(true)
	p.Wait("#offline")
	p.Click("[data-action=pause]")
	c.logOut()
	p.Click(".dialog:popover-open button[id$=-submit]")
	c.signIn(p, "Not done", shopPage, 3)

	t.Log("a double click, whose first answer the browser drops")
	c.loses.Store(true)
	browser.Evaluate[bool](p, `{
		const click = () => document.getElementById("sign-out").click()
		fetch("/lost").then(click), setTimeout(click), true
	}`)
	c.signIn(p, "Signed out", "/", 4)
}

func TestLongNamesLeaveRoomInTheTrail(t *testing.T) {
	c := startConsole(t)
	e := audit.Entry{Actor: audit.Direct("sub:" + strings.Repeat("W", 200)), Action: access.Pause, Cluster: strings.Repeat("w", 63), Reason: "the winter sale"}
	_, err := audit.New(c.store, nil, time.Now).Begin(t.Context(), e)
	c.must(err)
	p := c.open(c.browser.NewPage(t), "/audit")
	c.signIn(p, "Not signed in", "/audit", 0)
	widths := browser.Evaluate[[]float64](p, `["#trail", "#trail table", "#trail td:nth-child(3)"].map(e => document.querySelector(e).offsetWidth)`)
	if card, table, action := widths[0], widths[1], widths[2]; table > card || action < card/5 {
		t.Errorf("in a card of %v pixels, the table has %v, and the action %v", card, table, action)
	}
}
