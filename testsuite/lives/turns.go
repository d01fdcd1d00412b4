package lives

import (
	"fmt"
	"slices"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// These invariants are docs/guides/waves.md: no cluster begins out of turn, and none during a halt. They judge by the files and commands
// of people, by the nodes, and by when runs began and ended. They read no permit, stage or soak time of the source.

// wanted is the spec of a cluster in a commit.
type wanted struct {
	base shared
	own  string
}

// start is a run that the source has started, with those that continue it.
type start struct {
	Span
	runID string
	wanted
	completed bool
}

// halt is by hand, or else by the failure of a cluster.
type halt struct {
	Span
	failed string
	// base is that of its time, and takenBack says that a commit has had another since.
	base      shared
	takenBack bool
}

// turns is what the invariants of waves know.
type turns struct {
	// specs are by commit and cluster, and starts by cluster, oldest first.
	specs  map[string]map[string]wanted
	starts map[string][]*start
	// open has the starts that have not ended, by the id of their present run, and known counts the runs that were read.
	open  map[string]*start
	known int
	halts []halt
	// shown is the halt that the source showed at the last check.
	shown gitops.Halt

	approvedBases map[shared]bool
	released      map[string]wanted
	// Since the fleet was last at rest, excused clusters were skipped or deleted, and unwell ones may have failed.
	excused, unwell map[string]bool
	// merged says that one sync may have read several commits since the base changed, which begins with another canary.
	merged bool
	// failing are the clusters whose gate fails.
	failing map[string]bool
	// outages are the times in which the gate of a cluster fails, whatever its spec is.
	outages map[string][]Span
	// withoutEarly has the bases that the file of early has taken back.
	withoutEarly map[shared]bool
	counts       waveCounts
}

// waveCounts says how much the invariants had to judge.
type waveCounts struct{ lives, pauses, failures, starts, inTurn, behindWaves int }

func (c waveCounts) String() string {
	return fmt.Sprintf("%d lives had waves, with %d halts by hand and %d by a failure; %d starts were checked against halts, "+
		"%d of them for their turn, %d of these in the last wave", c.lives, c.pauses, c.failures, c.starts, c.inTurn, c.behindWaves)
}

func (w *drawnWaves) excuse(name string) {
	if w != nil {
		w.excused[name] = true
	}
}

// rest notes that all clusters have their files, and that there is no fleet rollout.
func (w *drawnWaves) rest() {
	w.endHalts()
	clear(w.excused)
	clear(w.unwell)
	clear(w.released)
}

func (w *drawnWaves) endHalts() {
	w.check()
	w.halts, w.shown = nil, gitops.Halt{}
}

func (w *drawnWaves) lastStart(name string) *start { return w.starts[name][len(w.starts[name])-1] }

// check judges the new starts, and lets Prometheus see the nodes.
func (w *drawnWaves) check() {
	if w == nil {
		return
	}
	w.watchNodes()
	before := w.shown
	w.shown = w.halt()
	runs := w.Temporal.Runs()
	fresh := runs[w.known:]
	w.known = len(runs)
	for _, r := range slices.Backward(runs) {
		if s := w.open[r.RunID]; s != nil {
			w.noteEnd(r.ID, s, r.Status, r.Closed)
		}
	}
	for _, r := range fresh {
		if r.Type != api.TypeApplyCluster {
			continue
		}
		var in api.ApplyInput
		began := w.Temporal.History(r.RunID)[0].GetWorkflowExecutionStartedEventAttributes()
		w.Must(w.Options.DataConverter.FromPayloads(began.GetInput(), &in))
		if in.Origin == nil || in.Origin.Source != Fleet {
			continue
		}
		name := strings.Split(r.ID, "/")[1]
		s := &start{Span: Span{From: r.Started}, wanted: w.specs[in.Origin.Commit][name]}
		if began.GetContinuedExecutionRunId() != "" {
			s = w.lastStart(name)
		} else {
			w.diary = append(w.diary, entry{s.From, fmt.Sprintf("    %s begins with the base %+v", name, s.base)})
			if why := w.judgeStart(name, s, before); why != "" {
				w.T.Fatalf("at %s, %s begins %s", s.From.UTC().Format(time.TimeOnly), name, why)
			}
			w.starts[name] = append(w.starts[name], s)
		}
		s.runID, w.open[r.RunID] = r.RunID, s
		w.noteEnd(r.ID, s, r.Status, r.Closed)
	}
}

func (w *drawnWaves) watchNodes() {
	failing := map[string]bool{}
	for _, m := range w.World.Machines() {
		name := m.Cluster.Name
		failing[name] = failing[name] || strings.Contains(m.Config, harm) ||
			slices.ContainsFunc(w.outages[name], func(o Span) bool { return o.Has(time.Now()) })
		w.unwell[name] = w.unwell[name] || failing[name] || !m.Ready || name == Demo && len(w.Dead) > 0
	}
	for _, name := range wavesClusters {
		if failing[name] != w.failing[name] {
			w.World.SetPrometheus(name, "", world.Samples(float64(When(failing[name], 1))))
		}
	}
	w.failing = failing
}

// noteEnd notes the state of the present run of a start. One that is slow may be blocked.
func (w *drawnWaves) noteEnd(workflowID string, s *start, status enumspb.WorkflowExecutionStatus, closed time.Time) {
	name := strings.Split(workflowID, "/")[1]
	if !closed.IsZero() {
		delete(w.open, s.runID)
	}
	if !closed.IsZero() && status != enumspb.WORKFLOW_EXECUTION_STATUS_CONTINUED_AS_NEW {
		s.To, s.completed = closed, status == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED
	}
	w.unwell[name] = w.unwell[name] || !s.completed && (!s.To.IsZero() || time.Since(s.From) > 4*time.Minute)
}

// judgeStart says what forbids a start; it is empty if nothing does. shown is the halt that the source showed before it.
func (w *drawnWaves) judgeStart(name string, s *start, shown gitops.Halt) string {
	earlier := w.starts[name]
	if len(earlier) == 0 || w.released[name] == s.wanted {
		return ""
	}
	w.counts.starts++
	first := w.lastStart(name).base != s.base
	// A spec that a cluster has had before is a revert, which only a halt by hand holds.
	reverts := slices.ContainsFunc(earlier, func(o *start) bool { return o.wanted == s.wanted })
	if slices.ContainsFunc(w.halts, func(h halt) bool { return w.forbids(h, name, s, reverts) }) {
		return "during a halt"
	}
	if shown.Active() && shown.Since.Equal(w.shown.Since) && !slices.Contains(shown.Clusters, name) && (!reverts || shown.By != "") {
		return "while the source says that it is halted"
	}
	pins := name == early && w.pinned && s.base != w.File.shared()
	if !first || reverts || pins || w.excused[name] { // an edit of one cluster may begin at once
		return ""
	}
	return w.judgeTurn(name, s)
}

// forbids reports whether a halt forbids a start. After a failure, no further cluster gets its base while that stays in Git.
func (w *drawnWaves) forbids(h halt, name string, s *start, reverts bool) bool {
	switch {
	case !h.Has(s.From) || h.failed == name:
		return false
	case h.failed == "", !h.takenBack && s.base == h.base && w.lastStart(name).base != s.base && !w.excused[name]:
		return true
	}
	return !reverts && !w.mendedSince(h.failed, h.From, s.From)
}

// judgeTurn judges the first start of a cluster with another base. One that has failed gets its fix before earlier waves.
func (w *drawnWaves) judgeTurn(name string, s *start) string {
	w.counts.inTurn++
	last := w.waveOf(name) == lastWave
	w.counts.behindWaves += When(last, 1)
	if last && !w.approvedBases[s.base] && !slices.ContainsFunc(w.starts[name], func(o *start) bool { return o.base == s.base }) {
		return "without the approval of its wave"
	}
	tried := slices.ContainsFunc(wavesClusters, func(other string) bool { return w.soaked(other, s.base, s.From) })
	for _, other := range wavesClusters {
		switch o := w.lastStart(other); {
		case other == name || w.excused[other] || other == early && w.withoutEarly[s.base]:
		case last && w.waveOf(other) == firstWave && !w.unwell[name] && !w.soaked(other, s.base, s.From):
			return "before " + other + " of an earlier wave has soaked"
		case !tried && !w.merged && o.base == s.base && w.released[other].base != s.base && (o.completed || o.To.IsZero()):
			return "before the canary " + other + " has soaked"
		}
	}
	return ""
}

// soaked reports whether a cluster has had a harmless base for long enough at a time.
func (w *drawnWaves) soaked(name string, base shared, at time.Time) bool {
	for _, s := range slices.Backward(w.starts[name]) {
		if s.base != base {
			break
		}
		if w.hasSoaked(name, s, at) {
			return true
		}
	}
	return false
}

// mendedSince reports whether a cluster has got a harmless spec after one time, and has soaked with it at another.
func (w *drawnWaves) mendedSince(name string, since, at time.Time) bool {
	return slices.ContainsFunc(w.starts[name], func(s *start) bool { return s.From.After(since) && w.hasSoaked(name, s, at) })
}

// hasSoaked reports whether the gate of a cluster has passed for a whole soak between a start and a time.
func (w *drawnWaves) hasSoaked(name string, s *start, at time.Time) bool {
	from := s.To
	for _, o := range w.outages[name] {
		if o.To.After(from) && o.From.Sub(from) < drawnSoak {
			from = o.To
		}
	}
	return s.completed && !s.base.harms && at.Sub(from) >= drawnSoak
}
