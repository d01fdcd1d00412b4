//go:build systems

// Package ci tests the scripts in .ci, the GitHub workflow and make deps, without running a suite.
package ci

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"
)

const root = "../.."

func TestGateBeginsWithLint(t *testing.T) {
	t.Parallel()
	got, want := targets(slices.Concat(makes(t, "run")...)), []string{"deps", "lint", "test"}
	if len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
		t.Errorf(".ci/run makes %v, want %v first", got, want)
	}
}

// TestVariantsRun names the targets that TestEveryTestRuns would not miss, since others select the same tests or they have none.
func TestVariantsRun(t *testing.T) {
	t.Parallel()
	all := targets(slices.Concat(slices.Concat(makes(t, "run"), makes(t, "full"))...))
	for _, target := range []string{"systems-aws", "matrix-short", "image"} {
		if !slices.Contains(all, target) {
			t.Errorf("CI does not make %s, only %v", target, all)
		}
	}
}

// TestEachFailureEndsTheScript lets each call of make fail in turn, and then the second run of failed tests.
func TestEachFailureEndsTheScript(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"run", "full"} {
		for _, call := range append(makes(t, name), []string{"-reruns"}) {
			failing := call[len(call)-1]
			if out, _, err := script(t, failing, name); err == nil {
				t.Errorf(".ci/%s passes although %s fails:\n%s", name, failing, out)
			}
		}
	}
}

// TestPartsAreTheFullRun also requires that each part prepares a fresh clone by itself.
func TestPartsAreTheFullRun(t *testing.T) {
	t.Parallel()
	prepare := [][]string{{"deps"}, {"tools"}}
	joined := slices.Clone(prepare)
	for _, part := range parts(t) {
		calls := makes(t, "full", part)
		if len(calls) <= len(prepare) || !cmp.Equal(calls[:len(prepare)], prepare) {
			t.Fatalf(".ci/full %s makes %v, want %v and then its suites", part, calls, prepare)
		}
		joined = append(joined, calls[len(prepare):]...)
	}
	if diff := cmp.Diff(makes(t, "full"), joined); diff != "" {
		t.Errorf("calls of make (-all at once +one at a time):\n%s", diff)
	}
}

func TestUnknownPartIsRefused(t *testing.T) {
	t.Parallel()
	known := parts(t)
	out, calls, err := script(t, "", "full", known[0], "cloud")
	if err == nil || len(calls) > 0 || !strings.Contains(out, `no part "cloud"`) || !strings.Contains(out, strings.Join(known, " ")) {
		t.Errorf("error %v after the calls %v; want a refusal that names the parts:\n%s", err, calls, out)
	}
}

func TestGitHubRunsGateAndParts(t *testing.T) {
	t.Parallel()
	var workflow struct {
		Jobs map[string]struct {
			If       string
			Strategy struct{ Matrix struct{ Part []string } }
			With     struct{ Command string }
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, root+"/.github/workflows/ci.yaml")), &workflow); err != nil {
		t.Fatal(err)
	}
	gate, full := workflow.Jobs["gate"], workflow.Jobs["full"]
	if gate.With.Command != ".ci/run" || gate.If != "" || full.With.Command != ".ci/full ${{ matrix.part }}" {
		t.Errorf("the jobs are %+v; want .ci/run without a condition, and .ci/full for each part", workflow.Jobs)
	}
	if diff := cmp.Diff(parts(t), full.Strategy.Matrix.Part); diff != "" {
		t.Errorf("parts (-.ci/full +ci.yaml):\n%s", diff)
	}
}

func parts(t *testing.T) []string {
	t.Helper()
	out, _, err := script(t, "", "full", "--list")
	if err != nil || out == "" {
		t.Fatalf(".ci/full --list: %v\n%s", err, out)
	}
	return strings.Fields(out)
}

// makes returns the arguments of each call of make by a script in .ci.
func makes(t *testing.T, name string, args ...string) [][]string {
	t.Helper()
	out, calls, err := script(t, "", name, args...)
	if err != nil {
		t.Fatalf(".ci/%s: %v\n%s", name, err, out)
	}
	return calls
}

// script runs a copy of a script in .ci. Its make only records its arguments. That and the runner fail if they get the argument failing.
func script(t *testing.T, failing, name string, args ...string) (output string, calls [][]string, err error) {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir+"/.ci", os.DirFS(root+"/.ci")); err != nil {
		t.Fatal(err)
	}
	write(t, dir+"/calls", "")
	// These are functions: a program that was just written can be busy while a parallel test forks.
	write(t, dir+"/functions", `
bin/runner() { local arg; for arg; do [[ $arg != "$FAILING" ]] || return 1; done; }
make() { (IFS=$'\t' && echo "$*" >>calls) && bin/runner "$@"; }
`)
	cmd := exec.CommandContext(t.Context(), "bash", append([]string{dir + "/.ci/" + name}, args...)...)
	cmd.Env = append(os.Environ(), "BASH_ENV="+dir+"/functions", "FAILING="+failing)
	out, err := cmd.CombinedOutput()
	for line := range strings.Lines(read(t, dir+"/calls")) {
		call := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		calls = append(calls, slices.DeleteFunc(call, func(arg string) bool { return strings.HasPrefix(arg, "ICHOR_RERUNS=") }))
	}
	return string(out), calls, err
}

// targets leaves out the flags and variables among the arguments of make.
func targets(args []string) []string {
	return slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return strings.HasPrefix(arg, "-") || strings.Contains(arg, "=") })
}

// dryRun returns the commands that make runs in a fresh clone. It does not see the variables with which this test was started.
func dryRun(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "make", "-C", root, "--dry-run", "-f", "Makefile", "-f", "-", "BIN="+t.TempDir(), "SERVERS=source", "MAKE=true")
	// make would unpack a release even in a dry run.
	cmd.Args = append(append(cmd.Args, "RELEASE=none"), args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return !slices.ContainsFunc([]string{"PATH=", "HOME=", "GO", "XDG_"}, func(kept string) bool { return strings.HasPrefix(v, kept) })
	})
	// make demo itself runs a program even in a dry run.
	cmd.Stdin = strings.NewReader("programs-of-demo: $(demo_first) $(demo_rest)\n")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("make %s: %v\n%s", args, err, out)
	}
	return string(out)
}

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func write(t *testing.T, file, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
