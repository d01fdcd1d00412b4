package starter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/audit"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/compare"
	"github.com/ichor-project/ichor/internal/local"
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/ops/runs"
	"github.com/ichor-project/ichor/internal/preview"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// operations returns what commands call to read and to change clusters. It alone decides whether they work directly or through a server.
func (rc *runControl) operations() ops.API {
	if server := rc.installed.cfg.route.server; server != nil {
		return server.API()
	}
	return rc.installed.trail.around(rc.service.As(ops.Caller{Name: currentUser()}))
}

// trailReader is operations for the audit trail.
func (rc *runControl) trailReader(ctx context.Context) (trailReader, error) {
	if server := rc.installed.cfg.route.server; server != nil {
		return server.Audit, nil
	}
	st, err := rc.installed.Store(ctx)
	if errors.Is(err, store.ErrNoStore) {
		err = rc.installed.Explain(ctx, err)
	}
	if err != nil {
		return nil, err
	}
	return audit.New(st, nil, time.Now).Read, nil
}

// over is operations for a command that works directly, and has a connection.
func (rc *runControl) over(t client.Client) ops.API {
	return rc.installed.trail.around(ops.New(connected{rc.installed, t}).As(ops.Caller{Name: currentUser()}))
}

// invoke calls an operation and prints its warnings. The answer passes through JSON, so a command prints the same with a server as without.
func invoke[R, A any, P interface {
	*A
	TakeWarnings() []report.Warning
}](ctx context.Context, ui *terminal, operation func(context.Context, R) (A, error), request R) (out A, err error) {
	got, err := operation(ctx, request)
	for _, w := range P(&got).TakeWarnings() {
		if w.Failed {
			w.Text = "ichor: " + w.Text
		}
		fmt.Fprintln(ui.err, w.Text)
	}
	if err != nil {
		return out, err
	}
	body, err := json.Marshal(got)
	if err == nil {
		err = json.Unmarshal(body, &out)
	}
	return out, err
}

// installed is the Installation of a command. It connects to Temporal and opens the store when they are first needed.
type installed struct {
	storeAccess
	systems outside

	mu     sync.Mutex
	client client.Client
	store  *store.Store
}

func (in *installed) Temporal(ctx context.Context) (t client.Client, err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.client == nil {
		in.client, err = in.conn.dial(ctx)
	}
	return in.client, err
}

func (in *installed) Store(ctx context.Context) (st *store.Store, err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.store == nil {
		in.store, err = in.open(ctx)
	}
	return in.store, err
}

func (in *installed) close() {
	in.mu.Lock() // a query for progress may still be connecting
	defer in.mu.Unlock()
	if in.client != nil {
		in.client.Close()
	}
	if in.store != nil {
		_ = in.store.Close() // nothing is buffered
	}
}

func (in *installed) OpenBackups(ctx context.Context, url string) (*store.Store, error) {
	return runs.Opened{Options: in.options()}.OpenBackups(ctx, url)
}

func (in *installed) Explain(ctx context.Context, err error) error {
	return in.withWorkerStore(ctx, nil, store.Location(in.options()), err)
}

func (in *installed) Payloads() converter.DataConverter      { return in.conn.payloads }
func (in *installed) TaskQueue() string                      { return in.cfg.TaskQueue }
func (in *installed) TemporalCLI() remedy.Temporal           { return in.cfg.temporalCLI() }
func (in *installed) StartWorker(queue string) remedy.Remedy { return in.cfg.startWorker("", queue) }

func (in *installed) Stopped() bool {
	return in.cfg.local != nil && !in.cfg.local.folder.State(local.Temporal).Running
}

func (in *installed) Compare(ctx context.Context, rec cluster.Record, want cluster.Spec, addresses map[string]map[string]string) (preview.Documents, error) {
	st, err := in.Store(ctx)
	if err != nil {
		return preview.Documents{}, err
	}
	return compare.Stored{Store: st, Record: rec, Addresses: addresses, NodeConfig: in.systems.readConfig}.Compare(ctx, want)
}

// connected is an Installation with a connection that a command has made.
type connected struct {
	runs.Installation
	client client.Client
}

func (c connected) Temporal(context.Context) (client.Client, error) { return c.client, nil }

// trailReader returns a page of the trail.
type trailReader func(context.Context, audit.Query) (audit.Page, error)
