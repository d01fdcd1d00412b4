package kube

import (
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/discovery"
	coordinationv1 "k8s.io/client-go/kubernetes/typed/coordination/v1"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// ToRESTConfig and the next three methods make a client the RESTClientGetter of Helm, whose watches need no timeout.
func (c *Client) ToRESTConfig() (*rest.Config, error) {
	out := rest.CopyConfig(c.Config)
	out.Timeout = 0
	return out, nil
}

// ToDiscoveryClient returns what knows the groups of the API.
func (c *Client) ToDiscoveryClient() (discovery.CachedDiscoveryInterface, error) {
	return c.discovery, nil
}

// ToRESTMapper returns what knows its kinds.
func (c *Client) ToRESTMapper() (meta.RESTMapper, error) { return c.Manifests.mapper, nil }

// ToRawKubeConfigLoader returns an empty kubeconfig.
func (*Client) ToRawKubeConfigLoader() clientcmd.ClientConfig { return &clientcmd.DirectClientConfig{} }

// Leases returns the client for Leases.
func (c *Client) Leases() coordinationv1.LeasesGetter { return c.Clientset.CoordinationV1() }

// Secrets returns the client for the Secrets of a namespace.
func (c *Client) Secrets(namespace string) typedcorev1.SecretInterface {
	return c.Clientset.CoreV1().Secrets(namespace)
}

// ServesAllGroups reports whether the API has named the kinds of each of its groups. Only then a kind that it lacks does not exist.
func (c *Client) ServesAllGroups() bool {
	_, _, err := c.discovery.ServerGroupsAndResources()
	return err == nil
}
