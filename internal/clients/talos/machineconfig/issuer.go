package machineconfig

import (
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
)

// issuerFlag replaces the issuers that Talos derives from the config. The API server signs with the first, and accepts all.
const issuerFlag = "service-account-issuer"

// issuersOf returns the issuers of a control plane's API server.
func issuersOf(cfg coreconfig.Provider) []string {
	if api := cfg.K8sAPIServerConfig(); api != nil && len(api.ExtraArgs()[issuerFlag]) > 0 {
		return api.ExtraArgs()[issuerFlag]
	}
	if accounts := cfg.K8sServiceAccountConfig(); accounts != nil {
		return append([]string{accounts.IssuerURL()}, accounts.AcceptedIssuers()...)
	}
	return nil
}

// withIssuer makes the API server accept an issuer, and with signs name it in new tokens. The audiences stay, and so do the other issuers, so
// running pods keep their access. A patch that has chosen the issuer is left alone.
func withIssuer(cfg coreconfig.Provider, contract *coreconfig.VersionContract, issuer string, signs bool) (coreconfig.Provider, error) {
	others := issuersOf(cfg)
	if len(others) == 0 || others[0] != cfg.K8sClusterConfig().ClusterEndpoint().String() || cfg.K8sAPIServerConfig().ExtraArgs()[issuerFlag] != nil {
		return cfg, nil
	}
	args := map[string]any{issuerFlag: append(others, issuer)}
	if signs {
		args[issuerFlag] = append([]string{issuer}, others...)
	}
	if asDocument(cfg, contract, k8s.KubeAPIServerConfig) {
		return merge(cfg, map[string]any{"apiVersion": "v1alpha1", "kind": k8s.KubeAPIServerConfig, "extraArgs": args})
	}
	return merge(cfg, map[string]any{"cluster": map[string]any{"apiServer": map[string]any{"extraArgs": args}}})
}
