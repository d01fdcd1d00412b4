package preflight

import (
	"testing"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// A refusal is certain unless another part of the change may resolve it.
func TestDryRunsAreJudged(t *testing.T) {
	with := func(apiVersion string, cause live.DryRunCause) live.ObjectChange {
		return live.ObjectChange{APIVersion: apiVersion, Kind: "Thing", Name: "a", Problem: &live.DryRunProblem{Cause: cause, Message: "why"}}
	}
	created := func(apiVersion, kind, name string) []live.ObjectChange {
		return []live.ObjectChange{{APIVersion: apiVersion, Kind: kind, Name: name, Change: live.ChangeCreated}}
	}
	settings, operator := created("v1", "ConfigMap", "a"), created("apps/v1", "Deployment", "a")
	definition := created("apiextensions.k8s.io/v1", "CustomResourceDefinition", "things.example.com")
	for name, tc := range map[string]struct {
		object          live.ObjectChange
		err             error
		others          []live.ObjectChange
		apis            []string
		upgrades        bool
		refused, doubts int
	}{
		"immutable":                   {object: with("batch/v1", live.FailsValidation), others: operator, upgrades: true, refused: 1},
		"an unknown field":            {object: with("batch/v1", live.FailsSchema), refused: 1},
		"a field of the next version": {object: with("batch/v1", live.FailsSchema), upgrades: true, doubts: 1},
		"a removed API":               {object: with("batch/v1beta1", live.APINotServed), upgrades: true, refused: 1},
		"an API of the next version":  {object: with("batch/v2", live.APINotServed), upgrades: true, doubts: 1},
		"no definition":               {object: with("example.com/v1", live.KindNotDefined), others: settings, refused: 1},
		"an operator may define it":   {object: with("example.com/v1", live.KindNotDefined), others: operator, doubts: 1},
		"a manifest defines it":       {object: with("example.com/v1", live.KindNotDefined), others: definition},
		"an addon changes its schema": {object: with("example.com/v1", live.FailsSchema), apis: []string{"example.com/v1/Thing"}},
		"denied":                      {object: with("v1", live.DeniedByAdmission), refused: 1},
		"denied beside other changes": {object: with("v1", live.DeniedByAdmission), others: settings, doubts: 1},
		"a template fails":            {err: fault.New(fault.Invalid, "", "why"), refused: 1},
		"a template may look for it":  {err: fault.New(fault.Invalid, "", "why"), others: settings, doubts: 1},
		"a field stays":               {object: live.ObjectChange{Change: live.ChangeUnchanged, Kept: []string{"data.a: set by b"}}, doubts: 1},
	} {
		d := &dryRuns{out: &wire.DiffUpgradeManifestsResult{}}
		d.rec.Spec.Kubernetes.Version, d.in.Stage.Spec.Kubernetes.Version = "v1.35.1", map[bool]string{false: "v1.35.1", true: "v1.36.3"}[tc.upgrades]
		d.in.Stage.Spec.Addons = []cluster.Addon{{Name: "kinds", Rendered: cluster.Rendering{APIs: tc.apis}}}
		if d.add("manifest a", []live.ObjectChange{tc.object}, tc.err); tc.others != nil {
			d.add("manifest b", tc.others, nil)
		}
		if d.judge(); len(d.out.Refused) != tc.refused || len(d.out.Doubts) != tc.doubts {
			t.Errorf("%s: refused %v, doubts %v", name, d.out.Refused, d.out.Doubts)
		}
	}
}
