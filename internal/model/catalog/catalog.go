// Package catalog has what is known of each cloud without a request to it: its names, limits, capabilities,
// defaults and settings. Validation, commands and the cloud's provider all read them here, and only here.
// Requests to clouds are in internal/cloud.
package catalog

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Cloud describes a cloud.
type Cloud struct {
	// Name is the value of spec.cloud.provider, and Title how texts call the cloud.
	Name, Title string
	// Zone is an example of a zone, for messages.
	Zone string
	// Zones lists the zones; empty when they are not known in advance.
	Zones []string
	// ZoneForm matches the names of all zones. It is nil where Zones lists them, or where a
	// zone may have any name.
	ZoneForm *regexp.Regexp
	// RegionOf returns the region of a zone as the cloud's controller writes it to
	// topology.kubernetes.io/region, or "" for a name that has none. It is nil where the
	// controller writes no regions, or where they do not follow from zones.
	RegionOf func(zone string) string
	// VolumeZoneLabel is the label in which the cloud's driver for volumes writes the zone of a node, or empty.
	VolumeZoneLabel string
	// SizeOf returns what the name of a flavor says of its size. It is nil where names say nothing.
	SizeOf func(flavor string) (Size, bool)
	// AMD64 reports whether the name of a flavor shows that its processor is amd64. It is nil where names do not.
	AMD64 func(flavor string) bool
	// NVIDIA reports whether the name of a flavor shows GPUs that NVIDIA's open drivers support. It is nil where names do not.
	NVIDIA func(flavor string) bool
	// Suggested matches the general-purpose flavors that ichor init lists first; nil matches all.
	Suggested *regexp.Regexp
	// Preferred is the flavor that ichor init proposes where it is offered; empty for the smallest suggested one.
	Preferred string
	// ImageExtensions are the system extensions of the images that Talos publishes in the cloud. A cluster with exactly these imports none.
	ImageExtensions []string
	// ImageSchematic is their schematic.
	ImageSchematic string
	// Regional says that accounts are separate in each region, so that all zones of a cluster
	// are in one region.
	Regional bool
	// ZonalNetworks says that a private network is in one zone, so that all machines of a
	// cluster are in one zone.
	ZonalNetworks bool
	// Firewall says that the cloud filters the traffic to nodes, so that a rule on a node alone opens no port.
	Firewall bool
	// UserDataMax is the largest machine config in bytes; 0 for no limit.
	UserDataMax int
	// UserDataGzip says that machine configs are compressed before they count for UserDataMax.
	UserDataGzip bool
	// HypervisorMiB and HypervisorPercent of a flavor's memory are, together, the most that a machine
	// does not get of it.
	HypervisorMiB, HypervisorPercent int
	// OneDisk says that data disks are partitions of a root volume that is as much larger, since further volumes would outlast their machine.
	OneDisk bool
	// MinDiskGiB is the size of the smallest root volume.
	MinDiskGiB int
	// AMD64DiskGiB is that of machines that boot Talos' image for amd64, where this is larger; otherwise 0.
	AMD64DiskGiB int
	// SpreadLimit is the number of machines in a placement group; 0 when the cloud has no
	// placement groups. Larger node groups get several.
	SpreadLimit int
	// NetworkBits are the shortest and the longest prefix of a network that Ichor creates;
	// zero for any.
	NetworkBits [2]int
	// NetworkTaken is the number of addresses that machines cannot get in a private network of
	// any size; 0 if these are only the network's own and the broadcast address.
	NetworkTaken int
	// ZoneBits is the number of bits by which such a network is divided into subnets for zones,
	// and ZoneTaken the number of addresses in each subnet that machines cannot get.
	ZoneBits, ZoneTaken int
	// PrivatePath says that nodes reach a public load balancer at its private addresses, which the cluster's record has. Without any, it
	// was created without a filter, and cannot get one.
	PrivatePath bool
	// Transparent are the providers of load balancers that keep the addresses of clients, and cannot filter them.
	Transparent []string
	// OwnFields are the fields of the spec that it has, of those that only some clouds have.
	OwnFields []string
	// Issuer returns the URL of a cluster's OIDC issuer. It is set with FieldIAM.
	Issuer func(uid, region string) string
	// PrivateNodes says that machines and the load balancer can be without public addresses.
	PrivateNodes bool
	// Translates says that a machine may be dialled at an address of which Talos does not learn, so that its config has to name it.
	Translates bool
	// TagKey matches each character that the keys of machines' tags may have; nil matches all.
	TagKey *regexp.Regexp
	// Spot says that the cloud has spot machines.
	Spot bool
	// Unbootable are prefixes of flavors on which Talos does not boot.
	Unbootable []string
	// Chain says that the worker can find credentials in its environment, for a reference
	// "chain:" or "chain:PROFILE".
	Chain bool
	// NeedsController says that nodes stay tainted until a cloud controller manager has run,
	// either the built-in one or one of the spec.
	NeedsController bool
	// Pool says that the machines exist already, and spec.cloud.pool lists them. There are no credentials, images or infrastructure.
	Pool bool
	// Adopts says that existing machines can become members of a node group.
	Adopts bool
	// Params are the parameters that machines of a standalone node group may have, sorted. In
	// a cluster they follow from its infrastructure.
	Params []string
	// Specifics are the differences between a cluster on this cloud and the same cluster on
	// another one.
	Specifics Specifics

	Capabilities
	Defaults    Defaults
	Environment Environment
}

// known are the clouds, sorted by name.
var known []Cloud

// Add adds a cloud, or replaces the one with its name. The file of each entry calls it in init.
func Add(k Cloud) {
	known = append(slices.DeleteFunc(known, func(o Cloud) bool { return o.Name == k.Name }), k)
	slices.SortFunc(known, func(a, b Cloud) int { return strings.Compare(a.Name, b.Name) })
}

// Clouds returns all clouds, sorted by name.
func Clouds() []Cloud { return slices.Clone(known) }

// Named returns the cloud with a name.
func Named(name string) (Cloud, bool) { return In(known, name) }

// In returns the cloud with a name out of a list.
func In(clouds []Cloud, name string) (Cloud, bool) {
	if i := slices.IndexFunc(clouds, func(k Cloud) bool { return k.Name == name }); i >= 0 {
		return clouds[i], true
	}
	return Cloud{}, false
}

// Unknown is the problem with a name that none of the clouds has.
func Unknown(clouds []Cloud) string {
	names := make([]string, len(clouds))
	for i, k := range clouds {
		names[i] = k.Name
	}
	return "is not a cloud that this Ichor knows; it knows " + strings.Join(names, ", ")
}

// RefuseZone returns the reason why machines cannot be in a zone, "" if they can.
func (k Cloud) RefuseZone(zone string) string {
	switch {
	case len(k.Zones) > 0 && !slices.Contains(k.Zones, zone):
		return fmt.Sprintf("%s has no such zone; it has %s", k.Name, strings.Join(k.Zones, ", "))
	case k.ZoneForm != nil && !k.ZoneForm.MatchString(zone):
		return fmt.Sprintf("%q is not a zone of %s, which are named like %s", zone, k.Name, k.Zone)
	}
	return ""
}

// RefuseTag returns the reason why machines cannot have a tag with a key, "" if they can.
func (k Cloud) RefuseTag(key string) string {
	for _, r := range key {
		if k.TagKey != nil && !k.TagKey.MatchString(string(r)) {
			return fmt.Sprintf("key has %q, which %s does not allow in tags; write _ instead", r, k.Name)
		}
	}
	return ""
}

// GuestMemoryMiB returns the least memory that the kernel of a machine finds, of that of its flavor.
func (k Cloud) GuestMemoryMiB(flavor int) int {
	return max(flavor-k.HypervisorMiB-flavor*k.HypervisorPercent/100, 0)
}

// Boots reports whether Talos boots on a flavor.
func (k Cloud) Boots(flavor string) bool {
	return !slices.ContainsFunc(k.Unbootable, func(prefix string) bool { return strings.HasPrefix(flavor, prefix) })
}

// IsAMD64 reports whether the name of a flavor shows that its processor is amd64.
func (k Cloud) IsAMD64(flavor string) bool { return k.AMD64 != nil && k.AMD64(flavor) }

// Serves reports whether a node with one schematic needs no reinstallation when its cluster's record has another. Older releases created
// clusters without extensions from published images, so their nodes have more extensions than the record.
func (k Cloud) Serves(runs, recorded string) bool {
	return runs == recorded || k.ImageSchematic != "" && runs == k.ImageSchematic && recorded == cluster.PlainSchematic
}

// NodeLabels returns the labels that the cloud's controller and its driver for volumes give to every node in a zone,
// sorted by key. The driver may be installed by any means, and without it no volume asks for its label.
func (k Cloud) NodeLabels(zone string) []cluster.Tag {
	var out []cluster.Tag
	if k.RegionOf != nil {
		if k.RegionOf(zone) == "" {
			return nil
		}
		out = append(out, cluster.Tag{Key: "topology.kubernetes.io/region", Value: k.RegionOf(zone)})
	}
	if k.VolumeZoneLabel != "" {
		out = append(out, cluster.Tag{Key: k.VolumeZoneLabel, Value: zone})
	}
	slices.SortFunc(out, func(a, b cluster.Tag) int { return strings.Compare(a.Key, b.Key) })
	return out
}

// Size is the size of a flavor by its name, in units that are the same for all flavors of one Class.
type Size struct {
	Class        string
	CPUs, Memory int
}
