package preflight

import (
	"testing"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// A refusal is certain unless another part of the change may resolve it.
func TestDryRunsAreJudged(t *testing.T) {
	with := func(apiVersion string, cause cluster.DryRunCause) cluster.ObjectChange {
		return cluster.ObjectChange{APIVersion: apiVersion, Kind: "Thing", Name: "a", Problem: &cluster.DryRunProblem{Cause: cause, Message: "why"}}
	}
	created := func(apiVersion, kind, name string) []cluster.ObjectChange {
		return []cluster.ObjectChange{{APIVersion: apiVersion, Kind: kind, Name: name, Change: cluster.ChangeCreated}}
	}
	settings, operator := created("v1", "ConfigMap", "a"), created("apps/v1", "Deployment", "a")
	definition := created("apiextensions.k8s.io/v1", "CustomResourceDefinition", "things.example.com")
	for name, tc := range map[string]struct {
		object          cluster.ObjectChange
		err             error
		others          []cluster.ObjectChange
		apis            []string
		upgrades        bool
		refused, doubts int
	}{
		"immutable":                   {object: with("batch/v1", cluster.FailsValidation), others: operator, upgrades: true, refused: 1},
		"an unknown field":            {object: with("batch/v1", cluster.FailsSchema), refused: 1},
		"a field of the next version": {object: with("batch/v1", cluster.FailsSchema), upgrades: true, doubts: 1},
		"a removed API":               {object: with("batch/v1beta1", cluster.APINotServed), upgrades: true, refused: 1},
		"an API of the next version":  {object: with("batch/v2", cluster.APINotServed), upgrades: true, doubts: 1},
		"no definition":               {object: with("example.com/v1", cluster.KindNotDefined), others: settings, refused: 1},
		"an operator may define it":   {object: with("example.com/v1", cluster.KindNotDefined), others: operator, doubts: 1},
		"a manifest defines it":       {object: with("example.com/v1", cluster.KindNotDefined), others: definition},
		"an addon changes its schema": {object: with("example.com/v1", cluster.FailsSchema), apis: []string{"example.com/v1/Thing"}},
		"denied":                      {object: with("v1", cluster.DeniedByAdmission), refused: 1},
		"denied beside other changes": {object: with("v1", cluster.DeniedByAdmission), others: settings, doubts: 1},
		"a template fails":            {err: fault.New(fault.Invalid, "", "why"), refused: 1},
		"a template may look for it":  {err: fault.New(fault.Invalid, "", "why"), others: settings, doubts: 1},
		"a field stays":               {object: cluster.ObjectChange{Change: cluster.ChangeUnchanged, Kept: []string{"data.a: set by b"}}, doubts: 1},
	} {
		d := &dryRuns{out: &wire.DiffUpgradeManifestsResult{}}
		d.rec.Spec.Kubernetes.Version, d.in.Stage.Spec.Kubernetes.Version = "v1.35.1", map[bool]string{false: "v1.35.1", true: "v1.36.3"}[tc.upgrades]
		d.in.Stage.Spec.Addons = []cluster.Addon{{Name: "kinds", Rendered: cluster.Rendering{APIs: tc.apis}}}
		if d.add("manifest a", []cluster.ObjectChange{tc.object}, tc.err); tc.others != nil {
			d.add("manifest b", tc.others, nil)
		}
		if d.judge(); len(d.out.Refused) != tc.refused || len(d.out.Doubts) != tc.doubts {
			t.Errorf("%s: refused %v, doubts %v", name, d.out.Refused, d.out.Doubts)
		}
	}
}
