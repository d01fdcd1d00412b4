package server

import (
	"context"
	"sync/atomic"
	"time"

	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

const (
	probeEvery   = 5 * time.Second
	probeTimeout = 10 * time.Second
)

// installation knows whether Temporal answers, so that requests need not wait to find out.
type installation struct {
	runs.Installation
	store *store.Store
	last  atomic.Pointer[probed]
}

// probed has a client if there ever was a connection, and an error if that does not work now.
type probed struct {
	client client.Client
	err    error
}

func (in *installation) Temporal(ctx context.Context) (client.Client, error) {
	p := in.last.Load()
	switch {
	case p == nil:
		return in.Installation.Temporal(ctx)
	case p.err != nil:
		return nil, p.err
	}
	return p.client, nil
}

func (in *installation) Store(context.Context) (*store.Store, error) { return in.store, nil }

// Explain adds nothing: people cannot choose the server's store.
func (*installation) Explain(_ context.Context, err error) error { return err }

func (in *installation) probe(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	t, err := in.Installation.Temporal(limited)
	if err == nil {
		if _, failure := t.WorkflowService().GetSystemInfo(limited, &workflowservice.GetSystemInfoRequest{}); failure != nil {
			err = fault.New(fault.Unavailable, "reach Temporal", "%v", connect.Message(failure))
		}
	}
	if ctx.Err() == nil {
		in.last.Store(&probed{t, err})
	}
	return err
}

// waitingInstallation hands out the client also while Temporal is away, for calls that follow a run through an outage.
type waitingInstallation struct{ *installation }

func (in waitingInstallation) Temporal(ctx context.Context) (client.Client, error) {
	if p := in.last.Load(); p != nil && p.client != nil {
		return p.client, nil
	}
	return in.installation.Temporal(ctx)
}
