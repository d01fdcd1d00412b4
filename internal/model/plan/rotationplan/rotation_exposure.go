package rotationplan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Exposure is something that a rotation does not replace, with what it allows a person who has kept it.
type Exposure struct {
	Name   string `json:"name"`
	Allows string `json:"allows"`
}

// exposures has all that a talosconfig or a kubeconfig of an administrator can read or leave behind. The machine config of a control plane has
// the whole PKI bundle.
//
// Source: Talos v1.13 and v1.14. It gives etcd one authority, and each node one secret for discovery.
var exposures = []Exposure{
	{"talos-ca", "talosconfigs stay valid, and can read all other secrets"},
	{"kubernetes-ca", "kubeconfigs stay valid"},
	{"aggregator-ca", "its key grants administrator access to Kubernetes"},
	{"service-account-key", "tokens stay valid, and its key grants administrator access to Kubernetes"},
	{"bootstrap-token", "it can join a node under any name"},
	{"encryption-key", "it decrypts the Secrets in etcd"},
	{"etcd-ca", "its key can read and write all objects, from the private network or a pod"},
	{"machine-token", "it can obtain a server certificate for the machine API, from the private network or a pod"},
	{"discovery-secret", "it can list and add nodes in Talos' discovery service, which KubeSpan trusts"},
	{"credentials in Secrets and config patches", "they stay valid, including cloud credentials"},
	{"objects that an administrator has created", "role bindings, pods and webhooks keep their access"},
}

// DatabaseExposure is that of a cluster with kine, beside the others.
var DatabaseExposure = Exposure{"the password of the database", "it can read and write all objects; change it, and apply the spec"}

// BucketExposure takes its place for a datastore with a replica.
var BucketExposure = Exposure{"the key of the bucket", "it can read the replica, and write what the next restore loads; replace it, and apply the spec"}

// Exposures returns what stays open when these secrets are replaced.
func Exposures(replaced []cluster.SecretName) []Exposure {
	return slices.DeleteFunc(slices.Clone(exposures), func(e Exposure) bool { return slices.Contains(replaced, cluster.SecretName(e.Name)) })
}
