//go:build systems

package nodegroup

import (
	"encoding/xml"
	"net/url"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestSpotInterruption has AWS interrupt the spot instances of a group. The group creates one
// machine for each, also if the zone has no capacity left, and if the answer to the launch is
// lost. Machines that got a notice are replaced before AWS ends them.
func TestSpotInterruption(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{Cloud: "aws", Settings: map[string]string{"ICHOR_RECONCILE_INTERVAL": "2s", "ICHOR_GROUP_BACKOFF": "3s"}})
	spec, two := s.Spec(scaled), 2
	g := &spec.Spec.NodeGroups[0]
	g.Name, g.Spot, g.Min, g.Max, g.Count = "worker", true, 1, 3, &two
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	wantGroup(s, 2)
	wantSpot(s)
	before := inventory(s)
	workers := func() map[string]int { return s.ZonesOf(scaled, "worker") }
	if diff := cmp.Diff(map[string]int{s.Provider.Zones[0]: 1, s.Provider.Zones[1]: 1}, workers()); diff != "" {
		t.Errorf("workers by zone (-want +got):\n%s", diff)
	}

	stack.Step(t, "replaced", func(t *testing.T) { takeBack(s.On(t), s.Provider.Zones[0], stack.Interrupt) })
	// Without an interruption: the group itself drains and deletes the machine after the notice.
	stack.Step(t, "announced", func(t *testing.T) { takeBack(s.On(t), s.Provider.Zones[0], stack.Announce) })
	stack.Step(t, "the answer to the launch is lost", func(t *testing.T) {
		s := s.On(t)
		s.Fault(map[string]any{"route": s.Provider.Routes.Machine, "effect": "commit-then-drop"})
		takeBack(s, s.Provider.Zones[0], stack.Interrupt)
		if n := s.ClearFaults(); n != 1 {
			t.Errorf("%d answers were lost, want 1", n)
		}
	})
	stack.Step(t, "no capacity", func(t *testing.T) {
		s := s.On(t)
		if err := s.SetAWS(t.Context(), "capacity", map[string]int{g.Flavor + "@" + s.Provider.Zones[0]: 0}); err != nil {
			t.Fatal(err)
		}
		takeBack(s, s.Provider.Zones[0], stack.Interrupt)
		if diff := cmp.Diff(map[string]int{s.Provider.Zones[1]: 2}, workers()); diff != "" {
			t.Errorf("workers by zone (-want +got):\n%s", diff)
		}
	})
	wantSpot(s)
	after := inventory(s)
	if diff := cmp.Diff(before, after); diff != "" {
		more := false
		for kind, n := range after {
			more = more || n > before[kind]
		}
		promise.NoSurplus.If(more).Errorf(t, "resources by kind, before and after (-before +after):\n%s", diff)
	}
	s.Ichor(e2e.OK, []string{`Cluster "scale" is deleted`, "3 machines"}, "delete", "--yes", scaled)
	s.WantEmpty()
	if n := births(s); n != 7 {
		promise.NoDuplicate.If(n > 7).Errorf(t, "%d machines were ever made; want 3, and one for each that was taken back", n)
	}
}

// takeBack interrupts the group's machine in a zone, or announces that, and requires that one other
// replaces it.
func takeBack(s *e2e.System, zone string, what stack.Action) {
	s.T.Helper()
	var victim stack.Resource
	for _, m := range machines(s) {
		if m.Zone == zone {
			victim = m
		}
	}
	if victim.ID == "" {
		s.T.Fatalf("no worker is in %s: %v", zone, machines(s))
	}
	made, others := births(s), machines(s)
	delete(others, s.Provider.ProviderID(victim))
	if err := s.Stack.ByHand(s.T.Context(), victim, what); err != nil {
		s.T.Fatal(err)
	}
	// The group deletes the old machine while the new one boots, and either may take longer.
	s.Until("another machine is ready, and the old one is gone", func() bool {
		ready, all := 0, members(s)
		for _, m := range all {
			if m.Phase == api.MemberReady && m.ProviderID != s.Provider.ProviderID(victim) {
				ready++
			}
		}
		return ready == 2 && len(all) == 2
	})
	wantGroup(s, 2)
	s.WantNodes(scaled, 3)
	if n := births(s) - made; n != 1 {
		promise.NoDuplicate.If(n > 1).Errorf(s.T, "%d machines were made for one", n)
	}
	for id := range others {
		if _, ok := machines(s)[id]; !ok {
			s.T.Errorf("%s is gone, and the cloud did not take it back", id)
		}
	}
}

// births counts the machines of the cluster that were ever made.
func births(s *e2e.System) int {
	s.T.Helper()
	b, err := s.Births(s.T.Context(), scaled+"-")
	if err != nil {
		s.T.Fatal(err)
	}
	return b.Created
}

// inventory counts the resources of the account by kind.
func inventory(s *e2e.System) map[string]int {
	s.T.Helper()
	out := map[string]int{}
	for _, r := range s.Account().Resources {
		out[r.Kind]++
	}
	return out
}

// wantSpot requires of the AWS API that exactly the group's machines are spot instances, and
// that control planes and workers have their own roles.
func wantSpot(s *e2e.System) {
	s.T.Helper()
	raw, err := s.EC2(s.T.Context(), "DescribeInstances", url.Values{"Filter.1.Name": {"instance-state-name"}, "Filter.1.Value.1": {"running"}})
	if err != nil {
		s.T.Fatal(err)
	}
	type instance struct {
		ID        string `xml:"instanceId"`
		Lifecycle string `xml:"instanceLifecycle"`
		Profile   string `xml:"iamInstanceProfile>arn"`
	}
	var got struct {
		Instances []instance `xml:"reservationSet>item>instancesSet>item"`
	}
	if err := xml.Unmarshal(raw, &got); err != nil {
		s.T.Fatal(err)
	}
	want := map[string]instance{}
	for _, m := range s.MachinesOf(scaled) {
		i := instance{m.ID, "spot", "workers"}
		if m.Tags[cluster.TagGroup] == cluster.ControlPlaneGroup {
			i = instance{m.ID, "", "control-planes"}
		}
		want[m.ID] = i
	}
	have := map[string]instance{}
	for _, i := range got.Instances {
		_, i.Profile, _ = strings.Cut(i.Profile, "/ichor-"+scaled+"-")
		i.Profile = strings.TrimSuffix(i.Profile, i.Profile[max(strings.LastIndexByte(i.Profile, '-'), 0):]) // a digest ends it
		have[i.ID] = i
	}
	if diff := cmp.Diff(want, have); diff != "" {
		s.T.Errorf("instances (-want +got):\n%s", diff)
	}
}
