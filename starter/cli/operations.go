package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/inspect"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/specs/compare"
)

// Operations returns what commands call to read and to change clusters. It alone decides whether they work directly or through a server.
func (rc *RunControl) Operations() ops.API {
	if server := rc.Installed.cfg.Route.Server; server != nil {
		return server.API()
	}
	return rc.Installed.Trail.around(rc.service.As(ops.Caller{Name: CurrentUser()}))
}

// TrailReader is operations for the audit trail.
func (rc *RunControl) TrailReader(ctx context.Context) (audit.Reader, error) {
	if server := rc.Installed.cfg.Route.Server; server != nil {
		return server.Audit, nil
	}
	st, err := rc.Installed.Store(ctx)
	if errors.Is(err, store.ErrNoStore) {
		err = rc.Installed.Explain(ctx, err)
	}
	if err != nil {
		return nil, err
	}
	return audit.New(st, nil, time.Now).Read, nil
}

// Over is operations for a command that works directly, and has a connection.
func (rc *RunControl) Over(t client.Client) ops.API {
	return rc.Installed.Trail.around(ops.New(connected{rc.Installed, t}).As(ops.Caller{Name: CurrentUser()}))
}

// Invoke calls an operation and prints its warnings. The answer passes through JSON, so a command prints the same with a server as without.
func Invoke[R, A any](ctx context.Context, ui *Terminal, via ops.API, operation ops.Typed[R, A], request R) (out A, err error) {
	got, err := operation.Call(ctx, via, request)
	for _, w := range any(&got).(ops.Answer).TakeWarnings() {
		if w.Failed {
			w.Text = "ichor: " + w.Text
		}
		fmt.Fprintln(ui.Err, w.Text)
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
	StoreAccess
	systems Systems

	mu     sync.Mutex
	client client.Client
	store  *store.Store
}

func (in *installed) Temporal(ctx context.Context) (t client.Client, err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.client == nil {
		in.client, err = in.Conn.Dial(ctx)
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

func (in *installed) Close() {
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
	return in.WithWorkerStore(ctx, nil, store.Location(in.options()), err)
}

func (in *installed) Payloads() converter.DataConverter      { return in.Conn.Payloads }
func (in *installed) Namespace() string                      { return in.Conn.Namespace }
func (in *installed) TaskQueue() string                      { return in.cfg.TaskQueue }
func (in *installed) TemporalCLI() remedy.Temporal           { return in.cfg.TemporalCLI() }
func (in *installed) StartWorker(queue string) remedy.Remedy { return in.cfg.StartWorker("", queue) }

func (in *installed) Stopped() bool {
	return in.cfg.Local != nil && !in.cfg.Local.Folder.State(local.Temporal).Running
}

func (in *installed) Compare(ctx context.Context, rec cluster.Record, want cluster.Spec, addresses map[string]map[string]string) (preview.Documents, error) {
	st, err := in.Store(ctx)
	if err != nil {
		return preview.Documents{}, err
	}
	return compare.Stored{Store: st, Record: rec, Addresses: addresses, NodeConfig: in.systems.ReadConfig}.Compare(ctx, want)
}

func (in *installed) Contents(ctx context.Context, rec cluster.Record, want cluster.Spec) (preview.Contents, error) {
	st, err := in.Store(ctx)
	if err != nil {
		return preview.Contents{}, err
	}
	return compare.Stored{Store: st, Record: rec}.Contents(ctx, want)
}

func (in *installed) Nodes(ctx context.Context, rec cluster.Record) (runs.Nodes, error) {
	st, err := in.Store(ctx)
	if err != nil {
		return nil, err
	}
	return inspect.Open(ctx, st, rec, cmp.Or[inspect.Clients](in.systems.Inspect, inspect.Network{}))
}

// connected is an Installation with a connection that a command has made.
type connected struct {
	runs.Installation
	client client.Client
}

func (c connected) Temporal(context.Context) (client.Client, error) { return c.client, nil }
