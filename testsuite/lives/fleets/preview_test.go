package fleets

import (
	"encoding/json"
	"html"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// Each edit that lives draw has the same effects and removals in ichor plan, in the request of its source and on the page of the console.
func TestOnePreview(t *testing.T) {
	for name, onPool := range map[string]bool{"cloud": false, "pool": true} {
		lives.BeforeCreation(t, name, func(l *lives.Life) {
			l.ProvideChart()
			if l.OnPool = onPool; onPool {
				l.ProvidePool()
			}
			base := lives.File{Planes: 3, Max: 3, Batch: true, Addon: 1, Pool: onPool}
			l.Followed = true
			l.AddSource(lives.Fleet)
			l.Deliver(base)
			l.Await("the cluster is ready", func() bool { return l.Steady })
			l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
			m, seen := newTeam(l, "clusters: [demo]"), map[string]int{}
			for _, e := range append(slices.Clone(lives.Edits), lives.Edit{Text: "a smaller EPHEMERAL", Change: func(f *lives.File) { f.Ephemeral[1]++ }}) {
				l.Say("The file is edited: %s.", e.Text)
				l.File = base
				e.Change(&l.File)
				m.comparePreviews(seen)
			}
			if seen["removals"] != 5 || seen["replacing patches"] != 1 {
				l.T.Errorf("the edits had %v", seen)
			}
		})
	}
}

// comparePreviews commits the newest file, which the cluster does not get.
func (m *team) comparePreviews(seen map[string]int) {
	const page = "/clusters/demo/change"
	m.Ichor("source", "pause", lives.Fleet, "--cluster", lives.Demo)
	m.Commit(m.World.Repository(lives.Fleet).Commit)
	m.Await("the source reads the commit", func() bool { _, c := m.Source(); return c.Commit == m.Head })
	var p lives.Planned
	m.Must(json.Unmarshal([]byte(m.Run("plan", "-f", "-", "-o", "json").Out), &p))
	var want, got []string
	for _, c := range p.Changes {
		want = append(want, c.Field+": "+phrase.Sentence(preview.EffectText(c)))
	}
	for _, g := range p.Configs {
		title, _ := preview.ConfigTitle(g, nil)
		want = append(want, title)
		seen["replacing patches"] += lives.When(g.Replaces.Any(), 1)
	}
	body := m.opens(m.olga, page, m.Head[:7])
	for _, row := range slices.Concat(lives.EffectRow.FindAllStringSubmatch(body, -1), lives.ConfigLine.FindAllStringSubmatch(body, -1)) {
		got = append(got, html.UnescapeString(lives.AnyTag.ReplaceAllString(strings.Join(row[1:], ": "), "")))
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))); diff != "" || len(want) == 0 {
		m.T.Fatalf("the page differs from the plan %v:\n%s", want, diff)
	}
	if len(p.Removes) == 0 {
		return
	}
	seen["removals"]++
	m.Ichor("source", "resume", lives.Fleet, "--cluster", lives.Demo)
	m.Await("the source asks for an approval", func() bool { return m.State() == gitops.FollowApproval })
	_, c := m.Source()
	shown := lives.RemovesOf.FindStringSubmatch(m.opens(m.root, page, `id="removes"`))[1]
	if !slices.Equal(c.Removes, p.Removes) || shown != strings.Join(p.Removes, ", ") {
		m.T.Fatalf("the plan deletes %v, the source %v, and the page %s", p.Removes, c.Removes, shown)
	}
}

// The page of a change does not ask the groups at each refresh, and shows their new size after half a minute.
func TestEffectsOnThePageAreKeptAndRenewed(t *testing.T) {
	const page = "/clusters/demo/change"
	synctest.Test(t, func(t *testing.T) {
		l := lives.NewLife(t, nil)
		l.Followed = true
		l.AddSource(lives.Fleet)
		l.Deliver(lives.File{Planes: 1, Max: 3})
		l.Await("the cluster is ready", func() bool { return l.Steady })
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "2")
		m := newTeam(l, "clusters: [demo]")
		m.Ichor("source", "pause", lives.Fleet, "--cluster", lives.Demo)
		m.File.Talos++
		m.Commit(m.World.Repository(lives.Fleet).Commit)
		m.Await("the source reads the commit", func() bool { _, c := m.Source(); return c.Commit == m.Head })
		m.opens(m.olga, page, "Drains and reboots 3 nodes")
		m.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
		m.opens(m.olga, page, "Drains and reboots 3 nodes")
		m.opens(m.olga, page, "Drains and reboots 4 nodes")
	})
}
