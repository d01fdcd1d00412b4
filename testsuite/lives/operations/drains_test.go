package operations

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// The options of drains by the spec of carefulWith, and by the settings forced.
var (
	carefully = cluster.DrainOptions{GraceSeconds: 2}
	forcibly  = cluster.DrainOptions{Force: true, DeleteEmptyDir: true, GraceSeconds: -1}
	forced    = cluster.DrainSettings{Force: true}
)

func carefulWith(groups ...string) func(*cluster.Spec) {
	return func(s *cluster.Spec) {
		for _, g := range groups {
			s.Updates.Groups = append(s.Updates.Groups,
				cluster.GroupStrategy{Group: g, DeleteEmptyDir: new(false), Grace: cluster.Duration(1500 * time.Millisecond)})
		}
	}
}

// Whichever way a change drains a node, it does so with the settings of the node's group: those of its strategy, or else of the spec.
func TestChangesDrainWithTheGroupsOptions(t *testing.T) {
	on(t, 1, 3, func(o *operator) {
		g, flavors := &o.spec.NodeGroups[0], []string{larger, "flex-4-2"}
		for _, way := range []struct {
			name   string
			change func(round int)
			surge  int
			// warns says that the change drains the node itself, and reports what the drain has left.
			warns bool
		}{
			{name: "lower max", change: func(int) { g.Max, g.Count = len(o.nodes)-1, nil }},
			{name: "in place", change: func(i int) { g.Patches = patches(fmt.Sprintf("machine: {env: {A: e%d}}", i)) }, warns: true},
			{name: "surge", change: func(i int) { g.Patches = patches(fmt.Sprintf("machine: {env: {B: e%d}}", i)) }, surge: 1},
			{name: "taint", change: func(i int) { g.Taints = []cluster.Taint{{Key: fmt.Sprint("t", i), Effect: "NoExecute"}} }, warns: true},
			{name: "flavor", change: func(i int) { g.Flavor = flavors[i] }},
			{name: "control plane", change: func(i int) { o.spec.ControlPlane.Flavor = flavors[i] }, warns: true},
		} {
			for round, want := range []cluster.DrainOptions{carefully, forcibly} {
				o.mark()
				for _, step := range []string{"DrainForWork", "DrainNode"} {
					o.hook(step, edited(func(out *kubeact.DrainResult) { out.Note = "volumes were still attached" }))
				}
				way.change(round)
				in := api.ApplyInput{Removals: api.Removals{Shrink: true}}
				in.Strategy.Groups = []cluster.GroupStrategy{{Group: workers, Surge: way.surge}}
				if in.ReplaceStrategy = round > 0; in.ReplaceStrategy {
					in.Strategy = strategy{SingleControlPlane: true, Groups: []cluster.GroupStrategy{
						{Group: workers, Surge: way.surge, Force: true}, {Group: planes, Force: true},
					}}
				}
				o.apply(in)
				warned := strings.Contains(fmt.Sprint(o.met().Warnings), "volumes were still attached")
				got := o.World.DrainOptions(o.got(world.Cordoned)[0])
				got.Taints = nil
				o.want(cmp.Equal(got, want) && warned == way.warns, "%s: the options are %+v, want %+v; it warns: %t", way.name, got, want, warned)
			}
		}
	}, carefulWith(workers, planes))
}

func (o *operator) requestReplacement(node string, own *cluster.DrainSettings, resets bool) {
	o.T.Helper()
	in := temporalact.ReplaceInput{Ref: o.Record().Ref, Group: workers, Machine: o.machine(node).ID, Drain: own, ResetsDrain: resets}
	_, err := rig.Update[temporalact.ReplaceResult](o.Rig, rig.Workers, api.UpdateReplace, in)
	o.Must(err)
}

func (o *operator) requestDeletion(node string, own *cluster.DrainSettings) {
	o.Signal(rig.Workers, api.SignalDeleteNodes, api.ScaleRequest{RequestID: node, Nodes: []string{node}, Drain: own.Request()})
}

// A group drains with the settings of the request. Without any, as in requests of people, repairs and older releases, it takes those
// of the record.
func TestGroupsDrainWithTheirOptions(t *testing.T) {
	on(t, 1, 4, func(o *operator) {
		for _, request := range []func(own *cluster.DrainSettings){
			func(own *cluster.DrainSettings) { o.requestReplacement(o.nodes[0], own, false) },
			func(own *cluster.DrainSettings) { o.requestDeletion(o.nodes[0], own) },
			func(own *cluster.DrainSettings) {
				o.Signal(rig.Workers, api.SignalSetTarget,
					api.ScaleRequest{RequestID: fmt.Sprint(o.nodes), Target: new(len(o.nodes) - 1), Drain: own.Request()})
			},
		} {
			for i, own := range []*cluster.DrainSettings{nil, &forced} {
				o.mark()
				request(own)
				o.Await("a machine is deleted", func() bool { return len(o.got(world.Deleted)) > 0 })
				o.settles(o.group(workers).Target)
				o.equal(o.World.DrainOptions(o.got(world.Deleted)[0]), []cluster.DrainOptions{carefully, forcibly}[i])
			}
		}
	}, carefulWith(workers))
}

// The request of an upgrade replaces the settings of an earlier one, also by those of the spec. That of a repair keeps them,
// and a deletion keeps its own.
func TestLaterRequestsForAReplacement(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		for _, tc := range []struct {
			during, resets, deletes bool
			want                    cluster.DrainOptions
		}{
			{resets: true, want: carefully},
			{during: true, resets: true, want: carefully},
			{want: forcibly},
			{during: true, want: forcibly},
			{during: true, resets: true, deletes: true, want: forcibly},
		} {
			o.mark()
			node := o.nodes[0]
			if o.World.Set(world.BudgetBlocks, true); tc.deletes {
				o.requestDeletion(node, &forced)
			} else {
				o.requestReplacement(node, &forced, false)
			}
			o.Await("it is drained", func() bool { return !tc.during || o.World.DrainOptions(node).Force })
			o.requestReplacement(node, nil, tc.resets)
			time.Sleep(11 * time.Minute) // a drain begins again after its deadline
			o.heal()
			o.Await("it is deleted", func() bool { return o.machine(node).Name == "" })
			o.settles(o.group(workers).Target)
			o.want(cmp.Equal(o.World.DrainOptions(node), tc.want, cmpopts.EquateEmpty()), "%+v: the options are %+v", tc, o.World.DrainOptions(node))
		}
	}, carefulWith(workers))
}

// The new node is protected from the autoscaler for as long as the old one is there, however the drain ends. A new node that cannot
// be held does not keep the old one.
func TestReplacementIsKeptFromTheAutoscaler(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		for _, tc := range []struct {
			forced  bool
			refusal fault.Kind
		}{{}, {forced: true}, {refusal: fault.Conflict}, {refusal: fault.NotFound}} {
			o.mark()
			old, holder := o.nodes[0], cluster.ReplacementHolder(o.nodes[0])
			if tc.refusal != "" {
				holder = ""
				o.World.Fail("HoldNode", "", fault.New(tc.refusal, "hold the node", "not held"))
			}
			o.World.Set(world.BudgetBlocks, true)
			o.requestReplacement(old, nil, false)
			o.Await("it is drained", func() bool { return o.machine(old).Cordoned })
			time.Sleep(5 * time.Second)
			o.equal(o.Machines(workers)[1].Holder, holder)
			if tc.forced {
				o.World.EmptyNode(old) // or the world would miss its eviction
				o.Signal(rig.Workers, api.SignalDeleteNodes, api.ScaleRequest{RequestID: old, Nodes: []string{old}, Force: true})
			} else {
				o.heal()
			}
			o.settles(1)
			o.Await("it is released", func() bool { return o.Machines(workers)[0].Holder == "" })
		}
	})
}
