package machineconfig

import (
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"

	"github.com/ichor-project/ichor/internal/model/program"
)

// MayBypassEtcd reports whether an egress selector may lead the storage connections of a config's API server away from Talos' etcd. Only a
// selector among the config's own files can show that it does not, such as one for Konnectivity.
func MayBypassEtcd(cfg coreconfig.Provider) bool {
	api := cfg.K8sAPIServerConfig()
	if api == nil || lastValues(program.AsRead(api.ExtraArgs()))[egressFlag] == "" {
		return false
	}
	files, _ := cfg.Machine().Files() // Talos' type never fails
	known := false
	for _, f := range files {
		if divertsEtcd(f.Content()) {
			return true
		}
		known = known || strings.Contains(f.Content(), "EgressSelectorConfiguration")
	}
	return !known
}
