package fleets

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// trailEntries returns what ichor audit lists, the oldest first.
func trailEntries(l *lives.Life, flags ...string) []audit.Entry {
	l.T.Helper()
	var page audit.Page
	l.Must(json.Unmarshal([]byte(l.Run(append([]string{"audit", "-o", "json", "--limit", "500"}, flags...)...).Out), &page))
	slices.Reverse(page.Entries)
	return page.Entries
}

func TestDirectCommandsAndSourcesAreInTheTrail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := labelled{lives.NewLife(t, nil)}
		l.File = lives.File{Planes: 1, Max: 3}
		for _, command := range []string{
			"apply -f - --yes", "talosconfig demo", "pause demo --reason lunch", "resume demo", "backup demo", "upgrade demo",
			"export demo --out " + filepath.Join(t.TempDir(), "export"),
		} {
			l.types("env: a", 0, command)
		}
		l.types("env: b", 0, "apply -f - --yes")
		l.types("", 5, "approve demo")
		head := l.World.Repository(lives.Fleet).Commit(l.WithDocuments(map[string]string{"demo.yaml": l.spec("env: b")}))
		l.AddSource(lives.Fleet, "--adopt", lives.Demo)
		l.Followed = true
		l.until("the source has applied the file", func() bool { _, c := l.Source(); return c.Applied != "" })
		l.types("", 0, "source remove "+lives.Fleet)
		l.types("", 0, "delete demo --yes")

		var got []string
		started := map[string]bool{}
		for _, e := range trailEntries(l.Life) {
			if e.Actor.Verified || e.Actor.Via == audit.ViaSource && (e.Origin.Commit != head || e.Origin.Author == "") {
				t.Errorf("the entry %+v is verified, or lacks its commit", e)
			}
			started[e.Run.RunID] = started[e.Run.RunID] || e.Run.Started
			got = append(got, fmt.Sprint(e.Actor.Via, " ", e.Action, " ", e.Cluster, " ", e.Outcome))
		}
		want := []string{
			"direct apply demo done", "direct talosconfig demo done", "direct pause demo done", "direct resume demo done", "direct backup demo done",
			"direct upgrade demo done", "direct export demo done", "direct label demo done", "direct approve-deletion demo failed",
			"direct add-source  done", "source commit  done", "source apply demo done", "direct remove-source  done", "direct delete demo done",
			"temporal label demo done", "source adopt demo done",
		}
		// Entries of the same instant have no order.
		if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))); diff != "" {
			t.Error(diff)
		}
		for _, r := range l.Operations() {
			if !started[r.RunID] {
				t.Errorf("no entry has started %s", r.Type)
			}
		}
		l.types("", 0, "audit --cluster demo --since 1d", "direct (unverified)", "reason: lunch", "commit "+head[:7]+" by ")
	})
}
