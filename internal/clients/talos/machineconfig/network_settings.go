package machineconfig

import (
	"cmp"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	netdoc "github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// networkKinds are the documents that can cut a node off. KubeSpan finds its peers by discovery, and the PCI device may be the NIC.
var networkKinds = strings.Fields(`BGPInstanceConfig BlackholeRouteConfig BondConfig BridgeConfig DHCPv4Config DHCPv6Config
	DiscoveryServiceConfig DummyLinkConfig EthernetConfig HCloudVIPConfig HostnameConfig KubeSpanConfig KubeSpanEndpointsConfig
	Layer2VIPConfig LinkAliasConfig LinkConfig NetworkDefaultActionConfig NetworkRuleConfig PCIDriverRebindConfig RoutingRuleConfig
	SideroLinkConfig StaticHostConfig VLANConfig VRFConfig VethConfig WireguardConfig`)

// networkParameter is the key of a sysctl or of a file in /sys that belongs to the network stack.
var networkParameter = regexp.MustCompile(`(^|[./])net[./]`)

// WithNetwork returns a machine config with the settings of another one that can cut a node off, and whether they differ from its own:
// firewall, links, addresses, routes, name servers and the kernel's parameters for these. None of them needs a reboot. Error: Internal
// when a config cannot be read.
func WithNetwork(whole, of secrets.Value) (out secrets.Value, differs bool, err error) {
	own, err := ReadConfig(whole.Reveal())
	if err != nil {
		return out, false, err
	}
	other, err := ReadConfig(of.Reveal())
	if err != nil {
		return out, false, err
	}
	before, err := DigestOf(own)
	if err != nil {
		return out, false, err
	}
	both, err := container.New(exchangeNetwork(own, other)...)
	if err != nil {
		return out, false, fault.New(fault.Internal, "exchange the network settings of a machine config", "%s", Explain(err))
	}
	after, errAfter := DigestOf(both)
	raw, err := Encode(both)
	return secrets.NewValue(raw), before != after, cmp.Or(errAfter, err)
}

// exchangeNetwork returns the documents of a config, which it changes, with the network settings of another. A setting with two
// forms is taken in both, since they may conflict.
func exchangeNetwork(own, other coreconfig.Provider) []config.Document {
	takes := map[string]bool{
		"SysctlConfig":      networkParametersDiffer(own.SysctlConfig(), other.SysctlConfig()),
		"SysfsConfig":       networkParametersDiffer(own.SysfsConfig(), other.SysfsConfig()),
		netdoc.ResolverKind: resolvesAtOnce(own, other),
	}
	isNetwork := func(doc config.Document) bool { return takes[doc.Kind()] || slices.Contains(networkKinds, doc.Kind()) }
	docs := slices.DeleteFunc(slices.Clone(own.Documents()), isNetwork)
	for _, doc := range other.Documents() {
		if isNetwork(doc) {
			docs = append(docs, doc)
		}
	}
	for _, doc := range docs {
		if main, ok := doc.(*v1alpha1.Config); ok && other.RawV1Alpha1() != nil {
			exchangeOlderForms(main, other.RawV1Alpha1(), takes)
		}
	}
	return docs
}

// exchangeOlderForms does the same for the main document. takes has the kinds that are not always taken.
//
//nolint:staticcheck // Talos has deprecated these fields, and still reads them
func exchangeOlderForms(to, from *v1alpha1.Config, takes map[string]bool) {
	if to.ClusterConfig != nil && from.ClusterConfig != nil {
		to.ClusterConfig.ClusterDiscoveryConfig = from.ClusterConfig.ClusterDiscoveryConfig
	}
	m, wanted := to.MachineConfig, from.MachineConfig
	if m == nil || wanted == nil {
		return
	}
	if takes["SysctlConfig"] {
		m.MachineSysctls = wanted.MachineSysctls
	}
	if takes["SysfsConfig"] {
		m.MachineSysfs = wanted.MachineSysfs
	}
	had, next := *cmp.Or(m.MachineNetwork, &v1alpha1.NetworkConfig{}), *cmp.Or(wanted.MachineNetwork, &v1alpha1.NetworkConfig{})
	if !takes[netdoc.ResolverKind] {
		next.NameServers, next.Searches, next.NetworkDisableSearchDomain = had.NameServers, had.Searches, had.NetworkDisableSearchDomain
	}
	if !reflect.DeepEqual(had, next) {
		m.MachineNetwork = &next
	}
}

func networkParametersDiffer(a, b map[string]string) bool {
	all := map[string]string{}
	maps.Copy(all, a)
	maps.Copy(all, b)
	for key := range all {
		if networkParameter.MatchString(key) && a[key] != b[key] {
			return true
		}
	}
	return false
}

// resolvesAtOnce reports whether the name servers can change without a reboot: the host answers for CoreDNS, and its settings stay.
func resolvesAtOnce(own, other coreconfig.Provider) bool {
	var inDocument [2]netdoc.HostDNSConfig
	for i, cfg := range []coreconfig.Provider{own, other} {
		if host := cfg.NetworkHostDNSConfig(); host == nil || !host.ForwardKubeDNSToHost() {
			return false
		}
		for _, doc := range cfg.Documents() {
			if resolver, ok := doc.(*netdoc.ResolverConfigV1Alpha1); ok {
				inDocument[i] = resolver.ResolverHostDNS
			}
		}
	}
	return reflect.DeepEqual(inDocument[0], inDocument[1])
}
