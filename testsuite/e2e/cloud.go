package e2e

import (
	"net/http"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// Fault adds a fault of the cloud, as devcloud's README describes it.
func (s *System) Fault(f map[string]any) {
	s.T.Helper()
	if _, err := s.Stack.Fault(s.T.Context(), f); err != nil {
		s.T.Fatal(err)
	}
}

// ClearFaults removes all faults of the cloud and returns how often they fired.
func (s *System) ClearFaults() int {
	s.T.Helper()
	var faults []struct{ Fired int }
	err := s.Cloud(s.T.Context(), http.MethodGet, "_devcloud/faults", nil, &faults)
	if err == nil {
		err = s.Stack.ClearFaults(s.T.Context())
	}
	if err != nil {
		s.T.Fatal(err)
	}
	fired := 0
	for _, f := range faults {
		fired += f.Fired
	}
	return fired
}

// Limit changes one of the limits of the simulated cloudscale.ch; devcloud's README lists them.
func (s *System) Limit(name string, value any) {
	s.T.Helper()
	var limits map[string]any
	if err := s.Cloud(s.T.Context(), http.MethodGet, "_devcloud/limits", nil, &limits); err != nil {
		s.T.Fatal(err)
	}
	limits[name] = value
	if err := s.Cloud(s.T.Context(), http.MethodPut, "_devcloud/limits", limits, nil); err != nil {
		s.T.Fatal(err)
	}
}

// Account reads the resources in the cloud.
func (s *System) Account() stack.Account {
	s.T.Helper()
	a, err := s.Stack.Account(s.T.Context())
	if err != nil {
		s.T.Fatal(err)
	}
	return a
}

// WantEmpty requires that the cloud has no resources.
func (s *System) WantEmpty() {
	s.T.Helper()
	if a := s.Account(); a.Count != 0 {
		promise.NoLeak.Errorf(s.T, "the account is not empty: %s", a)
	}
}

// MachinesOf are a cluster's machines in the account, by name.
func (s *System) MachinesOf(name string) map[string]stack.Resource {
	s.T.Helper()
	out := map[string]stack.Resource{}
	for _, r := range s.Account().Machines() {
		if r.Tags[cluster.TagClusterName] == name {
			out[r.Name] = r
		}
	}
	return out
}

// ByHand does something to a cluster's machine in the cloud's panel.
func (s *System) ByHand(name, node string, what stack.Action) {
	s.T.Helper()
	m, ok := s.MachinesOf(name)[node]
	if !ok {
		s.T.Fatalf("the account has no machine %s", node)
	}
	if err := s.Stack.ByHand(s.T.Context(), m, what); err != nil {
		s.T.Fatal(err)
	}
}

// NodesOf are the names of a group's machines, sorted.
func (s *System) NodesOf(name, group string) []string {
	s.T.Helper()
	var out []string
	for node, m := range s.MachinesOf(name) {
		if m.Tags[cluster.TagGroup] == group {
			out = append(out, node)
		}
	}
	slices.Sort(out)
	return out
}

// AllBoots are the systems that each machine has booted, as its console shows
// them.
func (s *System) AllBoots(name string) map[string][]string {
	s.T.Helper()
	out := map[string][]string{}
	for node, m := range s.MachinesOf(name) {
		lines, err := s.Console(s.T.Context(), m)
		if err != nil {
			s.T.Fatal(err)
		}
		for _, line := range lines {
			if _, boot, ok := strings.Cut(line, "booting Talos "); ok {
				version, _, _ := strings.Cut(boot, " ")
				out[node] = append(out[node], version)
			}
		}
	}
	return out
}

// WantBoots requires that each machine has booted so many times since before.
func (s *System) WantBoots(name string, before map[string][]string, want int) {
	s.T.Helper()
	for node, boots := range s.AllBoots(name) {
		if got := len(boots) - len(before[node]); got != want {
			s.T.Errorf("%s booted %d times, want %d: before %q, now %q", node, got, want, before[node], boots)
		}
	}
}

// ZonesOf counts a group's machines by zone.
func (s *System) ZonesOf(name, group string) map[string]int {
	s.T.Helper()
	out := map[string]int{}
	for _, m := range s.MachinesOf(name) {
		if m.Tags[cluster.TagGroup] == group {
			out[m.Zone]++
		}
	}
	return out
}

// HoldCreation keeps the provisioning of clusters from getting the answer about their load balancer, until ClearFaults.
func (s *System) HoldCreation() {
	s.T.Helper()
	s.Fault(map[string]any{"route": s.Provider.Routes.LoadBalancer, "effect": "hold-after", "count": -1})
}

// BreakNew gives faults to the next machines whose names have a prefix; a count of -1 means all.
func (s *System) BreakNew(prefix string, count int, faults map[string]any) {
	s.T.Helper()
	defect := map[string]any{"name": prefix, "count": count, "faults": faults}
	if err := s.Cloud(s.T.Context(), http.MethodPost, "_devcloud/guests/defects", defect, nil); err != nil {
		s.T.Fatal(err)
	}
}
