package starter

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
)

// The advice for a ready cluster is ichor apply, and never a deletion. Other phases have advice of their own.
func TestAdviceForAnotherSpec(t *testing.T) {
	a := quietApp()
	l, err := a.loadSpec(t.Context(), specNamed(t, "demo"))
	if err != nil {
		t.Fatal(err)
	}
	a.specFile = "demo.yaml"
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
		"kept":             {cluster.PhaseFailed, more, "run ichor apply again with the recorded spec", 0},
		"half deleted":     {cluster.PhaseDeleting, more, "run `ichor delete demo`", 0},
		"of later":         {"later", more, "a newer version of Ichor", 0},
	} {
		advice, cannot := changeAdvice(cluster.Record{Ref: cluster.Ref{Name: "demo"}, Phase: tc.phase, Spec: was}, tc.want, a.specFile)
		if !strings.Contains(advice, tc.text) || len(cannot) < tc.rest || tc.rest == 0 && len(cannot) > 0 {
			t.Errorf("%s: %q, %q", name, advice, cannot)
		}
		if tc.phase == cluster.PhaseReady && strings.Contains(advice, "delete") {
			t.Errorf("%s: %q", name, advice)
		}
	}
}
