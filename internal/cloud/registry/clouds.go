package registry

import (
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
)

// Clouds returns what opens each cloud of the catalog, by its name.
func Clouds() map[string]cloud.Open {
	return map[string]cloud.Open{
		"aws":        openAWS,
		"cloudscale": cloudscale.Open,
		"machines":   openMachines,
	}
}
