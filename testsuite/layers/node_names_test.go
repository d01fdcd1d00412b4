package layers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// generatesNames are the files that may use cluster.MachineName.
var generatesNames = map[string]string{
	"starter/exportcmd/export_nodes.go":               "it names the config for a further node",
	"workflows/nodegroup/members.go":                  "it names a member until its machine has a name",
	"workflows/api/cluster.go":                        "a member keeps answering to that name",
	"activities/watch/turns.go":                       "a replacement is announced by that name, before its machine has one",
	"grpcprovider/snapshot/from_memo.go":              "the memo has no names, and the cloud's list corrects them",
	"activities/renderer_samples.go":                  sampleNode,
	"activities/versionact/versions_stage.go":         sampleNode,
	"internal/clients/talos/machineconfig/preview.go": sampleNode,
	"internal/cloud/cloudtest/live.go":                "it names the machines of the contract suite",
}

const sampleNode = "it renders the config of a node that does not exist"

// TestNodeNamesAreNotPredicted finds code that takes a node's name for one that Ichor has generated.
func TestNodeNamesAreNotPredicted(t *testing.T) {
	top, unused := root(t), maps.Clone(generatesNames)
	for _, dir := range []string{"activities", "cmd", "grpcprovider", "internal", "starter", "worker", "workflows"} {
		err := filepath.WalkDir(filepath.Join(top, dir), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			files, name := token.NewFileSet(), strings.TrimPrefix(path, top+"/")
			f, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for _, at := range generatedNames(f) {
				if delete(unused, name); generatesNames[name] == "" {
					t.Errorf("%s:%d: a machine may have a name of its own; use the member's name or Record.GroupOfNode", name, files.Position(at).Line)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for name := range unused {
		t.Errorf("%s needs no exception", name)
	}
}

func TestGeneratedNamesAreFound(t *testing.T) {
	const source = `package p
func a() bool { return strings.HasPrefix(node, cluster.MachineName(name, group, "")) }
var b = renamed.MachineName
func fine() string { return rec.GroupOfNode(m.Name) }
`
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	var lines []int
	for _, at := range generatedNames(f) {
		lines = append(lines, files.Position(at).Line)
	}
	if !slices.Equal(lines, []int{2, 3}) {
		t.Errorf("found in lines %v", lines)
	}
}

func generatedNames(f *ast.File) (out []token.Pos) {
	ast.Inspect(f, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok && s.Sel.Name == "MachineName" {
			out = append(out, s.Pos())
		}
		return true
	})
	return out
}
