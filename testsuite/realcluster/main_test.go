// Package realcluster drives the commands ichor and ichor-worker on real Talos nodes with a real Kubernetes, which
// devcloud starts in qemu. README.md says what is real, and what is stood in for.
package realcluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// inside is set in the environment of the process that has a network namespace of its own.
const inside = "ICHOR_TEST_IN_NAMESPACE"

// TestMain runs the tests in a new network namespace, which ends with them and has no link to any other.
func TestMain(m *testing.M) {
	prepare := raiseLoopback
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
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(self, os.Args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), inside+"=1"), os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET}
	if os.Geteuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}
	return proc.Run(cmd)
}

func raiseLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	request, err := unix.NewIfreq("lo")
	if err == nil {
		request.SetUint16(unix.IFF_UP)
		err = unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
	}
	return errors.Join(err, unix.Close(socket))
}
