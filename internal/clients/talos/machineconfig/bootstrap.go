package machineconfig

import (
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/gendata"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// PredictBootstrapImages says which images a control plane with this config will
// render once it runs a version of Talos. The defaults of a release are known of
// the one that machinery belongs to and of no other: patch releases change them.
// Error: Internal, without content, when the config cannot be read.
func PredictBootstrapImages(machineConfig secrets.Value, version string) (live.BootstrapImages, error) {
	cfg, err := ReadConfig(machineConfig.Reveal())
	if err != nil {
		return live.BootstrapImages{}, err
	}
	out := live.BootstrapImages{Proxy: ImagesOf(cfg).Proxy}
	const coreDNS = constants.CoreDNSImage + ":" + constants.DefaultCoreDNSVersion
	known := strings.TrimSpace(gendata.VersionTag) == version
	if c := cfg.K8sCoreDNSConfig(); c != nil && c.Enabled() && (known || c.Image() != coreDNS) {
		out.CoreDNS = c.Image()
	}
	const etcd = constants.EtcdImage + ":" + constants.DefaultEtcdVersion
	if c := cfg.Cluster(); c != nil && c.Etcd() != nil && (known || c.Etcd().Image() != etcd) {
		out.Etcd = c.Etcd().Image()
	}
	if known && cfg.K8sFlannelCNIConfig() != nil {
		out.Flannel = flannelImage + ":" + constants.FlannelVersion
	}
	return out, nil
}

// flannelImage is where Talos takes flannel from (its pkg/images).
const flannelImage = "ghcr.io/siderolabs/flannel"

// InlineManifests returns the inline manifests of a complete config as one. Error: Internal, without content, when the config cannot be read.
func InlineManifests(machineConfig secrets.Value) (secrets.Value, error) {
	cfg, err := ReadConfig(machineConfig.Reveal())
	if err != nil {
		return secrets.Value{}, err
	}
	var out []byte
	for _, m := range cfg.K8sInlineManifestConfigs() {
		out = append(out, "---\n"+m.Contents()+"\n"...)
	}
	return secrets.NewValue(out), nil
}
