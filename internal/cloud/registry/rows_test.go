package registry_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const (
	intro = "# Clouds side by side\n\nA spec creates the same cluster on every cloud, except for `spec.cloud`, the flavors and the differences below.\n"

	internalsIntro = "# Providers side by side\n\nHow the providers differ, beyond [what users see](../reference/clouds.md). " +
		"`go generate ./internal/cloud/registry` writes both pages.\n"
)

// row is a property of all clouds, with the value of each. The explanation is the same for all.
type row struct {
	about string // fields of cloud.Capabilities, catalog.Cloud and catalog.Marks
	title string
	means string
	say   func(t *testing.T, c column) string
}

type section struct {
	title string
	rows  []row
}

// modes are the ways in which clouds prevent a second resource after a repeated create.
var modes = map[cloud.IdempotencyMode]string{
	cloud.NativeToken: "a client token",
	cloud.UniqueName:  "unique names",
	cloud.TagScan:     "a tag search",
}

var sections = []section{{"In the spec", []row{
	{"Zone", "`spec.cloud.zone`, for example", "", func(_ *testing.T, c column) string { return "`" + c.zone + "`" }},
	{"Zones ZoneForm Regional RegionOf", "Zones", "other zones are refused", func(_ *testing.T, c column) string {
		if c.limits.Regional {
			return "any in one region (`" + c.zone + "` is in `" + c.limits.RegionOf(c.zone) + "`)"
		}
		if len(c.limits.Zones) == 0 {
			return "any that the project has"
		}
		return words(c.limits.Zones)
	}},
	{"ZonalNetworks", "Machines of one cluster", "a private network is limited to these zones", func(_ *testing.T, c column) string {
		if c.limits.ZonalNetworks {
			return "in one zone"
		}
		return "in all zones of a region"
	}},
	{
		"Chain", "`spec.cloud.credentials`", "`chain:` uses the Ichor worker's own credentials",
		func(_ *testing.T, c column) string {
			return references(c.limits.Chain)
		},
	},
	{"OwnFields", "Fields that only this cloud has", "refused elsewhere", func(_ *testing.T, c column) string { return words(c.limits.OwnFields) }},
	{"TagKey", "Characters in the keys of `tags`", "", func(_ *testing.T, c column) string {
		if c.limits.TagKey == nil {
			return "any"
		}
		return "`" + c.limits.TagKey.String() + "`"
	}},
	{"NetworkBits", "`spec.network.cidr`", "for a network that Ichor creates", func(_ *testing.T, c column) string { return c.ranges() }},
	{"NetworkTaken", "… reserved addresses", "", func(_ *testing.T, c column) string {
		if c.limits.NetworkTaken == 0 {
			return "network and broadcast address"
		}
		return fmt.Sprintf("%d addresses", c.limits.NetworkTaken)
	}},
	{"ZoneBits ZoneTaken", "… number of subnets", "", func(_ *testing.T, c column) string {
		if c.limits.ZoneBits == 0 {
			return "one"
		}
		return fmt.Sprintf("%d, one per zone, each with %d reserved addresses", 1<<c.limits.ZoneBits, c.limits.ZoneTaken)
	}},
	{"OneDisk", "`dataDisks`", "", func(_ *testing.T, c column) string {
		if c.limits.OneDisk {
			return "partitions of a larger root volume"
		}
		return "volumes"
	}},
	{"MinDiskGiB AMD64DiskGiB", "`diskGiB`, at least", "", func(_ *testing.T, c column) string {
		if c.limits.AMD64DiskGiB == 0 {
			return gib(c.limits.MinDiskGiB)
		}
		return gib(c.limits.AMD64DiskGiB) + " on amd64, " + gib(c.limits.MinDiskGiB) + " on arm64"
	}},
	{"Unbootable", "Refused flavors", "Talos does not boot on flavors with this prefix", func(_ *testing.T, c column) string {
		return words(c.limits.Unbootable)
	}},
	{"Preferred", "Default flavor", "`ichor init` proposes it", func(_ *testing.T, c column) string {
		if c.limits.Preferred == "" {
			return "the smallest suitable one"
		}
		return "`" + c.limits.Preferred + "`"
	}},
	{"UserDataMax UserDataGzip", "Largest machine config", "the cloud limits user data, so keep config patches short", func(_ *testing.T, c column) string {
		if c.caps.UserDataGzip {
			return kib(c.caps.UserDataMax) + " when compressed"
		}
		return kib(c.caps.UserDataMax)
	}},
	{"UserDataFirst", "… is delivered", "on some clouds, a [worker flag](worker.md) changes the method", func(_ *testing.T, c column) string {
		if c.caps.UserDataFirst {
			return "first document as user data, the others through the machine API"
		}
		return "as user data"
	}},
	{"NeedsController", "Cloud controller manager", "without it, nodes stay tainted", func(_ *testing.T, c column) string {
		if c.limits.NeedsController {
			return "required; Ichor includes it"
		}
		return "not required"
	}},
}}, {"Machines", []row{
	{"SpreadLimit", "Spread over hosts", "for groups with `antiAffinity`", func(t *testing.T, c column) string { return c.placement(t) }},
	{"Spot", "Spot machines", "", func(_ *testing.T, c column) string { return yes(c.caps.Spot) }},
	{"ProviderIDPrefix ProviderID", "Provider ID", "`spec.providerID` of the node", func(t *testing.T, c column) string {
		if !strings.HasPrefix(c.limits.Specifics.ProviderID, c.caps.ProviderIDPrefix) {
			t.Errorf("%s: %q does not begin with %q", c.limits.Name, c.limits.Specifics.ProviderID, c.caps.ProviderIDPrefix)
		}
		return "`" + c.limits.Specifics.ProviderID + "`"
	}},
	{"Firewall", "Traffic is filtered by", "a port must be open in each", func(_ *testing.T, c column) string {
		if c.caps.Firewall {
			return "the cloud, and Talos ingress rules on each node"
		}
		return "Talos ingress rules on each node"
	}},
	{"VolumeZoneLabel", "Labels by zone", "added to the autoscaler's node template for empty groups", func(t *testing.T, c column) string {
		var labels []cluster.Tag
		var err error
		switch p := c.provider.(type) {
		case cloud.NodeLabels:
			labels = p.NodeLabels(c.zone)
		case cloud.AccountLabels:
			if labels, err = p.AccountLabels(t.Context(), c.zone); err != nil {
				t.Fatal(err)
			}
		}
		var out []string
		for _, l := range labels {
			out = append(out, l.Key+"="+l.Value)
		}
		return words(out)
	}},
	{"Adopts", "Existing machines can be adopted", "for [clusters built by other means](../guides/standalone.md)", func(_ *testing.T, c column) string {
		return yes(c.limits.Adopts)
	}},
	{"Params", "`params` of standalone groups", "cloud-specific machine settings", func(_ *testing.T, c column) string {
		return words(c.limits.Params)
	}},
}}, {"Network and endpoint", []row{
	{"NamedEndpoint", "The load balancer has", "", func(_ *testing.T, c column) string {
		if c.limits.Specifics.NamedEndpoint {
			return "a DNS name"
		}
		return "an IP address"
	}},
	{"PrivateNodes", "Private nodes and endpoint", "[without public addresses](../guides/private.md)", func(_ *testing.T, c column) string {
		return yes(c.limits.PrivateNodes)
	}},
	{"Transparent", "The load balancer admits", "the Kubernetes API always requires authentication", func(_ *testing.T, c column) string {
		if len(c.limits.Transparent) > 0 {
			return "`spec.network.adminCIDRs` and the nodes; any address with the provider " + words(c.limits.Transparent) + ", which needs `allowWorld`"
		}
		return "`spec.network.adminCIDRs` and the nodes"
	}},
}}, {"Waits", []row{
	{"Settle", "`--settle`", "how long an unanswered create request may still take effect", func(_ *testing.T, c column) string { return span(c.caps.Settle) }},
	{
		"AbsenceWindow", "`--absence-window`", "how long lookups must find nothing before an unanswered create request counts as failed",
		func(_ *testing.T, c column) string { return span(c.caps.AbsenceWindow) },
	},
	{"CreateTimeout", "`--create-timeout`", "timeout of one create request", func(_ *testing.T, c column) string { return span(c.caps.CreateTimeout) }},
	{
		"PostWindow", "`--post-window`", "maximum time between starting an attempt and sending its create request",
		func(_ *testing.T, c column) string { return span(c.caps.PostWindow) },
	},
	{"Poll", "`--cloud-poll`", "polling interval for cloud resources", func(_ *testing.T, c column) string { return span(c.caps.Poll) }},
}}}

// internals are the rows that only contributors need.
var internals = []section{{"Behaviour", []row{
	{"HypervisorMiB HypervisorPercent", "Maximum hypervisor overhead", "subtracted from the autoscaler's node template", func(_ *testing.T, c column) string {
		if c.limits.HypervisorMiB == 0 && c.limits.HypervisorPercent == 0 {
			return "none"
		}
		return fmt.Sprintf("%d MiB plus %d%% of the flavor's memory", c.limits.HypervisorMiB, c.limits.HypervisorPercent)
	}},
	{"Suggested", "Suggested flavors", "`ichor init` lists them first", func(_ *testing.T, c column) string {
		if c.limits.Suggested == nil {
			return "all"
		}
		return "`" + strings.ReplaceAll(c.limits.Suggested.String(), "|", `\|`) + "`"
	}},
	{
		"Idempotency", "Duplicate machines are prevented by", "see [never twice](../explanation/never-twice.md)",
		func(_ *testing.T, c column) string { return modes[c.caps.Idempotency] },
	},
	{"", "After an unanswered create request", "", func(_ *testing.T, c column) string {
		if c.caps.Idempotency == cloud.NativeToken {
			return "the same request is sent again"
		}
		return "if no machine appears within " + span(c.caps.Settle+c.caps.AbsenceWindow) + ", a new request is sent"
	}},
	{"SpreadAtOnce", "Machines in these groups are created", "", func(_ *testing.T, c column) string {
		if c.caps.SpreadAtOnce {
			return "at the same time"
		}
		return "one after the other"
	}},
	{
		"NodesByProviderID", "The cloud controller finds a node by", "Ichor sets the node's provider ID if the controller needs it",
		func(_ *testing.T, c column) string {
			if c.caps.NodesByProviderID {
				return "its provider ID"
			}
			return "its name"
		},
	},
	{"", "Built-in cloud controller image", "", func(_ *testing.T, c column) string { return "`" + cmp.Or(c.controller, "none") + "`" }},
	{
		"Controllers", "Images of the vendor's controllers", "`ichor compare` searches manifests for these substrings",
		func(_ *testing.T, c column) string { return words(c.limits.Specifics.Controllers) },
	},
	{"Secrets", "Secrets of these controllers", "as namespace/name", func(_ *testing.T, c column) string { return words(c.limits.Specifics.Secrets) }},
	{"SizeOf", "Flavor names encode the size", "lets `ichor validate` compare fallback flavors", func(_ *testing.T, c column) string {
		return yes(c.limits.SizeOf != nil)
	}},
	{"TalosPlatform Platform ImageFormat", "From the Image Factory", "", func(_ *testing.T, c column) string {
		return "`" + c.caps.TalosPlatform + "-ARCH." + c.caps.ImageFormat + "`"
	}},
	{"", "Imported by Ichor", "once per account, schematic, version and zone (or region)", func(_ *testing.T, c column) string {
		_, ok := c.provider.(cloud.Images)
		return yes(ok)
	}},
	{"ImageExtensions", "Extensions in official Talos images", "clusters with exactly these extensions skip the import", func(_ *testing.T, c column) string {
		if len(c.limits.ImageExtensions) == 0 {
			return "not applicable"
		}
		return words(c.limits.ImageExtensions)
	}},
	{"", "A cluster's resources, in creation order", "", func(t *testing.T, c column) string {
		return c.kinds(t, func(*cloud.InfrastructureSpec) {})
	}},
	{"", "… in an existing network", "existing resources are checked and never deleted", func(t *testing.T, c column) string {
		return c.kinds(t, func(s *cloud.InfrastructureSpec) {
			s.CIDR, s.Existing = "", &cluster.ExistingNetwork{Network: "network-1", Subnet: "subnet-1", CIDR: "10.0.0.0/20"}
		})
	}},
	{"", "… with an endpoint of your own", "", func(t *testing.T, c column) string {
		return c.kinds(t, func(s *cloud.InfrastructureSpec) { s.LoadBalancer = nil })
	}},
	{"Translates", "Public addresses can be floating IPs", "Ichor then names each in its node's certificate", func(_ *testing.T, c column) string {
		return yes(c.limits.Translates)
	}},
	{"PrivatePath", "Nodes reach a public load balancer at", "", func(_ *testing.T, c column) string {
		if c.limits.PrivatePath {
			return "its private addresses"
		}
		return "its public address"
	}},
	{"Resources", "Duplicate resources are prevented by", "", func(_ *testing.T, c column) string {
		return modes[cmp.Or(c.caps.Resources, c.caps.Idempotency)]
	}},
}}, {"Requests", []row{
	{
		"", "To list the machines of a cluster", "plus one request per additional page; on cloudscale.ch, [soon 1](../reference/tags.md#older-tags)",
		func(t *testing.T, c column) string { return c.listing(t) },
	},
	{"", "To look up several machines at the same time", "", func(t *testing.T, c column) string { return c.together(t) }},
}}}
