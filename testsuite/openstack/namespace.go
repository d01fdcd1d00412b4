package openstack

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// inside calls open on a thread in the cloud's network namespace. A socket stays in the namespace in which it was made.
func inside[T any](c *Cloud, open func() (T, error)) (socket T, err error) {
	there, err := os.Open("/proc/" + c.pid + "/ns/net")
	if err != nil {
		return socket, fmt.Errorf("the local OpenStack has stopped: %w", err)
	}
	defer func() { _ = there.Close() }()
	// The thread must return and live on: its end would kill the children that it once started with a parent-death signal.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	here, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return socket, err
	}
	defer func() { _ = here.Close() }()
	if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
		return socket, fmt.Errorf("enter the namespace of the local OpenStack: %w", err)
	}
	socket, err = open()
	if err := unix.Setns(int(here.Fd()), unix.CLONE_NEWNET); err != nil {
		panic(fmt.Errorf("leave the namespace of the local OpenStack: %w", err))
	}
	return socket, err
}

// dial takes a numeric address, for which the dialer stays on its thread.
func (c *Cloud) dial(ctx context.Context, _, address string) (net.Conn, error) {
	return inside(c, func() (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "tcp4", address) })
}

// Forward lets the services reach a server on the caller's 127.0.0.1 under the same address, so that Glance can import images from it.
func (c *Cloud) Forward(hostport string) (io.Closer, error) {
	if address, err := netip.ParseAddrPort(hostport); err != nil || address.Addr().String() != "127.0.0.1" {
		return nil, fmt.Errorf("the local OpenStack imports only from 127.0.0.1:PORT, not from %q", hostport)
	}
	listener, err := inside(c, func() (net.Listener, error) { return net.Listen("tcp4", hostport) })
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			go relay(in, hostport)
		}
	}()
	return listener, nil
}

func relay(in net.Conn, hostport string) {
	out, err := net.Dial("tcp4", hostport)
	if err != nil {
		_ = in.Close()
		return
	}
	finish := sync.OnceValue(func() error { return errors.Join(in.Close(), out.Close()) })
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = finish()
	}
	go pass(out, in)
	pass(in, out)
}

// command runs a program of the cloud's root in its namespaces. args may begin with further flags of nsenter.
func (c *Cloud) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", slices.Concat([]string{"--target", c.pid, "--net", "--mount", "--root", "--wd"}, args)...)
	cmd.Env = slices.Clone(environment)
	return cmd
}
