package plan

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// A group with more machines than its max loses them, also if an earlier change has set that max.
func TestGroupsBeyondTheirMax(t *testing.T) {
	with := func(bound int) cluster.Spec {
		s := recordedSpec()
		s.NodeGroups[0].Max = bound
		return s
	}
	for _, tc := range []struct {
		was, want cluster.Spec
		size      int
		texts     []string
	}{
		{with(6), with(4), 5, []string{"spec.nodeGroups[general].max is 4, it was 6 delete 1"}},
		{with(6), with(4), 4, []string{"spec.nodeGroups[general].max is 4, it was 6 now -"}},
		{with(4), with(4), 6, []string{"spec.nodeGroups[general].max is 4 delete 2"}},
		{with(4), with(4), 4, nil},
	} {
		var got []string
		for _, c := range ChangedFields(tc.was, tc.want, map[string]int{"general": tc.size}) {
			n := "-"
			if c.Machines != nil {
				n = valueText(c.Machines)
			}
			got = append(got, c.String()+" "+string(c.Effect)+" "+n)
		}
		if diff := cmp.Diff(tc.texts, got); diff != "" {
			t.Errorf("%d machines (-want +got):\n%s", tc.size, diff)
		}
	}
	if got := ChangedFields(with(4), with(4), nil); len(got) != 0 {
		t.Errorf("the sizes are not known, and it lists %+v", got)
	}
}

// A run that was stopped leaves another number of control planes than the record has. The plan counts those that exist.
func TestControlPlanesThatExist(t *testing.T) {
	with := func(n int) cluster.Spec {
		s := recordedSpec()
		s.ControlPlane.Replicas = n
		return s
	}
	const is = "spec.controlPlane.replicas is "
	for _, tc := range []struct {
		was, want, size int
		texts           []string
	}{
		{1, 1, 1, nil},
		{1, 1, 3, []string{is + "1, it was 3 delete 2"}},
		{1, 3, 1, []string{is + "3, it was 1 create 2"}},
		{1, 5, 3, []string{is + "5, it was 3 create 2"}},
		{1, 3, 3, []string{is + "3 create 0"}},
		{3, 1, 3, []string{is + "1, it was 3 delete 2"}},
		{3, 3, 2, []string{is + "3, it was 2 create 1"}},
		{3, 1, 0, []string{is + "1, it was 3 delete 2"}}, // not known
		{3, 3, 0, nil},
	} {
		var got []string
		for _, c := range ChangedFields(with(tc.was), with(tc.want), map[string]int{cluster.ControlPlaneGroup: tc.size}) {
			got = append(got, c.String()+" "+string(c.Effect)+" "+valueText(c.Machines))
		}
		if diff := cmp.Diff(tc.texts, got); diff != "" {
			t.Errorf("from %d to %d with %d (-want +got):\n%s", tc.was, tc.want, tc.size, diff)
		}
	}
}
