// Package starter is the command ichor, which creates, watches and deletes Talos
// clusters. It starts and steers Ichor's workflows; the work is done by ichor-worker.
package starter

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"google.golang.org/grpc"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/importer"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/talos"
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
type Systems struct {
	// Temporal are more options for the connection.
	Temporal []grpc.DialOption
	// NodeConfig returns the machine config that a node runs.
	NodeConfig func(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error)
	// Hardware returns what a machine reports of itself. The bundle is empty for one in maintenance mode.
	Hardware func(ctx context.Context, bundle secrets.Value, address string) (cluster.Hardware, error)
	// Import reads a cluster that Ichor does not manage yet.
	Import importer.Client
	// Transport carries the requests to the server of a sign-in.
	Transport http.RoundTripper
	// Serve takes the place of the listener of ichor server, until ctx ends.
	Serve func(ctx context.Context, h http.Handler) error
}

// Run executes one command with these systems, and returns its exit code.
func (s Systems) Run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	a := newApp(s, in, out, errOut)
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

func (s Systems) nodeConfig(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error) {
	if s.NodeConfig != nil {
		return s.NodeConfig(ctx, bundle, address)
	}
	return talos.Machines{}.Config(ctx, bundle, address)
}
