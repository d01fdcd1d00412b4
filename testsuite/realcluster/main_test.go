//go:build systems

// Package realcluster drives the commands ichor and ichor-worker on real Talos nodes with a real Kubernetes, which
// devcloud starts in qemu. README.md says what is real, and what is stood in for.
package realcluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// inside is set in the environment of the process that has a network namespace of its own.
const inside = "ICHOR_TEST_IN_NAMESPACE"

// TestMain runs the tests in a new network namespace, which ends with them and has no link to any other.
func TestMain(m *testing.M) {
	prepare := func() error { return proc.RaiseLoopback() }
	if os.Getenv(inside) == "" {
		prepare = runInside
	}
	var exit *exec.ExitError
	switch err := prepare(); {
	case errors.As(err, &exit):
		os.Exit(1) // the tests have said why
	case err != nil:
		fmt.Fprintln(os.Stderr, "the suite needs a network namespace, so root or user namespaces:", err)
		os.Exit(1)
	case os.Getenv(inside) != "":
		m.Run()
	}
}

func runInside() error {
	cmd, err := proc.Again(inside, os.Args[1:]...)
	if err != nil {
		return err
	}
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	return proc.Run(cmd)
}
