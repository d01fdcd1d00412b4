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
type Systems outside

// Run executes one command with these systems, and returns its exit code.
func (s Systems) Run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	a := newApp(outside(s), in, out, errOut)
	defer a.runs.installed.close()
	root := newRoot(a)
	a.cfg.route.words = args
	defer a.cfg.route.close()
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(a.out)
	root.SetErr(a.err)
	explainCalls(root, args)
	err := wrongDash(args)
	if err == nil {
		err = root.ExecuteContext(ctx)
	}
	if _, usage := errors.AsType[usageError](err); usage {
		a.cfg.Output = outputOf(args, a.getenv) // nothing was read yet, perhaps
	}
	return a.report(err)
}
