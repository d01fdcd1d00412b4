package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestPlace(t *testing.T) {
	abc := []string{"a", "b", "c"}
	options := []cluster.Placement{{Zones: abc}, {Flavor: "large", Zones: abc}}
	// A letter is a machine in that zone, a capital one that is broken and does not stay.
	for _, tc := range []struct{ name, machines, refused, near, want string }{
		{name: "the first", want: "a"},
		{name: "the emptiest", machines: "aac", near: "c", want: "b"},
		{name: "near its predecessor", machines: "abc", near: "c", want: "c"},
		{name: "sold out", machines: "bbc", refused: "a", want: "c"},
		{name: "the alternative", machines: "ac", refused: "abc", want: "large b"},
		{name: "one broken machine is no outage", machines: "aBc", want: "b"},
		{name: "two are", machines: "aaBBc", near: "b", want: "c"},
		{name: "unless another works there", machines: "aaBBbcc", want: "b"},
		{name: "or other zones have the fault, too", machines: "AABBC", near: "b", want: "b"},
		{name: "the only machine leaves a zone that is down", machines: "AA", near: "a", want: "b"},
		{name: "an alternative comes before a zone that is down", machines: "aBBc", refused: "ac", want: "large a"},
	} {
		var s Spread
		for _, m := range strings.Split(tc.machines, "") {
			works := yes(m == strings.ToLower(m))
			s.Add(strings.ToLower(m), ZoneCount{Staying: works, Ready: works, Broken: 1 - works})
		}
		var refused []Place
		for _, zone := range strings.Split(tc.refused, "") {
			refused = append(refused, Place{Zone: zone})
		}
		if got, ok := s.Place(options, refused, tc.near); !ok || strings.TrimSpace(got.Flavor+" "+got.Zone) != tc.want {
			t.Errorf("%s: %v, want %s", tc.name, got, tc.want)
		}
	}
}

// Each option is tried once, whatever is down.
func TestPlaceTriesEverything(t *testing.T) {
	zones := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"a", "b", "c"}), 1, 3, rapid.ID[string])
	rapid.Check(t, func(t *rapid.T) {
		options := []cluster.Placement{{Zones: zones.Draw(t, "own")}, {Flavor: "large", Zones: zones.Draw(t, "alternative")}}
		var s Spread
		for _, zone := range zones.Draw(t, "down") {
			s.Add(zone, ZoneCount{Broken: 2})
		}
		var tried []Place
		for p, ok := s.Place(options, nil, ""); ok; p, ok = s.Place(options, tried, "") {
			if slices.Contains(tried, p) || !slices.Contains(options[yes(p.Flavor != "")].Zones, p.Zone) {
				t.Fatalf("%v follows %v", p, tried)
			}
			tried = append(tried, p)
		}
		if len(tried) != len(options[0].Zones)+len(options[1].Zones) {
			t.Fatalf("only %v are tried", tried)
		}
	})
}

// From any spread, a removal of ready nodes leaves the most even one that removals can reach. Nodes outside of the zones go first.
func TestRemovalsEvenOutZones(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var all []RemovalCandidate
		for i, zone := range rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "outside"}), 0, 12).Draw(t, "zones") {
			all = append(all, RemovalCandidate{
				ID: fmt.Sprint(i), HasMachine: true, Joined: true, Ready: true, Zone: zone, Outside: zone == "outside",
				RequestedAt: time.Unix(rapid.Int64Range(0, 5).Draw(t, "accepted"), 0),
			})
		}
		gone, left := MembersToRemove(all, rapid.IntRange(0, 12).Draw(t, "n")), map[string]int{}
		for _, c := range all {
			left[c.Zone] += yes(!slices.Contains(gone, c.ID))
		}
		for _, c := range all {
			if slices.Contains(gone, c.ID) && !c.Outside && (left["outside"] > 0 || max(left["a"], left["b"], left["c"]) > left[c.Zone]+1) {
				t.Fatalf("a node of %s goes, and %v are left", c.Zone, left)
			}
		}
	})
}
