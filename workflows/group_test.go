package workflows_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	"go.temporal.io/sdk/log"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// soon is enough for a machine to be created and to join, or to be drained and deleted.
const soon = 2 * time.Minute

var noLog = log.NewStructuredLogger(slog.New(slog.DiscardHandler))

// group is a node group of a cluster that is ready.
type group struct {
	*rig.Rig
	id string
	// in is its first input.
	in api.GroupInput
}

// withGroup runs f with a group that has these fields. Afterwards the group has to delete all its machines.
func withGroup(t *testing.T, fields string, f func(*group), flags ...string) {
	t.Helper()
	withGroupOf(t, rig.Spec(1, fields+", repair: never"), f, flags...)
}

func withGroupOf(t *testing.T, file string, f func(*group), flags ...string) {
	t.Helper()
	rig.Test(t, func(r *rig.Rig) {
		r.Create(file)
		g := groupOf(r, rig.Workers)
		f(g)
		if r.Runs(g.id) {
			g.end(api.EndGroup{Cluster: g.in.Cluster})
		}
		g.wantEnded()
	}, append([]string{"--sweep", "off"}, flags...)...)
}

// withPlanes runs f with the group of so many control planes.
func withPlanes(t *testing.T, n int, f func(*group)) {
	t.Helper()
	rig.Test(t, func(r *rig.Rig) {
		r.Create(rig.Spec(n, ""))
		f(groupOf(r, rig.Planes))
	})
}

// onAWS moves a file to a cloud that has zones, and that recognises a repeated create.
var onAWS = strings.NewReplacer("cloudscale, zone: lpg1", "aws, zone: eu-central-1a", "/24", "/16", "flex-4-2", "t3.medium").Replace

func groupOf(r *rig.Rig, id string) *group {
	g := &group{Rig: r, id: id}
	r.Must(r.Options.DataConverter.FromPayloads(history(r, id, "")[0].GetWorkflowExecutionStartedEventAttributes().GetInput(), &g.in))
	g.in.BeforeAPI, g.in.State = false, nil
	return g
}

func history(r *rig.Rig, id, run string) (events []*historypb.HistoryEvent) {
	r.T.Helper()
	for it := r.Client.GetWorkflowHistory(r.T.Context(), id, run, false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT); it.HasNext(); {
		e, err := it.Next()
		r.Must(err)
		events = append(events, e)
	}
	return events
}

func terminate(r *rig.Rig, ids ...string) {
	r.T.Helper()
	for _, id := range ids {
		r.Must(r.Client.TerminateWorkflow(r.T.Context(), id, "", "by a test"))
	}
}

// failWrites fails the requests of a method of the world that would change something.
func failWrites(r *rig.Rig, method string, kind fault.Kind, text string) (heal func()) {
	return r.World.Intercept(func(_ context.Context, c world.Call) error {
		if c.Method == method && c.Writes {
			return fault.New(kind, method, "%s", text)
		}
		return nil
	})
}

// late holds each attempt of an activity before it begins.
func late(d time.Duration) rig.Hook {
	return func(c rig.Call) (any, error) {
		c.Sleep(d)
		return c.Run()
	}
}

// edit changes the results of an activity.
func edit[Out any](r *rig.Rig, name string, change func(rig.Call, *Out)) {
	r.On(name, func(c rig.Call) (any, error) {
		result, err := c.Run()
		if err != nil {
			return nil, err
		}
		out := result.(Out)
		change(c, &out)
		return out, nil
	})
}

func wantError(r *rig.Rig, err error, kind fault.Kind, text string) {
	r.T.Helper()
	if runbook.KindOf(err) != kind || !strings.Contains(runbook.MessageOf(err), text) {
		r.T.Errorf("the error is %v, want %q with %q", err, kind, text)
	}
}

// restart replaces the workflow by one that believes another input.
func (g *group) restart(change func(*api.GroupInput)) {
	terminate(g.Rig, g.id)
	change(&g.in)
	g.StartChild("parent", g.id, api.TypeScaleNodeGroup, g.in)
}

// end takes the pods away first, since a group that ends drains no node.
func (g *group) end(request api.EndGroup) {
	for _, m := range g.machines() {
		g.World.EmptyNode(m.Name)
	}
	g.Signal(g.id, api.SignalEnd, request)
}

func (g *group) wantEnded() {
	g.T.Helper()
	if err := g.Wait(g.Client.GetWorkflow(g.T.Context(), g.id, ""), nil); err != nil || len(g.machines()) > 0 {
		g.T.Errorf("the group has ended with %v, and has left %d machines", err, len(g.machines()))
	}
}

func (g *group) machines() []world.Machine { return g.Machines(g.in.Group) }

// status has the members that are ready first, and those of one phase by their age.
func (g *group) status() api.GroupStatus {
	g.T.Helper()
	s := rig.Query[api.GroupStatus](g.Rig, g.id, api.QueryGroup)
	slices.SortStableFunc(s.Members, func(a, b api.GroupMember) int {
		return cmp.Or(cmp.Compare(b.Phase, a.Phase), a.Accepted.Compare(b.Accepted))
	})
	return s
}

// after lets time pass, and wants members in these phases, such as "1 failed, 2 ready". The target has to be the number of those that count.
func (g *group) after(d time.Duration, want string) api.GroupStatus {
	g.T.Helper()
	time.Sleep(d)
	s, phases, counted := g.status(), map[api.MemberPhase]int{}, 0
	for _, m := range s.Members {
		if phases[m.Phase]++; m.Counted() {
			counted++
		}
	}
	var got []string
	for _, phase := range slices.Sorted(maps.Keys(phases)) {
		got = append(got, fmt.Sprint(phases[phase], " ", phase))
	}
	if strings.Join(got, ", ") != want || s.Target != counted {
		g.T.Fatalf("the members are %q, want %q; target %d: %+v", got, want, s.Target, s.Members)
	}
	return s
}

// booting is the time from a request to a moment at which its machine boots.
const booting = 15 * time.Second

// creates returns the machines that the group has asked the cloud for.
func (g *group) creates() (out []cloud.MachineSpec) {
	for _, in := range rig.Inputs[cloudact.EnsureMachineInput](g.Rig, "EnsureMachine") {
		if in.Create && in.Machine.Owner.Group == g.in.Group {
			out = append(out, in.Machine)
		}
	}
	return out
}

// events is Events for the machines of the group.
func (g *group) events(kind world.Kind) []string {
	return slices.DeleteFunc(g.Events(kind), func(name string) bool { return !strings.HasPrefix(name, "demo-"+g.in.Group+"-") })
}

// wantMade wants that the cloud has created and deleted so many machines of the group, with those of the cluster's creation.
func (g *group) wantMade(created, deleted int) {
	g.T.Helper()
	if c, d := g.events(world.Created), g.events(world.Deleted); len(c) != created || len(d) != deleted {
		g.T.Errorf("created %v and deleted %v, want %d and %d", c, d, created, deleted)
	}
}

func (g *group) overQuota() (heal func()) {
	return failWrites(g.Rig, "EnsureMachine", fault.Quota, "the quota is reached")
}

func (g *group) send(op string, req api.ScaleRequest) { g.Signal(g.id, op, req) }

func (g *group) increase(origin api.Origin, id string, n int) {
	g.send(api.SignalIncreaseSize, api.ScaleRequest{RequestID: id, Delta: n, Origin: origin})
}

// more is a request of the autoscaler.
func (g *group) more(id string, n int) { g.increase(api.OriginAutoscaler, id, n) }

// remove drains nodes, by any of their names, and asks for their deletion, as the autoscaler does.
func (g *group) remove(nodes ...string) {
	for _, m := range g.status().Members {
		if slices.ContainsFunc([]string{m.ID, m.Name, m.Instance, m.ProviderID}, func(name string) bool { return slices.Contains(nodes, name) }) {
			g.World.EmptyNode(m.Name)
		}
	}
	g.send(api.SignalDeleteNodes, api.ScaleRequest{Nodes: nodes, Origin: api.OriginAutoscaler})
}

func (g *group) configure(change func(*api.GroupInput)) {
	change(&g.in)
	g.Signal(g.id, api.SignalConfigure, api.ConfigureRequest{Input: g.in})
}

func (g *group) setBounds(least, most int) {
	g.configure(func(in *api.GroupInput) { in.Min, in.Max = least, most })
}

func (g *group) replace(machine string) error {
	_, err := rig.Update[temporalact.ReplaceResult](g.Rig, g.id, api.UpdateReplace,
		temporalact.ReplaceInput{Ref: g.in.Cluster, Group: g.in.Group, Machine: machine})
	return err
}

// instanceOf is the id of a machine of a request.
func instanceOf(request string, n int) string {
	return api.PlaceholderInstance("demo", "worker", request, n)
}
