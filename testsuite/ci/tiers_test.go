//go:build systems

package ci

import (
	"go/build"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// long are the arguments of make for tests that CI does not run. The manual says when to run each.
var long = []string{
	"autoscaler-templates", "chaos", "chaos-upgrade", "matrix", "never-lost", "robustness", "real-cluster", "test-presets",
	"systems SUITES=demo", "systems SUITES=devcloud/kube",
}

// TestEveryTestRuns requires that the gate, the full run or a long suite selects each test of the repository.
func TestEveryTestRuns(t *testing.T) {
	t.Parallel()
	tests := allTests(t)
	calls := slices.Concat(makes(t, "run"), makes(t, "full"))
	for _, args := range long {
		calls = append(calls, append(strings.Fields(args), "SCENARIO="+scenarios(tests)))
	}
	var runs []goTest
	for _, call := range calls {
		runs = append(runs, goTests(dryRun(t, call...))...)
	}
	for _, test := range tests {
		if !slices.ContainsFunc(runs, func(r goTest) bool { return r.selects(t, test) }) {
			t.Errorf("nothing runs %s of %s: add its suite to .ci/run, to a part of .ci/full, or to the long ones", test.name, test.file)
		}
	}
	manual := read(t, root+"/CONTRIBUTING.md") + read(t, root+"/testsuite/README.md")
	for _, target := range long {
		if !regexp.MustCompile("`make( [a-z-]+)* " + target + "[ `]").MatchString(manual) {
			t.Errorf("the manual does not say when to run make %s", target)
		}
	}
}

// The import of full disks is always tested on AWS, and is too slow to run again for each cloud.
func TestFullDisksAreImportedOnce(t *testing.T) {
	t.Parallel()
	tests := allTests(t)
	i := slices.IndexFunc(tests, func(test test) bool { return test.name == "TestOwnExtensionsOnAWS" })
	if i < 0 {
		t.Fatal("there is no such test")
	}
	var runs []goTest
	for _, call := range makes(t, "full", "clouds") {
		if slices.Contains(call, "systems") {
			runs = append(runs, goTests(dryRun(t, call...))...)
		}
	}
	if runs = slices.DeleteFunc(runs, func(r goTest) bool { return !r.selects(t, tests[i]) }); len(runs) != 1 {
		t.Errorf("want one run in the part clouds, got %v", runs)
	}
}

func TestSelection(t *testing.T) {
	t.Parallel()
	const runner = "bin/runner -name suite -systems './starter' -- -vet=off "
	tagged := test{"starter/tctl_test.go", "TestTctl"}
	for command, want := range map[string]bool{
		runner + "-tags tctl ./starter":                        true,
		runner + "./starter":                                   false,
		runner + "-tags tctl ./worker":                         false,
		runner + "-tags tctl ./start/...":                      false,
		runner + "-tags tctl ./starter/...":                    true,
		runner + "-tags tctl ./...":                            true,
		runner + "-tags tctl -run '^TestOther$' ./starter":     false,
		runner + "-tags tctl -skip 'Other|TestTctl' ./starter": false,
		runner + "-tags tctl -skip Tctl -skip Other ./starter": true,
		"GOWORK=off go test -C starter -tags tctl ./...":       true,
		"GOWORK=off go test -C worker -tags tctl .":            false,
		"go build -tags tctl ./starter":                        false,
	} {
		if got := slices.ContainsFunc(goTests(command), func(r goTest) bool { return r.selects(t, tagged) }); got != want {
			t.Errorf("%s selects %v: %t, want %t", command, tagged, got, want)
		}
	}
}

// test is a top-level test, with its file from the root.
type test struct{ file, name string }

func allTests(t *testing.T) []test {
	t.Helper()
	declared := regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w*)\(\w+ \*testing\.[TF]\)`)
	var tests []test
	err := fs.WalkDir(os.DirFS(root), ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (file == "bin" || d.Name() == "testdata" || file != "." && strings.HasPrefix(d.Name(), ".")):
			return fs.SkipDir
		case strings.HasSuffix(file, "_test.go"):
			// Tests of the runner have those of their samples in raw strings.
			code := regexp.MustCompile("(?s)= `package .*?`").ReplaceAllString(read(t, path.Join(root, file)), "")
			for _, m := range declared.FindAllStringSubmatch(code, -1) {
				tests = append(tests, test{file, m[1]})
			}
		}
		return nil
	})
	if err != nil || !slices.Contains(tests, test{"testsuite/ci/tiers_test.go", "TestEveryTestRuns"}) {
		t.Fatalf("found %d tests, without this one: %v", len(tests), err)
	}
	return tests
}

// scenarios is the value of SCENARIO for all tests of make real-cluster.
func scenarios(tests []test) string {
	var names []string
	for _, test := range tests {
		if path.Dir(test.file) == "testsuite/realcluster" {
			names = append(names, strings.TrimPrefix(test.name, "Test"))
		}
	}
	return strings.Join(names, "|")
}

// goTest is a call of go test, by make itself or by the runner.
type goTest struct {
	// flags has the word after each flag. The last one counts, as in go test.
	flags    map[string]string
	packages []string
}

func goTests(commands string) []goTest {
	var runs []goTest
	for _, m := range regexp.MustCompile(`(?:/runner .* --|\bgo test) (.*)`).FindAllStringSubmatch(commands, -1) {
		r, words := goTest{flags: map[string]string{}}, strings.Fields(strings.ReplaceAll(m[1], "'", ""))
		for i, word := range words {
			if strings.HasPrefix(word, ".") {
				r.packages = append(r.packages, word)
			} else if strings.HasPrefix(word, "-") && i+1 < len(words) {
				r.flags[word] = words[i+1]
			}
		}
		runs = append(runs, r)
	}
	return runs
}

func (r goTest) selects(t *testing.T, test test) bool {
	t.Helper()
	dir := path.Dir(test.file)
	inPackage := slices.ContainsFunc(r.packages, func(pattern string) bool {
		folder, below := strings.CutSuffix(pattern, "...")
		folder = path.Join(r.flags["-C"], folder)
		// The pattern ends at another module.
		for up := dir; below && up != "." && up != folder; up = path.Dir(up) {
			_, err := os.Stat(path.Join(root, up, "go.mod"))
			below = err != nil
		}
		return dir == folder || below && (folder == "." || strings.HasPrefix(dir, folder+"/"))
	})
	matches := func(flag string) bool { return regexp.MustCompile(r.flags[flag]).MatchString(test.name) }
	if !inPackage || !matches("-run") || r.flags["-skip"] != "" && matches("-skip") {
		return false
	}
	context := build.Default
	context.BuildTags = strings.Split(r.flags["-tags"], ",")
	built, err := context.MatchFile(path.Join(root, dir), path.Base(test.file))
	if err != nil {
		t.Fatal(err)
	}
	return built
}
