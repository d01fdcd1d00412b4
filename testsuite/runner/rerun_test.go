//go:build systems

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// unsteady has tests that go wrong in their first run only, as the file runs in the folder RUNS tells them.
const unsteady = `package sample

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/promise"
)

func first(t *testing.T) bool {
	file := os.Getenv("RUNS") + "/runs"
	runs, _ := os.ReadFile(file)
	os.WriteFile(file, append(runs, t.Name()+" "...), 0o600)
	return !strings.Contains(string(runs), t.Name()+" ")
}

func once(t *testing.T, do func()) {
	if first(t) {
		do()
	}
}

func TestPasses(t *testing.T) { first(t) }
func TestOne(t *testing.T)    { once(t, func() { t.Run("part", func(t *testing.T) { t.Error("the first cause") }) }) }
func TestTwo(t *testing.T)    { once(t, t.Fail) }
func TestThree(t *testing.T)  { once(t, t.Fail) }
func TestAlways(t *testing.T) { first(t); t.Fail() }
func TestSkips(t *testing.T)  { once(t, t.SkipNow) }
func TestPanics(t *testing.T) { once(t, func() { panic("nil") }) }
func TestExits(t *testing.T)  { once(t, func() { os.Exit(1) }) }
func TestHangs(t *testing.T)  { once(t, func() { time.Sleep(time.Hour) }) }

// The race detector needs a C compiler, so this prints what it would.
func TestRaces(t *testing.T) {
	once(t, func() { fmt.Fprint(os.Stderr, "==================\nWARNING: DATA RACE\n"); t.Fail() })
}

func TestBreaks(t *testing.T) {
	once(t, func() {
		t.Run("part", func(t *testing.T) { t.Cleanup(func() { promise.Quorum.Errorf(t, "one of three votes") }) })
	})
}
`

// ci runs suites and reruns as .ci/suites.sh does.
type ci struct {
	*checkout
	reruns, cache string
}

func newCI(t *testing.T) ci {
	t.Helper()
	files := map[string]string{"system/sample_test.go": unsteady, "unit/sample_test.go": unsteady, "broken/sample_test.go": "package sample\nfunc"}
	sources, _ := filepath.Glob("../promise/*.go") // the pattern is valid
	for _, file := range sources {
		files["testsuite/promise/"+filepath.Base(file)] = read(t, file)
	}
	c := ci{checkout: newCheckout(t, files), reruns: t.TempDir(), cache: t.TempDir()}
	built := strings.TrimSpace(c.expect(true, "", "go", "env", "GOCACHE"))
	c.env = []string{"XDG_CACHE_HOME=" + c.cache, "GOCACHE=" + built}
	return c
}

// suite sets RUNS for the suite alone, so a rerun works only in the environment of the first run.
func (c ci) suite(ok bool, want, name string, args ...string) {
	c.t.Helper()
	c.expect(ok, want, "env", append([]string{"RUNS=" + c.dir, runner, "-name", name, "-reruns", c.reruns, "-systems", "./system ./broken", "--", "-vet=off"},
		args...)...)
}

func (c ci) rerun(ok bool, want string) {
	c.t.Helper()
	c.expect(ok, want, runner, "-reruns", c.reruns)
}

func (c ci) wantRuns(want string) {
	c.t.Helper()
	if got := strings.TrimSpace(read(c.t, c.dir+"/runs")); got != want {
		c.t.Errorf("ran %q, want %q", got, want)
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	return string(b)
}

func TestFailingOnceIsFlaky(t *testing.T) {
	t.Parallel()
	c := newCI(t)
	c.suite(true, `system TestOne has failed, and will run once more`, "first", "-run=Passes|One", "./system")
	c.rerun(true, `first: 1 passed, 0 failed`)
	c.suite(true, `system TestTwo has failed`, "second", "-run=Two", "./system")
	c.rerun(true, `second: 1 passed, 0 failed`)
	c.rerun(true, `^$`)
	c.wantRuns("TestPasses TestOne TestOne TestTwo TestTwo")
	for _, file := range []string{filepath.Join(c.reruns, flakyReport), c.cache + "/ichor/flaky.log"} {
		c.expect(true, `(?s)^FLAKY system TestOne \(make first, .*the first cause.*\nFLAKY system TestTwo \(make second, `, "cat", file)
	}
}

func TestFailingTwiceFails(t *testing.T) {
	t.Parallel()
	c := newCI(t)
	c.suite(true, `will run once more`, "first", "-run=Always", "./system")
	c.rerun(false, `in the second run, too: failed: system TestAlways`)
	c.wantRuns("TestAlways TestAlways")
	if log := read(t, c.cache+"/ichor/flaky.log"); log != "" {
		t.Errorf("flaky.log has:\n%s", log)
	}
}

func TestAThirdTestFails(t *testing.T) {
	t.Parallel()
	c := newCI(t)
	c.suite(true, `will run once more`, "first", "-run=One|Two", "./system")
	c.rerun(true, ``)
	c.suite(false, `3 tests have failed, and at most 2 run once more`, "second", "-run=Three", "./system")
	c.rerun(false, `3 tests have failed`)
	c.wantRuns("TestOne TestTwo TestOne TestTwo TestThree")
}

// TestNeverRepeated has failures that a second run would hide. They end the suite, also beside one that could run again.
func TestNeverRepeated(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		args []string
		want string
	}{
		"a data race":      {[]string{"-run=One|Races", "./system"}, `a data race: system TestRaces`},
		"a broken promise": {[]string{"-run=One|Breaks", "./system"}, `failed: system TestBreaks: it broke the promise that etcd keeps its quorum`},
		"a panic":          {[]string{"-run=One|Panics", "./system"}, `(?s)panic: nil.*failed: system, which`},
		"an exit":          {[]string{"-run=One|Exits", "./system"}, `failed: system, which`},
		"a hang":           {[]string{"-run=One|Hangs", "-timeout=1s", "./system"}, `(?s)test timed out.*failed: system, which`},
		"a skip":           {[]string{"-run=One|Skips", "./system"}, `skipped, which no test may be`},
		"a syntax error":   {[]string{"-run=One", "./system", "./broken"}, `failed: broken, which`},
		"a unit test":      {[]string{"-run=One", "./unit"}, `failed: unit TestOne`},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCI(t)
			c.suite(false, tc.want, "first", tc.args...)
			c.rerun(true, `^$`)
		})
	}
}

func TestNoRerunOutsideCI(t *testing.T) {
	t.Parallel()
	c := newCI(t)
	c.expect(false, `failed: system TestOne`, "env", "RUNS="+c.dir, runner, "-systems", "./system", "--", "-vet=off", "-run=One", "./system")
	c.wantRuns("TestOne")
}
