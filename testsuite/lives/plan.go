package lives

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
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
	ExitInvalid  = 3
	ExitConflict = 4
	ExitNotFound = 5
)

// Forecast is what ichor plan has said about a file.
type Forecast struct {
	Code    int
	effects Effects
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
	Events int
}

func (f *Forecast) Refused() bool { return f.Code != 0 }

// Effects are numbers of machines.
type Effects struct{ Rebooted, Created, Deleted int }

// Planned is the output of ichor plan.
type Planned struct {
	Create []struct {
		Kind  string
		Count int
	}
	Changes []plan.FieldChange
	Configs []live.GroupConfig
	Removes []string
	Stages  []upgradeplan.StagePlan
	Drift   []driftplan.Difference
}

// Plan runs ichor plan for the newest file.
func (l *Life) Plan() *Forecast {
	out := &Forecast{at: time.Now(), Events: len(l.ownEvents()), stale: l.Busy(), reboots: map[string]bool{}}
	a := l.Run("plan", "-f", "-", "-o", "json")
	var p Planned
	if !slices.Contains([]int{0, ExitInvalid, ExitConflict}, a.Code) || json.Unmarshal([]byte(a.Out), &p) != nil {
		l.T.Fatalf("ichor plan exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
	}
	stays := func(m world.Machine) bool { return m.Ready || m.Flavor == l.File.flavorOf(Workers) }
	out.owed = l.returning() + len(slices.DeleteFunc(l.Machines(Workers), stays))
	out.Code, out.exact = a.Code, l.Steady && out.owed == 0 || len(p.Create) > 0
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
			out.reboots[GroupOf(strings.TrimPrefix(d.Where, "node "))] = true
		}
	}
	if slices.ContainsFunc(p.Changes, func(c plan.FieldChange) bool { return c.Effect == plan.EffectReboot }) {
		out.reboots = map[string]bool{Planes: true, Workers: true, Batch: true, jobs: true}
	}
	if l.unplanned++; out.exact { // otherwise a group may finish a machine for an earlier file
		l.unplanned = 0
	}
	l.Say("  ichor plan: exit code %d, %+v", out.Code, out.effects)
	return out
}

func (l *Life) effectsOf(p Planned) (e Effects) {
	for _, c := range p.Create {
		e.Created += When(c.Kind == "control plane" || c.Kind == "worker", c.Count)
	}
	for _, c := range p.Configs {
		e.Rebooted += When(c.Reboots, len(l.Machines(c.Group)))
	}
	for _, s := range p.Stages {
		e.Rebooted = max(e.Rebooted, len(s.Rebooted()))
	}
	for _, c := range p.Changes {
		if c.Machines != nil {
			e.Rebooted = max(e.Rebooted, When(c.Effect == plan.EffectReboot, *c.Machines))
			e.Created += When(c.Effect == plan.EffectCreate || c.Effect == plan.EffectReplace, *c.Machines)
			e.Deleted += When(c.Effect == plan.EffectDelete || c.Effect == plan.EffectReplace, *c.Machines)
		}
	}
	return e
}

// checkForecast compares the outcome of the newest file with its plan, and the cluster with a file that is said to have arrived.
func (l *Life) checkForecast() {
	f := l.Forecast
	if f == nil {
		return
	}
	if !f.stale {
		l.CheckLimits(f)
	}
	switch {
	case l.Arrived():
		l.Forecast = nil
		l.checkArrival(f)
	case f.stale && l.Idle() && !l.Away:
		l.Forecast = l.Plan()
	case f.exact && !f.Refused():
		status, c := l.Source()
		if status.Commit.ID == l.Head && (c.State == gitops.FollowRefused || c.State == gitops.FollowInvalid) {
			l.T.Fatalf("the source refuses a file that its plan accepts: %s", c.Message)
		}
		if c.Commit == l.Head && c.State == gitops.FollowApproval && !slices.Equal(c.Removes, f.removes) {
			l.T.Fatalf("the source asks to delete %v, and the plan names %v", c.Removes, f.removes)
		}
		if run := l.Latest(); !run.Started.Before(f.at) && l.wasRefused(run) && len(l.ownEvents()) == f.Events && !l.Away {
			l.T.Fatalf("the run refuses a file that its plan accepts: %s", l.Failure(run))
		}
	}
}

func (l *Life) checkArrival(f *Forecast) {
	if f.Code == ExitInvalid || f.Refused() && f.exact {
		l.T.Fatal("the cluster has got a file that its plan refuses")
	}
	if did := l.EffectsSince(f.Events); f.exact && did != f.effects {
		l.T.Fatalf("the plan says %+v, and the run did %+v", f.effects, did)
	}
	if how := l.Differs(); how != "" && len(l.Dead) == 0 && !l.Poisoned {
		l.T.Fatalf("the file is said to be applied, but %s", how)
	}
	if len(l.Dead) == 0 && l.File.Flaws == (Flaws{}) && l.Unhealthy() == "" && len(l.LostGroups()) == 0 {
		l.settled()
	}
}

// CheckLimits lets a change reboot, create and delete only what its plan has named, also if it is disturbed or never ends.
func (l *Life) CheckLimits(f *Forecast) {
	for _, e := range l.ownEvents()[f.Events:] {
		if e.Kind != world.Rebooted || e.By.WorkflowType != api.TypeUpgradeNode || f.reboots[GroupOf(e.Machine)] {
			continue
		}
		// The work on a node can outlast an earlier operation.
		if slices.ContainsFunc(l.Temporal.Runs(), func(r temporal.Run) bool { return r.RunID == e.By.RunID && !r.Started.Before(f.at) }) {
			l.T.Fatalf("the plan reboots no node of this group: %s", e)
		}
	}
	// Groups replace the nodes that a patch breaks, again and again.
	did := l.EffectsSince(f.Events)
	if !l.Poisoned && (did.Created > f.effects.Created+l.unplanned || did.Deleted > f.effects.Deleted+f.owed+l.unplanned) {
		l.T.Fatalf("the plan says %+v, faults and people explain %d more machines, and the run did %+v", f.effects, l.unplanned, did)
	}
}

func (l *Life) EffectsSince(event int) Effects {
	var out Effects
	rebooted := map[string]bool{}
	for _, e := range l.ownEvents()[event:] {
		if e.Kind == world.Rebooted && e.By.Activity != "InstallMachine" { // a machine of a pool gets the cluster's Talos before it joins
			rebooted[e.Machine] = true
		}
		out.Created += When(e.Kind == world.Created, 1)
		out.Deleted += When(e.Kind == world.Deleted, 1)
	}
	out.Rebooted = len(rebooted)
	return out
}
