package layers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"
)

// maxMethods is the most methods that a type of the product declares. One with more has several jobs.
const maxMethods = 35

func TestNoTypeHasTooManyMethods(t *testing.T) {
	count := map[string]int{}
	for path := range product(t) {
		names, err := filepath.Glob(filepath.Join(root(t), path, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			if strings.HasSuffix(name, "_test.go") || ast.IsGenerated(f) {
				continue
			}
			for _, d := range f.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv != nil {
					count[path+"."+strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*")]++
				}
			}
		}
	}
	if count["activities/kubeact.Kube"] == 0 {
		t.Error("no method of kubeact.Kube was found, so this test does not work")
	}
	for name, n := range count {
		if n > maxMethods {
			t.Errorf("%s has %d methods, more than %d: give one of its jobs a type of its own", name, n, maxMethods)
		}
	}
}
