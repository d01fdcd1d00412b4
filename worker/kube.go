package worker

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/helm"
	"github.com/ichor-project/ichor/internal/kube"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/talos"
)

// kubeAdapter implements activities.Kubernetes.
type kubeAdapter struct{}

func (kubeAdapter) Open(_ context.Context, rec cluster.Record, bundle secrets.Value, node string) (activities.KubeAPI, error) {
	return opened(open(rec, bundle, node))
}

// kubeClient implements activities.KubeAPI.
type kubeClient struct {
	*kube.Client
	helm.Releases
}

func open(rec cluster.Record, bundle secrets.Value, node string) (kubeClient, error) {
	access := talos.Access{Bundle: bundle, Cluster: rec.Ref.Name, TTL: 2 * activities.KubeClientLife, Now: time.Now()}
	kubeconfig, err := talos.Kubeconfig(access, rec.Endpoint)
	if err != nil {
		return kubeClient{}, err
	}
	c, err := kube.New(kubeconfig, kube.Options{Node: node})
	return kubeClient{c, helm.Releases{API: c, Kubeconfig: kubeconfig, Node: node}}, err
}

// OpenRotation implements activities.RotationObjects.
func (kubeAdapter) OpenRotation(_ context.Context, rec cluster.Record, bundle secrets.Value, node string) (activities.RotationAPI, error) {
	c, err := open(rec, bundle, node)
	if err != nil {
		return nil, err
	}
	return kube.NewRotation(c.Client)
}

// OpenKubeconfig implements activities.Kubernetes.
func (kubeAdapter) OpenKubeconfig(_ context.Context, kubeconfig secrets.Value) (activities.KubeAPI, error) {
	if kubeconfig.Empty() {
		c, err := kube.NewInCluster(kube.Options{})
		return opened(kubeClient{Client: c}, err)
	}
	c, err := kube.New(kubeconfig, kube.Options{})
	return opened(kubeClient{Client: c}, err) // such clusters have no addons
}

// opened returns a nil interface with an error, not one that contains a nil client.
func opened(c kubeClient, err error) (activities.KubeAPI, error) {
	if err != nil {
		return nil, err
	}
	return c, nil
}
