//go:build systems

package layers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"
)

// TestLinterFires runs the linter with the repository's configuration on files with violations, and
// compares its reports with the comments in them, line by line. So a rule whose file pattern
// matches nothing is noticed.
func TestLinterFires(t *testing.T) {
	archive, err := txtar.ParseFile(filepath.Join("testdata", "canary.txtar"))
	if err != nil {
		t.Fatal(err)
	}
	config, err := os.ReadFile(filepath.Join(root(t), ".golangci.yml"))
	if err != nil {
		t.Fatal(err)
	}
	archive.Files = append(archive.Files, txtar.File{Name: ".golangci.yml", Data: config})
	dir := t.TempDir()
	if err := txtar.Write(archive, dir); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{}
	for _, f := range archive.Files {
		for i, line := range strings.Split(string(f.Data), "\n") {
			if strings.HasSuffix(line, "// want") {
				want[fmt.Sprintf("%s:%d", f.Name, i+1)] = "forbidigo"
			}
		}
	}
	if diff := cmp.Diff(want, lint(t, dir)); diff != "" {
		t.Errorf("reported lines (-want +got):\n%s", diff)
	}
}

// lint runs golangci-lint in dir and returns the linters that report, keyed by "file:line".
func lint(t *testing.T, dir string) map[string]string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), filepath.Join(root(t), "bin", "tools", "golangci-lint"), "run", "--enable-only", "forbidigo",
		"--output.json.path", "stdout", "--output.text.path", "stderr", "--show-stats=false", "--issues-exit-code", "0", "./...")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOLANGCI_LINT_CACHE="+t.TempDir(), "GOWORK=off", "GOPROXY=off")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("golangci-lint, which make lint builds: %v\n%s", err, &stderr)
	}
	var report struct {
		Issues []struct {
			FromLinter string
			Pos        struct {
				Filename string
				Line     int
			}
		}
	}
	if err := json.Unmarshal(out, &report); err != nil {
		t.Fatalf("golangci-lint answered no JSON: %v\n%s", err, out)
	}
	got := map[string]string{}
	for _, issue := range report.Issues {
		got[fmt.Sprintf("%s:%d", issue.Pos.Filename, issue.Pos.Line)] = issue.FromLinter
	}
	return got
}
