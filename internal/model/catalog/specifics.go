package catalog

import (
	"slices"
	"strings"
	"unicode"
)

// Specifics are the differences between a cluster on one cloud and the same cluster on another.
// Any other difference is a mistake of Ichor, which `ichor compare` finds. The values are from
// Talos' machinery (constants, Platform…) and from the projects of the clouds' controllers.
type Specifics struct {
	// Platform is Talos' name of the cloud. Images and installers have it in their names.
	Platform string
	// ProviderID is the form of node.spec.providerID that the cloud's controller expects, with
	// the variable parts in capitals.
	ProviderID string
	// NamedEndpoint says that load balancers have a DNS name and no fixed address.
	NamedEndpoint bool
	// Controllers are parts of the names of images that only clusters on this cloud run.
	// Secrets are the Kubernetes Secrets that they need, as namespace/name.
	Controllers, Secrets []string
	// Fields are fields of machine configs that depend on this cloud, in addition to those that
	// depend on every cloud.
	Fields []SpecificField
}

// AllFields returns the fields of machine configs that depend on the cloud.
func (s Specifics) AllFields() []SpecificField { return slices.Concat(commonFields(), s.Fields) }

// ProviderIDPrefix is the part of provider IDs that all machines have in common.
func (s Specifics) ProviderIDPrefix() string {
	return s.ProviderID[:max(0, strings.IndexFunc(s.ProviderID, unicode.IsUpper))]
}

// SpecificField is a field that contains a value of the cloud. The rest of the field is the same
// on every cloud.
type SpecificField struct {
	// Field is a path in a machine config: "machine.install.image" in the main document,
	// "KubeClusterConfig.endpoint" or "NetworkRuleConfig[NAME].ingress" in others. "installer"
	// and "schematic" are what upgrades pull.
	Field string
	Holds Value
	// Why is the reason, for people.
	Why string
}

// Value is the value of a cloud that a field contains.
type Value string

// Values of clouds.
const (
	// ValuePlatform is Specifics.Platform.
	ValuePlatform Value = "platform"
	// ValueEndpoint is the host of the load balancer.
	ValueEndpoint Value = "endpoint"
	// ValueWhole says that the field, with all below it, depends on the cloud.
	ValueWhole Value = "whole"
)

// APIRule is the field with the addresses that the firewall of a control plane admits to the Kubernetes API.
const APIRule = "NetworkRuleConfig[ichor-kubernetes-api].ingress"

// fixedEndpoint is a field of clouds whose load balancers have an address.
var fixedEndpoint = SpecificField{
	APIRule, ValueEndpoint, "if the load balancer has a fixed IP, the rule admits that IP; otherwise, traffic comes from the node network",
}

// commonFields are the fields that depend on every cloud. Paths that begin with the kind of a
// document are those of the config contract v1.14, the others those of v1.13.
func commonFields() []SpecificField {
	const (
		installs = "each installer writes its own platform's kernel arguments"
		host     = "the cloud assigns the load balancer's address"
		cert     = "the certificate covers the load balancer's address"
	)
	return []SpecificField{
		{"installer", ValuePlatform, installs},
		{"machine.install.image", ValuePlatform, installs},
		{"cluster.controlPlane.endpoint", ValueEndpoint, host},
		{"KubeClusterConfig.endpoint", ValueEndpoint, host},
		{"KubeServiceAccountConfig.issuer.issuerURL", ValueEndpoint, "service account tokens name the endpoint as their issuer"},
		{"machine.certSANs", ValueEndpoint, cert},
		{"cluster.apiServer.certSANs", ValueEndpoint, cert},
		{"KubeAPIServerConfig.certExtraSANs", ValueEndpoint, cert},
	}
}
