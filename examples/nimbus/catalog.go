package nimbus

import (
	_ "embed"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// URLSetting is the worker's flag for the address of the API.
const URLSetting = "nimbus-url"

// nimbusReference says where workers find the token, unless a spec names another place.
const nimbusReference = "env:NIMBUS_TOKEN"

//go:embed controller.yaml
var controller string

// Catalog returns what is known about the cloud without a request. The entry of a real cloud is
// in internal/model/catalog, with the source of each value.
func Catalog() catalog.Cloud {
	return catalog.Cloud{
		Name: "nimbus", Title: "Nimbus", Zone: "north", Zones: []string{"north", "south"}, ZonalNetworks: true,
		UserDataMax: 32 << 10, MinDiskGiB: 10,
		Specifics: catalog.Specifics{Platform: "nocloud", ProviderID: "nimbus://MACHINE"},
		Defaults: catalog.Defaults{Credentials: nimbusReference, CIDR: "10.200.0.0/24", Controller: catalog.Controller{
			Manifest: controller, Releases: []catalog.Release{{Kubernetes: "v1.31", Tag: "v1.0.0"}},
			Secret: cluster.KubeSecret{Namespace: "kube-system", Name: "nimbus", Key: "token"},
		}},
		Environment: catalog.Environment{
			Prefix:   "NIMBUS_",
			Settings: []catalog.Setting{{Name: URLSetting, Usage: "Nimbus API", Default: "https://api.nimbus.example", ForLists: true}},
		},
	}
}
