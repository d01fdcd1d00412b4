// Package rekey replaces a secret in PKI bundles and machine configs, and finds which versions of it a config has. It contacts no node.
package rekey

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/siderolabs/crypto/x509"
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/rotatepatcher"
	machinery "github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	"github.com/siderolabs/talos/pkg/machinery/config/types/meta"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// RenewSecret returns a PKI bundle in which one secret is a new one. Every call makes a different one. Error: Invalid for
// unknown contracts and secrets.
func RenewSecret(bundle secrets.Value, contract string, name cluster.SecretName, now time.Time) (secrets.Value, error) {
	const op = "make a new secret"
	b, err := pki.LoadBundle(bundle, now)
	if err != nil {
		return secrets.Value{}, err
	}
	made, err := pki.NewBundle(contract, now)
	if err != nil {
		return secrets.Value{}, err
	}
	fresh, err := pki.LoadBundle(made, now)
	if err != nil {
		return secrets.Value{}, err
	}
	switch name {
	case cluster.TalosCA:
		b.Certs.OS = fresh.Certs.OS
	case cluster.KubernetesCA:
		b.Certs.K8s = fresh.Certs.K8s
	case cluster.AggregatorCA:
		b.Certs.K8sAggregator = fresh.Certs.K8sAggregator
	case cluster.ServiceAccountKey:
		b.Certs.K8sServiceAccount = fresh.Certs.K8sServiceAccount
	case cluster.BootstrapToken:
		b.Secrets.BootstrapToken = fresh.Secrets.BootstrapToken
	case cluster.MachineToken:
		b.TrustdInfo = fresh.TrustdInfo
	case cluster.EncryptionKey:
		b.Secrets.SecretboxEncryptionSecret, b.Secrets.AESCBCEncryptionSecret = fresh.Secrets.SecretboxEncryptionSecret, ""
	default:
		return secrets.Value{}, fault.New(fault.Invalid, op, "there is no secret %q", string(name))
	}
	return pki.EncodeBundle(b)
}

// Versions are PKI bundles with the old and the new version of one secret.
type Versions struct{ Old, New secrets.Value }

// read decodes both bundles.
func (v Versions) read() (map[rotationplan.SecretVersion]*machinery.Bundle, error) {
	out := map[rotationplan.SecretVersion]*machinery.Bundle{}
	for version, bundle := range map[rotationplan.SecretVersion]secrets.Value{rotationplan.OldSecret: v.Old, rotationplan.NewSecret: v.New} {
		b, err := pki.LoadBundle(bundle, time.Time{})
		if err != nil {
			return nil, err
		}
		out[version] = b
	}
	return out, nil
}

// ClientBundle returns the bundle for clients of a cluster: it signs with the version shows of an authority, and trusts servers
// of any of the versions trusts. Certificates that it trusts follow the one that it signs with. Of other secrets it has the
// version shows.
func ClientBundle(v Versions, name cluster.SecretName, shows rotationplan.SecretVersion, trusts []rotationplan.SecretVersion) (secrets.Value, error) {
	all, err := v.read()
	if err != nil {
		return secrets.Value{}, err
	}
	b := all[shows]
	pair := func(of *machinery.Bundle) **x509.PEMEncodedCertificateAndKey {
		if name == cluster.TalosCA {
			return &of.Certs.OS
		}
		return &of.Certs.K8s
	}
	if name == cluster.TalosCA || name == cluster.KubernetesCA {
		own := *pair(b)
		certs := [][]byte{own.Crt} // signing takes the first, also where it is not trusted
		for _, t := range trusts {
			if t != shows {
				certs = append(certs, (*pair(all[t])).Crt)
			}
		}
		*pair(b) = &x509.PEMEncodedCertificateAndKey{Crt: bytes.Join(certs, nil), Key: own.Key}
	}
	return pki.EncodeBundle(b)
}

// SetSecret returns a stored base config with the versions of a secret in order: it uses the first, and accepts the others
// if it has room for them. Versions that are not listed are removed, and accepted authorities that are none of them stay. All else
// does not change. Safe to repeat. Errors: Internal when the config cannot be read; Invalid when it does not have the form in which
// Ichor writes it.
func SetSecret(base secrets.Value, name cluster.SecretName, v Versions, order []rotationplan.SecretVersion) (secrets.Value, error) {
	const op = "change a secret in the base config"
	cfg, err := configloader.NewFromBytes(base.Reveal())
	if err != nil {
		return secrets.Value{}, fault.New(fault.Internal, op, "the stored base config cannot be read")
	}
	all, err := v.read()
	if err != nil {
		return secrets.Value{}, err
	}
	var next coreconfig.Provider
	switch name {
	case cluster.TalosCA:
		next, err = setTalosCA(cfg, all, order)
	case cluster.KubernetesCA:
		next, err = setKubernetesCA(cfg, all, order)
	case cluster.AggregatorCA:
		next, err = setAggregatorCA(cfg, all, order)
	case cluster.ServiceAccountKey:
		next, err = setServiceAccountKey(cfg, all, order)
	case cluster.BootstrapToken:
		next, err = cfg.PatchV1Alpha1(func(c *v1alpha1.Config) error {
			c.ClusterConfig.BootstrapToken = all[order[0]].Secrets.BootstrapToken
			return nil
		})
	case cluster.MachineToken:
		next, err = cfg.PatchV1Alpha1(func(c *v1alpha1.Config) error {
			c.MachineConfig.MachineToken = all[order[0]].TrustdInfo.Token
			return nil
		})
	case cluster.EncryptionKey:
		next, err = setEncryptionKey(cfg, all, order)
	default:
		err = fault.New(fault.Invalid, op, "there is no secret %q", string(name))
	}
	if err != nil {
		return secrets.Value{}, fault.New(fault.Invalid, op, "%s", machineconfig.Explain(err))
	}
	if message := machineconfig.Validate(next); message != "" {
		return secrets.Value{}, fault.New(fault.Invalid, op, "%s", message)
	}
	was, err := machineconfig.DigestOf(cfg)
	if err != nil {
		return secrets.Value{}, err
	}
	if is, err := machineconfig.DigestOf(next); err != nil || is == was {
		return base, err
	}
	raw, err := machineconfig.Encode(next)
	if err != nil {
		return secrets.Value{}, err
	}
	return secrets.NewValue(raw), nil
}

type bundles = map[rotationplan.SecretVersion]*machinery.Bundle

func setTalosCA(cfg coreconfig.Provider, all bundles, order []rotationplan.SecretVersion) (coreconfig.Provider, error) {
	planes := cfg.Machine().Type().IsControlPlane()
	return cfg.PatchV1Alpha1(func(c *v1alpha1.Config) error {
		own := all[order[0]].Certs.OS
		c.MachineConfig.MachineCA = &x509.PEMEncodedCertificateAndKey{Crt: own.Crt}
		if planes {
			c.MachineConfig.MachineCA.Key = own.Key
		}
		accepted := slices.DeleteFunc(slices.Clone(c.MachineConfig.MachineAcceptedCAs), func(ca *x509.PEMEncodedCertificate) bool {
			return bytes.Equal(ca.Crt, all[rotationplan.OldSecret].Certs.OS.Crt) || bytes.Equal(ca.Crt, all[rotationplan.NewSecret].Certs.OS.Crt)
		})
		for _, version := range order[1:] {
			accepted = append(accepted, &x509.PEMEncodedCertificate{Crt: all[version].Certs.OS.Crt})
		}
		c.MachineConfig.MachineAcceptedCAs = accepted
		return nil
	})
}

func setKubernetesCA(cfg coreconfig.Provider, all bundles, order []rotationplan.SecretVersion) (coreconfig.Provider, error) {
	// Both are removed from the accepted ones first: in configs of contract v1.13 the patcher adds duplicates.
	steps := []rotatepatcher.PatcherFunc{
		rotatepatcher.K8sDeleteAcceptedCA(all[rotationplan.OldSecret].Certs.K8s.Crt),
		rotatepatcher.K8sDeleteAcceptedCA(all[rotationplan.NewSecret].Certs.K8s.Crt),
		rotatepatcher.K8sSetCA(all[order[0]].Certs.K8s),
	}
	for _, version := range order[1:] {
		steps = append(steps, rotatepatcher.K8sAddAcceptedCA(all[version].Certs.K8s.Crt))
	}
	for _, step := range steps {
		var err error
		if cfg, err = step(cfg); err != nil {
			return nil, err
		}
	}
	return cfg, nil
}

func setAggregatorCA(cfg coreconfig.Provider, all bundles, order []rotationplan.SecretVersion) (coreconfig.Provider, error) {
	own := all[order[0]].Certs.K8sAggregator
	if holdsOne(cfg, cluster.AggregatorCA) {
		return cfg.PatchV1Alpha1(func(c *v1alpha1.Config) error {
			if cfg.Machine().Type().IsControlPlane() {
				c.ClusterConfig.ClusterAggregatorCA = own //nolint:staticcheck // the only form before contract v1.14
			}
			return nil
		})
	}
	return container.PatchDocument(cfg, func(doc *k8s.KubeAggregatorCAConfigV1Alpha1) error {
		doc.AggregatorIssuingCA = &meta.CertificateAndKey{Cert: string(own.Crt), Key: string(own.Key)}
		accepted := slices.DeleteFunc(slices.Clone(doc.AggregatorAcceptedCAs), func(ca string) bool {
			return ca == string(all[rotationplan.OldSecret].Certs.K8sAggregator.Crt) || ca == string(all[rotationplan.NewSecret].Certs.K8sAggregator.Crt)
		})
		for _, version := range order[1:] {
			accepted = append(accepted, string(all[version].Certs.K8sAggregator.Crt))
		}
		doc.AggregatorAcceptedCAs = accepted
		return nil
	})
}

// holdsOne reports whether a config has room for only one version of a secret that can be replaced all the same.
func holdsOne(cfg coreconfig.Provider, name cluster.SecretName) bool {
	return name == cluster.BootstrapToken || name == cluster.MachineToken || name == cluster.AggregatorCA && !cfg.Has(k8s.KubeAggregatorCAConfig)
}

func setServiceAccountKey(cfg coreconfig.Provider, all bundles, order []rotationplan.SecretVersion) (coreconfig.Provider, error) {
	public := map[rotationplan.SecretVersion]string{}
	for _, version := range []rotationplan.SecretVersion{rotationplan.OldSecret, rotationplan.NewSecret} {
		key, err := all[version].Certs.K8sServiceAccount.GetKey()
		if err != nil {
			return nil, err
		}
		public[version] = string(key.GetPublicKeyPEM())
	}
	return container.PatchDocument(cfg, func(doc *k8s.KubeServiceAccountConfigV1Alpha1) error {
		doc.ServiceIssuer.PrivateKey = string(all[order[0]].Certs.K8sServiceAccount.Key)
		accepted := slices.DeleteFunc(slices.Clone(doc.ServiceAccepted.PublicKeys), func(key string) bool {
			return key == public[rotationplan.OldSecret] || key == public[rotationplan.NewSecret]
		})
		for _, version := range order[1:] {
			accepted = append(accepted, public[version])
		}
		doc.ServiceAccepted.PublicKeys = accepted
		return nil
	})
}

// setEncryptionKey changes the list of keys for Secrets. Data names the key that encrypted it, so a key keeps its name. Keys
// that are neither version were accepted for a restored snapshot; they go with the old one.
func setEncryptionKey(cfg coreconfig.Provider, all bundles, order []rotationplan.SecretVersion) (coreconfig.Provider, error) {
	return container.PatchDocument(cfg, func(doc *k8s.KubeEtcdEncryptionConfigV1Alpha1) error {
		box, err := secretbox(doc)
		if err != nil {
			return err
		}
		had := keysOf(box)
		var keys []encryptionKey
		for _, version := range order {
			secret := all[version].Secrets.SecretboxEncryptionSecret
			key := encryptionKey{keyName(secret), secret}
			if i := slices.IndexFunc(had, func(k encryptionKey) bool { return k.secret == secret }); i >= 0 {
				key = had[i]
			}
			if !slices.Contains(keys, key) { // after a restoration both versions are the same
				keys = append(keys, key)
			}
		}
		if len(order) > 1 {
			for _, k := range had {
				if !slices.Contains(keys, k) {
					keys = append(keys, k)
				}
			}
		}
		setKeys(box, keys)
		return nil
	})
}

// AcceptEncryptionKeys returns the base config of a control plane that can read also what was encrypted with the keys of a
// former one. It encrypts with the same key as before. Configs without a list of keys do not change.
func AcceptEncryptionKeys(base, former secrets.Value) (secrets.Value, error) {
	const op = "accept previous encryption keys"
	cfg, err := configloader.NewFromBytes(base.Reveal())
	if err != nil {
		return secrets.Value{}, fault.New(fault.Internal, op, "the stored base config cannot be read")
	}
	old, err := configloader.NewFromBytes(former.Reveal())
	if err != nil {
		return secrets.Value{}, fault.New(fault.Internal, op, "the previous base config cannot be read")
	}
	var add []encryptionKey
	for _, doc := range old.Documents() {
		if d, ok := doc.(*k8s.KubeEtcdEncryptionConfigV1Alpha1); ok {
			box, err := secretbox(d)
			if err != nil {
				return secrets.Value{}, err
			}
			add = keysOf(box)
		}
	}
	next, err := container.PatchDocument(cfg, func(doc *k8s.KubeEtcdEncryptionConfigV1Alpha1) error {
		box, err := secretbox(doc)
		if err != nil {
			return err
		}
		keys := keysOf(box)
		for _, k := range add {
			i := slices.IndexFunc(keys, func(o encryptionKey) bool { return o.secret == k.secret })
			if i < 0 {
				keys = append(keys, k)
				continue
			}
			keys[i].name = k.name // by which data names it; a config that was rendered anew has another
		}
		setKeys(box, keys)
		return nil
	})
	if err != nil {
		return secrets.Value{}, fault.New(fault.Invalid, op, "%s", machineconfig.Explain(err))
	}
	raw, err := machineconfig.Encode(next)
	if err != nil {
		return secrets.Value{}, err
	}
	return secrets.NewValue(raw), nil
}

// encryptionKey is a key for Secrets in etcd.
type encryptionKey struct{ name, secret string }

// keyName tells a key from others without revealing it.
func keyName(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return "key-" + hex.EncodeToString(sum[:4])
}

// secretbox returns the provider that encrypts Secrets, in the form in which Talos generates it: the first, with a list of keys.
func secretbox(doc *k8s.KubeEtcdEncryptionConfigV1Alpha1) (map[string]any, error) {
	resources, _ := doc.Config.Object["resources"].([]any)
	if len(resources) == 1 {
		entry, _ := resources[0].(map[string]any)
		names, _ := entry["resources"].([]any)
		providers, _ := entry["providers"].([]any)
		if len(names) == 1 && names[0] == "secrets" && len(providers) > 0 {
			first, _ := providers[0].(map[string]any)
			if box, ok := first["secretbox"].(map[string]any); ok {
				return box, nil
			}
		}
	}
	return nil, fault.New(fault.Invalid, "read the encryption keys", "the document KubeEtcdEncryptionConfig does not encrypt Secrets alone, with a secretbox")
}

func keysOf(box map[string]any) []encryptionKey {
	list, _ := box["keys"].([]any)
	out := make([]encryptionKey, 0, len(list))
	for _, item := range list {
		m, _ := item.(map[string]any)
		text := func(field string) string {
			if v, has := m[field]; has {
				return fmt.Sprint(v)
			}
			return ""
		}
		out = append(out, encryptionKey{text("name"), text("secret")})
	}
	return out
}

func setKeys(box map[string]any, keys []encryptionKey) {
	list := make([]any, 0, len(keys))
	for _, k := range keys {
		list = append(list, map[string]any{"name": k.name, "secret": k.secret})
	}
	box["keys"] = list
}
