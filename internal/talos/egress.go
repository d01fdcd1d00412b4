package talos

import (
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"go.yaml.in/yaml/v4"
)

// mayBypassEtcd reports whether an egress selector may lead the storage connections of a config's API server away from Talos' etcd. Only a
// selector among the config's own files can show that it does not, such as one for Konnectivity.
func mayBypassEtcd(cfg coreconfig.Provider) bool {
	api := cfg.K8sAPIServerConfig()
	if api == nil || lastValues(asRead(api.ExtraArgs()))[egressFlag] == "" {
		return false
	}
	type selection struct {
		Name       string
		Connection struct {
			ProxyProtocol string `yaml:"proxyProtocol"`
		}
	}
	files, _ := cfg.Machine().Files() // Talos' type never fails
	known := false
	for _, f := range files {
		var selector struct {
			Kind       string
			Selections []selection `yaml:"egressSelections"`
		}
		if yaml.Unmarshal([]byte(f.Content()), &selector) != nil || selector.Kind != "EgressSelectorConfiguration" {
			continue
		}
		if slices.ContainsFunc(selector.Selections, func(s selection) bool {
			return strings.EqualFold(s.Name, "etcd") && s.Connection.ProxyProtocol != "Direct"
		}) {
			return true
		}
		known = true
	}
	return !known
}
