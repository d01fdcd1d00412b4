package catalog

import (
	"regexp"
	"strconv"
	"strings"
)

// Cloudscale describes cloudscale.ch. Sources: zones, GET /v1/regions; MinDiskGiB, the smallest
// volume_size_gb of a server; SpreadLimit, a server group (documentation of the vendor's Cluster
// API provider); NetworkBits, the cidr of a subnet (the vendor's Terraform provider);
// NetworkTaken, DHCP hands out .101 to .254 of the lowest /24 (the vendor's Ansible collection),
// of which load balancers and DHCP itself take some, and Ichor chooses addresses above. The limit
// of user data is not documented: OpenStack, on which cloudscale.ch runs, takes 64 KiB in base64,
// and UserDataMax leaves a margin. A zone is a region and a number (the vendor's cloud
// controller). VolumeZoneLabel is from NodeGetInfo of the vendor's CSI driver.
func Cloudscale() Cloud {
	return Cloud{
		Name: "cloudscale", Zone: "lpg1", Zones: []string{"lpg1", "rma1"}, ZonalNetworks: true,
		RegionOf:        func(zone string) string { return strings.TrimRight(zone, "0123456789") },
		VolumeZoneLabel: "csi.cloudscale.ch/zone", SizeOf: cloudscaleSize,
		UserDataMax: 32 << 10, MinDiskGiB: 10, SpreadLimit: 4, NeedsController: true, Adopts: true,
		NetworkBits: [2]int{8, 24}, NetworkTaken: 111, PrivateNodes: true,
		Specifics: Specifics{
			Platform: "openstack", ProviderID: "cloudscale://UUID",
			Controllers: []string{"cloudscale-cloud-controller-manager", "cloudscale-csi-plugin"},
			Secrets:     []string{"kube-system/cloudscale"},
			Fields: []SpecificField{{
				"NetworkRuleConfig[ichor-kubernetes-api].ingress", ValueEndpoint,
				"if the load balancer has a fixed IP, the rule admits that IP; otherwise, traffic comes from the node network",
			}},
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
