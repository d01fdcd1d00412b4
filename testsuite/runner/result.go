package main

import (
	"errors"
	"fmt"
	"slices"
)

// result is what went wrong in one call of go test.
type result struct {
	failures []failure
	// faults is all else: a package that does not compile, panics or hangs, a data race, a skipped test, no test.
	faults []error
}

// failure is a top-level test that has failed.
type failure struct {
	// Package is an import path, without the name of this module.
	Package, Test string
	// Output is that of the test and of its subtests that failed.
	Output string
	// Final is why the failure cannot be the fault of a slow machine; empty if it can.
	Final string
}

func (f failure) Error() string {
	if f.Final != "" {
		return fmt.Sprintf("failed: %s %s: %s", f.Package, f.Test, f.Final)
	}
	return fmt.Sprintf("failed: %s %s", f.Package, f.Test)
}

// err is nil if tests ran and all of them passed.
func (r result) err() error {
	errs := slices.Clone(r.faults)
	for _, f := range r.failures {
		errs = append(errs, f)
	}
	return errors.Join(errs...)
}
