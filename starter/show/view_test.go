package show

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

func TestFrame(t *testing.T) {
	f := Frame{Title: "ProvisionCluster demo", Progress: clitest.Sample(), Start: opstest.T0, Now: opstest.At(75), Width: 100, Height: 40}
	opstest.Golden(t, "frame.golden", strings.Join(f.Render(), "\n")+"\n")
	f.Height, f.Width = 12, 60
	opstest.Golden(t, "frame-small.golden", strings.Join(f.Render(), "\n")+"\n")
}

func TestFrameFitsAnyScreen(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := clitest.Sample()
		for i := range rapid.IntRange(0, 40).Draw(t, "nodes") {
			n := p.Nodes[i%3]
			n.Name, n.Note = rapid.StringMatching(`[a-z-]{1,63}`).Draw(t, "name"), rapid.String().Draw(t, "note")
			p.Nodes = append(p.Nodes, n)
		}
		f := Frame{
			Title: "x", Progress: p, Start: opstest.T0, Now: opstest.At(75), Color: rapid.Bool().Draw(t, "color"),
			Width: rapid.IntRange(2, 120).Draw(t, "width"), Height: rapid.IntRange(2, 60).Draw(t, "height"),
		}
		lines := f.Render()
		if len(lines) > f.Height {
			t.Fatalf("%d lines on a screen of %d", len(lines), f.Height)
		}
		for _, l := range lines {
			for _, code := range []string{green, yellow, red, dim, "0"} {
				l = strings.ReplaceAll(l, "\x1b["+code+"m", "")
			}
			if n := utf8.RuneCountInString(l); n > f.Width {
				t.Fatalf("a line of %d characters on a screen of %d: %q", n, f.Width, l)
			}
			if strings.ContainsFunc(l, func(r rune) bool { return r < ' ' }) {
				t.Fatalf("control characters reach the screen: %q", l)
			}
		}
	})
}

func TestChangesTellEverythingOnce(t *testing.T) {
	seen := opstest.At(80)
	first := Changes(api.Progress{}, clitest.Sample(), seen)
	var got []string
	for _, e := range first {
		got = append(got, e.Line())
	}
	want := []string{
		"     0.2s  check spec, open record: done in 0.2s",
		"    31.0s  network and endpoint: done in 30.8s",
		"    31.0s  control plane machines: doing: 2 of 3 run",
		"    40.0s  node demo-cp-aaaaa: ready: 203.0.113.7",
		"    61.0s  node demo-cp-bbbbb: booting: waits for the machine API",
		"    62.0s  node demo-cp-ccccc: failed: quota [2J reached",
		"    80.0s  blocked: delete server: token refused — fix the credentials, then send the signal resume",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("lines (-want +got):\n%s", diff)
	}
	if again := Changes(clitest.Sample(), clitest.Sample(), seen); len(again) > 0 {
		t.Errorf("nothing changed, but: %v", again)
	}
	next := clitest.Sample()
	next.Blocked, next.Endpoint = "", "https://198.51.100.1:6443"
	next.Steps[2].Detail = "3 of 3 run"
	next.Failure = &api.Failure{Kind: fault.Quota, Message: "no more servers"}
	next.Notes, next.Remaining = []string{"could not list"}, []string{"network demo (n1)"}
	got = nil
	for _, e := range Changes(clitest.Sample(), next, seen) {
		got = append(got, e.Line())
	}
	want = []string{
		"    80.0s  control plane machines: doing: 3 of 3 run",
		"    80.0s  endpoint: https://198.51.100.1:6443",
		"    80.0s  resumed",
		"    80.0s  failed (Quota): no more servers",
		"    80.0s  note: could not list",
		"    80.0s  remains: network demo (n1)",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("lines (-want +got):\n%s", diff)
	}
}
