package remedy

import (
	"strconv"
	"strings"
)

// The instructions of this file end what a project of OpenStack lacks for a spec.

// DownloadCredentials replaces credentials that Keystone refuses.
func DownloadCredentials() Remedy {
	return "check them with: openstack token issue; or create an application credential and download its clouds.yaml"
}

// NameProject gives a scope to credentials.
func NameProject() Remedy { return "add project_id to them, or set OS_PROJECT_ID" }

// AskForRole lets a user call a service.
func AskForRole(role string) Remedy { return Remedy("ask the cloud's operator for the role " + role) }

// RaiseProjectQuota makes room for a cluster.
func RaiseProjectQuota(name string, atLeast int) Remedy {
	return Remedy("ask the cloud's operator to raise " + name + " to " + strconv.Itoa(atLeast) + ", or free some")
}

// AskOperator finds the reason of a failure that only the cloud's logs have.
func AskOperator(id string) Remedy {
	return Remedy("ask the cloud's operator for the reason, with the id " + id)
}

// RemoveField corrects an optional field for which the account has no value.
func RemoveField() Remedy { return "remove the field" }

// SetEndpointAddress does without a load balancer of the cloud.
func SetEndpointAddress() Remedy {
	return "set spec.endpoint.address to a load balancer or DNS name of your own"
}

// ShareHosts lets control planes start on a cloud with few hosts.
func ShareHosts() Remedy { return "set spec.controlPlane.antiAffinity: false" }

// UsePrivateNetwork does without public addresses.
func UsePrivateNetwork() Remedy {
	return "set spec.network.existing, spec.network.privateNodes and spec.endpoint.loadBalancer.private"
}

// UseNetworkWithOneSubnet makes the subnet of machines certain.
func UseNetworkWithOneSubnet() Remedy { return "use a network with one IPv4 subnet" }

// RemoveGateway leaves machines with a public port one default route.
func RemoveGateway(subnet string) Remedy {
	return Remedy("run: openstack subnet set --gateway none " + subnet)
}

// ConnectRouter lets the machines of a subnet reach the internet, and have floating IPs.
func ConnectRouter(subnet string) Remedy {
	return Remedy("run, for a router with an external gateway: openstack router add subnet ROUTER " + subnet)
}

// ChooseFlavorWithDisk does without a boot volume.
func ChooseFlavorWithDisk(gib int) Remedy {
	return Remedy("choose a flavor with a disk of at least " + strconv.Itoa(gib) + " GiB, and no spec.cloud.volumeType")
}

// ListImages finds the id of an image.
func ListImages() Remedy { return "write an id of: openstack image list --status active" }

// DeletePorts frees a network of what others have left in it.
func DeletePorts(ids ...string) Remedy {
	return Remedy("if nothing needs them, run: openstack port delete " + strings.Join(ids, " "))
}

// KeepImage takes an image from a cluster, so that its deletion leaves it.
func KeepImage(id, tag string) Remedy {
	return Remedy("delete those disks, or keep the image: openstack image unset --tag " + tag + " " + id)
}

// SeparateOrShare lets a cluster be created or changed whose controllers would hold the credentials of another.
func SeparateOrShare() Remedy {
	return "name other credentials in spec.cloud.credentials, and in spec.secrets if that has them, for a new cluster best those of another project; " +
		"or allow this with spec.cloud.shareCredentials: true"
}
