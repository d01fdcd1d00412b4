package layers

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestImportsGoDown reads the files themselves, so that it sees every build tag and module.
func TestImportsGoDown(t *testing.T) {
	top, imports := root(t), 0
	err := fs.WalkDir(os.DirFS(top), ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (file == "bin" || file == "tools" || d.Name() == "testdata" || file != "." && strings.HasPrefix(d.Name(), ".")):
			return fs.SkipDir
		case path.Ext(file) != ".go":
			return nil
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), filepath.Join(top, file), nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		for _, spec := range parsed.Imports {
			imports++
			if why := forbidden(file, strings.Trim(spec.Path.Value, `"`)); why != "" {
				t.Errorf("%s imports %s: %s", file, spec.Path.Value, why)
			}
		}
		return nil
	})
	if err != nil || imports == 0 {
		t.Fatalf("found %d imports: %v", imports, err)
	}
}

func TestViolationsAreFound(t *testing.T) {
	for _, tc := range []struct{ file, allowed, refused string }{
		{"workflows/deeper/new.go", module + "/activities/kubeact", module + "/internal/clients/kube"},
		{"workflows/new.go", "go.temporal.io/sdk/workflow", "github.com/google/uuid"},
		{"workflows/new.go", "sort", "go.temporal.io/sdk/testsuite"},
		{"worker/new.go", module + "/activities", module + "/testsuite/devcloud"},
		{"cmd/ichor/main.go", module + "/starter", "os"},
		{"internal/base/fault/new.go", module + "/internal/base/remedy", module + "/internal/base/phrase"},
		{"internal/service/ops/new.go", "os", "os/user"},
		{"internal/clients/sqlite/new.go", "github.com/aws/aws-sdk-go-v2/service/s3", "github.com/aws/aws-sdk-go-v2/service/ec2"},
		{"grpcprovider/new.go", module + "/internal/cloud", module + "/internal/cloud/registry"},
		{"grpcprovider/clouds.go", module + "/internal/cloud/registry", module + "/activities"},
		{"testsuite/e2e/new.go", "math/rand/v2", "math/rand"},
		{"workflows/new_test.go", module + "/testsuite/devcloud", "io/ioutil"},
	} {
		if why := forbidden(tc.file, tc.allowed); why != "" {
			t.Errorf("%s may not import %s: %s", tc.file, tc.allowed, why)
		}
		if forbidden(tc.file, tc.refused) == "" {
			t.Errorf("%s may import %s", tc.file, tc.refused)
		}
	}
	if forbidden("unknown/new.go", "os") == "" || mayReach("workflows", "k8s.io/client-go/rest") || mayReach("worker", module+"/testsuite/proc") {
		t.Error("a package without a row, or an import through others, is not found")
	}
}

// forbidden says why a file may not import a package; empty if it may.
func forbidden(file, imp string) string {
	if successor, ok := outdated[imp]; ok {
		return "use " + successor
	}
	if matches("testsuite/...", file) || strings.HasSuffix(file, "_test.go") {
		return ""
	}
	row, ok := rowOf(file, path.Dir(file))
	inner, inside := strings.CutPrefix(imp, module+"/")
	host, _, _ := strings.Cut(imp, "/")
	switch {
	case !ok:
		return "its package has no row in the import table; add one for its level"
	case hasPrefix(imp, testHooks) && !matches("internal/cloud/cloudtest/...", file):
		return "product code holds no simulation and no test hooks"
	case hasPrefix(imp, row.not) && !hasPrefix(imp, row.except):
		return "its row in the import table forbids that"
	case inside && !hasPrefix(imp, words) && !slices.ContainsFunc(row.may, func(m string) bool { return matches(m, inner) }):
		return "that is not below it"
	case !inside && row.only != nil && !hasPrefix(imp, row.only) && (strings.Contains(host, ".") || !slices.Contains(row.only, standard)):
		return "its row in the import table does not list that"
	}
	return ""
}

// mayReach reports whether a package of the product may depend on another one, also through others.
func mayReach(pkg, dep string) bool {
	row, _ := rowOf(pkg)
	return !matches(module+"/testsuite/...", dep) && !hasPrefix(dep, row.never)
}

// rowOf returns the first row that matches one of the paths.
func rowOf(paths ...string) (layer, bool) {
	for _, row := range table {
		for pattern := range strings.FieldsSeq(row.path) {
			if slices.ContainsFunc(paths, func(p string) bool { return matches(pattern, p) }) {
				return row, true
			}
		}
	}
	return layer{}, false
}

// matches reports whether name is pattern or, for a pattern that ends in "/...", lies below it.
func matches(pattern, name string) bool {
	top, tree := strings.CutSuffix(pattern, "/...")
	return name == top || tree && strings.HasPrefix(name, top+"/")
}

func hasPrefix(imp string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(imp, p) })
}

func join(lists ...[]string) []string { return slices.Concat(lists...) }
