package plancmd

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// Who adds a driver for volumes learns from the plan which rights it needs, not from volumes that are never made.
func TestPlanSaysWhatAddonsNeed(t *testing.T) {
	var p Plan
	for _, name := range []string{"aws-ebs-csi-driver", "metrics-server", "cilium"} {
		p.Wanted.Spec.Addons = append(p.Wanted.Spec.Addons, cluster.Addon{Name: "my-" + name, Chart: cluster.Chart{Name: name}})
	}
	change := plan.FieldChange{SettingChange: plan.SettingChange{Field: "spec.addons[my-aws-ebs-csi-driver]", To: "2.64.0"}}
	const want = "\nNew addons need:\n  my-aws-ebs-csi-driver: a role for its controller in spec.iam.serviceAccounts\n"
	for name, tc := range map[string]struct {
		create  []planned
		changes []plan.FieldChange
		want    string
	}{
		"a new cluster": {create: []planned{{}}, want: want},
		"a new addon":   {changes: []plan.FieldChange{change}, want: want},
		"no new addon":  {},
	} {
		p.Create, p.Changes = tc.create, tc.changes
		var out strings.Builder
		if printNeeds(&out, p); out.String() != tc.want {
			t.Errorf("%s: %q, want %q", name, out.String(), tc.want)
		}
	}
}
