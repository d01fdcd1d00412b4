package proc

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// Again returns a command that runs this program in a new network namespace, which ends with it and has no link to any other. That
// needs root or user namespaces. The variable mark is set in its environment.
func Again(mark string, args ...string) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(self, args...)
	cmd.Env = append(os.Environ(), mark+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET}
	if os.Geteuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}
	return cmd, nil
}

// Isolated refuses a network namespace that is connected to anything.
func Isolated() error {
	all, err := net.Interfaces()
	if err != nil {
		return err
	}
	for _, i := range all {
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
			return fmt.Errorf("a new network namespace is needed, but this one has the interface %s", i.Name)
		}
	}
	return nil
}

// RaiseLoopback starts the loopback interface of a new network namespace, and gives it further IPv4 ranges. All their addresses are
// then local, and connections to them come from the address in the prefix. Another call replaces the ranges.
func RaiseLoopback(ranges ...netip.Prefix) error {
	if err := Isolated(); err != nil {
		return err
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	set := func(name string, what uint, fill func(*unix.Ifreq) error) error {
		request, err := unix.NewIfreq(name)
		if err == nil {
			err = fill(request)
		}
		if err != nil {
			return err
		}
		return unix.IoctlIfreq(socket, what, request)
	}
	err = set("lo", unix.SIOCSIFFLAGS, func(r *unix.Ifreq) error {
		r.SetUint16(unix.IFF_UP)
		return nil
	})
	for i, p := range ranges {
		alias := fmt.Sprintf("lo:%d", i)
		err = errors.Join(err,
			set(alias, unix.SIOCSIFADDR, func(r *unix.Ifreq) error { return r.SetInet4Addr(p.Addr().AsSlice()) }),
			set(alias, unix.SIOCSIFNETMASK, func(r *unix.Ifreq) error { return r.SetInet4Addr(net.CIDRMask(p.Bits(), 32)) }))
	}
	return errors.Join(err, unix.Close(socket))
}
