package gitops

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// modelFleet is a source with waves, its repository and its clusters. It follows them as the activities of a source do, and keeps its
// own account of what has happened to them.
type modelFleet struct {
	fatalf   func(format string, args ...any)
	now      time.Time
	stored   SourceStatus
	clusters []*modelCluster
	requests []FleetRequest
	commit   string
	// lost says that the repository has no valid file of waves.
	lost bool
}

// modelCluster is a cluster with its file. Specs are named by their digests: the run of one that ends with "fails" does, that of
// "blocks" never ends, and "harms" makes the gates fail.
type modelCluster struct {
	name, wave string
	file, has  string
	// invalid and missing are about the file.
	invalid, missing bool
	// sick makes its gates fail, silent lets them give no answer, and closed says that no window is open.
	sick, silent, closed bool
	// empty says that its node group g has no node.
	empty bool
	// missed is RolloutCheck.Missed.
	missed string
	// runs is the spec of its run, which takes so many more minutes. ended is that of the last one.
	runs, ended string
	runID       string
	left        int
	// began is when its last run began, and got when that for the spec that it has did.
	began, got time.Time
	// queued is the commit that has changed it together with others, until it has had its turn.
	queued string
	// harmed says that it had failed when its file changed, and may not have got the new spec yet.
	harmed bool
	// healthy counts the checks that have found it well with the spec of its file.
	healthy int
	// soakedWith has the specs with which it has soaked.
	soakedWith []string
}

// modelChange has an edit for each part of a spec that another lacks. Commas separate them, and the first letter is the field; g is one of that group.
func modelChange(was, want string) string {
	var edits []string
	for part := range strings.SplitSeq(want, ",") {
		if !slices.Contains(strings.Split(was, ","), part) {
			edits = append(edits, edit(strings.Replace(part[:1], "g", ".nodeGroups[g].flavor", 1), "=", part))
		}
	}
	return changeWith(edits)
}

const modelSoak = 3 * time.Minute

// newModelFleet returns clusters that have the spec v0. Their names begin with the letter of their wave.
func newModelFleet(fatalf func(string, ...any), waves []Wave, names ...string) *modelFleet {
	m := &modelFleet{fatalf: fatalf, now: time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)}
	for i := range waves {
		waves[i].Soak = new(cluster.Duration(modelSoak))
		if i < len(waves)-1 {
			waves[i].Labels = map[string]string{"wave": waves[i].Name}
		}
	}
	m.stored.Fleet = Fleet{File: "waves.yaml", Waves: Waves{Waves: waves}}
	for _, name := range names {
		m.clusters = append(m.clusters, &modelCluster{name: name, wave: name[:1], file: "v0", has: "v0"})
		m.stored.Clusters = append(m.stored.Clusters, FollowedCluster{Name: name, UID: name, State: FollowApplied, Digest: "v0", Applied: "v0"})
	}
	m.run(1)
	return m
}

// push gives a spec to some clusters, or to all.
func (m *modelFleet) push(spec string, names ...string) {
	m.commit += "+"
	for _, c := range m.clusters {
		if len(names) == 0 || slices.Contains(names, c.name) {
			c.file, c.invalid = spec, false
		}
	}
}

func (m *modelFleet) ask(action FleetAction, names ...string) {
	r := FleetRequest{Action: action, Clusters: map[string]string{}}
	for _, name := range names {
		r.Clusters[name] = m.followed(name).Digest
	}
	m.requests = append(m.requests, r)
}

func (m *modelFleet) approve(w WaveSummary) {
	m.requests = append(m.requests, FleetRequest{Action: FleetApprove, Wave: w.Name, Digest: w.Digest})
}

func (m *modelFleet) index(name string) int {
	return slices.IndexFunc(m.clusters, func(c *modelCluster) bool { return c.name == name })
}

func (m *modelFleet) followed(name string) FollowedCluster {
	return m.stored.Clusters[m.index(name)]
}

// run lets some minutes pass, each with a run of the source.
func (m *modelFleet) run(minutes int) {
	for range minutes {
		m.pass(time.Minute)
		m.follow(true)
	}
}

func (m *modelFleet) pass(d time.Duration) {
	m.now = m.now.Add(d)
	for _, c := range m.clusters {
		if c.left -= int(d / time.Minute); c.runs != "" && c.left <= 0 && !strings.HasSuffix(c.runs, "blocks") {
			c.has, c.ended, c.runs, c.got = c.runs, c.runs, "", c.began
		}
	}
}

// follow is a run of the source. Without reports, what it has found and begun is not stored.
func (m *modelFleet) follow(reports bool) {
	s := m.stored
	s.Clusters = slices.Clone(s.Clusters)
	for _, r := range m.requests {
		GrantFleetRequest(&s, r, m.now)
	}
	before := slices.Clone(s.Clusters)
	m.read(&s)
	NoteFleetChanges(&s, before, m.now)
	asked := slices.Clone(s.Clusters)
	halt := s.Fleet.Halt
	AdvanceFleet("fleet", &s, m.now)
	m.judge(s, before, asked, halt)
	m.stored, m.requests = s, nil
	s.Clusters = slices.Clone(s.Clusters)
	for i, c := range m.clusters {
		healthy := c.healthy
		if m.followCluster(s.Fleet, &s.Clusters[i], c); !reports { // a failed check that is lost restarts no soak
			c.healthy = max(c.healthy, healthy)
		}
	}
	if reports {
		m.stored = s
	}
}

// read compares the files with a status.
func (m *modelFleet) read(s *SourceStatus) {
	if s.Commit.ID, s.Fleet.Problem = m.commit, ""; m.lost {
		s.Fleet.Problem = "it is gone"
	}
	var changed []*modelCluster
	for i, c := range m.clusters {
		f := &s.Clusters[i]
		switch f.Labels = map[string]string{"wave": c.wave}; {
		case c.invalid:
			f.State = FollowInvalid
		case c.missing:
			f.State = FollowMissing
		case f.Digest != c.file || lacksFile(f):
			if f.Digest != c.file {
				changed, c.healthy = append(changed, c), 0
				if f.Applied != f.Digest && (c.runs != "" || c.has == f.Digest) { // a start was not stored
					f.Applied = ""
				}
				c.harmed = c.harmed || f.State == FollowFailed || f.Rollout.Failing > 0 || f.Rollout.Failure != ""
				f.Rollout.Change = modelChange(cmp.Or(f.Rollout.From, f.Digest), c.file)
			}
			if f.Digest, f.State = c.file, FollowWaiting; f.Applied == c.file && f.RunID == "" {
				f.State = FollowApplied
			}
		}
	}
	for _, c := range changed {
		if len(changed) > 1 {
			c.queued = m.commit
		}
	}
}

func (m *modelFleet) followCluster(fleet Fleet, f *FollowedCluster, c *modelCluster) {
	t, running := &f.Rollout, c.runs != ""
	if t.Busy && running && f.RunID != c.runID { // its start was not stored
		if f.RunID, f.Applying = c.runID, ""; f.State == FollowHeld {
			f.State = FollowWaiting
		}
	}
	if t.Pause != "" && !fleet.Halts(*f) {
		t.Pause = ""
	}
	if !f.State.Settled() && (f.State != FollowHeld || t.CheckDue) {
		m.next(fleet, f, c)
	}
	t.Busy = t.Busy && (running || t.Permit && !f.State.Settled())
	if t.CheckDue && f.State == FollowApplied {
		m.note(fleet, f, c.gates())
		if c.gates() == CheckFails && !c.soaked() {
			c.healthy = 0
		}
		if c.gates() == CheckHolds && c.has == f.Digest {
			if c.healthy++; c.soaked() {
				c.soakedWith = slices.Compact(append(c.soakedWith, c.has))
			}
		}
	}
	if HealthDue(*f, m.now) && !running {
		NoteHealth(f, RolloutCheck{At: m.now, Result: c.gates()})
		c.harmed = c.harmed || c.gates() == CheckFails
	}
}

func (m *modelFleet) next(fleet Fleet, f *FollowedCluster, c *modelCluster) {
	t, blocked := &f.Rollout, strings.HasSuffix(c.runs, "blocks")
	switch {
	case c.runs != "" && f.RunID == c.runID && f.Applying == f.Digest:
		if f.State = FollowApplying; blocked && t.Member() {
			m.note(fleet, f, CheckFails)
		}
		return
	case c.runs != "":
		if blocked && (f.RunID == c.runID || !t.Begun) { // it is cancelled for the newer commit; outside of waves perhaps by a person
			c.has, c.runs, c.ended = "half", "", ""
		}
		if f.State == FollowHeld {
			m.note(fleet, f, CheckBusy)
		}
		return
	case f.RunID != "":
		known := f.RunID == c.runID && f.Applying == f.Digest && c.ended == f.Digest
		f.RunID, f.State, t.Check, t.Failure = "", FollowWaiting, RolloutCheck{}, ""
		if known && strings.HasSuffix(c.ended, "fails") {
			f.State = FollowFailed
			return
		}
		if known {
			f.State, f.Applied, t.CheckDue = FollowApplied, f.Digest, t.Member() && !t.Skipped
			return
		}
	}
	if fleet.Permits(*f) && (!t.Member() || t.Expedited || !c.closed) {
		m.begins(fleet, *f, c)
		c.runs, c.left, c.ended, c.runID, c.began = f.Digest, 2, "", m.now.String(), m.now
		c.harmed = c.harmed && f.Rollout.Broken
		f.State, f.RunID, f.Applying, f.Applied = FollowApplying, c.runID, f.Digest, ""
		return
	}
	switch ReturnPermit(fleet, f, c.has); {
	case !t.CheckDue:
	case c.closed:
		NoteCheck(fleet, f, RolloutCheck{At: m.now, Result: CheckWindow, Opens: m.now.Add(10 * time.Minute)})
	case t.Begun:
		m.note(fleet, f, CheckHolds)
	default:
		m.note(fleet, f, c.gates())
	}
}

func (m *modelFleet) note(fleet Fleet, f *FollowedCluster, r CheckResult) {
	c, groups := m.clusters[m.index(f.Name)], "cp g"
	if c.empty {
		groups = "cp"
	}
	NoteCheck(fleet, f, RolloutCheck{At: m.now, Result: r, Groups: groups, Missed: c.missed})
}

func (c *modelCluster) gates() CheckResult {
	switch {
	case c.silent:
		return CheckSilent
	case c.sick || strings.HasSuffix(c.has, "harms"):
		return CheckFails
	}
	return CheckHolds
}

// soaked reports whether it has been seen well so often that it can have soaked, however much time has passed.
func (c *modelCluster) soaked() bool { return time.Duration(c.healthy-1)*watchSpan >= modelSoak }

// hasSoaked reports whether any cluster has soaked with a spec.
func (m *modelFleet) hasSoaked(spec string) bool {
	return slices.ContainsFunc(m.clusters, func(c *modelCluster) bool { return slices.Contains(c.soakedWith, spec) })
}
