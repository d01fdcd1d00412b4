package local

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/process/owner"
)

// Isolation keeps the Temporal of a folder out of the reach of other accounts. Temporal's CLI authenticates none of its ports, and those between
// its services accept every order that the frontend does. It therefore runs in a network namespace, as the child of a process of ichor that
// relays two Unix sockets in the folder to it.
type Isolation struct{ Folder Folder }

const (
	frontendSocket = "temporal.sock"
	uiSocket       = "ui.sock"
	// longestSocket is the limit of macOS for the path of a socket, in bytes. That of Linux is 107.
	longestSocket = 103
)

// StepFlag is the flag of ichor up with which that calls Isolation.Run.
const StepFlag = "isolated"

// The steps of Isolation.Run.
const (
	stepCheck    = "check"
	stepTemporal = "temporal"
)

// TemporalAddress is the address at which the owner's clients reach Temporal, while it runs.
func (f Folder) TemporalAddress() string {
	return (&url.URL{Scheme: "unix", Path: f.path(frontendSocket)}).String()
}

// TrustsAll reports whether every account of the machine may use the installation.
func (c *Config) TrustsAll() bool { return owner.TrustsAll(c.Env[owner.TrustVariable]) }

// command returns the process that calls Run.
func (i Isolation) command(c *Config, step string) (*exec.Cmd, error) {
	cmd := &exec.Cmd{Path: c.Ichor, Args: []string{c.Ichor, "up", "--" + StepFlag, step}, Env: i.Folder.supervisorEnv().environ(), SysProcAttr: tiedToParent()}
	if c.TrustsAll() {
		return cmd, nil
	}
	return cmd, isolate(cmd.SysProcAttr)
}

// Check tells, before anything is stopped, whether Temporal can run out of the reach of other accounts. Error: Unavailable.
func (i Isolation) Check(c *Config) error {
	const op = "start the local installation"
	if excess := len(i.Folder.path(frontendSocket)) - longestSocket; excess > 0 {
		return fault.New(fault.Unavailable, op, "the path %s is %d bytes too long for Temporal's socket; move the folder within its disk, and set %s",
			i.Folder, excess, FolderVariable)
	}
	if c.TrustsAll() {
		return nil
	}
	var out []byte
	cmd, err := i.command(c, stepCheck)
	if err == nil {
		runtime.LockOSThread() // see tiedToParent
		defer runtime.UnlockOSThread()
		out, err = cmd.CombinedOutput()
	}
	if err == nil {
		return nil
	}
	if len(out) > 0 {
		err = errors.New(string(bytes.TrimSpace(out)))
	}
	return fault.New(fault.Unavailable, op, "every account of this machine could delete your clusters, since Temporal gets no user and network "+
		"namespaces (%v). On Linux, allow them as docs/guides/local.md says. If you trust all accounts of this machine, run: %s",
		err, remedy.SetVariable(owner.TrustVariable, "true"))
}

// Run is the life of the process that Check or the supervisor has started.
func (i Isolation) Run(ctx context.Context, step string) error {
	f := i.Folder
	if step != stepTemporal {
		return raiseLoopback()
	}
	c, err := f.savedConfig()
	if err == nil && !c.TrustsAll() {
		err = raiseLoopback()
	}
	if err != nil {
		return err
	}
	args, ports, err := temporalServer{f}.args(c)
	if err != nil {
		return err
	}
	for socket, port := range ports {
		if err := ignoreMissing(os.Remove(f.path(socket))); err != nil { // that of a killed process
			return err
		}
		ln, err := new(net.ListenConfig).Listen(ctx, "unix", f.path(socket))
		if err != nil {
			return err
		}
		defer func() { _ = ln.Close() }() // which removes the socket
		go relay(ctx, ln, Address(port))
	}
	runtime.LockOSThread() // see tiedToParent
	defer runtime.UnlockOSThread()
	// It stays in this process group, and inherits the lock.
	cmd := exec.CommandContext(ctx, c.Temporal, args...) //nolint:gosec // the user's own program
	cmd.Env, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = Env{"TEMPORAL_CONFIG_FILE": os.DevNull}.environ(), os.Stdout, os.Stderr, tiedToParent()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if err := cmd.Run(); err != nil && ctx.Err() == nil {
		return fmt.Errorf("%s: %w", c.Temporal, err)
	}
	return nil
}

// relay joins each connection of a listener with a new one to an address, until the listener is closed.
func relay(ctx context.Context, ln net.Listener, address string) {
	for {
		from, err := ln.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || sleep(ctx, pollInterval) != nil { // descriptors may be short
				return
			}
			continue
		}
		go func() {
			to, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			if err != nil {
				_ = from.Close() // the client tries again
				return
			}
			go pass(to, from)
			pass(from, to)
		}()
	}
}

// pass copies until either side ends, and then closes the receiving one. Both report their errors to their own users.
func pass(to, from net.Conn) {
	_, _ = io.Copy(to, from)
	_ = to.Close()
}
