package world

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	machinery "github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// config is what a node reads from a machine config. It never changes.
type config struct {
	trust
	text, digest string
	broken       bool
	// held says that the node joins neither Kubernetes nor etcd.
	held bool
	// discovers says that it uses the discovery service.
	discovers bool
	provider  coreconfig.Provider
	images    live.Images
	// versions are those of the kubelet and of the static pods, by component.
	versions      map[string]string
	elections     map[string]live.Election
	settings      plan.NodeSettings
	registersWith []cluster.Taint
	// fixed is the part that Talos 1.13 changes only with a reboot.
	fixed string
	// encrypts says which system volumes a new machine encrypts.
	encrypts map[string]bool
	// tokenKeys are the ids of the keys of service accounts, the signing one first.
	tokenKeys []string
	// aggregatorCAs are the authorities whose clients an API server believes who the user is.
	aggregatorCAs  authorities
	bootstrapToken string
	machineToken   string
	// kine is nil unless the API server stores its objects in a database.
	kine    *machineconfig.Kine
	kinePod live.SystemPod
}

func (c *configs) parse(text secrets.Value) (*config, error) {
	return cached(func() (*config, error) {
		cfg, err := configloader.NewFromBytes(text.Reveal())
		if err != nil {
			return nil, fault.Wrap(fault.Invalid, "read a machine config", err)
		}
		out := &config{text: string(text.Reveal()), provider: cfg, versions: map[string]string{}, encrypts: map[string]bool{}}
		out.broken, out.discovers = strings.Contains(out.text, Broken), len(cfg.DiscoveryServiceConfigs()) > 0
		if out.digest, err = c.Digest(text); err != nil {
			return nil, err
		}
		out.held = cfg.K8sNodeConfig() != nil && cfg.K8sNodeConfig().SkipNodeRegistration()
		if out.images, err = c.Images(text); err != nil {
			return nil, err
		}
		if out.settings, err = c.NodeSettings(text); err != nil {
			return nil, err
		}
		for name, image := range map[string]string{
			upgradeplan.ComponentKubelet: out.images.Kubelet, upgradeplan.ComponentAPIServer: out.images.APIServer,
			upgradeplan.ComponentControllerManager: out.images.ControllerManager, upgradeplan.ComponentScheduler: out.images.Scheduler,
		} {
			if image != "" {
				out.versions[name] = cluster.ImageTag(image)
			}
		}
		if strings.Contains(out.text, "egress-selector-config-file") {
			if k, err := machineconfig.KineOf(text); err == nil {
				out.kine = &k
				out.kinePod, _ = machineconfig.KinePod(text) // it has one
			}
		}
		out.elections = talos.Elections(cfg)
		out.readSecrets(cfg)
		return out, out.readMachine(cfg)
	}, "parse", text)
}

func (c *config) readSecrets(cfg coreconfig.Provider) {
	c.bootstrapToken = cfg.Cluster().Token().ID() + "." + cfg.Cluster().Token().Secret()
	security := cfg.Machine().Security()
	c.machineToken, c.talosCAs = security.Token(), authoritiesOf(security.IssuingCA().Crt)
	for _, ca := range security.AcceptedCAs() {
		c.talosCAs = append(c.talosCAs, authoritiesOf(ca.Crt)...)
	}
	for _, ca := range cfg.K8sAPIServerCAConfig().AcceptedCAs() {
		c.kubeCAs = append(c.kubeCAs, authoritiesOf(ca.Crt)...)
	}
	if cfg.Machine().Type().IsControlPlane() {
		for _, ca := range cfg.K8sAggregatorCAConfig().AcceptedCAs() {
			c.aggregatorCAs = append(c.aggregatorCAs, authoritiesOf(ca.Crt)...)
		}
		for _, key := range cfg.K8sServiceAccountConfig().AcceptedKeys() {
			sum := sha256.Sum256([]byte(authoritiesOf(key.Key)[0]))
			c.tokenKeys = append(c.tokenKeys, base64.RawURLEncoding.EncodeToString(sum[:]))
		}
	}
}

// readMachine reads the rest. Source of fixed: CanApplyImmediate of machined, Talos 1.13.
func (c *config) readMachine(cfg coreconfig.Provider) error {
	for _, id := range []string{"STATE", "EPHEMERAL"} {
		volume, _ := cfg.Volumes().ByName(id)
		c.encrypts[id] = volume.Encryption() != nil || cfg.Machine().SystemDiskEncryption().Get(id) != nil
	}
	m := cfg.RawV1Alpha1().MachineConfig
	fixed, err := yaml.Marshal([]any{m.MachineToken, m.MachineDisks, m.MachineFiles, m.MachineEnv, m.MachineSystemDiskEncryption, m.MachineUdev})
	if err != nil {
		return err
	}
	c.fixed = string(fixed)
	taints, err := json.Marshal(cfg.K8sKubeletConfig().ExtraConfig()["registerWithTaints"])
	if err != nil {
		return err
	}
	return json.Unmarshal(taints, &c.registersWith)
}

// staticPods returns the annotations of the static pods by their names. Every change of the config restarts them.
func (c *config) staticPods() map[string]map[string]string {
	out := map[string]map[string]string{}
	for name := range c.versions {
		if name != upgradeplan.ComponentKubelet {
			out[name] = map[string]string{"talos.dev/config-version": c.digest}
		}
	}
	return out
}

func (c *config) bootstrapManifests() []byte {
	return fmt.Appendf(nil, `apiVersion: apps/v1
kind: DaemonSet
metadata: {namespace: kube-system, name: kube-proxy}
spec: {template: {spec: {containers: [{name: kube-proxy, image: %q}]}}}
`, c.images.Proxy)
}

// client returns the authorities of a client with a PKI bundle.
func (*configs) client(bundle secrets.Value) (trust, error) {
	return cached(func() (trust, error) {
		var b machinery.Bundle
		if err := yaml.Unmarshal(bundle.Reveal(), &b); err != nil || b.Certs == nil {
			return trust{}, fault.New(fault.Internal, "read the PKI bundle", "it is none")
		}
		return trust{authoritiesOf(b.Certs.OS.Crt), authoritiesOf(b.Certs.K8s.Crt)}, nil
	}, "client", bundle)
}
