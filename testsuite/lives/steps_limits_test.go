package lives

import (
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

func (w Window) opensWithin(d time.Duration) bool {
	left := time.Until(w.next(time.Now()))
	return left > 0 && left <= d
}

// drawLimits gives a file other limits. A short window closes during the change.
func (l *Life) drawLimits(f File) File {
	f.Limits = limits{approve: oneOf(l, "", "", "stage", "node"), keepsEmptyDirs: oneOf(l, true, false, false)}
	if oneOf(l, true, false) {
		opens := time.Now().UTC().Truncate(time.Minute).Add(oneOf(l, 0, 20*time.Minute, 20*time.Minute, 72*time.Hour))
		f.Limits.Window = Window{Opens: opens, Length: oneOf(l, time.Minute, 4*time.Minute, 2*time.Hour)}
	}
	l.Say("Its limits are: %s", strings.Join(strings.Fields(f.Limits.String()), " "))
	if f.Limits.keepsEmptyDirs {
		Lasting(world.PodsHaveEmptyDirs)(l)
	}
	return f
}

// disruptiveEdits are those that limits hold up.
var disruptiveEdits = []Edit{
	{"another environment of the worker nodes", always(3), func(f *File) { f.Env++ }},
	{"another flavor", withSpares(2), func(f *File) { f.Flavor = 1 - f.Flavor }},
	{"a node group is renamed", func(l *Life) int { return When(l.File.Batch, 4) }, func(f *File) { f.renamed = !f.renamed }},
	{"a node group goes", func(l *Life) int { return When(l.File.Batch, 1) }, func(f *File) { f.Batch = false }},
	{"1 control plane for 3", func(l *Life) int { return When(l.File.Planes == 3, 1) }, func(f *File) { f.Planes = 1 }},
	{"a max of 2 for 3", func(l *Life) int { return When(l.File.Max == 3 && len(l.Machines(Workers)) == 3, 4) }, func(f *File) { f.Max = 2 }},
	{"a newer Talos", func(l *Life) int { return When(!l.Poisoned && l.File.Talos+1 < len(TalosVersions), 1) }, func(f *File) { f.Talos++ }},
}

func (l *Life) editWithLimits() {
	l.disrupt(l.drawLimits(l.edited(disruptiveEdits)))
	l.attend()
}

// attend lets a change reach its limits. People may then lift some of them, one after the other.
func (l *Life) attend() {
	l.Pass(2 * time.Minute)
	for range oneOf(l, 0, 1, 3) {
		switch {
		case l.Progress().PendingApproval != "":
			l.approveStage()
		case l.Busy() && l.File.Limits.Window.opensWithin(time.Hour):
			l.windowOpens()
		default:
			return
		}
		l.Pass(2 * time.Minute)
	}
}

func (l *Life) windowOpens() {
	l.Say("The window opens.")
	l.Pass(time.Until(l.File.Limits.Window.next(time.Now())))
}

// pauseAChange pauses a change on its way. A newer file may come during the pause.
func (l *Life) pauseAChange() {
	l.disrupt(l.edited(disruptiveEdits))
	l.Pass(oneOf(l, 0, 0, 10*time.Second, 30*time.Second))
	l.pause()
	l.Pass(3 * time.Minute)
	if oneOf(l, true, true, false) {
		l.supersedes = true
		l.disrupt(l.edited(oneOf(l, Edits, disruptiveEdits)))
		l.supersedes = false
		l.Pass(3 * time.Minute)
	}
}

var partials = []partial{
	{`{"canary": true}`, func(*limits) {}},
	{`{"maxUnavailable": "1"}`, func(*limits) {}},
	{`{"groups": [{"group": "worker", "grace": "30s"}]}`, func(*limits) {}},
	{`{"approve": "node"}`, func(m *limits) { m.approve = "node" }},
	{`{"windows": []}`, func(m *limits) { m.Window = Window{} }},
}

// startThroughTemporal starts a change without a command, and with a partial strategy.
func (l *Life) startThroughTemporal() {
	strategy := oneOf(l, partials...)
	if !l.Steady || l.File.Talos+1 == len(TalosVersions) || oneOf(l, true, true, false) {
		l.strategy = &strategy
		l.editWithLimits()
		l.strategy = nil
		return
	}
	l.Deliver(l.drawLimits(l.File))
	if !l.Within(10*time.Minute, func() bool { return l.Steady }) {
		return
	}
	l.Disturb()
	l.File.Talos++
	l.startWith(api.TypeRollingUpgrade, map[string]any{"cluster": Demo, "talosVersion": TalosVersions[l.File.Talos]}, strategy)
	l.attend()
}
