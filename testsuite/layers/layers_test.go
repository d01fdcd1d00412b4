package layers

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// pkg are the fields of `go list -json` that the tests use.
type pkg struct {
	ImportPath string
	Deps       []string
	Module     *struct{ Path string }
}

// root is the top of the checkout.
func root(t *testing.T) string {
	t.Helper()
	dir, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "go.mod")); err != nil {
		t.Fatalf("the top of the checkout is not at %s: %v", dir, err)
	}
	return dir
}

// list runs go list in dir and decodes its JSON stream. Packages that do not
// compile are listed, too, since only their imports matter here.
func list(t *testing.T, dir string, patterns ...string) []pkg {
	t.Helper()
	args := append([]string{"list", "-e", "-json=ImportPath,Deps,Module"}, patterns...)
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = dir
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	var pkgs []pkg
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var p pkg
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return pkgs
		} else if err != nil {
			t.Fatalf("go list answered no JSON: %v", err)
		}
		pkgs = append(pkgs, p)
	}
}

// product returns the packages of the module outside testsuite, keyed by their
// path below the module.
func product(t *testing.T) map[string]pkg {
	t.Helper()
	pkgs := map[string]pkg{}
	for _, p := range list(t, root(t), "./...") {
		path, ok := strings.CutPrefix(p.ImportPath, module+"/")
		if ok && !matches("testsuite/...", path) {
			pkgs[path] = p
		}
	}
	if len(pkgs) == 0 {
		t.Fatal("go list found no package of the product")
	}
	return pkgs
}

func TestUnreachable(t *testing.T) {
	for path, p := range product(t) {
		for _, dep := range p.Deps {
			if !mayReach(path, dep) {
				t.Errorf("%s reaches %s", path, dep)
			}
		}
	}
}

// TestWorkflowsExist requires that the packages of the test above exist, which otherwise would
// not notice a renamed package.
func TestWorkflowsExist(t *testing.T) {
	pkgs := product(t)
	for _, path := range []string{
		"workflows", "activities", "internal/model/cluster", "internal/base/fault", "internal/model/plan", "internal/cloud", "internal/secrets",
	} {
		if _, ok := pkgs[path]; !ok {
			t.Errorf("there is no package %s", path)
		}
	}
	deps := pkgs["workflows"].Deps
	for _, want := range []string{"go.temporal.io/sdk/workflow", module + "/activities"} {
		if !slices.Contains(deps, want) {
			t.Errorf("workflows do not import %s, so this test does not work", want)
		}
	}
}
