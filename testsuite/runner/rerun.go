package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	// mostReruns is how many tests of one run of CI may fail once.
	mostReruns = 2
	// flakyReport is the file in the folder of reruns that CI prints at its end.
	flakyReport = "FLAKY"
)

// reruns gives failed tests of whole systems a second run. Suites run beside each other, so they only note such tests in
// a folder, one file for each. The second run follows when no suite is running.
type reruns struct {
	dir string
	// systems are the packages whose tests may run again, with spaces between them.
	systems string
}

// noted is a file of the folder.
type noted struct {
	Tests   tests
	Failure failure
	// Passed is set after the second run.
	Passed bool
}

// note keeps the failures of a result for a second run. It returns them as an error if anything else went wrong.
func (r reruns) note(t tests, res result) error {
	final := func(f failure) bool {
		return f.Final != "" || !slices.Contains(strings.Fields(r.systems), "./"+f.Package)
	}
	if len(res.faults) > 0 || slices.ContainsFunc(res.failures, final) {
		return res.err()
	}
	for _, f := range res.failures {
		name := strings.ReplaceAll(t.Name+" "+f.Package+" "+f.Test, "/", " ") + ".json"
		if err := (noted{Tests: t, Failure: f}).write(filepath.Join(r.dir, name)); err != nil {
			return errors.Join(res.err(), err)
		}
	}
	if _, err := r.files(); err != nil {
		return errors.Join(res.err(), err)
	}
	for _, f := range res.failures {
		fmt.Printf("%s: %s %s has failed, and will run once more, alone\n", t.Name, f.Package, f.Test)
	}
	return nil
}

// files lists the noted tests, and fails if they are too many.
func (r reruns) files() ([]string, error) {
	entries, err := os.ReadDir(r.dir)
	var files, names []string
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), ".json"); ok {
			files, names = append(files, filepath.Join(r.dir, e.Name())), append(names, name)
		}
	}
	if len(files) > mostReruns {
		return nil, fmt.Errorf("%d tests have failed, and at most %d run once more: %s", len(files), mostReruns, strings.Join(names, "; "))
	}
	return files, err
}

// run runs each noted test that has had no second run, with the flags and the environment of its first.
func (r reruns) run(ctx context.Context) error {
	files, err := r.files()
	if err != nil {
		return err
	}
	for _, file := range files {
		n, err := readNoted(file)
		if err != nil {
			return err
		}
		if n.Passed {
			continue
		}
		t, f := n.Tests, n.Failure
		t.Flags, t.Packages = append(t.Flags, "-run", "^"+regexp.QuoteMeta(f.Test)+"$"), []string{"./" + f.Package}
		fmt.Printf("%s: %s %s runs once more\n", t.Name, f.Package, f.Test)
		if err := t.run(ctx).err(); err != nil {
			return fmt.Errorf("in the second run, too: %w", err)
		}
		n.Passed = true
		if err := errors.Join(n.write(file), r.flaky(ctx, n)); err != nil {
			return err
		}
	}
	return nil
}

// flaky reports a test that has passed its second run, for this run and in the user's cache folder.
func (r reruns) flaky(ctx context.Context, n noted) error {
	commit, _ := lines(ctx, "git", "describe", "--always", "--dirty") // none outside a repository
	text := fmt.Sprintf("FLAKY %s %s (make %s, commit %s, %s) passed its second run. The first:\n%s\n",
		n.Failure.Package, n.Failure.Test, n.Tests.Name, strings.Join(commit, ""), time.Now().UTC().Format(time.RFC3339), n.Failure.Output)
	cache, err := os.UserCacheDir()
	if err == nil {
		err = appendTo(filepath.Join(cache, "ichor", "flaky.log"), text)
	}
	if err != nil { // which says nothing about the code
		text += fmt.Sprintf("This is not in flaky.log: %v\n", err)
	}
	return appendTo(filepath.Join(r.dir, flakyReport), text)
}

func appendTo(file, text string) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
		return err
	}
	f, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

func (n noted) write(file string) error {
	b, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return os.WriteFile(file, b, 0o600)
}

func readNoted(file string) (n noted, err error) {
	b, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(b, &n)
	}
	return n, err
}
