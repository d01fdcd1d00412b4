package remedy

import (
	"fmt"
	"strconv"
)

// AddPoolNetwork makes the staticAddress of entries take effect without a patch.
func AddPoolNetwork() Remedy {
	return "add network: {gateway: ADDRESS, nameservers: [ADDRESS]} to the spec of the pool"
}

// UseFixedAddresses gives each machine of a pool its own address without a patch.
func UseFixedAddresses() Remedy { return "give each entry a staticAddress and " + AddPoolNetwork() }

// AddDHCP turns DHCP on again in a config that has documents for links.
func AddDHCP() Remedy {
	return "add the patch {apiVersion: v1alpha1, kind: DHCPv4Config, name: LINK} with the name of the link in that network"
}

// AddVIP puts the virtual IP address on a link.
func AddVIP(vip, link string) Remedy {
	return Remedy("add the patch " + vipPatch(vip, link) + " for the control planes")
}

// MoveVIP is AddVIP for one running node, and needs no Kubernetes API. The node has named the link, so that is quoted.
func MoveVIP(address, vip, link string) Remedy {
	return talosctl(address, "patch", "machineconfig", "--patch", vipPatch(vip, strconv.Quote(link)))
}

func vipPatch(vip, link string) string {
	return fmt.Sprintf("{apiVersion: v1alpha1, kind: Layer2VIPConfig, name: %s, link: %s}", vip, link)
}

// AddressMaster gives a machine's address to a bond or a bridge.
func AddressMaster(link string) Remedy {
	return Remedy("give " + link + " the machine's address and default route in a patch of its entry, or use bond in the pool's spec.network instead")
}

// SetMetric chooses between the default route of a patch and that of the pool.
func SetMetric() Remedy {
	return "add metric: 512 to that route to prefer it, or metric: 2048 to prefer the pool's"
}
