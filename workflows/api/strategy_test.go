package api

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// What a command has merged and sent is the same after a worker has merged it again.
func TestMergedStrategySurvivesItsInput(t *testing.T) {
	spec := cluster.Spec{NodeGroups: []cluster.NodeGroup{{Name: "a"}, {Name: "b"}}}
	if err := json.Unmarshal([]byte(`{"maxUnavailable": "2", "canary": true, "soak": "1h", "failureBudget": 1, "approve": "node", "drainTimeout": "1h",
		"stable": "1m", "singleControlPlane": true, "windows": [{"start": "22:00", "length": "1h"}], "gates": [{"name": "shop", "url": "https://example.com"}],
		"groups": [{"group": "a", "maxUnavailable": "3"}, {"group": "b", "surge": 1, "force": true, "deleteLocalVolumes": true, "grace": "1m"}]}`),
		&spec.Updates); err != nil {
		t.Fatal(err)
	}
	for _, given := range []string{
		`{}`, `{"canary": false}`, `{"groups": [], "gates": []}`, `{"groups": [{"group": "a", "surge": 2}], "gates": [{"name": "b", "status": 0}]}`,
		`{"maxUnavailable": "", "soak": "0s", "failureBudget": 0, "approve": "", "drainTimeout": "0s", "stable": "0s"}`,
		`{"singleControlPlane": false, "windows": []}`,
		`{"groups": [{"group": "b", "surge": 0, "force": false, "deleteLocalVolumes": false, "grace": "0s"}, {"group": "a", "maxUnavailable": ""}]}`,
		`{"groups": [{"group": "b"}]}, "replaceStrategy": true`,
	} {
		var sent, upgrade UpgradeInput
		var apply ApplyInput
		pass := func(from, to any) {
			t.Helper()
			text, err := json.Marshal(from)
			if err != nil || json.Unmarshal(text, to) != nil || sent.Problem+upgrade.Problem+apply.Problem != "" {
				t.Fatalf("%s: %v %s", text, err, sent.Problem+upgrade.Problem+apply.Problem)
			}
		}
		pass(json.RawMessage(`{"strategy": `+given+`}`), &sent)
		sent.Strategy = sent.Override(sent.Strategy).Over(spec, cluster.Record{})
		pass(sent, &upgrade)
		pass(ApplyInput{Strategy: sent.Strategy, StrategyMerge: sent.StrategyMerge}, &apply)
		for _, got := range []cluster.UpgradeStrategy{
			upgrade.Override(upgrade.Strategy).Over(spec, cluster.Record{}), apply.Override(apply.Strategy).Over(spec, cluster.Record{}), upgrade.Strategy,
		} {
			if diff := cmp.Diff(sent.Strategy, got, cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("%s (-sent +got):\n%s", given, diff)
			}
		}
	}
}
