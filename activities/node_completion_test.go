package activities_test

import (
	"context"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestCompletionOfWorkers(t *testing.T) {
	running := func(id, address string) wire.MemberFact {
		return wire.MemberFact{ID: id, Name: "demo-worker-" + id, State: cloud.MachineRunning, Public: address}
	}
	booting, joined := running("c", "192.0.2.3"), running("d", "192.0.2.4")
	booting.State, joined.Joined = cloud.MachineCreating, true
	facts := []wire.MemberFact{running("a", "192.0.2.1"), running("b", "192.0.2.2"), booting, joined}
	for name, test := range map[string]struct {
		whole   bool // the cloud takes whole configs
		group   string
		unknown bool
		asked   []string // in two looks
		names   []string // whose configs were rendered
	}{
		"those that run and have not joined": {group: "worker", asked: []string{"192.0.2.1", "192.0.2.2", "192.0.2.2"}, names: []string{"demo-worker-a"}},
		"a cloud that takes whole configs":   {group: "worker", whole: true},
		"control planes are waited for":      {group: cluster.ControlPlaneGroup},
		"a cluster that Ichor did not make":  {group: "worker", unknown: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, nodes := &fixture.Group{Unknown: test.unknown}, &fixture.Begun{Silent: map[string]bool{"192.0.2.2": true}}
			var p cloud.Provider = fixture.OneDocument{Group: s}
			if test.whole {
				p = s
			}
			c := &activities.ConfigCompletion{Store: fixture.StoreOf{Group: s}, Configs: fixture.ConfigsOf{Group: s}, Nodes: nodes}
			done := map[string]bool{}
			err := s.Run(t, func(ctx context.Context) error {
				for range 2 {
					why, err := c.Workers(ctx, p.Capabilities(), cloud.Owner{Cluster: fixture.Ref, Group: test.group}, facts, done)
					if err != nil {
						return err
					}
					if (why["b"] != "") != (test.asked != nil) || why["a"] != "" {
						t.Errorf("what is missing: %v", why)
					}
				}
				return nil
			})
			fixture.WantType(t, err, "")
			slices.Sort(nodes.Asked)
			if diff := cmp.Diff(test.asked, nodes.Asked); diff != "" {
				t.Errorf("nodes that were asked (-want +got):\n%s", diff)
			}
			var names []string
			for _, r := range s.Rendered {
				names = append(names, r.Machine)
				if r.First {
					t.Error("the rest is the first document again")
				}
			}
			if diff := cmp.Diff(test.names, names); diff != "" {
				t.Errorf("configs that were rendered (-want +got):\n%s", diff)
			}
		})
	}
}

// A control plane is ready only when it has its complete config.
func TestCompletionOfAControlPlane(t *testing.T) {
	s := fixture.New()
	nodes := &fixture.Begun{}
	talos := &talosact.Talos{Store: fixture.Store{Cluster: s}, Machines: fixture.Answering{}, Timing: fixture.Quick, Completion: &activities.ConfigCompletion{
		Clouds: fixture.OneDocument{Group: &fixture.Group{}}, Store: fixture.Store{Cluster: s}, Configs: fixture.Configs{Cluster: s}, Nodes: nodes,
	}}
	_, err := fixture.Act(t, talos.WaitMachineAPI,
		activities.WaitMachineAPIInput{Ref: fixture.Ref, Group: "cp", Role: fixture.Planes[0].Role, Node: fixture.Planes[0].Node})
	fixture.WantType(t, err, "")
	if diff := cmp.Diff([]string{fixture.Planes[0].Node.Address}, nodes.Asked); diff != "" {
		t.Errorf("nodes that were asked (-want +got):\n%s", diff)
	}
}
