package lives

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// limits are the settings of spec.updates that keep disruptions back.
type limits struct {
	approve string
	window  window
	// keepsEmptyDirs is deleteEmptyDir: false for the worker nodes.
	keepsEmptyDirs bool
}

func (m limits) waits() bool { return m.approve != "" || m.window.length > 0 }

func (m limits) String() (out string) {
	if m.approve != "" {
		out += "\n    approve: " + m.approve
	}
	if w := m.window; w.length > 0 {
		out += fmt.Sprintf("\n    windows: [{days: [%s], start: %q, length: %s", strings.ToLower(w.opens.Format("Mon")), w.opens.Format("15:04"), w.length)
		if w.zone != nil {
			out += ", timeZone: " + w.zone.String()
		}
		out += "}]"
	}
	if m.keepsEmptyDirs {
		out += "\n    groups: [{group: worker, deleteEmptyDir: false}]"
	}
	return out
}

const week = 7 * 24 * time.Hour

// window opens every week. One without a length is always open.
type window struct {
	opens  time.Time
	length time.Duration
	// zone, unless nil, has the clocks that show the day and the time of opens.
	zone *time.Location
}

// next returns the first moment from t on at which it is open.
func (w window) next(t time.Time) time.Time {
	if w.length == 0 {
		return t
	}
	if w.zone != nil {
		for onClock := (window{opens: w.opens, length: w.length}); ; t = t.Truncate(time.Minute).Add(time.Minute) {
			_, offset := t.In(w.zone).Zone()
			if shown := t.Add(time.Duration(offset) * time.Second); onClock.next(shown).Equal(shown) {
				return t
			}
		}
	}
	if since := (t.Sub(w.opens)%week + week) % week; since >= w.length {
		return t.Add(week - since)
	}
	return t
}

func (w window) opensWithin(d time.Duration) bool {
	left := time.Until(w.next(time.Now()))
	return left > 0 && left <= d
}

// drawLimits gives a file other limits. A short window closes during the change.
func (l *life) drawLimits(f file) file {
	f.limits = limits{approve: oneOf(l, "", "", "stage", "node"), keepsEmptyDirs: oneOf(l, true, false, false)}
	if oneOf(l, true, false) {
		opens := time.Now().UTC().Truncate(time.Minute).Add(oneOf(l, 0, 20*time.Minute, 20*time.Minute, 72*time.Hour))
		f.limits.window = window{opens: opens, length: oneOf(l, time.Minute, 4*time.Minute, 2*time.Hour)}
	}
	l.say("Its limits are: %s", strings.Join(strings.Fields(f.limits.String()), " "))
	if f.limits.keepsEmptyDirs {
		lasting(world.PodsHaveEmptyDirs)(l)
	}
	return f
}

// disruptiveEdits are those that limits hold up.
var disruptiveEdits = []edit{
	{"another environment of the worker nodes", always(3), func(f *file) { f.env++ }},
	{"another flavor", withSpares(2), func(f *file) { f.flavor = 1 - f.flavor }},
	{"a node group is renamed", func(l *life) int { return when(l.file.batch, 4) }, func(f *file) { f.renamed = !f.renamed }},
	{"a node group goes", func(l *life) int { return when(l.file.batch, 1) }, func(f *file) { f.batch = false }},
	{"1 control plane for 3", func(l *life) int { return when(l.file.planes == 3, 1) }, func(f *file) { f.planes = 1 }},
	{"a max of 2 for 3", func(l *life) int { return when(l.file.max == 3 && len(l.machines(workers)) == 3, 4) }, func(f *file) { f.max = 2 }},
	{"a newer Talos", func(l *life) int { return when(!l.poisoned && l.file.talos+1 < len(talosVersions), 1) }, func(f *file) { f.talos++ }},
}

func (l *life) editWithLimits() {
	l.disrupt(l.drawLimits(l.edited(disruptiveEdits)))
	l.attend()
}

// attend lets a change reach its limits. People may then lift some of them, one after the other.
func (l *life) attend() {
	l.pass(2 * time.Minute)
	for range oneOf(l, 0, 1, 3) {
		switch {
		case l.progress().Asks != "":
			l.approveStage()
		case l.busy() && l.file.limits.window.opensWithin(time.Hour):
			l.windowOpens()
		default:
			return
		}
		l.pass(2 * time.Minute)
	}
}

// disrupt delivers a file, and agrees to its deletions.
func (l *life) disrupt(f file) {
	if l.deliver(f); l.state() == gitops.FollowApproval {
		l.approveDeletions()
	}
}

func (l *life) windowOpens() {
	l.say("The window opens.")
	l.pass(time.Until(l.file.limits.window.next(time.Now())))
}

// pauseAChange pauses a change on its way. A newer file may come during the pause.
func (l *life) pauseAChange() {
	l.disrupt(l.edited(disruptiveEdits))
	l.pass(oneOf(l, 0, 0, 10*time.Second, 30*time.Second))
	l.pause()
	l.pass(3 * time.Minute)
	if oneOf(l, true, true, false) {
		l.supersedes = true
		l.disrupt(l.edited(oneOf(l, edits, disruptiveEdits)))
		l.supersedes = false
		l.pass(3 * time.Minute)
	}
}

// partial is a strategy with some fields, and what these do to the limits of the spec.
type partial struct {
	json   string
	change func(*limits)
}

var partials = []partial{
	{`{"canary": true}`, func(*limits) {}},
	{`{"maxUnavailable": "1"}`, func(*limits) {}},
	{`{"groups": [{"group": "worker", "grace": "30s"}]}`, func(*limits) {}},
	{`{"approve": "node"}`, func(m *limits) { m.approve = "node" }},
	{`{"windows": []}`, func(m *limits) { m.window = window{} }},
}

// startThroughTemporal starts a change without a command, and with a partial strategy.
func (l *life) startThroughTemporal() {
	strategy := oneOf(l, partials...)
	if !l.steady || l.file.talos+1 == len(talosVersions) || oneOf(l, true, true, false) {
		l.strategy = &strategy
		l.editWithLimits()
		l.strategy = nil
		return
	}
	l.deliver(l.drawLimits(l.file))
	if !l.within(10*time.Minute, func() bool { return l.steady }) {
		return
	}
	l.disturb()
	l.file.talos++
	l.startWith(api.TypeRollingUpgrade, map[string]any{"cluster": demo, "talosVersion": talosVersions[l.file.talos]}, strategy)
	l.attend()
}

// applyThroughTemporal publishes the newest file, and starts its run.
func (l *life) applyThroughTemporal() {
	l.seen.applying = time.Time{}
	a := l.tell("spec", "publish", "-f", "-")
	if a.code != 0 {
		return
	}
	var in map[string]any
	l.must(json.Unmarshal([]byte(a.out), &in))
	in["shrink"], in["prune"] = true, true
	in["removeGroups"] = slices.DeleteFunc([]string{batch, jobs}, func(g string) bool { return l.file.most(g) > 0 })
	l.startWith(api.TypeApplyCluster, in, *l.strategy)
	l.seen.applying = l.latest().Started
}

func (l *life) startWith(kind string, in map[string]any, strategy partial) {
	in["strategy"] = json.RawMessage(strategy.json)
	text, err := json.Marshal(in)
	l.must(err)
	l.say("The strategy is %s.", strategy.json)
	l.startByHand(kind, string(text))
	f := l.file
	strategy.change(&f.limits)
	l.ledger.files[l.latest().RunID] = f
}

// chartFile is beside the spec, and has chart.
const chartFile = "shop.tgz"

var chart = string(charts.New("shop", "1.0.0", map[string]string{
	"templates/settings.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: shop}, data: {edition: '{{ .Values.edition }}'}}",
}).Archive)

// provideChart puts it where commands look for it.
func (l *life) provideChart() {
	l.t.Chdir(l.t.TempDir())
	l.must(os.WriteFile(chartFile, []byte(chart), 0o600))
}
