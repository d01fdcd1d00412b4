package upgradeplan

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
)

// overrideIn reads a strategy as a file or an input has it.
func overrideIn(t *testing.T, text string) (o StrategyOverride) {
	t.Helper()
	written, err := decode.Into([]byte(text), &o.Strategy)
	if err != nil {
		t.Fatal(err)
	}
	o.Cleared = ClearedFields(o.Strategy, written)
	return o
}

func TestStrategiesAreMergedByField(t *testing.T) {
	const (
		window = `windows: [{start: "22:00", length: 6h}]`
		gate   = `{name: shop, url: "https://shop.example"}`
	)
	for name, c := range map[string]struct {
		spec, given, want string
		replace           bool
	}{
		"one field keeps the others": {
			spec: `{approve: stage, ` + window + `, groups: [{group: a, deleteEmptyDir: false}], gates: [` + gate + `]}`, given: `{canary: true}`,
			want: `{canary: true, approve: leg, ` + window + `, groups: [{group: a, deleteEmptyDir: false}], gates: [` + gate + `]}`,
		},
		"false and empty": {
			spec:  `{canary: true, soak: 1h, approve: node, failureBudget: 2, singleControlPlane: true, stable: 1m, drainTimeout: 1h, maxUnavailable: "3"}`,
			given: `{canary: false, approve: "", failureBudget: 0, singleControlPlane: false, stable: 0s, maxUnavailable: ""}`, want: `{drainTimeout: 1h}`,
		},
		"empty lists": {
			spec:  `{canary: true, ` + window + `, groups: [{group: a, force: true}], gates: [` + gate + `]}`,
			given: `{windows: [], groups: [], gates: []}`, want: `{canary: true}`,
		},
		"null":          {spec: `{canary: true, ` + window + `}`, given: `{canary: null, windows: null}`, want: `{canary: true, ` + window + `}`},
		"other windows": {spec: `{windows: [{start: "01:00", length: 1h}]}`, given: `{` + window + `}`, want: `{` + window + `}`},
		"a field of a group": {
			spec:  `{groups: [{group: a, grace: 1m}, {group: b, deleteEmptyDir: false, force: true, deleteLocalVolumes: true}]}`,
			given: `{groups: [{group: b, force: false, grace: 5s}]}`,
			want:  `{groups: [{group: b, deleteEmptyDir: false, deleteLocalVolumes: true, grace: 5s}, {group: a, grace: 1m}]}`,
		},
		"surge and maxUnavailable": {
			spec:  `{groups: [{group: a, surge: 1}, {group: b, maxUnavailable: "2"}]}`,
			given: `{groups: [{group: a, maxUnavailable: "2"}, {group: b, surge: 1}]}`,
			want:  `{groups: [{group: a, maxUnavailable: "2"}, {group: b, surge: 1}]}`,
		},
		"a removed group": {spec: `{}`, given: `{groups: [{group: old, force: true}]}`, want: `{groups: [{group: old, force: true, deleteEmptyDir: false}]}`},
		"one more gate": {
			spec: `{gates: [` + gate + `]}`, given: `{gates: [{name: db, url: "https://db.example"}]}`,
			want: `{gates: [{name: db, url: "https://db.example"}, ` + gate + `]}`,
		},
		"replaced":            {spec: `{approve: node, ` + window + `}`, given: `{canary: true}`, replace: true, want: `{canary: true}`},
		"replaced by nothing": {spec: `{approve: node}`, given: `{}`, replace: true, want: `{maxUnavailable: "1"}`},
	} {
		spec := cluster.Spec{Updates: new(overrideIn(t, c.spec).Strategy), NodeGroups: []cluster.NodeGroup{{Name: "a"}, {Name: "b"}}}
		rec := cluster.Record{Former: cluster.Former{Drains: map[string]cluster.DrainSettings{"old": {DeleteEmptyDir: new(false)}}}}
		o := overrideIn(t, c.given)
		o.Replace = c.replace
		if diff := cmp.Diff(overrideIn(t, c.want).Strategy, o.Over(spec, rec)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestMergedStrategiesAreValidAndFinal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		spec := cluster.Spec{Updates: new(strategies().Draw(t, "spec"))}
		cleared := rapid.SliceOf(rapid.SampledFrom([]string{"windows", "groups", "soak", "maxUnavailable", "failureBudget"})).Draw(t, "cleared")
		merged := StrategyOverride{Strategy: strategies().Draw(t, "given"), Cleared: cleared}.Over(spec, cluster.Record{})
		if found := CheckStrategy(merged, []string{"g0", "g1"}); len(found) > 0 {
			t.Fatal(found)
		}
		if diff := cmp.Diff(merged, Complete(merged).Over(spec, cluster.Record{})); diff != "" {
			t.Fatalf("the next run has another strategy:\n%s", diff)
		}
	})
}
