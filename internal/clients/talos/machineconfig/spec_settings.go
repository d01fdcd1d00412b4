package machineconfig

import (
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// withSpecSettings adds what fields of the spec stand for. It follows the patches, so that it can extend what these have set.
func (req RenderRequest) withSpecSettings(cfg coreconfig.Provider, contract *coreconfig.VersionContract) (coreconfig.Provider, error) {
	net, err := req.network()
	if err == nil {
		cfg, err = withPorts(cfg, net, req.Spec.PortsOf(req.Group))
	}
	if err == nil {
		cfg, err = withExtensionSettings(cfg, contract, req.extensions())
	}
	if err == nil {
		cfg, err = withDataDisks(cfg, req.Spec, req.Group)
	}
	if err != nil || req.Role != cluster.RoleControlPlane {
		return cfg, err
	}
	if cfg, err = withAuthentication(cfg, req.Spec); err != nil || req.Spec.Endpoint.DNSName == "" {
		return cfg, err
	}
	names := []string{req.Spec.Endpoint.DNSName}
	if asDocument(cfg, contract, k8s.KubeAPIServerConfig) {
		return merge(cfg, map[string]any{"apiVersion": "v1alpha1", "kind": k8s.KubeAPIServerConfig, "certExtraSANs": names})
	}
	return merge(cfg, map[string]any{"cluster": map[string]any{"apiServer": map[string]any{"certSANs": names}}})
}
