package operations

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// A step is the name of an activity, and then words that its input or the id of its workflow has: "RebootNode demo-cp-abcde".
// The activities of groups are no steps.
func isStep(c rig.Call, step string) bool {
	words := strings.Fields(step)
	ofOperation := c.WorkflowID == rig.Lock || c.WorkflowID == cluster.RepairID("demo") || strings.HasPrefix(c.WorkflowID, cluster.NodeWorkID("demo", ""))
	if c.Name != words[0] || !ofOperation {
		return false
	}
	return !slices.ContainsFunc(words[1:], func(word string) bool { return !strings.Contains(c.WorkflowID+inputOf(c), word) })
}

func inputOf(c rig.Call) string {
	text, _ := json.Marshal(c.In) // it was decoded from JSON
	return string(text)
}

// hook takes the place of a step, and of an earlier hook for its activity.
func (o *operator) hook(step string, h rig.Hook) {
	name := strings.Fields(step)[0]
	o.hooked = append(o.hooked, name)
	o.On(name, func(c rig.Call) (any, error) {
		if isStep(c, step) {
			return h(c)
		}
		return c.Run()
	})
}

// once is hook for the next attempt only, which has to come.
func (o *operator) once(step string, h rig.Hook) {
	var done atomic.Bool
	o.T.Cleanup(func() { o.want(done.Load(), "%s has not come", step) })
	o.hook(step, func(c rig.Call) (any, error) {
		if done.Swap(true) {
			return c.Run()
		}
		return h(c)
	})
}

// heal removes all hooks, and the faults of the world.
func (o *operator) heal() {
	for _, name := range o.hooked {
		o.On(name, nil)
	}
	o.hooked = nil
	o.World.Heal()
}

// givesUp is an activity that has no effect, and fails as it does at its deadline.
func givesUp(kind fault.Kind, text string) rig.Hook {
	return func(rig.Call) (any, error) {
		return nil, temporal.NewNonRetryableApplicationError(text, string(kind), nil)
	}
}

// before does something just before an activity.
func before(do func()) rig.Hook {
	return func(c rig.Call) (any, error) {
		do()
		return c.Run()
	}
}

// edited changes the result of an activity.
func edited[Out any](edit func(*Out)) rig.Hook {
	return func(c rig.Call) (any, error) {
		got, err := c.Run()
		if err != nil {
			return got, err
		}
		out := got.(Out)
		edit(&out)
		return out, nil
	}
}

// hold keeps the next attempt of a step from beginning until it is released or cancelled.
func (o *operator) hold(step string) (reached func() bool, release func()) {
	var held, released atomic.Bool
	o.once(step, func(c rig.Call) (any, error) {
		held.Store(true)
		for next := time.Now(); !released.Load() && !time.Now().Before(next); c.Sleep(time.Second) {
			next = next.Add(time.Second)
		}
		return c.Run()
	})
	return held.Load, func() { released.Store(true) }
}

// stopAt starts an operation, and terminates it just before a step.
func (o *operator) stopAt(step string, start func()) {
	o.T.Helper()
	var reached atomic.Bool
	o.once(step, func(c rig.Call) (any, error) {
		reached.Store(true)
		c.Sleep(time.Hour)
		return nil, fault.New(fault.Unavailable, c.Name, "its workflow has ended")
	})
	start()
	o.until(step, reached.Load)
	o.terminate(rig.Lock)
}

// places returns those of the attempts of a step among all activities since the mark.
func (o *operator) places(step string) (out []int) {
	for i, c := range o.Calls()[o.calls:] {
		if isStep(c, step) {
			out = append(out, i)
		}
	}
	return out
}

// steps returns the names of those of some activities since the mark.
func (o *operator) steps(names ...string) (out []string) {
	for _, c := range o.Calls()[o.calls:] {
		if slices.Contains(names, c.Name) && isStep(c, c.Name) {
			out = append(out, c.Name)
		}
	}
	return out
}

// fate returns what Ichor has done to a machine since the mark.
func (o *operator) fate(name string) string {
	var out []string
	for _, e := range o.World.Events()[o.events:] {
		if e.Machine == name {
			out = append(out, string(e.Kind))
		}
	}
	return strings.Join(out, ", ")
}

// got returns the machine of each event of some kinds since the mark.
func (o *operator) got(kinds ...world.Kind) (out []string) {
	for _, e := range o.World.Events()[o.events:] {
		if slices.Contains(kinds, e.Kind) {
			out = append(out, e.Machine)
		}
	}
	return out
}

func (o *operator) want(is bool, format string, args ...any) {
	o.T.Helper()
	if !is {
		o.T.Errorf(format, args...)
	}
}

func (o *operator) equal(got, want any) {
	o.T.Helper()
	diff := cmp.Diff(want, got, cmpopts.EquateEmpty())
	o.want(diff == "", "(-want +got):\n%s", diff)
}

func (o *operator) wantTexts(got string, texts ...string) string {
	o.T.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			o.T.Fatalf("%q is not in: %s", text, got)
		}
	}
	return got
}

func (o *operator) wantTimes(step string, times int) {
	o.T.Helper()
	got := len(o.places(step))
	o.want(got == times, "%s: %d times, want %d", step, got, times)
}

// wantOrder wants that each step has happened, and for the first time after the one before it.
func (o *operator) wantOrder(steps ...string) {
	o.T.Helper()
	last := -1
	for i, step := range steps {
		at := o.places(step)
		if len(at) == 0 || at[0] < last {
			o.T.Errorf("%s is at %v, and should follow %q at %d", step, at, steps[:i], last)
			return
		}
		last = at[0]
	}
}

func (o *operator) wantUntouched() {
	o.T.Helper()
	did := o.World.Events()[o.events:]
	o.want(len(did) == 0, "it has done %v", did)
}

// wantReleased wants that no node is cordoned, held or leased.
func (o *operator) wantReleased() {
	o.T.Helper()
	for _, m := range o.World.Machines() {
		o.want(!m.Cordoned && m.Holder == "", "%s is cordoned: %t, held by %q", m.Name, m.Cordoned, m.Holder)
	}
	for _, m := range slices.Concat(o.group(planes).Members, o.group(workers).Members) {
		o.want(m.Lease == nil, "%s has the lease %+v", m.Name, m.Lease)
	}
}

// wantPlanes wants so many control planes, and the same in the cloud, etcd, Kubernetes, the endpoint, the record and their group.
func (o *operator) wantPlanes(count int) {
	o.T.Helper()
	rec, got := o.Record(), map[string][]string{}
	for _, m := range o.Machines(planes) {
		o.want(m.EtcdMember && m.Ready, "%s is in etcd: %t, and ready: %t", m.Name, m.EtcdMember, m.Ready)
		if rec.Spec.Endpoint.Address != "" || slices.Contains(o.World.EndpointMembers(rec.Ref), m.ID) {
			got["the endpoint"] = append(got["the endpoint"], m.Name)
		}
	}
	nodes := slices.Collect(maps.Keys(o.World.NodeObjects("demo")))
	got["Kubernetes"] = slices.DeleteFunc(nodes, func(name string) bool { return !strings.Contains(name, "-cp-") })
	for _, n := range rec.ControlPlanes {
		got["the record"] = append(got["the record"], n.Name)
	}
	for _, m := range o.group(planes).Members {
		got["the group"] = append(got["the group"], m.Name)
	}
	want := o.names(planes)
	o.want(len(want) == count && len(o.World.EndpointMembers(rec.Ref)) <= count, "%v, and behind the endpoint %v", want, o.World.EndpointMembers(rec.Ref))
	for _, where := range []string{"the endpoint", "Kubernetes", "the record", "the group"} {
		o.want(slices.Equal(slices.Sorted(slices.Values(got[where])), want), "%s has %v, want %v", where, got[where], want)
	}
}

// started counts the runs of a type of workflow.
func (o *operator) started(kind string) (n int) {
	for _, r := range o.Temporal.Runs() {
		if r.Type == kind {
			n++
		}
	}
	return n
}
