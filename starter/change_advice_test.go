package starter

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// The advice for a ready cluster is ichor apply, and never a deletion. Other phases have advice of their own.
func TestAdviceForAnotherSpec(t *testing.T) {
	a := quietApp()
	l, err := a.LoadSpec(t.Context(), specNamed(t, "demo"))
	if err != nil {
		t.Fatal(err)
	}
	a.SpecFile = "demo.yaml"
	was := l.Cluster.Spec
	more := was
	more.NodeGroups = slices.Clone(was.NodeGroups)
	more.NodeGroups[0].Max++
	moved := was
	moved.Cloud.Zone = "rma1"
	for name, tc := range map[string]struct {
		phase cluster.Phase
		want  cluster.Spec
		text  string
		rest  int
	}{
		"in use":           {cluster.PhaseReady, more, "`ichor apply -f demo.yaml` changes it", 0},
		"in use elsewhere": {cluster.PhaseReady, moved, "a new cluster needs another name", 1},
		"in the making":    {cluster.PhaseCreating, more, "ichor watch demo", 0},
		"kept":             {cluster.PhaseFailed, more, "run `ichor apply -f demo.yaml` again with the recorded spec", 0},
		"half deleted":     {cluster.PhaseDeleting, more, "run `ichor delete demo`", 0},
		"of later":         {"later", more, "a newer version of Ichor", 0},
	} {
		advice, cannot := plancmd.ChangeAdvice(cluster.Record{Ref: cluster.Ref{Name: "demo"}, Phase: tc.phase, Spec: was}, tc.want, a.SpecFile)
		if !strings.Contains(advice, tc.text) || len(cannot) < tc.rest || tc.rest == 0 && len(cannot) > 0 {
			t.Errorf("%s: %q, %q", name, advice, cannot)
		}
		if tc.phase == cluster.PhaseReady && strings.Contains(advice, "delete") {
			t.Errorf("%s: %q", name, advice)
		}
	}
}

// The command that a plan advises has the flags without which apply would do something else, or refuse.
func TestAdviceKeepsTheStrategyFlags(t *testing.T) {
	file := specWithManifest(t, manifestText)
	recorded(t, file)
	edit(t, file, "max: 6", "max: 8")
	out, _ := ichor(t, report.ExitOK, "plan", "-f", file, "--offline", "--single-control-plane", "--canary=false", "--max-unavailable", "20%",
		"--window", "sat 22:00 6h", "--window", "02:00 1h")
	opstest.WantText(t, out, "`ichor apply -f "+file+" --canary=false --max-unavailable 20% --single-control-plane --window 'sat 22:00 6h' --window '02:00 1h'`")
	if strings.Contains(out, "on failure") {
		t.Errorf("a change is never rolled back:\n%s", out)
	}
}

// After an upgrade by flags, the file has the older version. The remedy is one line in it.
func TestAdviceForAnOutdatedSpec(t *testing.T) {
	file := specWithManifest(t, manifestText)
	recorded(t, file)
	changeRecord(t, func(rec *cluster.Record) { rec.Spec.Talos.Version = "v1.14.1" })
	out, _ := ichor(t, report.ExitInvalid, "plan", "-f", file, "--offline")
	if opstest.WantText(t, out, "set spec.talos.version to v1.14.1", "Apply would refuse"); strings.Contains(out, "changes it") {
		t.Errorf("advises a command that is refused:\n%s", out)
	}
	edit(t, file, "v1.13.5", "v1.14.1")
	ichor(t, report.ExitOK, "plan", "-f", file, "--offline")
}
