package plan

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestCrowded(t *testing.T) {
	for _, tc := range []struct {
		replicas    int
		zones, have string
		want        []int
	}{
		{3, "abc", "cab", nil},
		{3, "abc", "aaa", []int{1, 2}},
		{3, "abc", "baaa", []int{2, 3}},
		{3, "ab", "bab", nil},
		{3, "abcd", "abc", nil},
		{3, "bc", "aaa", nil},
		{3, "a", "aaaa", nil},
		{5, "abc", "aaabc", []int{2}},
		{5, "abcd", "aabbc", []int{3}},
	} {
		cp := cluster.ControlPlane{Replicas: tc.replicas, Zones: strings.Split(tc.zones, "")}
		if got := ExcessInZones(cp, strings.Split(tc.have, "")); !slices.Equal(got, tc.want) {
			t.Errorf("%+v: %v", tc, got)
		}
	}
}

// However control planes are spread, only a change of their zones moves them.
func TestSameZonesMoveNothing(t *testing.T) {
	was, want := recordedSpec(), recordedSpec()
	was.ControlPlane.Zones, want.ControlPlane.Zones, want.ControlPlane.Replicas = []string{"a", "b"}, []string{"b", "a"}, 5
	if got := Withdrawn(was, want); len(got) > 0 {
		t.Errorf("withdrawn: %v", got)
	}
}
