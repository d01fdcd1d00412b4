package layers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestWorkflowsShareOneVersionGate counts the uses of workflow.GetVersion: for the release of a run, for that of a task, and for a reset.
func TestWorkflowsShareOneVersionGate(t *testing.T) {
	top, found := filepath.Join(root(t), "workflows"), map[string]int{}
	err := filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			return err
		}
		for n := range ast.Preorder(f) {
			if use, ok := n.(*ast.SelectorExpr); ok && use.Sel.Name == "GetVersion" {
				found[strings.TrimPrefix(path, top+"/")]++
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]int{"runbook/release.go": 2, "runbook/origin.go": 1}, found); diff != "" {
		t.Errorf("add no workflow.GetVersion, but write \"if runbook.Since(ctx, runbook.ReleaseN)\" with the newest constant of "+
			"workflows/runbook/release.go (-want +got):\n%s", diff)
	}
}
