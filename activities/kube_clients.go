package activities

import (
	"context"
	"sync"
	"time"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// KubeClients opens and caches the clients of Kubernetes APIs, and makes the calls that several activities share.
type KubeClients struct {
	Store   Store
	Kube    Kubernetes
	Secrets secrets.Resolver
	// Machines tell the current boot of a node.
	Machines Machines
	// Runs says whether the holders of nodes still run. Without it no hold counts as left.
	Runs Runs
	// Resets is needed for pools only.
	Resets *Resets
	// Volumes and Configs tell the user volumes of nodes. Without them no node has any.
	Volumes NodeVolumes
	Configs MachineConfigs
	// Groups are needed for the gates of waves, and for the addresses of nodes.
	Groups GroupStates
	// Databases are needed for kine only.
	Databases *DatabaseClients

	mu   sync.Mutex
	apis map[string]kubeClient // by cluster uid, endpoint, node and bundle
}

// KubeClientLife is how long a client is used before it gets new credentials; they must be valid
// for longer.
const KubeClientLife = 2 * time.Hour

type kubeClient struct {
	api    KubeAPI
	opened time.Time
}

// API returns a client for the cluster. Clients are cached, since making credentials and discovery
// take longer than most calls.
func (k *KubeClients) API(ctx context.Context, ref cluster.Ref) (KubeAPI, cluster.Record, error) {
	rec, bundle, err := OpenCluster(ctx, k.Store, ref)
	if err != nil {
		return nil, rec, err
	}
	if rec.Endpoint == "" {
		return nil, rec, fault.New(fault.NotYet, "open Kubernetes API", "the cluster has no endpoint yet")
	}
	api, err := k.cached(ctx, rec, bundle, "")
	return api, rec, err
}

// Serves reports whether the API server at the address of a control plane is ready, which includes its storage. Without an address it asks the endpoint.
func (k *KubeClients) Serves(ctx context.Context, rec cluster.Record, bundle secrets.Value, address string) bool {
	return k.Readiness(ctx, rec, bundle, address) == nil
}

// Readiness is Serves with the cause. Errors: NotYet if the API server answers that it is not ready.
func (k *KubeClients) Readiness(ctx context.Context, rec cluster.Record, bundle secrets.Value, address string) error {
	api, err := k.cached(ctx, rec, bundle, address)
	if err != nil {
		return err
	}
	return Ready(ctx, api)
}

// cached returns the client for one control plane, or for the endpoint if node is empty.
func (k *KubeClients) cached(ctx context.Context, rec cluster.Record, bundle secrets.Value, node string) (KubeAPI, error) {
	key := rec.Ref.UID + " " + rec.Endpoint + " " + node + " " + rec.Pinned.Bundle // another one while a secret is replaced
	k.mu.Lock()
	defer k.mu.Unlock()
	if c, ok := k.apis[key]; ok && time.Since(c.opened) < KubeClientLife {
		return c.api, nil
	}
	api, err := k.Kube.Open(ctx, rec, bundle, node)
	if err != nil {
		return nil, err
	}
	if k.apis == nil {
		k.apis = map[string]kubeClient{}
	}
	k.apis[key] = kubeClient{api: api, opened: time.Now()}
	return api, nil
}

// kubeconfigLife is how long a client of a given kubeconfig is used before the reference is read
// again: its credentials may be renewed at any time.
const kubeconfigLife = 5 * time.Minute

// Open returns a client for a target that is not None.
func (k *KubeClients) Open(ctx context.Context, t wire.KubeTarget) (KubeAPI, error) {
	if t.Kubeconfig == "" {
		api, _, err := k.API(ctx, t.Ref)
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
	if t.Kubeconfig != wire.InCluster {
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

// Dropped removes a client from the cache if its credentials were refused, so that the next call
// reads the kubeconfig again.
func (k *KubeClients) Dropped(t wire.KubeTarget, err error) {
	if t.Kubeconfig == "" || !fault.Is(err, fault.Unauthorized) {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.apis, "kubeconfig "+t.Kubeconfig)
}

// Node calls do for one node. An absent node is success, as is a cluster without access.
func (k *KubeClients) Node(ctx context.Context, t wire.KubeTarget, do func(context.Context, KubeAPI) error) error {
	if t.None {
		return nil
	}
	api, err := k.Open(ctx, t)
	if err != nil {
		return err
	}
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	err = do(ctx, api)
	k.Dropped(t, err)
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// APISilent is the detail of members whose nodes could not be read.
const APISilent = "the Kubernetes API does not answer yet"

// List lists the nodes of a target.
func (k *KubeClients) List(ctx context.Context, target wire.KubeTarget, api KubeAPI) ([]live.KubeNode, error) {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	nodes, err := api.Nodes(ctx)
	k.Dropped(target, err)
	return nodes, err
}

// NodeObjects returns the cluster's Node objects by name, or the reason why it cannot.
func (k *KubeClients) NodeObjects(ctx context.Context, ref cluster.Ref) (map[string]live.KubeNode, string) {
	api, _, err := k.API(ctx, ref)
	if err != nil {
		return nil, err.Error()
	}
	nodes, err := k.List(ctx, wire.KubeTarget{Ref: ref}, api)
	if err != nil {
		return nil, err.Error()
	}
	out := make(map[string]live.KubeNode, len(nodes))
	for _, n := range nodes {
		out[n.Name] = n
	}
	return out, ""
}

// OpenWithRecord returns a client and the record, which is empty for a cluster without one.
func (k *KubeClients) OpenWithRecord(ctx context.Context, t wire.KubeTarget) (KubeAPI, cluster.Record, error) {
	if t.Kubeconfig != "" {
		api, err := k.Open(ctx, t)
		return api, cluster.Record{}, err
	}
	return k.API(ctx, t.Ref)
}

// apiAt returns a client for one control plane, or the cached one for the endpoint if node is empty.
func (k *KubeClients) apiAt(ctx context.Context, ref cluster.Ref, node string) (KubeAPI, error) {
	if node == "" {
		return k.Open(ctx, wire.KubeTarget{Ref: ref})
	}
	rec, bundle, err := OpenCluster(ctx, k.Store, ref)
	if err != nil {
		return nil, err
	}
	return k.Kube.Open(ctx, rec, bundle, node)
}

// FirstAPI waits until a control plane answers, itself or through the endpoint, and returns the client
// that got the answer.
func (k *KubeClients) FirstAPI(ctx context.Context, ref cluster.Ref, address string, endpoint KubeAPI, t wire.Timing) (KubeAPI, error) {
	rec, bundle, err := OpenCluster(ctx, k.Store, ref)
	if err != nil {
		return nil, err
	}
	node, err := k.Kube.Open(ctx, rec, bundle, address)
	if err != nil {
		return nil, err
	}
	var first KubeAPI
	err = attempt.Poll(ctx, "wait for an API server", t.QuickPoll(), func(ctx context.Context) (bool, string, error) {
		first = node
		err := Ready(ctx, node)
		if err != nil { // the worker may reach the endpoint only
			first, err = endpoint, Ready(ctx, endpoint)
		}
		return err == nil, "asking " + address + " and " + rec.Endpoint, err
	})
	return first, err
}

// Ready asks an API server once.
func Ready(ctx context.Context, api KubeAPI) error {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	return api.Ready(ctx)
}

// OnNode calls do with the Kubernetes API of the cluster of a node.
func (k *KubeClients) OnNode(ctx context.Context, in NodeWorkInput, do func(context.Context, KubeAPI) error) error {
	api, _, err := k.API(ctx, in.Ref)
	if err != nil {
		return err
	}
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	return do(ctx, api)
}
