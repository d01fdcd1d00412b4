//go:build systems

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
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

// runner is the built command.
var runner string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "runner")
	if err == nil {
		runner = filepath.Join(dir, "runner")
		err = command(context.Background(), "go", "build", "-o", runner, ".").Run()
	}
	code := 1
	if err == nil {
		code = m.Run()
	} else {
		fmt.Fprintln(os.Stderr, err)
	}
	_ = os.RemoveAll(dir) // nothing depends on it
	os.Exit(code)
}

// checkout is a module with the name of Ichor's, in which the command runs.
type checkout struct {
	t   *testing.T
	dir string
	env []string
}

func newCheckout(t *testing.T, files map[string]string) *checkout {
	t.Helper()
	c := &checkout{t: t, dir: t.TempDir()}
	c.write("go.mod", "module "+strings.TrimSuffix(module, "/")+"\n\ngo 1.26\n")
	for name, text := range files {
		c.write(name, text)
	}
	return c
}

func (c *checkout) write(name, text string) {
	c.t.Helper()
	file := filepath.Join(c.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// expect runs a program, and requires its success or failure and a pattern in its output.
func (c *checkout) expect(ok bool, want, program string, args ...string) string {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), program, args...)
	cmd.Dir, cmd.Env = c.dir, append(os.Environ(), c.env...)
	out, err := cmd.CombinedOutput()
	if (err == nil) != ok || !regexp.MustCompile(want).Match(out) {
		c.t.Fatalf("%q: error %v; want success %t and %s in:\n%s", args, err, ok, want, out)
	}
	return string(out)
}

// TestExitCode shows that only tests that run and pass are a success.
func TestExitCode(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		args []string
		ok   bool
		want string
	}{
		"a pass":     {[]string{"-run=Passes"}, true, `^tests .* pass sample +1 tests +\d+ s\ntests: 1 passed, 0 failed, 0 skipped\n$`},
		"a failure":  {[]string{"-run=Passes|Fails"}, false, `(?s)--- FAIL: TestFails.*the cause.*failed: sample TestFails`},
		"a hang":     {[]string{"-run=Hangs", "-timeout=1s"}, false, `(?s)test timed out.*failed: sample`},
		"a skip":     {[]string{"-run=Passes|Skips"}, false, `skipped, which no test may be: sample TestSkips/part`},
		"no test":    {[]string{"-run=Nothing"}, false, `no test ran`},
		"no package": {[]string{"./absent", "-run=Passes"}, false, `(?s)absent.*go test: exit status 1`},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCheckout(t, map[string]string{"sample/sample_test.go": sample})
			c.expect(tc.ok, tc.want, runner, append([]string{"--", "-vet=off", "./sample"}, tc.args...)...)
		})
	}
}
