package rekey

import (
	"slices"

	"github.com/siderolabs/crypto/x509"
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	machinery "github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// HasSecret reports whether a complete machine config, plain or compressed, uses the first of the versions of a secret and accepts
// exactly the others, if it has room for them. It does not if a patch sets the secret, too. A config without the secret, such as that of
// a worker for most, has what it needs.
func HasSecret(config secrets.Value, name cluster.SecretName, v Versions, order []rotationplan.SecretVersion) (bool, error) {
	cfg, err := machineconfig.ReadConfig(config.Reveal())
	if err != nil {
		return false, err
	}
	all, err := v.read()
	if err != nil {
		return false, err
	}
	have, err := secretsIn(cfg, name)
	if err != nil || len(have) == 0 {
		return err == nil, err
	}
	if holdsOne(cfg, name) {
		order = order[:1]
	}
	for _, version := range []rotationplan.SecretVersion{rotationplan.OldSecret, rotationplan.NewSecret} {
		id, err := idOf(all[version], name)
		if err != nil {
			return false, err
		}
		if slices.Contains(have, id) != slices.Contains(order, version) || (have[0] == id) != (order[0] == version) {
			return false, nil
		}
	}
	return true, nil
}

// idOf is what secretsIn returns for the secret of a bundle.
func idOf(b *machinery.Bundle, name cluster.SecretName) (string, error) {
	switch name {
	case cluster.TalosCA:
		return string(b.Certs.OS.Crt), nil
	case cluster.KubernetesCA:
		return string(b.Certs.K8s.Crt), nil
	case cluster.AggregatorCA:
		return string(b.Certs.K8sAggregator.Crt), nil
	case cluster.ServiceAccountKey:
		key, err := b.Certs.K8sServiceAccount.GetKey()
		if err != nil {
			return "", fault.New(fault.Internal, "read the PKI bundle", "its service account key cannot be read")
		}
		return string(key.GetPublicKeyPEM()), nil
	case cluster.BootstrapToken:
		return b.Secrets.BootstrapToken, nil
	case cluster.MachineToken:
		return b.TrustdInfo.Token, nil
	case cluster.EncryptionKey:
		return b.Secrets.SecretboxEncryptionSecret, nil
	}
	return "", fault.New(fault.Invalid, "read the PKI bundle", "there is no secret %q", string(name))
}

// secretsIn returns the versions of a secret in a config: the one in use, and those that are accepted. It is empty if the node does
// not need the secret.
func secretsIn(cfg coreconfig.Provider, name cluster.SecretName) ([]string, error) {
	var out []string
	switch name {
	case cluster.TalosCA:
		m := cfg.Machine().Security()
		if ca := m.IssuingCA(); ca != nil {
			out = append(out, string(ca.Crt))
		}
		out = append(out, certificatesOf(m.AcceptedCAs())...)
	case cluster.KubernetesCA:
		if ca := cfg.K8sAPIServerCAConfig(); ca != nil { // the one in use comes first
			out = certificatesOf(ca.AcceptedCAs())
		}
	case cluster.AggregatorCA:
		if ca := cfg.K8sAggregatorCAConfig(); ca != nil { // as above
			out = certificatesOf(ca.AcceptedCAs())
		}
	case cluster.ServiceAccountKey:
		if sa := cfg.K8sServiceAccountConfig(); sa != nil && cfg.Machine().Type().IsControlPlane() { // as above
			for _, key := range sa.AcceptedKeys() {
				out = append(out, string(key.Key))
			}
		}
	case cluster.BootstrapToken:
		token := cfg.Cluster().Token()
		out = []string{token.ID() + "." + token.Secret()}
	case cluster.MachineToken:
		out = []string{cfg.Machine().Security().Token()}
	case cluster.EncryptionKey:
		for _, doc := range cfg.Documents() {
			d, ok := doc.(*k8s.KubeEtcdEncryptionConfigV1Alpha1)
			if !ok {
				continue
			}
			box, err := secretbox(d)
			if err != nil {
				return nil, err
			}
			for _, k := range keysOf(box) {
				out = append(out, k.secret)
			}
		}
		if len(out) == 0 && cfg.Machine().Type().IsControlPlane() { // patches have removed the document, so the older fields have the key
			out = []string{cfg.Cluster().SecretboxEncryptionSecret(), cfg.Cluster().AESCBCEncryptionSecret()}
		}
	}
	return out, nil
}

func certificatesOf(authorities []*x509.PEMEncodedCertificate) []string {
	out := make([]string, 0, len(authorities))
	for _, ca := range authorities {
		out = append(out, string(ca.Crt))
	}
	return out
}
