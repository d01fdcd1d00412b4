package worker

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/clients/helm"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/kube/gate"
	"github.com/ichor-project/ichor/internal/clients/kube/rotation"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// kubeAdapter implements activities.Kubernetes.
type kubeAdapter struct{}

func (kubeAdapter) Open(_ context.Context, rec cluster.Record, bundle secrets.Value, node string) (activities.KubeAPI, error) {
	releases, err := open(rec, bundle, node)
	if err != nil {
		return nil, err
	}
	return compose(releases.API, releases), nil
}

// kubeClient implements activities.KubeAPI.
type kubeClient struct {
	*kube.Client
	*kube.Manifests
	*kube.NodeObjects
	*kube.Drainer
	*kube.Health
	*kube.ControlPlanes
	*kube.Compatibility
	*kube.CloudObjects
	gate.Checker
	rotation.Credentials
	helm.Releases
}

// compose joins the parts of a client.
func compose(c *kube.Client, releases helm.Releases) kubeClient {
	return kubeClient{
		c, c.Manifests, c.NodeObjects, c.Drainer, c.Health, c.ControlPlanes, c.Compatibility, c.CloudObjects,
		gate.Checker{API: c},
		rotation.Credentials{API: c},
		releases,
	}
}

func open(rec cluster.Record, bundle secrets.Value, node string) (helm.Releases, error) {
	access := pki.Access{Bundle: bundle, Cluster: rec.Ref.Name, TTL: 2 * activities.KubeClientLife, Now: time.Now()}
	kubeconfig, err := pki.Kubeconfig(access, rec.Endpoint)
	if err != nil {
		return helm.Releases{}, err
	}
	c, err := kube.New(kubeconfig, kube.Options{Node: node})
	return helm.Releases{API: c, Kubeconfig: kubeconfig, Node: node}, err
}

// OpenRotation implements rotate.RotationObjects.
func (kubeAdapter) OpenRotation(_ context.Context, rec cluster.Record, bundle secrets.Value, node string) (rotate.RotationAPI, error) {
	releases, err := open(rec, bundle, node)
	if err != nil {
		return nil, err
	}
	return rotation.New(releases.API)
}

// OpenKubeconfig implements activities.Kubernetes.
func (kubeAdapter) OpenKubeconfig(_ context.Context, kubeconfig secrets.Value) (activities.KubeAPI, error) {
	if kubeconfig.Empty() {
		return withoutAddons(kube.NewInCluster(kube.Options{}))
	}
	return withoutAddons(kube.New(kubeconfig, kube.Options{}))
}

// withoutAddons is the API of a cluster that was opened by a kubeconfig. Such clusters have no addons.
func withoutAddons(c *kube.Client, err error) (activities.KubeAPI, error) {
	if err != nil {
		return nil, err
	}
	return compose(c, helm.Releases{}), nil
}
