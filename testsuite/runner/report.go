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
)

const (
	module = "github.com/ichor-project/ichor/"
	// timesFormat is the last line of a package's output.
	timesFormat = "runner: %f s wall, %f s processor\n"
	// slow is the time from which a test gets a line of its own.
	slow = 30 * time.Second
)

// event is a line of go test -json; see go doc test2json.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// suite is the state of one package.
type suite struct {
	// output is that of the tests that have not ended, by name. The package's own has the empty name.
	output          map[string]string
	tests           int
	wall, processor float64
}

// report prints events as they come, and counts them.
type report struct {
	out     io.Writer
	name    string
	verbose bool
	began   time.Time
	suites  map[string]*suite

	passed          int
	failed, skipped []string
	processor       float64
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
		r.suites[pkg] = &suite{output: map[string]string{}}
	}
	s := r.suites[pkg]
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		if _, err := fmt.Sscanf(e.Output, timesFormat, &s.wall, &s.processor); err != nil && !strings.HasPrefix(e.Output, "=== ") {
			s.output[e.Test] += e.Output
		}
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endSuite(pkg, s, e)
		} else {
			r.endTest(pkg+" "+e.Test, s, e)
		}
	}
}

func (r *report) endTest(name string, s *suite, e event) {
	if e.Action != "pass" || r.verbose {
		fmt.Fprint(r.out, resultFirst(s.output[e.Test]))
	}
	delete(s.output, e.Test)
	s.tests++
	switch e.Action {
	case "fail":
		r.failed = append(r.failed, name)
	case "skip":
		r.skipped = append(r.skipped, name)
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
	r.processor += s.processor
	if e.Action == "fail" {
		for _, test := range slices.Backward(slices.Sorted(maps.Keys(s.output))) {
			fmt.Fprint(r.out, s.output[test])
		}
		r.failed = append(r.failed, pkg)
	}
	if e.Action != "skip" { // which go test says of a package without test files
		r.say("%s %-40s %4d tests %5.0f s wall %5.0f s processor", e.Action, pkg, s.tests, s.wall, s.processor)
	}
}

func (r *report) say(format string, args ...any) {
	took := int(time.Since(r.began).Seconds())
	fmt.Fprintf(r.out, "%s %2d:%02d  %s\n", r.name, took/60, took%60, fmt.Sprintf(format, args...))
}

// verdict prints the totals, and is nil if tests ran and all of them passed.
func (r *report) verdict() error {
	r.say("done; the tests took %.0f s of processor time, without compiling", r.processor)
	fmt.Fprintf(r.out, "%s: %d passed, %d failed, %d skipped\n", r.name, r.passed, len(r.failed), len(r.skipped))
	var errs []error
	for _, name := range r.failed {
		errs = append(errs, fmt.Errorf("failed: %s", name))
	}
	for _, name := range r.skipped {
		errs = append(errs, fmt.Errorf("skipped, which no test may be: %s", name))
	}
	if errs == nil && r.passed == 0 {
		return errors.New("no test ran")
	}
	return errors.Join(errs...)
}
