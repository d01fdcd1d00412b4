package talosnode

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"strconv"

	"sigs.k8s.io/yaml"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
)

// encryptionConfig is the file from which the API server of a node knows how to encrypt
// Secrets; empty if it does not. Talos renders it from a document of its own, or from one of
// two keys of the v1alpha1 config.
func encryptionConfig(c config.Provider) ([]byte, error) {
	object := map[string]any{}

	if own := c.K8sEtcdEncryptionConfig(); own != nil {
		maps.Copy(object, own.EtcdEncryptionConfig())
	} else if cluster := c.Cluster(); cluster != nil {
		var providers []any

		add := func(kind, name, secret string) {
			if secret != "" {
				providers = append(providers, map[string]any{kind: map[string]any{"keys": []any{map[string]any{"name": name, "secret": secret}}}})
			}
		}
		add("secretbox", "key2", cluster.SecretboxEncryptionSecret())
		add("aescbc", "key1", cluster.AESCBCEncryptionSecret())

		if len(providers) > 0 {
			object["resources"] = []any{map[string]any{
				"resources": []any{"secrets"}, "providers": append(providers, map[string]any{"identity": map[string]any{}}),
			}}
		}
	}

	if len(object) == 0 {
		return nil, nil
	}

	object["apiVersion"], object["kind"] = "apiserver.config.k8s.io/v1", "EncryptionConfiguration"

	return yaml.Marshal(object)
}

// secretsVersion counts the changes of the certificates and keys that the static pods of a
// control plane get.
type secretsVersion struct {
	sum     [sha256.Size]byte
	version int
}

// publishSecrets publishes the version of the secrets that a config gives to the static pods.
func (svc *kubernetesService) publishSecrets(k *kubernetesConfig) {
	all := append([][]byte{
		k.caCert, k.caKey, k.acceptedCAs, k.aggregatorCert, k.aggregKey, k.acceptedAggregators, k.serviceAccount, k.encryption,
		[]byte(k.bootstrapToken),
	}, k.tokenKeys...)
	sum := sha256.Sum256(bytes.Join(all, []byte{0}))

	svc.s.mu.Lock()
	if svc.secrets.sum != sum {
		svc.secrets = secretsVersion{sum: sum, version: svc.secrets.version + 1}
	}

	version := strconv.Itoa(svc.secrets.version)
	svc.s.mu.Unlock()

	publish(svc.s, k8s.NewSecretsStatus(k8s.ControlPlaneNamespaceName, k8s.StaticPodSecretsStaticPodID), func(r *k8s.SecretsStatus) {
		r.TypedSpec().Ready, r.TypedSpec().Version = true, version
	})
}

// secretsVersion is the version that the annotation of static pods names.
func (svc *kubernetesService) secretsVersion() string {
	svc.s.mu.Lock()
	defer svc.s.mu.Unlock()

	return strconv.Itoa(svc.secrets.version)
}
