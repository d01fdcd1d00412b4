package preflight

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// withInline are machine configs with an inline manifest.
type withInline struct{ activities.MachineConfigs }

func (withInline) InlineManifests(secrets.Value) (secrets.Value, error) {
	return secrets.NewValue([]byte("inline")), nil
}

// The inline manifests of a changed machine config get a dry run.
func TestInlineManifestsAreTried(t *testing.T) {
	for changed, want := range map[bool][]plan.Refusal{false: nil, true: {{Field: "inline manifests", Reason: "it would fail: why"}}} {
		s := fixture.NewRendering()
		s.OnBootstrap = func(manifest string, opts live.BootstrapOptions) ([]live.ObjectChange, error) {
			if manifest != "inline" || !opts.DryRun {
				return nil, nil
			}
			problem := &live.DryRunProblem{Cause: live.FailsValidation, Message: "why"}
			return []live.ObjectChange{{Kind: "Job", Name: "a", Problem: problem}}, fault.New(fault.Invalid, "", "why")
		}
		all := activitiesOf(s)
		all.Configs = withInline{all.Configs}
		got, err := fixture.Act(t, all.DiffUpgradeManifests, DiffUpgradeManifestsInput{
			Ref: fixture.Ref, Stage: s.Stage("v1.14.1", "v1.36.3"), Nodes: fixture.Planes, ConfigChanged: changed, Before: s.Rec.Spec.Manifests,
		})
		fixture.WantType(t, err, "")
		if diff := cmp.Diff(want, got.Refused); diff != "" {
			t.Errorf("changed: %t: %s", changed, diff)
		}
	}
}
