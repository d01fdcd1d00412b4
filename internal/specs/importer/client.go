// Package importer reads a running cluster that Ichor has not created, describes it as a spec with a pool and patches, and proves that
// such a spec gives each node the config that it runs. It only reads nodes and Kubernetes, and stores nothing.
package importer

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Client reads a cluster. Methods with a bundle and an address are those of talos.Machines.
type Client interface {
	// FirstConfig is talos.Login.Config.
	FirstConfig(ctx context.Context, login talos.Login, address string) (secrets.Value, error)
	Facts(ctx context.Context, bundle secrets.Value, address string) (live.NodeFacts, error)
	Config(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error)
	Hardware(ctx context.Context, bundle secrets.Value, address string) (live.Hardware, error)
	EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (live.EtcdHealth, error)
	// Discovered is talos.Discovered.
	Discovered(ctx context.Context, bundle secrets.Value, address string) ([]cluster.DiscoveredNode, error)
	// KubeNodes lists the Node objects, sorted by name. The endpoint is a URL.
	KubeNodes(ctx context.Context, bundle secrets.Value, endpoint string) ([]live.KubeNode, error)
}

// Network is the Client of real clusters.
type Network struct{ talos.Machines }

// FirstConfig implements Client.
func (Network) FirstConfig(ctx context.Context, login talos.Login, address string) (secrets.Value, error) {
	return login.Config(ctx, address)
}

// Discovered implements Client.
func (Network) Discovered(ctx context.Context, bundle secrets.Value, address string) ([]cluster.DiscoveredNode, error) {
	return talos.Discovered(ctx, bundle, address)
}

// KubeNodes implements Client.
func (Network) KubeNodes(ctx context.Context, bundle secrets.Value, endpoint string) ([]live.KubeNode, error) {
	kubeconfig, err := pki.Kubeconfig(pki.Access{Bundle: bundle, Cluster: "import", TTL: 10 * time.Minute, Now: time.Now()}, endpoint)
	if err != nil {
		return nil, err
	}
	api, err := kube.New(kubeconfig, kube.Options{})
	if err != nil {
		return nil, err
	}
	return api.NodeObjects.Nodes(ctx)
}

// concurrentReads limits the nodes that are read at the same time.
const concurrentReads = 32

// each calls f for the numbers below n, and returns its results in their order.
func each[T any](n int, f func(int) T) []T {
	out, slots := make([]T, n), make(chan struct{}, concurrentReads)
	var all sync.WaitGroup
	for i := range n {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			out[i] = f(i)
		})
	}
	all.Wait()
	return out
}

// refusals are the reasons why a cluster is not imported. They name no value of a config.
type refusals []string

func (r *refusals) add(subject, format string, args ...any) {
	*r = append(*r, subject+": "+fmt.Sprintf(format, args...))
}

// mostRefusals limits a message, since one cause may hold for every node.
const mostRefusals = 20

// err is Conflict, or nil without any.
func (r refusals) err() error {
	if len(r) == 0 {
		return nil
	}
	if more := len(r) - mostRefusals; more > 0 {
		r = append(r[:mostRefusals:mostRefusals], fmt.Sprintf("and %d more", more))
	}
	return fault.New(fault.Conflict, "import the cluster", "it is refused, and nothing was changed:\n  %s", strings.Join(r, "\n  "))
}
