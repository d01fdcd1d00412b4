package runs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// ReadRecord reads a cluster's record. NotFound names the store.
func ReadRecord(ctx context.Context, st *store.Store, name string) (cluster.Record, error) {
	if err := ValidName(name); err != nil {
		return cluster.Record{}, err
	}
	rec, _, err := st.Record(ctx, name)
	if fault.Is(err, fault.NotFound) {
		return rec, fault.New(fault.NotFound, "find cluster "+name, "the store %s has no such cluster; %s shows its clusters",
			st.Location(), remedy.ListClusters())
	}
	return rec, err
}

// Installation hands out Temporal and the store, which its owner opens and closes. A command line opens them at their first use, and
// a server uses Opened. It must be safe for concurrent use.
type Installation interface {
	// Temporal returns the client, or why there is none.
	Temporal(ctx context.Context) (client.Client, error)
	// Payloads decodes what runs have stored. It is called only after Temporal has returned a client.
	Payloads() converter.DataConverter
	// Namespace is that of the client. It is called only then, too.
	Namespace() string
	Store(ctx context.Context) (*store.Store, error)
	// OpenBackups opens another store with the same key. The caller closes it.
	OpenBackups(ctx context.Context, url string) (*store.Store, error)
	TaskQueue() string
	// Explain may add to an error that the store, or a cluster in it, is missing because the workers use another store.
	Explain(ctx context.Context, err error) error
	// TemporalCLI has the settings for advised commands of temporal, and StartWorker is the command that starts a worker.
	TemporalCLI() remedy.Temporal
	StartWorker(queue string) remedy.Remedy
	// Stopped reports whether Temporal is known to be that of ichor up, and not to run.
	Stopped() bool
	// Compare returns what the patches and the pool of a published spec change. It asks the nodes at the addresses of preview.Observed.
	Compare(ctx context.Context, rec cluster.Record, want cluster.Spec, addresses map[string]map[string]string) (preview.Documents, error)
	// Contents returns what its manifests and chart values change.
	Contents(ctx context.Context, rec cluster.Record, want cluster.Spec) (preview.Contents, error)
	// Nodes opens those of a cluster for reading.
	Nodes(ctx context.Context, rec cluster.Record) (Nodes, error)
}

// Nodes reads from the nodes of a cluster, and from its API server. Package inspect implements it.
type Nodes interface {
	Machine(ctx context.Context, address string) (live.MachineReport, error)
	Object(ctx context.Context, node string) (live.NodeReport, error)
	Versions(ctx context.Context) ([]live.NodeReport, error)
	Log(ctx context.Context, address, service string, lines int) ([]string, error)
}

// Opened is an Installation whose client and store are open.
type Opened struct {
	// Client may be nil. Converter is its data converter.
	Client    client.Client
	Converter converter.DataConverter
	Records   *store.Store
	// Options are those with which Records was opened.
	Options store.Options
	Queue   string
	CLI     remedy.Temporal
}

// Temporal implements Installation.
func (o Opened) Temporal(context.Context) (client.Client, error) {
	if o.Client == nil {
		return nil, fault.New(fault.Unavailable, "reach Temporal", "there is no connection")
	}
	return o.Client, nil
}

// Payloads implements Installation.
func (o Opened) Payloads() converter.DataConverter {
	if o.Converter == nil {
		return converter.GetDefaultDataConverter()
	}
	return o.Converter
}

// Namespace implements Installation.
func (o Opened) Namespace() string { return cmp.Or(o.CLI.Namespace, client.DefaultNamespace) }

// Store implements Installation.
func (o Opened) Store(context.Context) (*store.Store, error) { return o.Records, nil }

// OpenBackups implements Installation.
func (o Opened) OpenBackups(ctx context.Context, where string) (*store.Store, error) {
	at := o.Options
	if at.Key == "" {
		at.Key = (&url.URL{Scheme: "file", Path: at.KeyFile()}).String()
	}
	at.URL = where
	return store.Open(ctx, at)
}

// TaskQueue implements Installation.
func (o Opened) TaskQueue() string { return cmp.Or(o.Queue, api.TaskQueue) }

// Explain implements Installation.
func (Opened) Explain(_ context.Context, err error) error { return err }

// TemporalCLI implements Installation.
func (o Opened) TemporalCLI() remedy.Temporal { return o.CLI }

// StartWorker implements Installation.
func (Opened) StartWorker(queue string) remedy.Remedy { return remedy.StartWorker("", queue) }

// Stopped implements Installation.
func (Opened) Stopped() bool { return false }

// Compare implements Installation. It fails, since that needs Talos' machinery.
func (Opened) Compare(context.Context, cluster.Record, cluster.Spec, map[string]map[string]string) (preview.Documents, error) {
	return preview.Documents{}, fault.New(fault.Internal, "", "this program renders no machine configs")
}

// Contents implements Installation. It fails, as Compare does.
func (Opened) Contents(context.Context, cluster.Record, cluster.Spec) (preview.Contents, error) {
	return preview.Contents{}, fault.New(fault.Internal, "", "this program compares no documents")
}

// Nodes implements Installation. It fails, as Compare does.
func (Opened) Nodes(context.Context, cluster.Record) (Nodes, error) {
	return nil, fault.New(fault.Unavailable, "", "this program reaches no nodes")
}

// StoreOf returns the store. If there is none, the error names that of the workers, if it is known.
func StoreOf(ctx context.Context, in Installation) (*store.Store, error) {
	st, err := in.Store(ctx)
	if errors.Is(err, store.ErrNoStore) {
		err = in.Explain(ctx, err)
	}
	return st, err
}

// RecordOf returns the store, and the record of a cluster that is not released.
func RecordOf(ctx context.Context, in Installation, name string) (*store.Store, cluster.Record, error) {
	st, err := StoreOf(ctx, in)
	if err != nil {
		return nil, cluster.Record{}, err
	}
	rec, err := ReadRecord(ctx, st, name)
	if fault.Is(err, fault.NotFound) {
		err = in.Explain(ctx, err)
	}
	return st, rec, cmp.Or(err, RefuseReleased(rec))
}

// RefuseReleased returns Conflict for a released cluster.
func RefuseReleased(rec cluster.Record) error {
	if rec.Phase != cluster.PhaseReleased {
		return nil
	}
	return fault.New(fault.Conflict, "find cluster "+rec.Ref.Name, "%s", cluster.ReleasedText(rec.Ref.Name))
}

// IsLive reports whether a record is that of a cluster which Ichor manages.
func IsLive(rec cluster.Record) bool { return rec.Ref.UID != "" && rec.Phase.Managed() }

// ValidName refuses what is not the name of a cluster.
func ValidName(name string) error {
	probe := cluster.Cluster{Metadata: cluster.Metadata{Name: name}}
	for _, p := range validate.Cluster(probe) {
		if p.Field == "metadata.name" {
			return report.BadRequest{Err: fmt.Errorf("the cluster name %s", p.Reason)}
		}
	}
	return nil
}
