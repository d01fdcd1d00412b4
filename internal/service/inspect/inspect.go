// Package inspect reads the state and the logs of nodes for people. It goes to the nodes itself, so that no log gets into a history of
// Temporal, and masks the secrets that it can recognise.
package inspect

import (
	"context"
	"io"
	"net/http"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// Clients reach the nodes and the API server of a cluster.
type Clients interface {
	Report(ctx context.Context, bundle secrets.Value, address string) (live.MachineReport, error)
	Log(ctx context.Context, bundle secrets.Value, address, service string, lines int, to io.Writer) error
	Object(ctx context.Context, rec cluster.Record, bundle secrets.Value, node string) (live.NodeReport, error)
	Versions(ctx context.Context, rec cluster.Record, bundle secrets.Value) ([]live.NodeReport, error)
}

// Network are the Clients that use the network.
type Network struct{ talos.Machines }

// Object implements Clients.
func (Network) Object(ctx context.Context, rec cluster.Record, bundle secrets.Value, node string) (live.NodeReport, error) {
	return askAPI(rec, bundle, func(o *kube.NodeObjects) (live.NodeReport, error) { return o.Report(ctx, node) })
}

// Versions implements Clients.
func (Network) Versions(ctx context.Context, rec cluster.Record, bundle secrets.Value) ([]live.NodeReport, error) {
	return askAPI(rec, bundle, func(o *kube.NodeObjects) ([]live.NodeReport, error) { return o.Versions(ctx) })
}

func askAPI[T any](rec cluster.Record, bundle secrets.Value, ask func(*kube.NodeObjects) (T, error)) (none T, err error) {
	config, err := pki.Kubeconfig(pki.Access{Bundle: bundle, Cluster: rec.Ref.Name, TTL: time.Minute, Now: time.Now()}, rec.Endpoint)
	if err != nil {
		return none, err
	}
	var transport http.RoundTripper
	defer func() { utilnet.CloseIdleConnectionsFor(transport) }()
	c, err := kube.New(config, kube.Options{Timeout: 10 * time.Second, Unshared: true, Wrap: func(next http.RoundTripper) http.RoundTripper {
		transport = next
		return next
	}})
	if err != nil {
		return none, err
	}
	return ask(c.NodeObjects)
}

// Cluster reads from the nodes of a cluster.
type Cluster struct {
	clients Clients
	record  cluster.Record
	bundle  secrets.Value
	mask    func(string) string
}

// Open reads the keys of a cluster. Errors are those of the store.
func Open(ctx context.Context, st *store.Store, rec cluster.Record, clients Clients) (Cluster, error) {
	bundle, err := st.GetObject(ctx, rec.Pinned.Bundle)
	return Cluster{clients, rec, bundle, masking(bundle)}, err
}

// Machine asks Talos on the node with an address.
func (c Cluster) Machine(ctx context.Context, address string) (live.MachineReport, error) {
	r, err := c.clients.Report(ctx, c.bundle, address)
	for i := range r.Unmet {
		r.Unmet[i] = c.mask(r.Unmet[i])
	}
	for i, s := range r.Services {
		r.Services[i].Message, r.Services[i].Event = c.mask(s.Message), c.mask(s.Event)
	}
	return r, err
}

// Object asks Kubernetes about a node. Error: NotFound if that has not registered.
func (c Cluster) Object(ctx context.Context, node string) (live.NodeReport, error) {
	r, err := c.clients.Object(ctx, c.record, c.bundle, node)
	for i, one := range r.Conditions {
		r.Conditions[i].Message = c.mask(one.Message)
	}
	for i, e := range r.Events {
		r.Events[i].Message = c.mask(e.Message)
	}
	return r, err
}

// Versions asks Kubernetes for those of all nodes.
func (c Cluster) Versions(ctx context.Context) ([]live.NodeReport, error) {
	return c.clients.Versions(ctx, c.record, c.bundle)
}

// Log returns the last lines of a service's log. Its memory does not depend on how much the node sends.
func (c Cluster) Log(ctx context.Context, address, service string, lines int) ([]string, error) {
	end := newTail(lines)
	if err := c.clients.Log(ctx, c.bundle, address, service, lines, end); err != nil {
		return nil, err
	}
	out := end.lines()
	for i, line := range out {
		out[i] = c.mask(line)
	}
	return out, nil
}
