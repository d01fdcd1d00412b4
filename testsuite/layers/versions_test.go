package layers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// useSince is the remedy for a new version gate.
const useSince = `add no workflow.GetVersion, but write "if runbook.Since(ctx, runbook.ReleaseN)" with the newest constant of workflows/runbook/release.go`

// TestVersionGatesAreNamedInOneFile finds version gates whose change id is no constant of their package's versions.go.
func TestVersionGatesAreNamedInOneFile(t *testing.T) {
	top := root(t)
	err := filepath.WalkDir(filepath.Join(top, "workflows"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		files := token.NewFileSet()
		f, err := parser.ParseFile(files, path, nil, 0)
		if err != nil {
			return err
		}
		versions, _ := parser.ParseFile(files, filepath.Join(filepath.Dir(path), "versions.go"), nil, 0) // nil if there is none
		for _, at := range strayGates(f, constantsOf(versions)) {
			t.Errorf("%s: the change id is no constant of the package's versions.go; %s", strings.TrimPrefix(files.Position(at).String(), top+"/"), useSince)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestOnlyReleasedGatesExist compares the change ids with those of 31e08832 that are still needed. All later changes share the gate "release".
func TestOnlyReleasedGatesExist(t *testing.T) {
	list, err := os.ReadFile("testdata/released_gates.txt")
	if err != nil {
		t.Fatal(err)
	}
	released := append(strings.Fields(string(list)), "release")
	declared := map[string]bool{}
	err = filepath.WalkDir(filepath.Join(root(t), "workflows"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.Name() != "versions.go" {
			return err
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			return err
		}
		ast.Inspect(f, func(n ast.Node) bool {
			if text, ok := n.(*ast.BasicLit); ok && text.Kind == token.STRING {
				declared[strings.Trim(text.Value, "`\"")] = true
			}
			_, isImport := n.(*ast.ImportSpec)
			return !isImport
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range slices.Sorted(maps.Keys(declared)) {
		if !slices.Contains(released, id) {
			t.Errorf("the change id %q is new; %s", id, useSince)
		}
	}
	for _, id := range released {
		if !declared[id] {
			t.Errorf("the change id %q is in no versions.go; put its gate back, since running workflows of released commits have its marker", id)
		}
	}
}

func TestStrayGatesAreFound(t *testing.T) {
	const source = `package p
func a() { workflow.GetVersion(ctx, "literal", 0, 1) }
func b() { workflow.GetVersion(ctx, elsewhere, 0, 1) }
func c() { workflow.GetVersion(ctx, other.known, 0, 1) }
func d() { workflow.GetVersion(ctx, fmt.Sprint("literal-", n), 0, 1) }
func e() { id := known; id = "literal"; workflow.GetVersion(ctx, id, 0, 1) }
func f() { runbook.BarOlderWorkers(ctx, "literal") }
func fine() { workflow.GetVersion(ctx, known, 0, 1); id := known; id = fmt.Sprint(known, n); workflow.GetVersion(ctx, id, 0, 1) }
`
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, "p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}
	var lines []int
	for _, at := range strayGates(f, map[string]bool{"known": true}) {
		lines = append(lines, files.Position(at).Line)
	}
	if !slices.Equal(lines, []int{2, 3, 4, 5, 6, 7}) {
		t.Errorf("found in lines %v", lines)
	}
}

// constantsOf returns the names of the constants of a file, which may be nil.
func constantsOf(f *ast.File) map[string]bool {
	out := map[string]bool{}
	if f == nil {
		return out
	}
	for _, d := range f.Decls {
		if group, ok := d.(*ast.GenDecl); ok && group.Tok == token.CONST {
			for _, spec := range group.Specs {
				for _, name := range spec.(*ast.ValueSpec).Names {
					out[name.Name] = true
				}
			}
		}
	}
	return out
}

// strayGates finds the gates of a file whose change id is not one of ids, a call of Sprint that begins with one, or a
// variable that is only set to these.
func strayGates(f *ast.File, ids map[string]bool) (out []token.Pos) {
	named := func(e ast.Expr) bool {
		if call, ok := e.(*ast.CallExpr); ok && nameOf(call.Fun) == "Sprint" && len(call.Args) > 0 {
			e = call.Args[0]
		}
		id, ok := e.(*ast.Ident)
		return ok && ids[id.Name]
	}
	for _, d := range f.Decls {
		if fn, ok := d.(*ast.FuncDecl); ok && (fn.Name.Name == "KeepMarker" || fn.Name.Name == "BarOlderWorkers") {
			continue // their callers name the id
		}
		variables := map[string]bool{}
		ast.Inspect(d, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.AssignStmt:
				name := nameOf(n.Lhs[0])
				variables[name] = named(n.Rhs[0]) && (n.Tok == token.DEFINE || variables[name])
			case *ast.CallExpr:
				isGate := slices.Contains([]string{"GetVersion", "BarOlderWorkers"}, nameOf(n.Fun)) && len(n.Args) > 1
				if isGate && !named(n.Args[1]) && !variables[nameOf(n.Args[1])] {
					out = append(out, n.Pos())
				}
			}
			return true
		})
	}
	return out
}
