package openstack

import (
	"cmp"
	"net/http"
	"time"
)

// Options say how a cloud differs. The zero value resembles the local OpenStack of testsuite/openstack, without its quotas.
type Options struct {
	// Speed divides all durations. Zero means 1.
	Speed float64
	// Networks are the operator's. The default is one external network, "public".
	Networks []Network
	// Flavors are by default "small", "diskless" and "huge", which fits no host.
	Flavors []Flavor
	// Zones are by default "nova". Each has Hosts hosts, by default 3.
	Zones []string
	Hosts int
	// Regions are by default "one". The Cloud is the first, and Region returns the others. The catalog has the first one last.
	Regions []string
	// Quotas are limits by the names in OpenStack's quota sets: instances, cores, ram, server_groups, server_group_members, network, subnet,
	// router, port, floatingip, security_group, security_group_rule, load_balancer, volumes and gigabytes. Others are unlimited.
	Quotas map[string]int
	// PageSize is the most items in a page, by default 5.
	PageSize int
	// Microversion is the minor number of Nova's newest, by default 93.
	Microversion int

	// Files serves Glance's downloads, whatever their host. Without it they fail.
	Files http.Handler
	// NoWebDownload leaves only uploads, and RawOnly refuses other formats of images.
	NoWebDownload, RawOnly bool
	// BalancerProviders are by default "amphora". The first is Octavia's default. "ovn" has the limits of that driver.
	BalancerProviders []string
	// NoOctavia and NoCinder leave the service out of the catalog. NoBalancerRole makes Octavia deny all requests.
	NoOctavia, NoCinder, NoBalancerRole bool
	// VolumeTypes are by default "__DEFAULT__". The first is Cinder's default.
	VolumeTypes []string

	// MoreRoles are those that users have beside the default ones.
	MoreRoles []string
	// CredentialLimit is Keystone's user_limit, without CredentialID; zero is none.
	CredentialLimit int
	// NoNewCredentials is a policy against the creation of application credentials, and Federated gives users their roles only by a mapping.
	// NoCredentialLogin leaves them out of the methods to log in.
	NoNewCredentials, Federated, NoCredentialLogin bool
}

// Network is a network of the operator, with one subnet. An external one has floating IPs. Servers can have ports in a shared one.
type Network struct {
	Name, CIDR       string
	External, Shared bool
	NameServers      []string
}

// Flavor is a size of servers. One without a disk boots only from a volume.
type Flavor struct {
	Name                      string
	VCPUs, MemoryMiB, DiskGiB int
	ExtraSpecs                map[string]string
}

// The account, and an image that all projects can use.
const (
	ProjectID        = "5f1c0e7a9b3d4c2e8a6f0b1d3c5e7a90"
	UserID           = "7d2e4f6a8c0b4d1e9f3a5c7e9b1d3f50"
	UserName         = "demo"
	Password         = "a-password"
	CredentialID     = "9a8b7c6d5e4f4a3b8c1d0e9f8a7b6c50"
	CredentialSecret = "a-secret"
	OtherUserID      = "1b3d5f7a9c0e4b2d8f6a4c2e0b9d7f51"
	OtherPassword    = "another-password"
	StockImage       = "11111111-1111-4111-8111-111111111111"

	operator = "0c0c0c0c0c0c4c0c8c0c0c0c0c0c0c0c"
)

// Durations of the local OpenStack, rounded. A server takes three steps, and a change of a load balancer one.
const (
	latency      = 150 * time.Millisecond
	stepTime     = time.Second
	balancerTime = 2 * time.Second
	importTime   = 3 * time.Second
)

// hostVCPUs is the size of a host of Nova's fake driver.
const hostVCPUs = 1000

func (o Options) withDefaults() Options {
	orElse(&o.Networks, Network{Name: "public", CIDR: "127.64.0.0/16", External: true})
	orElse(&o.Flavors, Flavor{Name: "small", VCPUs: 2, MemoryMiB: 4096, DiskGiB: 20}, Flavor{Name: "diskless", VCPUs: 2, MemoryMiB: 4096},
		Flavor{Name: "huge", VCPUs: 2000, MemoryMiB: 4096, DiskGiB: 20})
	orElse(&o.Zones, "nova")
	orElse(&o.Regions, "one")
	orElse(&o.BalancerProviders, "amphora")
	orElse(&o.VolumeTypes, "__DEFAULT__")
	o.Hosts, o.PageSize, o.Microversion = cmp.Or(o.Hosts, 3), cmp.Or(o.PageSize, 5), cmp.Or(o.Microversion, 93)
	return o
}

func orElse[T any](list *[]T, defaults ...T) {
	if *list == nil {
		*list = defaults
	}
}
