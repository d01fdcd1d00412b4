package openstack

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
)

// The services that tests pause.
const (
	Conductor     = "nova-conductor"
	Compute       = "nova-compute"
	OctaviaWorker = "octavia-worker"
	CinderVolume  = "cinder-volume"
)

// Pause stops the processes of a service, for all projects, until resume is called or the caller dies.
func (c *Cloud) Pause(ctx context.Context, service string) (resume func() error, err error) {
	return c.hold(ctx, "pause.sh", service)
}

// BreakCell lets the database of Nova's cell break each connection that reads or writes servers, as in a failover. That lasts,
// for all projects, until restore is called or the caller dies.
func (c *Cloud) BreakCell(ctx context.Context) (restore func() error, err error) {
	return c.hold(ctx, "break-cell.sh")
}

// hold runs a script that causes a fault, prints a line, and ends the fault when its input ends. ctx bounds only the wait for that line.
func (c *Cloud) hold(ctx context.Context, script string, args ...string) (release func() error, err error) {
	cmd := c.command(context.WithoutCancel(ctx), append([]string{"--pid", "--", "bash", "/state/system/" + script}, args...)...)
	// Ctrl-C must not end the script before the fault.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	release = sync.OnceValue(func() error {
		if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
			return fmt.Errorf("%s: %w: %s", script, err, &stderr)
		}
		return nil
	})
	defer context.AfterFunc(ctx, func() { _ = in.Close() })()
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return nil, errors.Join(ctx.Err(), release(), err)
	}
	return release, nil
}
