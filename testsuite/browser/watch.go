//go:build systems

package browser

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// watch collects the events of a tab that fail its test.
type watch struct {
	ctx   context.Context
	hosts []string

	mu       sync.Mutex
	problems []string
	// failedLoads are the problems that a test can allow.
	failedLoads, allowed []string
}

// event runs in the loop that reads the tab's messages, so it must not wait for a command.
func (w *watch) event(event any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch e := event.(type) {
	case *log.EventEntryAdded:
		w.logged(e.Entry)
	case *runtime.EventConsoleAPICalled:
		if e.Type == runtime.ConsoleAPICalledTypeError || e.Type == runtime.ConsoleAPICalledTypeAssert {
			w.note("console.%s: %s", e.Type, describe(e.Args...))
		}
	case *runtime.EventExceptionThrown:
		w.note("exception: %s %s", e.ExceptionDetails.Text, describe(e.ExceptionDetails.Exception))
	case *page.EventJavascriptDialogOpening:
		w.note("dialog: %s %q", e.Type, e.Message)
		go func() { _, _ = chromedp.Call(w.ctx, page.HandleJavaScriptDialog, page.HandleJavaScriptDialogParams{}) }() // the page stands still until then
	case *network.EventRequestWillBeSent:
		w.requested(e.Request.URL)
	case *network.EventWebSocketCreated:
		w.requested(e.URL)
	}
}

func (w *watch) note(format string, args ...any) {
	w.problems = append(w.problems, fmt.Sprintf(format, args...))
}

func (w *watch) logged(e *log.Entry) {
	switch {
	case e.Level != log.EntryLevelError:
	case e.Source == log.EntrySourceNetwork:
		w.failedLoads = append(w.failedLoads, e.URL+": "+e.Text)
	default:
		w.note("%s: %s (%s)", e.Source, e.Text, e.URL)
	}
}

func (w *watch) requested(raw string) {
	// URLs such as data: have no host.
	if u, err := url.Parse(raw); err == nil && u.Host != "" && u.Scheme != "chrome-error" && !slices.Contains(w.hosts, u.Host) {
		w.note("request to a host that the test has not named: %s", raw)
	}
}

func (w *watch) allow(texts []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.allowed = append(w.allowed, texts...)
}

// found returns the problems so far.
func (w *watch) found() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Concat(w.problems, slices.DeleteFunc(slices.Clone(w.failedLoads), func(load string) bool {
		return slices.ContainsFunc(w.allowed, func(text string) bool { return strings.Contains(load, text) })
	}))
}

func describe(values ...*runtime.RemoteObject) string {
	var words []string
	for _, v := range values {
		if v != nil {
			words = append(words, v.Description+string(v.Value))
		}
	}
	return strings.Join(words, " ")
}
