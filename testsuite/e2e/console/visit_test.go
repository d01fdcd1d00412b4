//go:build systems

package console

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/testsuite/browser"
	"github.com/ichor-project/ichor/testsuite/dex"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/people"
)

// markup would open a dialog, which fails the test, and load from another host.
const markup = `<img src="//example.invalid/x" onerror="alert(1)">`

// followLink leads through Dex to the page of the cluster, and pauses it. The browser fails the test if anything comes from elsewhere.
func (w *world) followLink() {
	p := w.visit(operator, shopPage)
	if at := p.URL(); at != w.url+shopPage {
		w.T.Fatalf("the sign-in ends at %s", at)
	}
	p.Wait("#nodes li.ok")
	w.want("the page", p.Text("main"), e2e.OldTalos, e2e.NewKubernetes, w.NodesOf(shop, cluster.ControlPlaneGroup)[0])
	w.picture(p, "cluster")

	w.want("the answer", w.press(p, "pause", markup), "Done.")
	w.Ichor(e2e.OK, []string{operator, markup}, "status", shop)
	w.want("the problems", p.Text("#problems"), operator, markup)
	w.picture(p, "cluster-paused")
}

func (w *world) withoutGrant() {
	p := w.browser.NewPage(w.T)
	p.AllowFailedLoads("status of 403")
	p.Open(w.url)
	w.signIn(p, stranger)
	w.want("the groups", p.Text("#groups"), "sales", "<b>guests</b>")
	if page := browser.Evaluate[string](p, "document.documentElement.outerHTML"); strings.Contains(page, shop) {
		w.T.Errorf("the page names the cluster:\n%s", page)
	}
	w.picture(p, "no-grant")
}

// withoutScripts ends the pause.
func (w *world) withoutScripts() {
	p := w.browser.NewPage(w.T)
	p.SetScripts(false)
	p.Open(w.url)
	w.signIn(p, operator)
	w.want("what waits", p.Text("#waiting"), shop, markup)
	p.Click("#cluster-shop a.name")
	p.Wait("#problems")
	w.want("the answer", w.press(p, "resume", "the freeze is over"), "Done.")
	if r := w.Ichor(e2e.OK, nil, "status", shop); strings.Contains(r.Stdout, markup) {
		w.T.Errorf("the cluster is still paused: %s", r)
	}
}

// keyboardOnly goes from the fleet to the cluster, and adds a worker node.
func (w *world) keyboardOnly() {
	p := w.visit(operator, "/")
	w.tabTo(p, "#cluster-shop a.name")
	p.Press(browser.Enter)
	const scale = "#group-general [data-action=scale]"
	w.tabTo(p, scale)
	p.Press(browser.Enter)
	p.Wait(dialog)
	const size = `document.querySelector("#scale-shop-general [name=to]").value`
	shown := browser.Evaluate[string](p, size)
	browser.Evaluate[string](p, size+` = "0"`)
	p.Press(browser.Escape)
	p.WaitUntil(`!document.querySelector("` + dialog + `") && document.activeElement.matches("` + scale + `")`)
	if kept := browser.Evaluate[string](p, size); kept != shown {
		w.T.Errorf("the closed dialog has the size %s, want %s", kept, shown)
	}
	p.Press(browser.Enter)
	w.tabTo(p, dialog+" [name=to]") // which selects its text
	p.Press("2" + browser.Enter)
	w.want("the answer", p.Text("#result"), "Requested.")
	p.WaitUntil(`document.querySelectorAll("#group-general li.ok").length === 2`)
	w.WantNodes(shop, 3)
}

// tabTo presses Tab until an element has the focus, which must be visible.
func (w *world) tabTo(p *browser.Page, selector string) {
	w.T.Helper()
	p.Wait(selector)
	for range 60 {
		if browser.Evaluate[bool](p, "document.activeElement.matches("+strconv.Quote(selector)+")") {
			p.WaitUntil(`getComputedStyle(document.activeElement).outlineStyle !== "none"`)
			return
		}
		p.Press(browser.Tab)
	}
	w.T.Fatalf("Tab does not reach %s", selector)
}

// refreshWhileTyping lets a backup appear behind an open dialog.
func (w *world) refreshWhileTyping() {
	p := w.visit(operator, shopPage)
	const field, backups = dialog + " [name=reason]", `document.querySelectorAll("#backups li").length`
	p.Click(button("pause"))
	p.Type(field, "half a ")
	before := browser.Evaluate[int](p, backups)
	w.Ichor(e2e.OK, nil, "backup", shop)
	p.WaitUntil(backups + " > " + strconv.Itoa(before))
	p.Press("sentence")
	w.want("the field", browser.Evaluate[string](p, `document.querySelector("`+field+`").value`), "half a sentence")
	w.picture(p, "dialog")
}

// formOnAnotherPort sends a copy of a valid form. The browser adds the cookie, since cookies do not tell ports apart.
func (w *world) formOnAnotherPort() {
	p := w.visit(operator, shopPage)
	p.Wait(button("pause"))
	form := browser.Evaluate[string](p, `document.querySelector("#pause-shop form").outerHTML`)
	w.neighborPage.Store(strings.Replace(form, `action="`, `action="`+w.url, 1))
	p.AllowFailedLoads("status of 403")
	p.Open(w.neighbor.URL)
	p.Type("[name=reason]", "from next door"+browser.Enter)
	p.WaitText("another origin")
	if r := w.Ichor(e2e.OK, nil, "status", shop); strings.Contains(r.Stdout, "next door") {
		w.T.Errorf("the cluster is paused: %s", r)
	}
}

func (w *world) brokenAccessFile() {
	p := w.visit(viewer, shopPage)
	w.grant("grants:\n  - {groups: [sales], role: owner}\n")
	w.Until("the server logs the problem", func() bool { return strings.Contains(w.server.Tail(50), "grants[0].role") })
	if status := p.Open(w.url + shopPage); status != http.StatusOK {
		w.T.Errorf("the former grant gives the status %d", status)
	}
	w.want("the reason", p.Text("#head .off"), "operator")
	p.Wait(button("pause") + ":disabled")
	w.picture(p, "cluster-viewer")
	w.want("the banner", w.visit(admin, "/").Text("#access-problem"), "former grants hold")
	w.grant(allGrants)
}

// signInHasExpired gives a browser the cookie of a valid sign-in, and then that of one that differs only in its age.
func (w *world) signInHasExpired() {
	p, store := w.browser.NewPage(w.T), w.Store()
	_, port, _ := strings.Cut(w.address, ":")
	person := access.Person{Issuer: w.issuer.Issuer, Subject: "vera", Email: viewer, EmailVerified: true}
	openAfter := func(age time.Duration) {
		token := people.Write(w.T, store, dex.ClientID, signin.Session{Person: person, Expires: time.Now().Add(signin.Lifetime - age)})
		p.Open(w.neighbor.URL) // cookies do not tell ports apart
		browser.Evaluate[string](p, `document.cookie = "ichor-`+port+`-session=`+token+`; Path=/"`)
		p.Open(w.url + shopPage)
	}
	openAfter(0)
	w.want("the name in the page", p.Text("#user"), viewer)
	openAfter(signin.Lifetime + time.Minute)
	w.signIn(p, viewer)
	if at := p.URL(); at != w.url+shopPage {
		w.T.Errorf("the new sign-in ends at %s", at)
	}
}

// signInEnds revokes a sign-in. The open page says so, and leads through Dex back to itself.
func (w *world) signInEnds() {
	p := w.visit(viewer, shopPage)
	p.Wait("#nodes")
	w.Ichor(e2e.OK, nil, "logout", "--user", viewer)
	p.WaitText("Not signed in")
	w.signIn(p, viewer)
	if at := p.URL(); at != w.url+shopPage {
		w.T.Errorf("the second sign-in ends at %s", at)
	}
}

func (w *world) allPages() {
	p := w.visit(admin, "/")
	p.AllowFailedLoads("status of 404")
	for _, page := range []struct{ name, path, text string }{
		{"fleet", "/", e2e.NewTalos},
		{"sources", "/sources", "fleet"},
		{"source", "/sources/fleet", "clusters/shop.yaml"},
		{"machines", "/machines", "No machines of pools"},
		{"audit", "/audit", markup},
		{"access", "/access", "group platform"},
		{"cluster-access", shopPage + "/access", "group shop-team"},
		{"not-found", "/clusters/bank", "bank"},
	} {
		p.Open(w.url + page.path)
		p.WaitText(page.text)
		w.picture(p, page.name)
	}
	p.Click("#sign-out")
	p.WaitUntil(`!document.getElementById("user")`)
	p.Open(w.url)
	w.signIn(p, admin)
}
