package plan

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// A stopped run leaves machines of former settings. A plan counts those that have to be replaced, whatever the record
// says by then.
func TestPlansCountMachinesOfFormerSettings(t *testing.T) {
	with := func(flavor string) cluster.Spec {
		s := recordedSpec()
		s.NodeGroups[0].Flavor = flavor
		return s
	}
	small, large := MachineSettings(with("small").NodeGroups[0]), MachineSettings(with("large").NodeGroups[0])
	const flavor = "spec.nodeGroups[general].flavor is "
	for _, tc := range []struct {
		name        string
		was, want   string
		createdWith map[string][]string
		texts       []string
	}{
		{"all are as recorded", "small", "large", map[string][]string{"general": {"", ""}}, []string{flavor + "large, it was small replace 2"}},
		{"one was replaced", "large", "small", map[string][]string{"general": {"", small}}, []string{flavor + "small, it was large replace 1"}},
		{"none was replaced", "large", "small", map[string][]string{"general": {small, small}}, []string{flavor + "small, it was large replace 0"}},
		{"the group does not answer", "large", "small", nil, []string{flavor + "small, it was large replace 2"}},
		{"the recorded settings again", "large", "large", map[string][]string{"general": {small, ""}}, []string{
			"spec.nodeGroups[general] is " + large + ", it was " + small + " replace 1",
		}},
		{"all have the recorded settings", "large", "large", map[string][]string{"general": {"", ""}, cluster.ControlPlaneGroup: {""}}, nil},
		{"a control plane", "large", "large", map[string][]string{cluster.ControlPlaneGroup: {"huge, 50 GiB"}}, []string{
			"spec.controlPlane is " + MachineSettings(AsGroup(cluster.Cluster{Spec: with("large")}.Normalise().Spec.ControlPlane)) +
				", it was huge, 50 GiB replace 1",
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var got []string
			was, want := with(tc.was), with(tc.want)
			for _, c := range RecountReplaced(ChangedFields(was, want, map[string]int{"general": 2}), was, want, tc.createdWith) {
				got = append(got, c.String()+" "+string(c.Effect)+" "+valueText(c.Machines))
			}
			if diff := cmp.Diff(tc.texts, got); diff != "" {
				t.Errorf("changes (-want +got):\n%s", diff)
			}
		})
	}
}
