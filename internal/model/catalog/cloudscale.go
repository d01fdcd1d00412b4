package catalog

import (
	_ "embed"
	"regexp"
	"strconv"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Settings of the worker for cloudscale.ch, and the value of the second with which user data has one YAML document.
const (
	CloudscaleURL           = "cloudscale-url"
	CloudscaleUserData      = "cloudscale-user-data"
	CloudscaleFirstDocument = "first-document"
)

// cloudscaleReference names the variable that the vendor's own tools read.
const cloudscaleReference = "env:CLOUDSCALE_API_TOKEN"

//go:embed cloudscale.yaml
var cloudscaleController string

func init() { Add(Cloudscale()) }

// Cloudscale describes cloudscale.ch. Sources: zones, GET /v1/regions; MinDiskGiB, the smallest
// volume_size_gb of a server; SpreadLimit, a server group (documentation of the vendor's Cluster
// API provider); NetworkBits, the cidr of a subnet (the vendor's Terraform provider);
// NetworkTaken, DHCP hands out .101 to .254 of the lowest /24 (the vendor's Ansible collection),
// of which load balancers and DHCP itself take some, and Ichor chooses addresses above. The limit
// of user data is not documented: OpenStack, on which cloudscale.ch runs, takes 64 KiB in base64,
// and UserDataMax leaves a margin. A zone is a region and a number (the vendor's cloud
// controller). VolumeZoneLabel is from NodeGetInfo of the vendor's CSI driver. One release of the controller
// serves all versions of Kubernetes (its README, "Kubernetes Support Policy"). The vendor's tools read the token's variable, too.
func Cloudscale() Cloud {
	return Cloud{
		Name: "cloudscale", Title: "cloudscale.ch", Zone: "lpg1", Zones: []string{"lpg1", "rma1"}, ZonalNetworks: true,
		RegionOf:        func(zone string) string { return strings.TrimRight(zone, "0123456789") },
		VolumeZoneLabel: "csi.cloudscale.ch/zone", SizeOf: cloudscaleSize, AMD64: func(string) bool { return true },
		UserDataMax: 32 << 10, MinDiskGiB: 10, OneDisk: true, NVIDIA: func(flavor string) bool { return strings.HasPrefix(flavor, "gpu") },
		SpreadLimit: 4, NeedsController: true, Adopts: true,
		NetworkBits: [2]int{8, 24}, NetworkTaken: 111, PrivateNodes: true,
		Specifics: Specifics{
			Platform: "openstack", ProviderID: "cloudscale://UUID",
			Controllers: []string{"cloudscale-cloud-controller-manager", "cloudscale-csi-plugin"},
			Secrets:     []string{"kube-system/cloudscale"},
			Fields:      []SpecificField{fixedEndpoint},
		},
		Defaults: Defaults{Credentials: cloudscaleReference, CIDR: "10.200.0.0/24", Controller: Controller{
			Manifest: cloudscaleController, Releases: []Release{{"v1.31", "1.3.0"}},
			Secret: cluster.KubeSecret{Namespace: "kube-system", Name: "cloudscale", Key: "access-token"},
		}},
		Environment: Environment{
			Prefix: "CLOUDSCALE_", OneDocument: CloudscaleUserData + "=" + CloudscaleFirstDocument,
			Settings: []Setting{
				{Name: CloudscaleURL, Usage: "cloudscale.ch API", Default: "https://api.cloudscale.ch/", Variable: "CLOUDSCALE_API_URL", ForLists: true},
				{
					Name: CloudscaleUserData, Default: "whole", Values: []string{"whole", CloudscaleFirstDocument},
					Usage: "user data of machines on cloudscale.ch: whole, or first-document if the API refuses several YAML documents",
				},
			},
		},
	}
}

// cloudscaleFlavor matches the names of flavors without GPUs: GiB of memory, then CPUs.
var cloudscaleFlavor = regexp.MustCompile(`^(?:flex|plus)-([0-9]{1,4})-([0-9]{1,4})$`)

func cloudscaleSize(flavor string) (Size, bool) {
	m := cloudscaleFlavor.FindStringSubmatch(flavor)
	if m == nil {
		return Size{}, false
	}
	memory, _ := strconv.Atoi(m[1]) // both are digits
	cpus, _ := strconv.Atoi(m[2])
	return Size{CPUs: cpus, Memory: memory}, true
}
