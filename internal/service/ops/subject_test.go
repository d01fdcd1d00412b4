package ops

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"testing"
)

// A request would compile with the subject of one that it embeds, but its own fields would be missing in the trail.
func TestEachRequestDeclaresItsSubject(t *testing.T) {
	declared := map[string]bool{}
	names, _ := filepath.Glob("*.go") // the pattern is valid
	for _, name := range names {
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv != nil && fn.Name.Name == "subject" {
				declared[types.ExprString(fn.Recv.List[0].Type)] = true
			}
		}
	}
	for _, op := range Operations() {
		if request := reflect.TypeOf(op.NewCall().Request).Elem().Name(); !declared["*"+request] {
			t.Errorf("%s, the request of %s, has no method subject of its own", request, op.Name)
		}
	}
}
