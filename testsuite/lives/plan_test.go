package lives

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// Exit codes for a file that is refused for good, and for one that is refused now.
const (
	exitInvalid  = 3
	exitConflict = 4
	exitNotFound = 5
)

// forecast is what ichor plan has said about a file.
type forecast struct {
	code    int
	effects effects
	removes []string
	// owed is how many deletions were decided before: of dirty machines that are back, and of nodes whose replacements have begun for an earlier file.
	owed int
	// reboots are the groups whose nodes it reboots.
	reboots map[string]bool
	// exact says that the plan was made for a cluster at rest, to which nothing else has happened since. Otherwise it is a limit.
	exact bool
	// stale says that another operation has changed the cluster since, so that a new plan is due when it has ended.
	stale bool
	// early says that the plan has had no pre-flight, since apply puts groups or the cloud right before it.
	early bool
	// at is when it was made, and events how many there were before.
	at     time.Time
	events int
}

func (f *forecast) refused() bool { return f.code != 0 }

// effects are numbers of machines.
type effects struct{ Rebooted, Created, Deleted int }

// planned is the output of ichor plan.
type planned struct {
	Create []struct {
		Kind  string
		Count int
	}
	Changes []plan.FieldChange
	Configs []cluster.GroupConfig
	Removes []string
	Stages  []upgradeplan.StagePlan
	Drift   []driftplan.Difference
}

// plan runs ichor plan for the newest file.
func (l *life) plan() *forecast {
	out := &forecast{at: time.Now(), events: len(l.ownEvents()), stale: l.busy(), reboots: map[string]bool{}}
	a := l.run("plan", "-f", "-", "-o", "json")
	var p planned
	if !slices.Contains([]int{0, exitInvalid, exitConflict}, a.code) || json.Unmarshal([]byte(a.out), &p) != nil {
		l.t.Fatalf("ichor plan exits with %d:\n%s%s", a.code, a.out, a.errOut)
	}
	out.owed = l.returning() + len(slices.DeleteFunc(l.machines(workers), func(m world.Machine) bool { return m.Ready || m.Flavor == flavors[l.file.flavor] }))
	out.code, out.exact = a.code, l.steady && out.owed == 0 || len(p.Create) > 0
	out.early = slices.ContainsFunc(p.Drift, func(d driftplan.Difference) bool { return d.Early })
	out.effects, out.removes = l.effectsOf(p), p.Removes
	for _, c := range p.Configs {
		out.reboots[c.Group] = c.Reboots
	}
	for _, s := range p.Stages {
		for _, n := range s.Nodes {
			out.reboots[n.Group] = out.reboots[n.Group] || s.Kind == upgradeplan.StageTalos || n.Reboots
		}
	}
	for _, d := range p.Drift {
		if d.Reboots && len(p.Stages) == 0 {
			out.reboots[groupOf(strings.TrimPrefix(d.Where, "node "))] = true
		}
	}
	if slices.ContainsFunc(p.Changes, func(c plan.FieldChange) bool { return c.Effect == plan.EffectReboot }) {
		out.reboots = map[string]bool{planes: true, workers: true, batch: true, jobs: true}
	}
	if l.unplanned++; out.exact { // otherwise a group may finish a machine for an earlier file
		l.unplanned = 0
	}
	l.say("  ichor plan: exit code %d, %+v", out.code, out.effects)
	return out
}

func (l *life) effectsOf(p planned) (e effects) {
	for _, c := range p.Create {
		e.Created += when(c.Kind == "control plane" || c.Kind == "worker", c.Count)
	}
	for _, c := range p.Configs {
		e.Rebooted += when(c.Reboots, len(l.machines(c.Group)))
	}
	for _, s := range p.Stages {
		e.Rebooted = max(e.Rebooted, len(s.Rebooted()))
	}
	for _, c := range p.Changes {
		if c.Machines != nil {
			e.Rebooted = max(e.Rebooted, when(c.Effect == plan.EffectReboot, *c.Machines))
			e.Created += when(c.Effect == plan.EffectCreate || c.Effect == plan.EffectReplace, *c.Machines)
			e.Deleted += when(c.Effect == plan.EffectDelete || c.Effect == plan.EffectReplace, *c.Machines)
		}
	}
	return e
}

// checkForecast compares the outcome of the newest file with its plan, and the cluster with a file that is said to have arrived.
func (l *life) checkForecast() {
	f := l.forecast
	if f == nil {
		return
	}
	if !f.stale {
		l.checkLimits(f)
	}
	switch {
	case l.arrived():
		l.forecast = nil
		l.checkArrival(f)
	case f.stale && l.idle() && !l.away:
		l.forecast = l.plan()
	case f.exact && !f.refused():
		status, c := l.source()
		if status.Commit.ID == l.head && (c.State == gitops.FollowRefused || c.State == gitops.FollowInvalid) {
			l.t.Fatalf("the source refuses a file that its plan accepts: %s", c.Message)
		}
		if c.Commit == l.head && c.State == gitops.FollowApproval && !slices.Equal(c.Removes, f.removes) {
			l.t.Fatalf("the source asks to delete %v, and the plan names %v", c.Removes, f.removes)
		}
		if run := l.latest(); !run.Started.Before(f.at) && l.wasRefused(run) && len(l.ownEvents()) == f.events && !l.away {
			l.t.Fatalf("the run refuses a file that its plan accepts: %s", l.failure(run))
		}
	}
}

func (l *life) checkArrival(f *forecast) {
	if f.code == exitInvalid || f.refused() && f.exact {
		l.t.Fatal("the cluster has got a file that its plan refuses")
	}
	if did := l.effectsSince(f.events); f.exact && did != f.effects {
		l.t.Fatalf("the plan says %+v, and the run did %+v", f.effects, did)
	}
	if how := l.differs(); how != "" && len(l.dead) == 0 && !l.poisoned {
		l.t.Fatalf("the file is said to be applied, but %s", how)
	}
	if len(l.dead) == 0 && l.file.flaws == (flaws{}) && l.unhealthy() == "" && len(l.lostGroups()) == 0 {
		l.settled()
	}
}

// checkLimits lets a change reboot, create and delete only what its plan has named, also if it is disturbed or never ends.
func (l *life) checkLimits(f *forecast) {
	for _, e := range l.ownEvents()[f.events:] {
		if e.Kind != world.Rebooted || e.By.WorkflowType != api.TypeUpgradeNode || f.reboots[groupOf(e.Machine)] {
			continue
		}
		// The work on a node can outlast an earlier operation.
		if slices.ContainsFunc(l.temporal.Runs(), func(r temporal.Run) bool { return r.RunID == e.By.RunID && !r.Started.Before(f.at) }) {
			l.t.Fatalf("the plan reboots no node of this group: %s", e)
		}
	}
	// Groups replace the nodes that a patch breaks, again and again.
	did := l.effectsSince(f.events)
	if !l.poisoned && (did.Created > f.effects.Created+l.unplanned || did.Deleted > f.effects.Deleted+f.owed+l.unplanned) {
		l.t.Fatalf("the plan says %+v, faults and people explain %d more machines, and the run did %+v", f.effects, l.unplanned, did)
	}
}

func (l *life) effectsSince(event int) effects {
	var out effects
	rebooted := map[string]bool{}
	for _, e := range l.ownEvents()[event:] {
		if e.Kind == world.Rebooted && e.By.Activity != "InstallMachine" { // a machine of a pool gets the cluster's Talos before it joins
			rebooted[e.Machine] = true
		}
		out.Created += when(e.Kind == world.Created, 1)
		out.Deleted += when(e.Kind == world.Deleted, 1)
	}
	out.Rebooted = len(rebooted)
	return out
}
