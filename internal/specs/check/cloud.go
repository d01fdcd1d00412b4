package check

import (
	"cmp"
	"encoding/json"
	"maps"
	"math/bits"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// cloudLimits checks a spec against the limits of a cloud that are known without a request to it.
type cloudLimits struct{ catalog.Cloud }

// Sizes of machine configs without patches, in bytes. With firewall rules for 18 ranges they are 10.8 and
// 4.5 KB; a test compares these constants with rendered configs.
const (
	controlPlaneConfig = 12 << 10
	workerConfig       = 6 << 10
	// kineConfig is for kine's pod and keys. kineCA is for the CA of its database, which only the worker can read: the bundle of a region of
	// RDS. The margins of the other sizes cover the largest one.
	kineConfig = 4 << 10
	kineCA     = 5 << 10
	// kineData is for the volume of a SQLite database, and its init container.
	kineData = 1 << 10
)

func checkCloudLimits(c cluster.Cluster, opt Options, p *input.Problems) {
	s, clouds := c.Spec, opt.clouds()
	known, ok := catalog.In(clouds, s.Cloud.Provider)
	if !ok {
		if s.Cloud.Provider != "" {
			p.Add("spec.cloud.provider", "%s", catalog.Unknown(clouds))
		}
		return
	}
	k := cloudLimits{known}
	k.ownFields(s, p)
	if known.Pool {
		return // it has no limits, and withPoolRules refuses the other settings of clouds
	}
	k.zones(s, p)
	k.network(s, p)
	k.subnets(s, p)
	k.machines(s, p)
	k.tags(s, p)
	k.userData(s, opt.Bodies, p)
	if k.NeedsController && s.CloudControllerManager != cluster.ControllerNone && len(s.Manifests) == 0 && !hasPatches(s) {
		p.Add("spec.manifests", needsController, k.Name)
	}
}

const needsController = "must contain a cloud controller manager: without one, nodes on %s keep the taint uninitialized and never become ready; " +
	"to install the built-in one, set spec.cloudControllerManager to builtin"

func (k cloudLimits) zones(s cluster.Spec, p *input.Problems) {
	const apart = "must be the zone of the cluster: private networks of %s do not span zones"
	home, refused := s.Cloud.Zone, k.RefuseZone
	check := func(field, zone, outside string) {
		switch {
		case zone == "":
		case refused(zone) != "":
			p.Add(field, "%s", refused(zone))
		case k.ZonalNetworks && home != "" && zone != home:
			p.Add(field, outside, k.Name)
		case k.Regional && refused(home) == "" && k.RegionOf(zone) != k.RegionOf(home):
			p.Add(field, "is in the region %s, but the cluster is in %s; all zones must be in one region", k.RegionOf(zone), k.RegionOf(home))
		case k.hasZoneSubnets() && s.Network.Existing.Lacks(zone):
			p.Add(field, "is %s, for which spec.network.existing.subnets has no subnet", zone)
		}
	}
	check("spec.cloud.zone", home, apart)
	check("spec.controlPlane.zone", s.ControlPlane.Zone, apart)
	for i, z := range s.ControlPlane.Zones {
		check(at("spec.controlPlane.zones", i), z, apart)
	}
	for i, g := range s.NodeGroups {
		check(at("spec.nodeGroups", i)+".zone", g.Zone, apart)
		for j, z := range g.Zones {
			check(at(at("spec.nodeGroups", i)+".zones", j), z, apart)
		}
		for j, a := range g.Alternatives {
			field := at(at("spec.nodeGroups", i)+".alternatives", j)
			check(field+".zone", a.Zone,
				"must be the zone of the cluster: the group uses the cluster's private network, and private networks of %s do not span zones; give another "+
					"flavor instead")
			// The group's own zone is known to the spec's own validation.
			if (a.Flavor == "" || a.Flavor == g.Flavor) && g.Zone == "" && a.Zone != "" && a.Zone == home {
				p.Add(field, "is the zone and flavor that the group has already; remove it")
			}
		}
	}
}

// network checks the size of the network that Ichor creates. Its form is checked by package validate.
func (k cloudLimits) network(s cluster.Spec, p *input.Problems) {
	k.addresses(s, p)
	prefix, err := netip.ParsePrefix(s.Network.CIDR)
	if err != nil || k.NetworkBits == [2]int{} {
		return
	}
	if b := prefix.Bits(); b < k.NetworkBits[0] || b > k.NetworkBits[1] {
		p.Add("spec.network.cidr", "has a prefix of %d bits, and %s makes networks of %d to %d", b, k.Name, k.NetworkBits[0], k.NetworkBits[1])
		return
	}
	if k.ZoneBits == 0 {
		return
	}
	have := 1<<(prefix.Addr().BitLen()-prefix.Bits()-k.ZoneBits) - k.ZoneTaken
	need := machinesPerZone(s)
	for _, zone := range slices.Sorted(maps.Keys(need)) {
		if need[zone] > have {
			p.Add("spec.network.cidr",
				"is too small: it is split into %d parts, one for each zone, with %d addresses for machines; the spec needs up to %d in %s",
				1<<k.ZoneBits, have, need[zone], zone)
		}
	}
}

// addresses checks that the network, created or existing, has an address for every machine.
func (k cloudLimits) addresses(s cluster.Spec, p *input.Problems) {
	field, cidr := "spec.network.cidr", s.Network.CIDR
	if e := s.Network.Existing; e != nil {
		field, cidr = "spec.network.existing.cidr", e.CIDR
	}
	prefix, err := netip.ParsePrefix(cidr)
	if err != nil || k.NetworkTaken == 0 || prefix.Bits() > k.NetworkBits[1] {
		return
	}
	need := 0
	for _, n := range machinesPerZone(s) {
		need += n
	}
	if have := 1<<(prefix.Addr().BitLen()-prefix.Bits()) - k.NetworkTaken; need > have {
		p.Add(field, "is too small: %s gives at most %d machines an address in a /%d, and the spec needs up to %d; take a /%d",
			k.Name, have, prefix.Bits(), need, prefix.Addr().BitLen()-bits.Len(uint(need+k.NetworkTaken-1)))
	}
}

// machinesPerZone returns how many machines each zone may have, without those of alternatives.
func machinesPerZone(s cluster.Spec) map[string]int {
	out := map[string]int{}
	add := func(machines int, zone string, zones []string) {
		if len(zones) == 0 {
			zones = []string{cmp.Or(zone, s.Cloud.Zone)}
		}
		for _, z := range zones {
			out[z] += (machines + len(zones) - 1) / len(zones)
		}
	}
	add(s.ControlPlane.Replicas, s.ControlPlane.Zone, s.ControlPlane.Zones)
	for _, g := range s.NodeGroups {
		add(g.Max, g.Zone, g.Zones)
	}
	return out
}

func (k cloudLimits) machines(s cluster.Spec, p *input.Problems) {
	boots := func(field, flavor string) {
		for _, prefix := range k.Unbootable {
			if strings.HasPrefix(flavor, prefix) {
				p.Add(field+".flavor", "Talos does not boot on %s*", prefix)
			}
		}
	}
	boots("spec.controlPlane", s.ControlPlane.Flavor)
	for i, g := range s.NodeGroups {
		boots(at("spec.nodeGroups", i), g.Flavor)
		for j, a := range g.Alternatives {
			boots(at(at("spec.nodeGroups", i)+".alternatives", j), a.Flavor)
		}
	}
	check := func(field string, disk int) {
		if disk >= validate.MinDiskGiB && disk < k.MinDiskGiB {
			p.Add(field+".diskGiB", "must be at least %d on %s", k.MinDiskGiB, k.Name)
		}
	}
	check("spec.controlPlane", s.ControlPlane.DiskGiB)
	for i, g := range s.NodeGroups {
		check(at("spec.nodeGroups", i), g.DiskGiB)
		if g.Spot && !k.Spot {
			p.Add(at("spec.nodeGroups", i)+".spot", "%s has no spot instances; remove it", k.Name)
		}
		if len(g.Networks) > 0 && k.hasZoneSubnets() {
			p.Add(at("spec.nodeGroups", i)+".networks", "machines of %s are in one network; remove it", k.Name)
		}
	}
}

// userData estimates the size of the machine configs. A patch adds at most about its own size. The exact
// size is checked when a config is rendered.
func (k cloudLimits) userData(s cluster.Spec, have map[string][]byte, p *input.Problems) {
	if k.UserDataMax == 0 {
		return
	}
	sum := func(field string, n int) (total int) {
		for i := range n {
			total += len(have[at(field, i)])
		}
		return total
	}
	all := sum("spec.talos.patches", len(s.Talos.Patches))
	check := func(field string, base int, labels map[string]string, patches int) {
		size := base + all + sum(field+".patches", patches)
		for key, value := range labels {
			size += len(key) + len(value) + len("  : \n")
		}
		if k.UserDataGzip {
			size = size * gzipShare / 100
		}
		if size > k.UserDataMax {
			p.Add(field+".patches", "make a machine config of about %d bytes, and %s takes %d", size, k.Name, k.UserDataMax)
		}
	}
	plane := controlPlaneConfig
	if s.RunsKine() {
		plane += kineConfig
	}
	if s.HasReplica() {
		plane += kineData
	}
	if s.Kine.CA != "" {
		plane += kineCA
	}
	check("spec.controlPlane", plane, s.ControlPlane.Labels, len(s.ControlPlane.Patches))
	for i, g := range s.NodeGroups {
		check(at("spec.nodeGroups", i), workerConfig, g.Labels, len(g.Patches))
	}
}

// gzipShare is the size of a compressed machine config in percent. Rendered ones have 39 to 44, and patches
// with many keys compress less; a test compares it with rendered configs.
const gzipShare = 60

// hasPatches reports whether there are config patches for control planes, which may contain manifests.
func hasPatches(s cluster.Spec) bool { return len(s.Talos.Patches)+len(s.ControlPlane.Patches) > 0 }

// encodedSize returns the size of the spec as the input of a workflow. Unless whole is set, documents count
// as references, by which the command line replaces them.
func encodedSize(c cluster.Cluster, whole bool) int {
	if !whole {
		c = c.Normalise()
		for _, s := range c.Sources() {
			*s.Source = cluster.Source{Ref: cluster.BodyPrefix(c.Metadata.Name) + digestPlaceholder, SHA256: digestPlaceholder}
		}
	}
	b, err := json.Marshal(c)
	if err != nil {
		return 0 // strings and numbers always encode
	}
	return len(b)
}

// digestPlaceholder has the length of a digest.
var digestPlaceholder = strings.Repeat("0", 64)

func at(list string, i int) string { return list + "[" + strconv.Itoa(i) + "]" }
