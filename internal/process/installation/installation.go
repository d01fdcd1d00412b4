// Package installation finds out from Temporal whether Ichor already runs, and which store it uses. Without this
// check a command with a wrong store URL, or without its volume, would create a second, empty store.
package installation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// Installation is what Temporal shows of a running Ichor.
type Installation struct {
	// Group is the workflow id of a node group that runs, empty when none does.
	Group string
	// Stores are the locations of the stores of all workers that polled within the last minutes, sorted.
	Stores []string
}

// Query selects the workflows that prove that a store exists: those of node groups, which only start when their
// cluster's record, or their user data, is stored.
type Query struct {
	TaskQueue string
	// Groups selects the node groups that run at a time, also those between two runs, in Temporal's query language.
	Groups func(now time.Time) string
}

// Find asks Temporal for a running Ichor. Error: Unavailable.
func Find(ctx context.Context, c client.Client, k Query) (Installation, error) {
	var out Installation
	query := fmt.Sprintf("%s AND TaskQueue = '%s'", k.Groups(time.Now()), strings.ReplaceAll(k.TaskQueue, "'", "''"))
	page, err := c.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{PageSize: 1, Query: query})
	var (
		unsupported *serviceerror.InvalidArgument // by a server without lists by type
		missing     *serviceerror.NamespaceNotFound
	)
	switch {
	case errors.As(err, &missing):
		return out, nil // nothing was ever at work there
	case err != nil && !errors.As(err, &unsupported):
		return out, fault.Wrap(fault.Unavailable, "list running node groups in Temporal", err)
	}
	for _, e := range page.GetExecutions() {
		out.Group = e.GetExecution().GetWorkflowId()
	}
	out.Stores, err = Stores(ctx, c, k.TaskQueue)
	return out, err
}

// storeSeparator is between the name of a worker and the location of its store.
const storeSeparator = " store "

// Identity returns the identity with which a worker polls Temporal: name, host, process id, version and the
// location of its store.
func Identity(name, location string) string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return fmt.Sprintf("%s@%s/%d %s%s%s", name, host, os.Getpid(), build.Version(), storeSeparator, location)
}

// Stores returns the locations of the stores of all workers that polled within the last minutes, sorted. Workers
// without a location in their identity are left out.
func Stores(ctx context.Context, c client.Client, taskQueue string) ([]string, error) {
	d, err := c.DescribeTaskQueue(ctx, taskQueue, enumspb.TASK_QUEUE_TYPE_WORKFLOW)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, "ask Temporal for workers", err)
	}
	var out []string
	for _, p := range d.GetPollers() {
		if _, location, ok := strings.Cut(p.GetIdentity(), storeSeparator); ok {
			out = append(out, location)
		}
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

// refuse returns an error when the installation uses another store than that at a location.
func (s Installation) refuse(location string) error {
	var why string
	switch {
	case len(s.Stores) > 0 && !slices.Equal(s.Stores, []string{location}):
		why = "the workers use " + strings.Join(s.Stores, " and ")
	case s.Group != "":
		why = "the node group " + s.Group + " runs, so Ichor has another store"
	default:
		return nil
	}
	create := remedy.CreateStore(location)
	return &fault.Error{
		Kind: fault.Unavailable, Op: "open the store", Err: store.ErrNoStore, Remedy: create,
		Message: fmt.Sprintf("there is no store at %s, and none is created there, because %s. Check the URL (--store, ICHOR_STORE), "+
			"and that its volume is mounted; if you do want another store, create it with: %s", location, why, create),
	}
}

// OpenStore opens the store of a command that writes to it. Where there is none it creates one, unless find
// returns an installation with another store.
func OpenStore(ctx context.Context, o store.Options, find func(context.Context) (Installation, error)) (st *store.Store, made bool, err error) {
	st, err = store.Open(ctx, o)
	if !errors.Is(err, store.ErrNoStore) {
		return st, false, err
	}
	signs, err := find(ctx)
	if err == nil {
		err = signs.refuse(store.Location(o))
	}
	if err != nil {
		return nil, false, err
	}
	st, err = store.Create(ctx, o)
	return st, err == nil, err
}

// retryInterval is the time between two attempts to reach Temporal.
const retryInterval = 2 * time.Second

// FindWithRetries is Find for a process without a client, since its client needs the store for its keys. It waits
// until Temporal answers.
func FindWithRetries(k Query, logger *slog.Logger) func(context.Context) (Installation, error) {
	return func(ctx context.Context) (Installation, error) {
		opts, err := connect.Options("")
		if err != nil {
			return Installation{}, err
		}
		opts.Logger = log.NewStructuredLogger(slog.New(slog.DiscardHandler))
		c, err := client.NewLazyClient(opts)
		if err != nil {
			return Installation{}, fault.Wrap(fault.Invalid, "connect to Temporal", err)
		}
		defer c.Close()
		for told := false; ; told = true {
			signs, err := Find(ctx, c, k)
			if !isTemporary(err) || ctx.Err() != nil {
				return signs, err
			}
			if !told {
				logger.WarnContext(ctx, "there is no store yet; waiting for Temporal to confirm that no other store is in use", "error", err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(retryInterval):
			}
		}
	}
}

// isTemporary reports whether an error of Temporal's goes away by itself.
func isTemporary(err error) bool {
	var (
		unavailable *serviceerror.Unavailable
		late        *serviceerror.DeadlineExceeded
		exhausted   *serviceerror.ResourceExhausted
	)
	return errors.As(err, &unavailable) || errors.As(err, &late) || errors.As(err, &exhausted)
}
