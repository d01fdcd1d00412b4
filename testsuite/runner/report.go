package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/promise"
)

const (
	module = "github.com/ichor-project/ichor/"
	// slow is the time from which a test gets a line of its own.
	slow = 30 * time.Second
)

// event is a line of go test -json; see go doc test2json.
type event struct {
	Action, Package, Test, Output string
	Key, Value                    string
	Elapsed                       float64
}

// suite is the state of one package.
type suite struct {
	// output is that of the tests that have not ended, by name. The package's own has the empty name.
	output map[string]string
	// failed is the output of failed tests, and final their failure.Final, by the name of the top-level test.
	failed, final             map[string]string
	tests, failures, exitCode int
}

// report prints events as they come, and counts them.
type report struct {
	out     io.Writer
	name    string
	verbose bool
	began   time.Time
	suites  map[string]*suite

	result
	passed, failed, skipped int
}

func newReport(out io.Writer, name string, verbose bool) *report {
	return &report{out: out, name: name, verbose: verbose, began: time.Now(), suites: map[string]*suite{}}
}

func (r *report) read(events io.Reader) error {
	for in := json.NewDecoder(events); ; {
		var e event
		if err := in.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("go test: %w", err)
		}
		r.take(e)
	}
}

func (r *report) take(e event) {
	pkg := strings.TrimPrefix(e.Package, module)
	if r.suites[pkg] == nil {
		r.suites[pkg] = &suite{output: map[string]string{}, failed: map[string]string{}, final: map[string]string{}}
	}
	s := r.suites[pkg]
	top, _, _ := strings.Cut(e.Test, "/")
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "attr":
		if e.Key == promise.Attribute {
			s.final[top] = "it broke the promise that " + e.Value
		}
	case "output":
		if isRace(e.Output) {
			r.faults = append(r.faults, fmt.Errorf("a data race: %s %s", pkg, e.Test))
		}
		if _, err := fmt.Sscanf(e.Output, exitFormat, &s.exitCode); err != nil && !strings.HasPrefix(e.Output, "=== ") {
			s.output[e.Test] += e.Output
		}
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endSuite(pkg, s, e)
		} else {
			r.endTest(pkg, top, s, e)
		}
	}
}

// Vendor text: the race detector has no other way to say what it has found.
func isRace(output string) bool {
	return strings.Contains(output, "WARNING: DATA RACE")
}

func (r *report) endTest(pkg, top string, s *suite, e event) {
	name, output := pkg+" "+e.Test, resultFirst(s.output[e.Test])
	if e.Action != "pass" || r.verbose {
		fmt.Fprint(r.out, output)
	}
	delete(s.output, e.Test)
	s.tests++
	switch e.Action {
	case "fail":
		r.failed++
		s.failed[top] += output
		if e.Test == top {
			s.failures++
			r.failures = append(r.failures, failure{Package: pkg, Test: top, Output: s.failed[top], Final: s.final[top]})
		}
	case "skip":
		r.skipped++
		r.faults = append(r.faults, fmt.Errorf("skipped, which no test may be: %s", name))
	default:
		r.passed++
	}
	if e.Action != "pass" || e.Elapsed >= slow.Seconds() {
		r.say("%s %s (%.0f s)", e.Action, name, e.Elapsed)
	}
}

// resultFirst moves the line "--- FAIL: …" to the top, as go test does without -v. It then stands at the cause, and not
// below the logs that a test prints when it ends.
func resultFirst(output string) string {
	at := strings.LastIndex(output, "\n--- ") + 1
	return output[at:] + output[:at]
}

// endSuite prints what a package that failed has left: the output of tests that were cut off by a panic or the timeout.
func (r *report) endSuite(pkg string, s *suite, e event) {
	if e.Action == "fail" {
		for _, test := range slices.Backward(slices.Sorted(maps.Keys(s.output))) {
			fmt.Fprint(r.out, s.output[test])
		}
		// Failed tests alone make a binary exit with 1. A panic or the timeout makes it 2, and cuts other tests off.
		delete(s.output, "")
		if s.exitCode != 1 || s.failures == 0 || len(s.output) > 0 {
			r.failed++
			r.faults = append(r.faults, fmt.Errorf("failed: %s, which did not compile, panicked, hung or failed outside its tests", pkg))
		}
	}
	if e.Action != "skip" { // which go test says of a package without test files
		r.say("%s %-40s %4d tests %5.0f s", e.Action, pkg, s.tests, e.Elapsed)
	}
}

func (r *report) say(format string, args ...any) {
	took := int(time.Since(r.began).Seconds())
	fmt.Fprintf(r.out, "%s %2d:%02d  %s\n", r.name, took/60, took%60, fmt.Sprintf(format, args...))
}

// end prints the counts.
func (r *report) end() result {
	fmt.Fprintf(r.out, "%s: %d passed, %d failed, %d skipped\n", r.name, r.passed, r.failed, r.skipped)
	if r.err() == nil && r.passed == 0 {
		r.faults = append(r.faults, errors.New("no test ran"))
	}
	return r.result
}
