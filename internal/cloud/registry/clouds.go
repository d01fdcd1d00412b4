package registry

import (
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
	"github.com/ichor-project/ichor/internal/cloud/openstack"
)

// Clouds returns what opens each cloud of the catalog, by its name.
func Clouds() map[string]cloud.Open {
	return map[string]cloud.Open{
		"aws":        openAWS,
		"cloudscale": cloudscale.Open,
		"machines":   openMachines,
		"openstack":  openstack.Open,
	}
}
