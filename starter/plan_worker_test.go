package starter

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// The drift of the cluster "drifted".
var (
	rolledBack   = driftplan.Difference{Where: "node n", What: "Talos v1.13.5 instead of v1.14.1", Remedy: driftplan.RemedyApply, Blocks: true}
	byController = driftplan.Difference{Where: "Deployment web", What: "differs in spec.replicas", Remedy: driftplan.RemedyReapply, Tolerated: true}
)

func TestPlanAndApplyCompareWithTheCluster(t *testing.T) {
	s := startServer(t)
	s.searchAttributes(t)
	s.newWorker(t)
	file := specNamed(t, "drifted")
	recorded(t, file)
	shown := []string{"Drift that apply corrects:\n  " + rolledBack.String(), "Other drift:\n  " + byController.String() + " → ichor apply -f FILE --reapply"}
	ask := func(args ...string) *command { return s.ichor(t, append([]string{"plan", "-f", file}, args...)...) }

	ask().wants(t, report.ExitOK, append(shown, "drains and reboots drifted-cp-", "the cluster has drifted")...)
	ask("-o", "markdown").wants(t, report.ExitOK, append(shown, "; drift: 2 differences", "drains and reboots drifted-cp-")...)
	c := ask("-o", "json")
	c.wants(t, report.ExitOK)
	var p plancmd.Plan
	if err := json.Unmarshal([]byte(c.out.String()), &p); err != nil || !cmp.Equal(p.Drift, []driftplan.Difference{rolledBack, byController}) ||
		len(p.Stages) != 2 {
		t.Errorf("%+v, %v", p, err)
	}
	ask("--offline").wants(t, report.ExitOK, "Unknown:\n  drift")

	// The correction reboots a node, so it needs consent.
	s.ichor(t, "apply", "-f", file).wants(t, report.ExitUsage, append(shown, "confirm with --yes")...)
	s.ichor(t, "apply", "-f", file, "--yes").wants(t, report.ExitFailed, "A node was skipped", "REMEDY", "against its spec: 1 difference, 1 unknown")
	s.ichor(t, "apply", "-f", file, "--yes", "-o", "json").wants(t, report.ExitFailed, `"event":"result"`, `"unknown":["the cloud: no answer"]`, `"exitCode":1`)
	c = s.ichor(t, "status", "drifted")
	c.wants(t, report.ExitOK, "✘ after the last apply: "+rolledBack.String(), "✘ not verified after the last apply: the cloud: no answer")
	if strings.Contains(c.out.String(), byController.What) {
		t.Errorf("what controllers set is a problem:\n%s", c.out.String())
	}
}

func TestPlanRefusesWhatApplyWould(t *testing.T) {
	s := startServer(t)
	s.searchAttributes(t)
	s.newWorker(t)
	file := specNamed(t, "refused")
	recorded(t, file)
	const why = "refused-a-aaaa1: nothing is known of it"
	s.ichor(t, "plan", "-f", file).wants(t, report.ExitConflict, "Problems:\n  "+why, "Apply would refuse", "1 problem; nothing was changed")
	s.ichor(t, "plan", "-f", file, "-o", "markdown").wants(t, report.ExitConflict, "`refused`: refused", why)
	s.ichor(t, "apply", "-f", file, "--yes").wants(t, report.ExitConflict, why)
	s.ichor(t, "plan", "-f", file, "--max-unavailable", "many").wants(t, report.ExitInvalid, "maxUnavailable")
}

func TestPlanListsObjectsOfChangedManifests(t *testing.T) {
	manifest := func(replicas, password, more string) string {
		return "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec: {replicas: " + replicas + "}\n--- # next\n" +
			"apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {pin: '" + password + "'}}\n" + more
	}
	recorded(t, specWithManifest(t, manifest("2", "471100", "")))
	file := specWithManifest(t, manifest("3", "471199", "- {apiVersion: v1, kind: ConfigMap, metadata: {name: more}}\n"))
	for format, want := range map[string][]string{
		"text":     {"Objects of manifests:\n  Deployment web: changed in spec.replicas: 2 -> 3\n  Secret login: changed in stringData.pin\n"},
		"markdown": {"@@ Objects of manifests @@", "+ ConfigMap more: created"},
		"json":     {`"objects": [`},
	} {
		out, _ := ichor(t, report.ExitOK, "plan", "-f", file, "--offline", "-o", format)
		if opstest.WantText(t, out, want...); strings.Contains(out, "471100") || strings.Contains(out, "471199") {
			t.Errorf("a secret is shown:\n%s", out)
		}
	}
}
