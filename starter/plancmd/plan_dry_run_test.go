package plancmd

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/workflows/api"
)

// A plan shows what a dry run has found, and fails only for what is certain. An object that the cluster has is not created.
func TestPlanTakesTheDryRun(t *testing.T) {
	object := func(name, change string, fields ...string) live.ObjectChange {
		return live.ObjectChange{APIVersion: "v1", Kind: "ConfigMap", Name: name, Change: change, Fields: fields}
	}
	refused, doubt := plan.Refusal{Field: "addon a", Reason: "it would fail: why"}, plan.Refusal{Field: "manifest b", Reason: "it may fail: why"}
	for want, found := range map[int]wire.DiffUpgradeManifestsResult{
		report.ExitOK:       {Doubts: []plan.Refusal{refused, doubt}},
		report.ExitConflict: {Refused: []plan.Refusal{refused}, Doubts: []plan.Refusal{doubt}, Failing: []wire.AddonProblem{wire.FailedAddon("a", "why")}},
	} {
		p := Plan{Objects: []live.ObjectChange{object("new", "created"), object("same", "created"), object("other", "created")}}
		found.Same, found.Changes = []string{"ConfigMap default/same"}, []live.ObjectChange{object("new", "created"), object("other", "changed", "data.a")}
		p.takeDryRun(api.UpgradeResult{Manifests: &found})
		if diff := cmp.Diff([]live.ObjectChange{object("new", "created"), object("same", "unchanged"), object("other", "changed", "data.a")}, p.Objects) +
			cmp.Diff([]plan.Refusal{refused, doubt}, p.Warnings); diff != "" {
			t.Error(diff)
		}
		if p.failDryRun(); cli.ExitCode(p.Refusal()) != want {
			t.Errorf("%v, want the exit code %d", p.Refusal(), want)
		}
	}
}
