package activities

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Kube acts on the nodes of clusters through their Kubernetes API.
type Kube struct {
	Clients *KubeClients
	// Clouds have the load balancers that controllers make. It may be nil in tests of other activities.
	Clouds Clouds
	Timing Timing
}

// KubeClients opens and caches the clients of Kubernetes APIs, and makes the calls that several activities share.
type KubeClients struct {
	Store   Store
	Kube    Kubernetes
	Secrets secrets.Resolver
	// Machines tell the current boot of a node.
	Machines Machines
	// Runs says whether the holders of nodes still run. Without it no hold counts as left.
	Runs Runs

	mu   sync.Mutex
	apis map[string]kubeClient // by cluster uid, endpoint and bundle
}

// KubeClientLife is how long a client is used before it gets new credentials; they must be valid
// for longer.
const KubeClientLife = 2 * time.Hour

type kubeClient struct {
	api    KubeAPI
	opened time.Time
}

// api returns a client for the cluster. Clients are cached, since making credentials and discovery
// take longer than most calls.
func (k *KubeClients) api(ctx context.Context, ref cluster.Ref) (KubeAPI, cluster.Record, error) {
	rec, bundle, err := open(ctx, k.Store, ref)
	if err != nil {
		return nil, rec, err
	}
	if rec.Endpoint == "" {
		return nil, rec, fault.New(fault.NotYet, "open Kubernetes API", "the cluster has no endpoint yet")
	}
	key := ref.UID + " " + rec.Endpoint + " " + rec.Pinned.Bundle // another one while a secret is replaced
	k.mu.Lock()
	defer k.mu.Unlock()
	if c, ok := k.apis[key]; ok && time.Since(c.opened) < KubeClientLife {
		return c.api, rec, nil
	}
	api, err := k.Kube.Open(ctx, rec, bundle, "")
	if err != nil {
		return nil, rec, err
	}
	if k.apis == nil {
		k.apis = map[string]kubeClient{}
	}
	k.apis[key] = kubeClient{api: api, opened: time.Now()}
	return api, rec, nil
}

// InCluster is the kubeconfig reference of the cluster in which the worker runs.
const InCluster = "in-cluster"

// kubeconfigLife is how long a client of a given kubeconfig is used before the reference is read
// again: its credentials may be renewed at any time.
const kubeconfigLife = 5 * time.Minute

// KubeTarget is a way to a cluster's Kubernetes API: its record or, for a cluster that Ichor did not
// create, a kubeconfig.
type KubeTarget struct {
	Ref cluster.Ref `json:"ref"`
	// Kubeconfig is a reference; empty for clusters that Ichor has a record of.
	Kubeconfig string `json:"kubeconfig,omitempty"`
	// None means that there is no access to the Kubernetes API. A machine that runs counts as
	// ready then.
	None bool `json:"none,omitempty"`
}

// open returns a client for a target that is not None.
func (k *KubeClients) open(ctx context.Context, t KubeTarget) (KubeAPI, error) {
	if t.Kubeconfig == "" {
		api, _, err := k.api(ctx, t.Ref)
		return api, err
	}
	key := "kubeconfig " + t.Kubeconfig
	k.mu.Lock()
	c, ok := k.apis[key]
	k.mu.Unlock()
	if ok && time.Since(c.opened) < kubeconfigLife {
		return c.api, nil
	}
	var kubeconfig secrets.Value
	if t.Kubeconfig != InCluster {
		var err error
		if kubeconfig, err = k.Secrets.Resolve(ctx, secrets.Ref(t.Kubeconfig)); err != nil {
			return nil, fault.New(fault.KindOf(err), "read kubeconfig", "%v", err)
		}
		if kubeconfig.Empty() {
			return nil, fault.New(fault.Invalid, "read kubeconfig", "the reference names an empty document")
		}
	}
	api, err := k.Kube.OpenKubeconfig(ctx, kubeconfig)
	if err != nil {
		return nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.apis == nil {
		k.apis = map[string]kubeClient{}
	}
	k.apis[key] = kubeClient{api: api, opened: time.Now()}
	return api, nil
}

// dropped removes a client from the cache if its credentials were refused, so that the next call
// reads the kubeconfig again.
func (k *KubeClients) dropped(t KubeTarget, err error) {
	if t.Kubeconfig == "" || !fault.Is(err, fault.Unauthorized) {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.apis, "kubeconfig "+t.Kubeconfig)
}

// node calls do for one node. An absent node is success, as is a cluster without access.
func (k *KubeClients) node(ctx context.Context, t KubeTarget, do func(context.Context, KubeAPI) error) error {
	if t.None {
		return nil
	}
	api, err := k.open(ctx, t)
	if err != nil {
		return err
	}
	ctx, cancel := within(ctx, nodeTimeout)
	defer cancel()
	err = do(ctx, api)
	k.dropped(t, err)
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// WaitAPIInput names a cluster.
type WaitAPIInput struct {
	Ref cluster.Ref `json:"ref"`
}

// WaitKubernetesAPI returns when the API answers through the endpoint.
func (k *Kube) WaitKubernetesAPI(ctx context.Context, in WaitAPIInput) error {
	api, rec, err := k.Clients.api(ctx, in.Ref)
	if err != nil {
		return err
	}
	return poll(ctx, "wait for the Kubernetes API", k.Timing.soon(), func(ctx context.Context) (bool, string, error) {
		err := ready(ctx, api)
		return err == nil, "asking " + rec.Endpoint, err
	})
}

// updateNodes updates running members with the state of their nodes, and returns the smallest
// resources of the ready ones. An API that does not answer is no error but the reason why nodes are
// not ready. With setID, nodes without a provider ID get that of their machine.
func (w *Watch) updateNodes(ctx context.Context, target KubeTarget, setID bool, facts []MemberFact, models Models) (seen bool, least *Observed, err error) {
	if target.None {
		for i := range facts {
			if waitsForNode(facts[i]) {
				facts[i].Joined, facts[i].NodeReady, facts[i].Detail = true, true, ""
			}
		}
		return true, nil, nil
	}
	if !slices.ContainsFunc(facts, waitsForNode) {
		return true, nil, nil
	}
	api, err := w.Kube.open(ctx, target)
	if err != nil {
		return false, nil, err
	}
	nodes, err := w.Kube.list(ctx, target, api)
	if err != nil {
		for i := range facts {
			if waitsForNode(facts[i]) {
				facts[i].Detail = apiSilent
			}
		}
		if fault.Is(err, fault.Unauthorized, fault.Invalid) {
			return false, nil, err
		}
		return false, nil, nil
	}
	for i := range facts {
		if waitsForNode(facts[i]) {
			facts[i].Detail = "no Node object yet"
		}
		at := slices.IndexFunc(nodes, func(n cluster.KubeNode) bool { return n.Name == facts[i].Name })
		if at < 0 || facts[i].State != cloud.MachineRunning {
			continue
		}
		facts[i].Joined = true
		facts[i].NodeReady, facts[i].Detail = joined(nodes[at], facts[i].ProviderID)
		if setID && nodes[at].ProviderID == "" && facts[i].ProviderID != "" {
			// The next check tries again.
			if err := api.SetProviderID(ctx, nodes[at].Name, facts[i].ProviderID); err != nil {
				facts[i].Detail = fmt.Sprintf("its provider ID cannot be set: %v", err)
			}
		}
		if facts[i].NodeReady {
			least = models.least(least, facts[i].ID, nodes[at])
		}
	}
	return true, least, nil
}

// apiSilent is the detail of members whose nodes could not be read.
const apiSilent = "the Kubernetes API does not answer yet"

// list lists the nodes of a target.
func (k *KubeClients) list(ctx context.Context, target KubeTarget, api KubeAPI) ([]cluster.KubeNode, error) {
	ctx, cancel := within(ctx, nodeTimeout)
	defer cancel()
	nodes, err := api.Nodes(ctx)
	k.dropped(target, err)
	return nodes, err
}

// nodeObjects returns the cluster's Node objects by name, or the reason why it cannot.
func (k *KubeClients) nodeObjects(ctx context.Context, ref cluster.Ref) (map[string]cluster.KubeNode, string) {
	api, _, err := k.api(ctx, ref)
	if err != nil {
		return nil, err.Error()
	}
	nodes, err := k.list(ctx, KubeTarget{Ref: ref}, api)
	if err != nil {
		return nil, err.Error()
	}
	out := make(map[string]cluster.KubeNode, len(nodes))
	for _, n := range nodes {
		out[n.Name] = n
	}
	return out, ""
}

// joined reports whether a node has joined completely, and what is missing if not.
func joined(n cluster.KubeNode, providerID string) (bool, string) {
	switch {
	case n.ProviderID != "" && n.ProviderID != providerID:
		return false, fmt.Sprintf("the node has provider ID %s, the machine %s", n.ProviderID, providerID)
	case !n.Ready:
		return false, "not Ready: " + n.Reason
	case n.Uninitialized:
		return false, "not initialised by the cloud controller manager"
	case n.ProviderID == "":
		return false, "has no provider ID"
	}
	return true, ""
}
