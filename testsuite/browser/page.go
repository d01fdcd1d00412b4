//go:build systems

package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// Keys for Press.
const (
	Enter  = kb.Enter
	Tab    = kb.Tab
	Escape = kb.Escape
)

// Viewport is the size of a window in CSS pixels.
type Viewport struct {
	Width, Height int64
	// Mobile lays a page out as a phone does: by its meta element "viewport".
	Mobile bool
}

// The viewports of a laptop and of a phone.
var (
	Wide  = Viewport{Width: 1280, Height: 800}
	Phone = Viewport{Width: 390, Height: 844, Mobile: true}
)

// Page is the tab of one person. Its methods end the test if they fail. Selectors are those of CSS, and a method waits until a
// visible element matches, also across redirects and refreshes.
type Page struct {
	t       testing.TB
	browser *Browser
	ctx     context.Context
	watch   *watch
}

// NewPage opens a tab with cookies of its own: Wide, light and with scripts. It is closed when t ends, which then fails for what went wrong in it.
func (b *Browser) NewPage(t testing.TB) *Page {
	t.Helper()
	return b.open(b.ctx, t, chromedp.WithNewBrowserContext())
}

// NewTab is NewPage with the cookies of this page.
func (p *Page) NewTab() *Page {
	p.t.Helper()
	return p.browser.open(p.ctx, p.t)
}

func (b *Browser) open(parent context.Context, t testing.TB, options ...chromedp.ContextOption) *Page {
	t.Helper()
	w := &watch{hosts: b.hosts}
	ctx, stop := chromedp.NewContext(parent, append(options, chromedp.WithListener(w.event))...)
	w.ctx = ctx
	p := &Page{t: t, browser: b, ctx: ctx, watch: w}
	t.Cleanup(func() {
		// The answer comes after all earlier events.
		_, _ = try(p, chromedp.Evaluate[bool]("true"))
		stop()
		for _, problem := range w.found() {
			t.Errorf("in the browser: %s", problem)
		}
	})
	if err := begin(ctx, stop, b.Patience); err != nil {
		t.Fatalf("open a tab: %v", err)
	}
	p.SetViewport(Wide)
	p.SetDark(false)
	return p
}

// AllowFailedLoads lets requests fail whose URL or error contains one of the texts, such as "status of 404" or "ERR_CONNECTION_REFUSED".
func (p *Page) AllowFailedLoads(texts ...string) { p.watch.allow(texts) }

// SetViewport changes the size of the window.
func (p *Page) SetViewport(v Viewport) {
	p.t.Helper()
	var options []chromedp.EmulateViewportOption
	if v.Mobile {
		options = append(options, chromedp.EmulateMobile)
	}
	run(p, "set the viewport", chromedp.EmulateViewport(v.Width, v.Height, options...))
}

// SetDark chooses the color scheme that the person prefers.
func (p *Page) SetDark(dark bool) {
	p.t.Helper()
	scheme := &emulation.MediaFeature{Name: "prefers-color-scheme", Value: "light"}
	if dark {
		scheme.Value = "dark"
	}
	run(p, "set the color scheme", chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		_, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{scheme}})
		return err
	}))
}

// SetScripts turns the scripts of the next pages on or off. All methods work without them.
func (p *Page) SetScripts(on bool) {
	p.t.Helper()
	run(p, "switch scripts", chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		_, err := chromedp.Call(ctx, emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: !on})
		return err
	}))
}

// Open loads a URL, follows its redirects, and returns the last status.
func (p *Page) Open(url string) int {
	p.t.Helper()
	resp := run(p, "open "+url, chromedp.NavigateResponse(url))
	if resp == nil {
		p.t.Fatalf("open %s: no page was loaded", url)
		return 0
	}
	return int(resp.Status)
}

// URL is the address of the current page.
func (p *Page) URL() string {
	p.t.Helper()
	return poll[string](p, "the address", "location.href")
}

// Click clicks the middle of an element with the mouse, once nothing covers it and it is enabled. It does not wait for the next page.
func (p *Page) Click(selector string) {
	p.t.Helper()
	p.click(selector, visible(selector)+"[0]")
}

// ClickText is Click for the first link, button or summary with exactly this text.
func (p *Page) ClickText(text string) {
	p.t.Helper()
	p.click(fmt.Sprintf("%q", text), visible("a, button, summary")+".find(e => e.innerText.trim() === "+quote(text)+")")
}

func (p *Page) click(what, element string) {
	p.t.Helper()
	at := poll[[2]float64](p, what+" to be clickable", `(e => {
		if (!e || e.disabled) return null
		e.scrollIntoView({block: "center", inline: "center", behavior: "instant"})
		const r = e.getClientRects()[0], x = r.x + r.width / 2, y = r.y + r.height / 2
		return e.contains(document.elementFromPoint(x, y)) ? [x - visualViewport.offsetLeft, y - visualViewport.offsetTop] : null
	})(`+element+`)`)
	run(p, "click "+what, chromedp.MouseClickXY(at[0], at[1]))
}

// Type clicks a field and types a text, key by key.
func (p *Page) Type(selector, text string) {
	p.t.Helper()
	p.Click(selector)
	p.Press(text)
}

// Press sends keys to the element that has the focus, such as Tab+Enter.
func (p *Page) Press(keys string) {
	p.t.Helper()
	run(p, "press keys", chromedp.KeyEvent(keys))
}

// Wait waits for an element.
func (p *Page) Wait(selector string) {
	p.t.Helper()
	p.Text(selector)
}

// WaitText waits until the page shows a text.
func (p *Page) WaitText(text string) {
	p.t.Helper()
	poll[bool](p, fmt.Sprintf("the text %q", text), "document.body.innerText.includes("+quote(text)+") || null")
}

// WaitUntil waits until an expression of JavaScript is truthy.
func (p *Page) WaitUntil(expression string) {
	p.t.Helper()
	poll[bool](p, expression, "Boolean("+expression+") || null")
}

// Text is the visible text of the first element that matches.
func (p *Page) Text(selector string) string {
	p.t.Helper()
	return poll[string](p, selector, "(e => e && (e.innerText ?? e.textContent))("+visible(selector)+"[0])")
}

// Evaluate returns the value of an expression of JavaScript, or that of its promise, decoded as JSON.
func Evaluate[T any](p *Page, expression string) T {
	p.t.Helper()
	return run(p, "evaluate "+expression, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
}

// Screenshot writes a PNG of the whole page, and creates its folder.
func (p *Page) Screenshot(file string) {
	p.t.Helper()
	p.WaitUntil(`document.fonts.status === "loaded"`)
	picture := run(p, "take a screenshot", chromedp.FullScreenshot(100))
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		p.t.Fatal(err)
	}
	if err := os.WriteFile(file, picture, 0o644); err != nil {
		p.t.Fatal(err)
	}
}

// visible is the expression for the visible elements of a selector.
func visible(selector string) string {
	return "[...document.querySelectorAll(" + quote(selector) + ")].filter(e => e.checkVisibility({visibilityProperty: true}))"
}

func quote(text string) string {
	literal, _ := json.Marshal(text) // every string can be encoded
	return string(literal)
}

func try[T any](p *Page, action chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(p.ctx, p.browser.Patience)
	defer cancel()
	return chromedp.Run(ctx, action)
}

func run[T any](p *Page, what string, action chromedp.Action[T]) T {
	p.t.Helper()
	value, err := try(p, action)
	if err != nil {
		p.t.Fatalf("%s: %v", what, err)
	}
	return value
}

// poll returns the first value of an expression that is not null, in a page that has loaded. It goes on after errors, which each navigation causes.
func poll[T any](p *Page, what, expression string) T {
	p.t.Helper()
	for end := time.Now().Add(p.browser.Patience); ; time.Sleep(100 * time.Millisecond) {
		value, err := try(p, chromedp.Evaluate[*T](`document.readyState === "complete" ? (`+expression+`) : null`))
		if err == nil && value != nil {
			return *value
		}
		if time.Now().After(end) || p.ctx.Err() != nil {
			shown, _ := try(p, chromedp.Evaluate[[]string]("[location.href, document.body.innerText]"))
			p.t.Fatalf("waited in vain for %s (last error: %v) at %s", what, err, strings.Join(shown, ", which shows:\n"))
		}
	}
}
