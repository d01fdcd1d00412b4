// Package devserver runs Temporal's development server on loopback, for tests and demos.
package devserver

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"

	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// Options are the settings of a server.
type Options struct {
	// Program is the file of Temporal's command line.
	Program string
	// Home is the server's home folder, into which it writes.
	Home string
	// Log is the file for its output.
	Log string
	// Port is that of the frontend.
	Port int
	// Args are further arguments of temporal server start-dev.
	Args []string
	// Env is further environment.
	Env []string
	// FrontendOnly ends the wait as soon as the frontend answers, when schedules may not work yet.
	FrontendOnly bool
}

// Address is the host and port for clients.
func (o Options) Address() string { return local.Address(o.Port) }

// startLimit only ends a hang.
const startLimit = 5 * time.Minute

// Start returns when the server is ready. After an error no process is left.
func Start(ctx context.Context, o Options) (*proc.Process, error) {
	p, err := launch(o)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	if err := p.WaitReady(ctx, 100*time.Millisecond, o.ready); err != nil {
		return nil, errors.Join(err, p.Kill())
	}
	return p, nil
}

func launch(o Options) (*proc.Process, error) {
	return proc.Start(proc.Spec{
		Name: "temporal", Path: o.Program, Log: o.Log,
		Env:  slices.Concat(os.Environ(), o.Env, []string{"HOME=" + o.Home, "XDG_CONFIG_HOME=" + filepath.Join(o.Home, "config")}),
		Args: append(local.ServerArgs(o.Port), o.Args...),
	})
}

// schedulerQueue is PerNSWorkerTaskQueue of go.temporal.io/server/common/primitives.
const schedulerQueue = "temporal-sys-per-ns-tq"

var errNoScheduler = errors.New("the server's own worker does not poll " + schedulerQueue)

// ready asks for more than a healthy frontend. A schedule is a workflow of the server's own worker, which computes a checksum of the whole
// program before it starts. On a busy machine that takes longer than the ten seconds that the SDK gives a call to describe a schedule.
func (o Options) ready(ctx context.Context) error {
	c, err := Dial(ctx, o.Address())
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.CheckHealth(ctx, &client.CheckHealthRequest{}); err != nil || o.FrontendOnly {
		return err
	}
	q, err := c.DescribeTaskQueue(ctx, schedulerQueue, enumspb.TASK_QUEUE_TYPE_WORKFLOW)
	if err == nil && len(q.GetPollers()) == 0 {
		return errNoScheduler
	}
	return err
}

// Dial opens a client that logs nothing.
func Dial(ctx context.Context, address string) (client.Client, error) {
	return client.DialContext(ctx, client.Options{
		HostPort: address, Logger: log.NewStructuredLogger(slog.New(slog.DiscardHandler)),
		ConnectionOptions: client.ConnectionOptions{GetSystemInfoTimeout: time.Minute},
	})
}
