package cluster

import "time"

// SecretName names a secret of a cluster that can be replaced while the cluster runs.
type SecretName string

// Secrets that can be replaced.
const (
	// TalosCA signs the certificates of the machine API and of talosconfigs.
	TalosCA SecretName = "talos-ca"
	// KubernetesCA signs those of the Kubernetes API, of kubelets and of kubeconfigs.
	KubernetesCA SecretName = "kubernetes-ca"
	// AggregatorCA signs the certificate with which an API server vouches for a user, to extension API servers and to other API servers.
	AggregatorCA SecretName = "aggregator-ca"
	// ServiceAccountKey signs the tokens of service accounts.
	ServiceAccountKey SecretName = "service-account-key"
	// BootstrapToken gets a kubelet its first certificate.
	BootstrapToken SecretName = "bootstrap-token"
	// MachineToken gets a worker node the certificate of its machine API from a control plane.
	MachineToken SecretName = "machine-token"
	// EncryptionKey encrypts Kubernetes Secrets in etcd.
	EncryptionKey SecretName = "encryption-key"
)

// SecretNames lists them in the order in which they are replaced. Those that can read another come before it.
func SecretNames() []SecretName {
	return []SecretName{TalosCA, KubernetesCA, AggregatorCA, ServiceAccountKey, BootstrapToken, MachineToken, EncryptionKey}
}

// RotationPhase says which of two secrets a machine config uses, and which it accepts.
type RotationPhase string

// Phases of a rotation, in order.
const (
	// RotationAccept uses the old secret and accepts the new one.
	RotationAccept RotationPhase = "accept"
	// RotationUse uses the new one and accepts the old one.
	RotationUse RotationPhase = "use"
	// RotationDrop has only the new one.
	RotationDrop RotationPhase = "drop"
)

// Rotation is the replacement of a secret that has begun and not ended. The record's bundle and base configs are those
// of its phases, so everything that reads them takes part in it.
type Rotation struct {
	// ID is part of the store keys of what belongs to it.
	ID     string     `json:"id"`
	Secret SecretName `json:"secret"`
	// Old and New are store keys of PKI bundles, with the secret before and after.
	Old string `json:"old"`
	New string `json:"new"`
	// ControlPlanes and Workers are the phases of the base configs; empty before the first.
	ControlPlanes RotationPhase `json:"controlPlanes,omitempty"`
	Workers       RotationPhase `json:"workers,omitempty"`
	// Since is when the last phase was recorded, Settled when all nodes had it, if something has to pass after that.
	Since   time.Time `json:"since"`
	Settled time.Time `json:"settled,omitzero"`
}

// Revoked is what finished rotations have removed from the objects of a cluster. An older snapshot of etcd brings it back.
type Revoked struct {
	// Tokens are the ids of bootstrap tokens, which are their public part.
	Tokens []string `json:"tokens,omitempty"`
	// Authorities means that extension API servers have trusted another authority.
	Authorities bool `json:"authorities,omitempty"`
}

// IsZero reports whether nothing was revoked.
func (r Revoked) IsZero() bool { return len(r.Tokens) == 0 && !r.Authorities }

// Names of objects in kube-system.
const (
	// ExtensionTrust is the ConfigMap with the authorities whose clients extension API servers accept. Each API server adds its own, also when
	// the ConfigMap is gone, and removes only expired ones (Kubernetes' controller clusterauthenticationtrust).
	ExtensionTrust = "extension-apiserver-authentication"
	// TokenSecretPrefix and the id of a bootstrap token are the name of its Secret.
	TokenSecretPrefix = "bootstrap-token-"
)

// ClientTier is a part of the workloads that use the Kubernetes API.
type ClientTier string

// Tiers, in the order of their restart. A node sends to the former addresses of pods until its own agents can watch the API again, so these come
// before anything that gets a new address.
const (
	// TierNetwork are the DaemonSets of the system on the network of the host: kube-proxy and the agents of the CNI.
	TierNetwork ClientTier = "network"
	// TierDNS is the cluster's name server.
	TierDNS ClientTier = "dns"
	// TierOthers are all others.
	TierOthers ClientTier = "others"
)
