// Package validate finds the errors of specs, pools and gates that show without a cloud or a catalog. Package check adds the rules of clouds
// and versions.
package validate

import (
	"cmp"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// Limits of one spec.
const (
	// MinDiskGiB is what Talos needs for its partitions and a few images.
	MinDiskGiB = 10
	// MaxGroupSize keeps one group's state small enough for one workflow.
	MaxGroupSize = 500
	// MaxGroups keeps the summary of a cluster readable and its state small.
	MaxGroups = 100
)

// Cluster returns everything that is wrong with the spec by itself, in the order of the spec. The rules
// of clouds and of versions are in internal/specs/check. Call it with the spec as it was written, not with a
// normalised one, so that paths and list positions are those of the file.
func Cluster(c cluster.Cluster) input.Problems {
	var p input.Problems
	if c.APIVersion != cluster.APIVersion {
		p.Add("apiVersion", "must be %s", cluster.APIVersion)
	}
	if c.Kind != cluster.Kind {
		p.Add("kind", "must be %s", cluster.Kind)
	}
	if why := BadLabel(c.Metadata.Name, MaxClusterName); why != "" {
		p.Add("metadata.name", "%s", why)
	}
	Labels("metadata.labels", c.Metadata.Labels, &p)
	s := c.Spec
	checkCloud(s.Cloud, &p)
	checkTalos(s.Talos, &p)
	if s.Kubernetes.Version == "" {
		p.Add("spec.kubernetes.version", "is required, for example v1.36.3")
	}
	checkOIDC(s.Kubernetes.OIDC, &p)
	checkNetwork(s.Network, s.MaxMachines(), s.Cloud.HasPool(), &p)
	checkAllPorts(s, &p)
	checkBase(s, &p)
	checkEndpoint(s.Endpoint, &p)
	checkIAM(s.IAM, &p)
	checkPrivate(s, &p)
	checkPool(s, &p)
	checkDatastore(s, &p)
	checkControlPlane(s.ControlPlane, s.Cloud.HasPool(), &p)
	checkGroups(s, &p)
	checkController(s, &p)
	checkManifests(s, &p)
	checkSecrets(s, &p)
	checkNotify(s, &p)
	checkAddons(s, &p)
	checkIsolation(s, &p)
	if s.OnFailure != "" && s.OnFailure != cluster.OnFailureRollback && s.OnFailure != cluster.OnFailureKeep {
		p.Add("spec.onFailure", "must be rollback or keep")
	}
	checkBackup(s.Backup, &p)
	return p
}

func checkCloud(c cluster.Cloud, p *input.Problems) {
	if c.Provider == "" {
		p.Add("spec.cloud.provider", "is required, for example cloudscale")
	}
	if c.HasPool() {
		return
	}
	if c.Zone == "" {
		p.Add("spec.cloud.zone", "is required, for example lpg1")
	}
	if c.Credentials == "" {
		p.Add("spec.cloud.credentials", "is required: a reference such as env:CLOUDSCALE_API_TOKEN, never the credential itself")
	}
}

func checkTalos(t cluster.Talos, p *input.Problems) {
	if t.Version == "" {
		p.Add("spec.talos.version", "is required, for example v1.13.5")
	}
	checkImage("spec.talos", t, p)
	checkSources("spec.talos.patches", t.Patches, p)
}

var (
	// kernelArg has a name, so that the rest of "console=ttyS0,115200" in a list without quotes is none.
	kernelArg    = regexp.MustCompile(`^-?([A-Za-z_][\w.-]*(=[!-~]*)?|[\w.-]+=[!-~]*)$`)
	ownKernelArg = regexp.MustCompile(`^-?talos\.(platform|config)\b`)
)

func checkImage(path string, t cluster.Talos, p *input.Problems) {
	const decided = "cannot be combined with schematic, which already says what the image contains"
	if t.Schematic != "" {
		if !hex64.MatchString(t.Schematic) {
			p.Add(path+".schematic", "must be an Image Factory id: 64 lower-case hexadecimal digits")
		}
		if len(t.Extensions) > 0 {
			p.Add(path+".extensions", decided)
		}
		if len(t.KernelArgs) > 0 {
			p.Add(path+".kernelArgs", decided)
		}
	}
	for i, arg := range t.KernelArgs {
		switch field := input.Indexed(path+".kernelArgs", i); {
		case !kernelArg.MatchString(arg):
			p.Add(field, "must be one argument without spaces, such as net.ifnames=0; quote one that has a comma")
		case ownKernelArg.MatchString(arg):
			p.Add(field, "decides where the node gets its machine config, which comes from Ichor; remove it")
		}
	}
	seen := map[string]int{}
	for i, e := range t.Extensions {
		field := input.Indexed(path+".extensions", i)
		owner, name, ok := strings.Cut(e, "/")
		switch first, twice := seen[e]; {
		case !ok || BadLabel(owner, 63) != "" || badSubdomain(name) != "":
			p.Add(field, "must have the form owner/name, for example siderolabs/intel-ucode")
		case twice:
			p.Add(field, "is listed twice, first as %s", input.Indexed(path+".extensions", first))
		}
		seen[e] = i
	}
}

func checkZones(field, zone string, zones []string, p *input.Problems) {
	if len(zones) > 0 && zone != "" && !slices.Contains(zones, zone) {
		p.Add(field+".zone", "is not among zones; give one or the other")
	}
	checkList(field+".zones", zones, "the name of a zone", p)
}

// checkList finds entries that are repeated, empty or surrounded by white space; kind says what each
// entry must be.
func checkList(field string, list []string, kind string, p *input.Problems) {
	seen := map[string]int{}
	for i, entry := range list {
		at := input.Indexed(field, i)
		if first, twice := seen[entry]; twice {
			p.Add(at, "is listed twice, first as %s", input.Indexed(field, first))
		} else if strings.TrimSpace(entry) != entry || entry == "" {
			p.Add(at, "must be %s", kind)
		}
		seen[entry] = i
	}
}

func checkEndpoint(e cluster.Endpoint, p *input.Problems) {
	switch {
	case e.LoadBalancer != nil && e.Address != "":
		p.Add("spec.endpoint", "takes either loadBalancer or address, not both")
	case e.Address != "":
		if why := badHost(e.Address); why != "" {
			p.Add("spec.endpoint.address", "%s", why)
		}
	}
	if _, err := netip.ParseAddr(e.DNSName); err == nil || e.DNSName != "" && badHost(strings.TrimSuffix(e.DNSName, ".")) != "" {
		p.Add("spec.endpoint.dnsName", "must be a host name without scheme and port, for example api.shop.example.com")
	}
}

func checkControlPlane(c cluster.ControlPlane, onPool bool, p *input.Problems) {
	const field = "spec.controlPlane"
	if !slices.Contains([]int{1, 3, 5}, c.Replicas) {
		p.Add(field+".replicas", "must be 1, 3 or 5, not %d: etcd needs an odd number to keep its quorum", c.Replicas)
	}
	checkMachines(field, c.Flavor, c.DiskGiB, p)
	checkLabels(field+".labels", c.Labels, onPool, p)
	checkTags(field+".tags", c.Tags, p)
	checkSources(field+".patches", c.Patches, p)
	checkZones(field, c.Zone, c.Zones, p)
	checkRepair(field+".repair", c.Repair, cluster.RoleControlPlane, p)
}

// checkBase corrects the problems of the network by whether Ichor adds its firewall.
func checkBase(s cluster.Spec, p *input.Problems) {
	const admins = "spec.network.adminCIDRs"
	switch {
	case s.Talos.Base == "":
		return
	case !s.Talos.IsPlain():
		p.Add("spec.talos.base", "must be plain, as an import writes it, or left out")
		return
	case !s.Cloud.HasPool():
		p.Add("spec.talos.base", "is for imported clusters, which have the provider machines and a pool; remove it")
		return
	}
	*p = slices.DeleteFunc(*p, func(o input.Problem) bool { return strings.HasPrefix(o.Field, admins) })
	if len(s.Network.AdminCIDRs) > 0 {
		p.Add(admins, "has no effect with base: plain, since Ichor adds no firewall; remove it, and use patches with NetworkRuleConfig")
	}
}

func checkIsolation(s cluster.Spec, p *input.Problems) {
	switch value := s.Network.PodMetadata; {
	case value != "" && s.Cloud.HasPool():
		p.Add("spec.network.podMetadata", "has no effect on a pool, whose machines get no config from a metadata service; remove it")
	case !slices.Contains([]string{"", cluster.PodMetadataDeny, cluster.PodMetadataAllow}, value):
		p.Add("spec.network.podMetadata", "must be deny or allow")
	}
	if !slices.Contains([]string{"", cluster.NamespacesPrivileged, cluster.NamespacesAll}, s.ControlPlane.Namespaces) {
		p.Add("spec.controlPlane.namespaces", "must be privileged or all")
	}
}

// MaxLabels limits the labels of a cluster, and those by which a wave selects. The status of a source has them for each cluster.
const MaxLabels = 64

// Labels adds what is wrong with labels of clusters, which have the syntax of Kubernetes. field is the path of the mapping.
func Labels(field string, labels map[string]string, p *input.Problems) {
	if len(labels) > MaxLabels {
		p.Add(field, "has %d labels; the limit is %d", len(labels), MaxLabels)
		return
	}
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if why := cmp.Or(badQualifiedName(key), badLabelValue(labels[key])); why != "" {
			p.Add(input.JoinField(field, key), "%s", why)
		}
	}
}
