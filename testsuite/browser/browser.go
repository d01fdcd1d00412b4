//go:build systems

// Package browser drives headless Chromium. A test fails for every error in the browser's console, which includes exceptions,
// violations of a Content Security Policy and responses with an error status; for every dialog; and for every request to a
// host that it has not named.
package browser

import (
	"context"
	"net/url"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// Browser is a running Chromium.
type Browser struct {
	// Patience is how long each step of a page may take. It only ends a hang.
	Patience time.Duration

	ctx   context.Context
	hosts []string
}

// switches keep Chromium from contacting its maker. chromedp adds --no-sandbox for root, who cannot start Chromium without it.
var switches = []string{
	"headless", "disable-gpu", "disable-quic", "hide-scrollbars", "no-first-run", "no-default-browser-check", "no-proxy-server",
	"disable-background-networking", "disable-component-update", "disable-sync", "disable-extensions", "disable-breakpad", "disable-dev-shm-usage",
}

// Start runs the chromium in PATH until the test ends. Its pages may load from the hosts and ports of the URLs, which are on loopback.
// It accepts any certificate, and shows times in UTC.
func Start(t testing.TB, urls ...string) *Browser {
	t.Helper()
	program, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatalf("%v; install it with: make deps", err)
	}
	b := &Browser{Patience: 3 * time.Minute}
	for _, raw := range urls {
		u, err := url.Parse(raw)
		if err != nil || u.Host == "" {
			t.Fatalf("%q is no URL with a host: %v", raw, err)
		}
		b.hosts = append(b.hosts, u.Host)
	}
	// The path of t.TempDir can be too long for the socket that Chromium puts there.
	home, err := os.MkdirTemp("", "browser")
	if err != nil {
		t.Fatal(err)
	}
	options := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(program), chromedp.IgnoreCertErrors, chromedp.NoInheritEnv,
		chromedp.Env("PATH="+os.Getenv("PATH"), "HOME="+home, "TMPDIR="+home, "TZ=UTC", "LANG=C.UTF-8"),
		chromedp.Flag("disable-features", "Translate,MediaRouter"),
		chromedp.Flag("password-store", "basic"),
		// No request leaves the machine, not even the one that fails the test.
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"),
	}
	for _, name := range switches {
		options = append(options, chromedp.Flag(name, true))
	}
	// t.Context ends before the cleanups of pages, which still need the browser.
	allocator, kill := chromedp.NewExecAllocator(context.Background(), options...)
	var stop context.CancelFunc
	b.ctx, stop = chromedp.NewContext(allocator)
	t.Cleanup(func() {
		stop()
		kill()
		if err := os.RemoveAll(home); err != nil {
			t.Error(err)
		}
	})
	if err := begin(b.ctx, kill, b.Patience); err != nil {
		t.Fatalf("start Chromium: %v", err)
	}
	return b
}

// begin starts a browser or a tab. Its context must not have a deadline, which would end it.
func begin(ctx context.Context, cancel context.CancelFunc, patience time.Duration) error {
	defer time.AfterFunc(patience, cancel).Stop()
	return chromedp.Do(ctx)
}
