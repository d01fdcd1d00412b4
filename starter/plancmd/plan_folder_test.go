package plancmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func TestEqualChangesAreGrouped(t *testing.T) {
	change := func(field, from, to string, effect plan.Effect, machines int) []plan.FieldChange {
		return []plan.FieldChange{{SettingChange: plan.SettingChange{Field: field, From: from, To: to}, Effect: effect, Machines: &machines}}
	}
	config := func(value string) []live.GroupConfig {
		return []live.GroupConfig{{Group: "cp", Changes: []live.ConfigChange{{Path: "machine.env.A", To: value, Effect: live.ConfigAtOnce}}}}
	}
	var plans []filePlan
	for i, p := range []Plan{
		{
			Preview: preview.Preview{Changes: change("spec.talos.version", "v1.13.5", "v1.13.9", plan.EffectReboot, 3)},
			Drift:   []driftplan.Difference{{Where: "node", What: "differs"}},
		},
		{Preview: preview.Preview{Changes: change("spec.talos.version", "v1.13.5", "v1.13.9", plan.EffectReboot, 4)}},
		{Preview: preview.Preview{Changes: change("spec.talos.version", "v1.13.4", "v1.13.9", plan.EffectReboot, 1)}},
		{Preview: preview.Preview{Changes: change("spec.talos.patches", "", "aaaaaaaaaaaa", plan.EffectConfig, 1), Configs: config("x")}},
		{Preview: preview.Preview{
			Changes: change("spec.talos.patches", "cccccccccccc", "cccccccccccc, aaaaaaaaaaaa", plan.EffectConfig, 1), Configs: config("x"),
		}},
		{Preview: preview.Preview{Changes: change("spec.talos.patches", "", "bbbbbbbbbbbb", plan.EffectConfig, 1), Configs: config("y")}},
		{},
		{Problems: []plan.Refusal{{Reason: "a node is not ready"}}},
	} {
		p.Cluster, p.Exists = fmt.Sprint("c", i), cluster.PhaseReady
		plans = append(plans, filePlan{Plan: p})
	}
	plans[7].err, plans[7].ExitCode = &report.RunError{Kind: fault.Unsafe}, report.ExitConflict
	plans = append(plans, filePlan{
		Plan: Plan{Cluster: "c8"}, failed: true, err: &report.RunError{}, Error: "the store is away", ExitCode: report.ExitUnavailable,
	})
	all := groupPlans(plans)
	var groups []string
	for _, g := range all.Groups {
		groups = append(groups, strings.Join(g.Clusters, " ")+": "+g.Summary)
	}
	want := []string{
		"c0 c1: 1 changed field", "c3 c4: 1 changed field", "c2: 1 changed field", "c5: 1 changed field",
		"c6: no changes", "c7: refused", "c8: cannot be planned",
	}
	if diff := cmp.Diff(want, groups); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	var text, markdown strings.Builder
	if err, mdErr := all.print(&text), all.printMarkdown(&markdown); err != nil || mdErr != nil {
		t.Fatal(err, mdErr)
	}
	opstest.WantText(t, text.String(), "9 clusters: 0 to create, 6 to change, 1 unchanged, 2 refused", "drains and reboots 7 nodes",
		"  a node is not ready\n    affects c7\n", "  the store is away\n    affects c8\n", "differs")
	first, others, _ := strings.Cut(markdown.String(), "Other clusters")
	opstest.WantText(t, first, "**Refused**", "c7", "**Deleted, replaced or rebooted**", "c0, c1")
	opstest.WantText(t, others, "c3, c4", "c6")
	if code := cli.ExitCode(all.refusal()); code != report.ExitConflict || *plans[0].Changes[0].Machines != 3 {
		t.Errorf("the exit code is %d, and the first plan has %d machines", code, *plans[0].Changes[0].Machines)
	}
}
