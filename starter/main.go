// Package starter is the command ichor, which creates, watches and deletes Talos
// clusters. It starts and steers Ichor's workflows; the work is done by ichor-worker.
package starter

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/ichor-project/ichor/starter/cli"
)

// Main is the command.
func Main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run executes one command and returns its exit code.
func run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	return Systems{}.Run(ctx, args, in, out, errOut)
}

// Systems say how commands reach Temporal and nodes. The zero value uses the network.
type Systems cli.Systems

// Run executes one command with these systems, and returns its exit code.
func (s Systems) Run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	a := cli.NewApp(cli.Systems(s), in, out, errOut)
	defer a.Runs.Installed.Close()
	root := newRoot(a)
	a.Config.Route.Words = args
	defer a.Config.Route.Close()
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	explainCalls(root, args)
	err := wrongDash(args)
	if err == nil {
		err = root.ExecuteContext(ctx)
	}
	if _, usage := errors.AsType[cli.UsageError](err); usage {
		a.Config.Output = outputOf(args, a.Getenv) // nothing was read yet, perhaps
	}
	return a.Report(err)
}
