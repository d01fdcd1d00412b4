package lives

import (
	"encoding/json"
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/preview"
)

var (
	effectRow  = regexp.MustCompile(`(?s)<th scope="row"><code>(.*?)</code>.*?<p class="note">(.*?)</p></td></tr>`)
	configLine = regexp.MustCompile(`<p class="pad config">(.*?)</p>`)
	removesOf  = regexp.MustCompile(`<strong id="removes">(.*?)</strong>`)
	anyTag     = regexp.MustCompile(`<[^>]*>`)
)

// Each edit that lives draw has the same effects and removals in ichor plan, in the request of its source and on the page of the console.
func TestOnePreview(t *testing.T) {
	for name, onPool := range map[string]bool{"cloud": false, "pool": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLife(t, nil)
				defer func() {
					if t.Failed() {
						t.Log(l.story())
					}
				}()
				l.provideChart()
				if l.onPool = onPool; onPool {
					l.providePool()
				}
				base := file{planes: 3, max: 3, batch: true, addon: 1, pool: onPool}
				l.followed = true
				l.addSource(fleet)
				l.deliver(base)
				l.await("the cluster is ready", func() bool { return l.steady })
				l.ichor("scale", demo+"/"+workers, "--to", "3")
				m, seen := newTeam(l, "clusters: [demo]"), map[string]int{}
				for _, e := range append(slices.Clone(edits), edit{text: "a smaller EPHEMERAL", change: func(f *file) { f.ephemeral[1]++ }}) {
					l.say("The file is edited: %s.", e.text)
					l.file = base
					e.change(&l.file)
					m.comparePreviews(seen)
				}
				if seen["removals"] != 5 || seen["replacing patches"] != 1 {
					t.Errorf("the edits had %v", seen)
				}
			})
		})
	}
}

// comparePreviews commits the newest file, which the cluster does not get.
func (m *team) comparePreviews(seen map[string]int) {
	const page = "/clusters/demo/change"
	m.ichor("source", "pause", fleet, "--cluster", demo)
	m.commit(m.world.Repository(fleet).Commit)
	m.await("the source reads the commit", func() bool { _, c := m.source(); return c.Commit == m.head })
	var p planned
	m.must(json.Unmarshal([]byte(m.run("plan", "-f", "-", "-o", "json").out), &p))
	var want, got []string
	for _, c := range p.Changes {
		want = append(want, c.Field+": "+phrase.Sentence(preview.EffectText(c)))
	}
	for _, g := range p.Configs {
		title, _ := preview.ConfigTitle(g, nil)
		want = append(want, title)
		seen["replacing patches"] += when(g.Replaces.Any(), 1)
	}
	body := m.opens(m.olga, page, m.head[:7])
	for _, row := range slices.Concat(effectRow.FindAllStringSubmatch(body, -1), configLine.FindAllStringSubmatch(body, -1)) {
		got = append(got, html.UnescapeString(anyTag.ReplaceAllString(strings.Join(row[1:], ": "), "")))
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))); diff != "" || len(want) == 0 {
		m.t.Fatalf("the page differs from the plan %v:\n%s", want, diff)
	}
	if len(p.Removes) == 0 {
		return
	}
	seen["removals"]++
	m.ichor("source", "resume", fleet, "--cluster", demo)
	m.await("the source asks for an approval", func() bool { return m.state() == gitops.FollowApproval })
	_, c := m.source()
	shown := removesOf.FindStringSubmatch(m.opens(m.root, page, `id="removes"`))[1]
	if !slices.Equal(c.Removes, p.Removes) || shown != strings.Join(p.Removes, ", ") {
		m.t.Fatalf("the plan deletes %v, the source %v, and the page %s", p.Removes, c.Removes, shown)
	}
}

// The page of a change does not ask the groups at each refresh, and shows their new size after half a minute.
func TestEffectsOnThePageAreKeptAndRenewed(t *testing.T) {
	const page = "/clusters/demo/change"
	synctest.Test(t, func(t *testing.T) {
		l := newLife(t, nil)
		l.followed = true
		l.addSource(fleet)
		l.deliver(file{planes: 1, max: 3})
		l.await("the cluster is ready", func() bool { return l.steady })
		l.ichor("scale", demo+"/"+workers, "--to", "2")
		m := newTeam(l, "clusters: [demo]")
		m.ichor("source", "pause", fleet, "--cluster", demo)
		m.file.talos++
		m.commit(m.world.Repository(fleet).Commit)
		m.await("the source reads the commit", func() bool { _, c := m.source(); return c.Commit == m.head })
		m.opens(m.olga, page, "Drains and reboots 3 nodes")
		m.ichor("scale", demo+"/"+workers, "--to", "3")
		m.opens(m.olga, page, "Drains and reboots 3 nodes")
		m.opens(m.olga, page, "Drains and reboots 4 nodes")
	})
}
