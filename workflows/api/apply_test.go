package api

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// Unknown fields are named: half of what was asked must not happen.
func TestApplyInputIsStrict(t *testing.T) {
	for doc, want := range map[string]string{
		`{"metadata": {"name": "demo"}, "spec": {"size": 3}}`:                                                       "spec.size",
		`{"metadata": {"name": "demo"}, "removeGroup": ["old"]}`:                                                    "removeGroup",
		`{"metadata": {"name": "demo"}, "state": 7}`:                                                                "state",
		`{"metadata": {"name": "demo"}, "removeGroups": ["old"], "strategy": {"approve": "stage"}, "shrink": true}`: "",
	} {
		var in ApplyInput
		if err := json.Unmarshal([]byte(doc), &in); err != nil {
			t.Fatal(err)
		}
		if (in.Problem == "") != (want == "") || !strings.Contains(in.Problem, want) {
			t.Errorf("%s: the problem is %q", doc, in.Problem)
		}
		if want == "" && (in.Metadata.Name != "demo" || !in.Shrink || in.Strategy.Approve != upgradeplan.ApproveStage) {
			t.Errorf("%s: %+v", doc, in)
		}
	}
}

func TestApplyInputSurvivesContinueAsNew(t *testing.T) {
	in := ApplyInput{
		Cluster: cluster.Cluster{APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: "demo"}},
		Origin:  &SpecOrigin{Commit: "1234567", Author: "Ada <ada@example.com>"},
		State:   &UpgradeState{Begun: true, Paused: true, Pause: &PauseStatus{Since: time.Unix(1, 0).UTC(), Reason: "lunch → later"}, Skipped: []string{"a"}},
	}
	in.Spec.Updates = &cluster.UpgradeStrategy{Approve: "stage", Soak: cluster.Duration(time.Minute), Canary: true}
	b, err := json.Marshal(in)
	if err != nil {
		t.Fatal(err)
	}
	var out ApplyInput
	if err := json.Unmarshal(b, &out); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(in, out); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
