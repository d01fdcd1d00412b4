package lives

import (
	"encoding/json"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// exitInvalid is the exit code for a file that is refused.
const exitInvalid = 3

// forecast is what ichor plan has said about a file.
type forecast struct {
	refused bool
	effects effects
	// exact says that the plan was made for a cluster at rest. Otherwise a run that goes on may do a part of it, or leave more.
	exact bool
	// events is how many there were before.
	events int
}

// effects are numbers of machines.
type effects struct{ Rebooted, Created, Deleted int }

// plan runs ichor plan for the newest file.
func (l *life) plan() *forecast {
	a := l.run("plan", "-f", "-", "-o", "json")
	var p struct {
		Create []struct {
			Kind  string
			Count int
		}
		Changes []plan.FieldChange
		Configs []cluster.GroupConfig
	}
	if a.code != 0 && a.code != exitInvalid || json.Unmarshal([]byte(a.out), &p) != nil {
		l.t.Fatalf("ichor plan exits with %d:\n%s%s", a.code, a.out, a.errOut)
	}
	out := &forecast{refused: a.code == exitInvalid, exact: l.steady || len(p.Create) > 0, events: len(l.world.Events())}
	e := &out.effects
	for _, c := range p.Create {
		e.Created += when(c.Kind == "control plane" || c.Kind == "worker", c.Count)
	}
	for _, c := range p.Configs {
		e.Rebooted += when(c.Reboots, len(l.machines(c.Group)))
	}
	for _, c := range p.Changes {
		if c.Machines != nil {
			e.Rebooted = max(e.Rebooted, when(c.Effect == plan.EffectReboot, *c.Machines))
			e.Created += when(c.Effect == plan.EffectCreate || c.Effect == plan.EffectReplace, *c.Machines)
			e.Deleted += when(c.Effect == plan.EffectDelete || c.Effect == plan.EffectReplace, *c.Machines)
		}
	}
	l.say("  ichor plan: refused: %t, %+v", out.refused, *e)
	return out
}

// checkForecast compares the outcome of the newest file with its plan, and the cluster with a file that is said to have arrived.
func (l *life) checkForecast() {
	f := l.forecast
	if f == nil {
		return
	}
	status, c := l.source()
	switch {
	case l.arrived():
		l.forecast = nil
		if f.refused {
			l.t.Fatal("the cluster has got a file that its plan refuses")
		}
		if did := l.effectsSince(f.events); f.exact && did != f.effects {
			l.t.Fatalf("the plan says %+v, and the run did %+v", f.effects, did)
		}
		if how := l.differs(); how != "" && len(l.dead) == 0 && !l.poisoned {
			l.t.Fatalf("the file is said to be applied, but %s", how)
		}
		if len(l.dead) == 0 && l.file.flaws == (flaws{}) && l.unhealthy() == "" {
			l.settled()
		}
	case f.exact && !f.refused && status.Commit.ID == l.head && (c.State == cluster.FollowRefused || c.State == cluster.FollowInvalid):
		l.t.Fatalf("the source refuses a file that its plan accepts: %s", c.Message)
	}
}

func (l *life) effectsSince(event int) effects {
	var out effects
	rebooted := map[string]bool{}
	for _, e := range l.world.Events()[event:] {
		if e.Kind == world.Rebooted {
			rebooted[e.Machine] = true
		}
		out.Created += when(e.Kind == world.Created, 1)
		out.Deleted += when(e.Kind == world.Deleted, 1)
	}
	out.Rebooted = len(rebooted)
	return out
}
