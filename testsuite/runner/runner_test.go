package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

const sample = `package sample

import (
	"testing"
	"time"
)

func TestPasses(t *testing.T) { t.Log("not shown") }
func TestFails(t *testing.T)  { t.Error("the cause") }
func TestHangs(t *testing.T)  { t.Log("the last step"); time.Sleep(time.Hour) }
func TestSkips(t *testing.T)  { t.Run("part", func(t *testing.T) { t.SkipNow() }) }
`

// TestExitCode runs the command on a module of its own: only tests that run and pass are a success.
func TestExitCode(t *testing.T) {
	dir := t.TempDir()
	runner := filepath.Join(dir, "runner")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", runner, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for name, text := range map[string]string{"go.mod": "module sample\n\ngo 1.26\n", "sample_test.go": sample} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, tc := range map[string]struct {
		args []string
		ok   bool
		want string
	}{
		"a pass":     {[]string{"-run=Passes"}, true, `^tests .* pass sample +1 tests +\d+ s wall +\d+ s processor\n.*\ntests: 1 passed, 0 failed, 0 skipped\n$`},
		"a failure":  {[]string{"-run=Passes|Fails"}, false, `(?s)--- FAIL: TestFails.*the cause.*failed: sample TestFails`},
		"a hang":     {[]string{"-run=Hangs", "-timeout=1s"}, false, `(?s)test timed out.*failed: sample`},
		"a skip":     {[]string{"-run=Passes|Skips"}, false, `skipped, which no test may be: sample TestSkips/part`},
		"no test":    {[]string{"-run=Nothing"}, false, `no test ran`},
		"no package": {[]string{".", "./absent", "-run=Passes"}, false, `(?s)absent.*go test: exit status 1`},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), runner, append([]string{"--", "-vet=off"}, tc.args...)...)
			cmd.Dir = dir
			out, err := cmd.CombinedOutput()
			if (err == nil) != tc.ok || !regexp.MustCompile(tc.want).Match(out) {
				t.Errorf("error %v; want success %t and %s in:\n%s", err, tc.ok, tc.want, out)
			}
		})
	}
}
