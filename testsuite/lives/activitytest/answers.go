package activitytest

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// These clients are the world's. A test can edit their answers, for states that pass too quickly in the world or that it does not have.

type nodes struct {
	world.Talos
	facts []func(address string, f *live.NodeFacts)
	etcd  []func(address string, h *live.EtcdHealth)
}

func edited[T any](answer T, err error, address string, edits []func(string, *T)) (T, error) {
	for i := 0; i < len(edits) && err == nil; i++ {
		edits[i](address, &answer)
	}
	return answer, err
}

func (n *nodes) Facts(ctx context.Context, bundle secrets.Value, address string) (live.NodeFacts, error) {
	f, err := n.Talos.Facts(ctx, bundle, address)
	return edited(f, err, address, n.facts)
}

func (n *nodes) EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (live.EtcdHealth, error) {
	h, err := n.Talos.EtcdHealth(ctx, bundle, address)
	return edited(h, err, address, n.etcd)
}

// apis wraps each client that it opens. Activities keep their clients, so a wrapper must come before the first.
type apis struct {
	world.Kube
	wrappers []func(activities.KubeAPI) activities.KubeAPI
	// beyondReach is the address of a control plane whose API server only the endpoint reaches, and unready of one whose /readyz fails.
	beyondReach, unready string
}

func (a *apis) wrapped(api activities.KubeAPI, err error) (activities.KubeAPI, error) {
	for _, wrap := range a.wrappers {
		api = wrap(api)
	}
	return api, err
}

func (a *apis) Open(ctx context.Context, rec cluster.Record, bundle secrets.Value, node string) (activities.KubeAPI, error) {
	if node != "" && node == a.beyondReach {
		return nil, fault.New(fault.Unavailable, "call the API server", "no route to host")
	}
	api, err := a.Kube.Open(ctx, rec, bundle, node)
	if node != "" && node == a.unready {
		api = unreadyAPI{api}
	}
	return a.wrapped(api, err)
}

type unreadyAPI struct{ activities.KubeAPI }

func (unreadyAPI) Ready(context.Context) error {
	return fault.New(fault.NotYet, "check the Kubernetes API", "not ready: informer-sync")
}

func (a *apis) OpenKubeconfig(ctx context.Context, kubeconfig secrets.Value) (activities.KubeAPI, error) {
	return a.wrapped(a.Kube.OpenKubeconfig(ctx, kubeconfig))
}

type accounts struct {
	activities.Clouds
	// name, unless empty, is that of the account. wrap may be nil.
	name string
	wrap func(Provider) cloud.Provider
}

func (a *accounts) Open(ctx context.Context, c cluster.Cloud) (cloud.Provider, string, error) {
	p, name, err := a.Clouds.Open(ctx, c)
	if err == nil && a.wrap != nil {
		p = a.wrap(p.(Provider))
	}
	return p, cmp.Or(a.name, name), err
}

// ShowMachines makes the cloud show these machines and nothing else. Its lists lack those with the state cloud.MachineUnknown, which run.
func (c *Cluster) ShowMachines(all ...cloud.Machine) {
	c.accounts.wrap = func(p Provider) cloud.Provider { return showing{p, all} }
}

type showing struct {
	cloud.Provider
	all []cloud.Machine
}

func (s showing) ListMachines(ctx context.Context, owner cloud.Owner) ([]cloud.Machine, error) {
	_, err := s.Provider.ListMachines(ctx, owner)
	return slices.DeleteFunc(slices.Clone(s.all), func(m cloud.Machine) bool { return m.State == cloud.MachineUnknown }), err
}

func (s showing) GetMachine(_ context.Context, ref cloud.MachineRef) (cloud.Machine, error) {
	for _, m := range s.all {
		if m.State == cloud.MachineUnknown {
			m.State = cloud.MachineRunning
		}
		if m.Ref.Cloud == ref.Cloud {
			return m, nil
		}
	}
	return cloud.Machine{}, fault.New(fault.NotFound, "read machine", "there is none")
}

// references has no value for those that end with MISSING.
type references struct{ secrets.Resolver }

func (r references) Resolve(ctx context.Context, ref secrets.Ref) (secrets.Value, error) {
	if strings.HasSuffix(string(ref), "MISSING") {
		return secrets.Value{}, fault.New(fault.NotFound, "resolve", "it is not set")
	}
	return r.Resolver.Resolve(ctx, ref)
}
