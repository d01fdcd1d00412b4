package check

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// splitContract is the minor of the contract since which most settings have documents of their own.
const splitContract = 14

// movedSetting is a setting of the main document that Ichor's configs have in another one. Talos refuses a config with both.
type movedSetting struct {
	path string
	// kind is that document, and to the path of the setting in it. An empty one is for a section whose fields keep their names.
	kind, to string
	// opposite says that the setting there is true for false.
	opposite bool
	// convert returns the documents for a value of which more than the path differs; none for the default. Its note replaces the usual one.
	convert func(value *yaml.Node) (docs []*yaml.Node, note string)
	// note follows the advice. With noForm it is all that can be said.
	note   string
	noForm bool
	// field is that of the spec which takes the place of a list with one IPv4 range.
	field string
	// always says that it holds for older contracts, too.
	always bool
}

const (
	ofControlPlanes = "it belongs in spec.controlPlane.patches"
	noSuchForm      = "has no form in the config contract v1.14"
)

// movedSettings has a path before those that contain it.
var movedSettings = []movedSetting{
	{path: "machine.network.hostname", noForm: true, note: validate.OwnNodeNames, always: true},
	{path: "machine.features.stableHostname", noForm: true, note: validate.OwnNodeNames, always: true},
	{path: "machine.time.disabled", kind: "TimeSyncConfig", to: "enabled", opposite: true, always: true},
	{path: "machine.time.bootTimeout", kind: "TimeSyncConfig", to: "bootTimeout", always: true},
	{path: "machine.time", kind: "TimeSyncConfig", convert: timeServers, always: true},
	{path: "machine.network.nameservers", kind: "ResolverConfig", convert: nameServers},
	{path: "machine.network.searchDomains", kind: "ResolverConfig", to: "searchDomains.domains"},
	{path: "machine.network.disableSearchDomain", kind: "ResolverConfig", to: "searchDomains.disableDefault"},
	{path: "machine.features.hostDNS", kind: "ResolverConfig", convert: hostDNS},
	{path: "machine.features.kubePrism", kind: "KubePrismConfig", to: "port", convert: kubePrism},
	{path: "machine.nodeLabels", kind: "KubeNodeConfig", to: "labels"},
	{path: "machine.nodeAnnotations", kind: "KubeNodeConfig", to: "annotations"},
	{path: "machine.nodeTaints", kind: "KubeNodeConfig", to: "taints"},
	{
		path: "machine.kubelet.extraMounts", kind: "KubeletConfig", noForm: true,
		note: noSuchForm + "; the kubelet sees volumes of a UserVolumeConfig, below /var/mnt",
	},
	{path: "machine.kubelet.disableManifestsDirectory", kind: "KubeletConfig", noForm: true, note: noSuchForm + "; remove it"},
	{path: "machine.kubelet.nodeIP", kind: "KubeNodeConfig", to: "nodeIP"},
	{path: "machine.kubelet.registerWithFQDN", kind: "KubeNodeConfig", to: "registerWithFQDN"},
	{path: "machine.kubelet.skipNodeRegistration", kind: "KubeNodeConfig", to: "skipNodeRegistration"},
	{path: "machine.kubelet.credentialProviderConfig", kind: "KubeCredentialProviderConfig", to: "configuration"},
	{path: "machine.kubelet.extraConfig", kind: "KubeletConfig", to: "config"},
	{path: "machine.kubelet.clusterDNS", kind: "KubeletConfig", to: "clusterDNS"},
	{path: "machine.kubelet", kind: "KubeletConfig"},
	{path: "machine.controlPlane.controllerManager.disabled", kind: "KubeControllerManagerConfig", to: "enabled", opposite: true, note: ofControlPlanes},
	{path: "machine.controlPlane.scheduler.disabled", kind: "KubeSchedulerConfig", to: "enabled", opposite: true, note: ofControlPlanes},
	{path: "cluster.allowSchedulingOnControlPlanes", kind: "KubeNodeConfig", to: "taints", convert: scheduling, note: ofControlPlanes},
	{path: "cluster.allowSchedulingOnMasters", kind: "KubeNodeConfig", convert: scheduling, note: ofControlPlanes},
	{path: "cluster.network.cni.flannel", kind: "KubeFlannelCNIConfig", note: ofControlPlanes},
	{path: "cluster.network.cni", kind: "KubeFlannelCNIConfig", to: "$patch", convert: cni},
	{path: "cluster.network.podSubnets", kind: "KubeNetworkConfig", to: "podSubnets", field: "spec.network.podCIDR"},
	{path: "cluster.network.serviceSubnets", kind: "KubeNetworkConfig", to: "serviceSubnets", field: "spec.network.serviceCIDR"},
	{path: "cluster.network.dnsDomain", kind: "KubeNetworkConfig", to: "dnsDomain"},
	{path: "cluster.proxy.disabled", kind: "KubeProxyConfig", to: "enabled", opposite: true, note: ofControlPlanes},
	{path: "cluster.proxy.mode", kind: "KubeProxyConfig", to: "mode", note: ofControlPlanes},
	{path: "cluster.proxy", kind: "KubeProxyConfig", note: ofControlPlanes},
	{path: "cluster.coreDNS.disabled", kind: "KubeCoreDNSConfig", to: "enabled", opposite: true, note: ofControlPlanes},
	{path: "cluster.coreDNS.image", kind: "KubeCoreDNSConfig", to: "image", note: ofControlPlanes},
	{path: "cluster.discovery", kind: "DiscoveryServiceConfig", convert: discovery},
	{path: "cluster.controlPlane.endpoint", kind: "KubeClusterConfig", noForm: true, note: "is set by spec.endpoint; write the address there"},
	{path: "cluster.clusterName", kind: "KubeClusterConfig", noForm: true, note: "is set by metadata.name; remove it"},
	{path: "cluster.apiServer.certSANs", kind: "KubeAPIServerConfig", to: "certExtraSANs", note: ofControlPlanes},
	{path: "cluster.apiServer.admissionControl", kind: "KubeAdmissionControlConfig", to: "name", convert: eachElement, note: ofControlPlanes},
	{path: "cluster.apiServer.auditPolicy", kind: "KubeAuditPolicyConfig", to: "configuration", note: ofControlPlanes},
	{path: "cluster.apiServer.authorizationConfig", kind: "KubeAuthorizerConfig", to: "name", convert: eachElement, note: ofControlPlanes},
	{path: "cluster.apiServer.extraVolumes", kind: "KubeAPIServerConfig", noForm: true, note: noSuchForm},
	{path: "cluster.apiServer.disablePodSecurityPolicy", kind: "KubeAPIServerConfig", noForm: true, note: noSuchForm + "; remove it"},
	{path: "cluster.apiServer", kind: "KubeAPIServerConfig", note: ofControlPlanes},
	{path: "cluster.controllerManager.extraVolumes", kind: "KubeControllerManagerConfig", noForm: true, note: noSuchForm},
	{path: "cluster.controllerManager", kind: "KubeControllerManagerConfig", note: ofControlPlanes},
	{path: "cluster.scheduler.extraVolumes", kind: "KubeSchedulerConfig", noForm: true, note: noSuchForm},
	{path: "cluster.scheduler", kind: "KubeSchedulerConfig", note: ofControlPlanes},
}

// newerKey is the key by which a document is seen to have the setting; empty if it has none.
func (m movedSetting) newerKey() string {
	if m.to == "" && !m.noForm && m.convert == nil {
		return "extraArgs"
	}
	key, _, _ := strings.Cut(m.to, ".")
	return key
}

// adviseForms says how to write the settings of refused patches that have the form of another contract. It takes them out of
// bodies, so that what else is wrong with these patches can be found.
func adviseForms(contract uint64, bodies map[string][]byte, refused input.Problems) input.Problems {
	var out input.Problems
	var fields []string
	for _, p := range refused {
		docs, err := documents(bodies[p.Field])
		if err != nil || slices.Contains(fields, p.Field) {
			continue
		}
		fields = append(fields, p.Field)
		before := len(out)
		var rest [][]byte
		for _, d := range docs {
			for _, why := range takeMoved(contract, d, docs) {
				out.Add(p.Field, "%s", why)
			}
			if text, err := yaml.Marshal(d); err == nil && len(d.Content) > 0 {
				rest = append(rest, text)
			}
		}
		if len(out) == before {
			continue
		}
		if bodies[p.Field] = bytes.Join(rest, []byte("---\n")); len(rest) == 0 {
			delete(bodies, p.Field)
		}
	}
	return out
}

// takeMoved takes the settings in the form of another contract out of one of the documents of a patch, and returns advice for them.
func takeMoved(contract uint64, d *yaml.Node, all []*yaml.Node) []string {
	var newer advice
	var older []string
	var oidc []string
	kind := textAt(d, "kind")
	if contract >= splitContract && !slices.ContainsFunc(all, func(o *yaml.Node) bool { return deletes(o, "KubeAPIServerConfig") }) {
		oidc = takeOIDCFlags(d)
	}
	for _, m := range movedSettings {
		// Who deletes the document can use the older form.
		deleted := slices.ContainsFunc(all, func(o *yaml.Node) bool { return deletes(o, m.kind) })
		switch {
		case kind == "" && (m.always || contract >= splitContract) && !deleted:
			if value := take(d, strings.Split(m.path, ".")); value != nil {
				newer.add(m, value)
			}
		case kind == m.kind && contract < splitContract && strings.HasPrefix(kind, "Kube") && nodeAt(d, m.newerKey()) != nil:
			older = append(older, m.olderForm(nodeAt(d, m.newerKey())))
		}
	}
	if len(older) > 0 {
		d.Content = nil
		return []string{fmt.Sprintf("document %s needs Talos v1.14 and the config contract v1.14, and a cluster keeps its contract; "+
			"with v1.%d, %s", kind, contract, remedy.WriteOlderSettings(older...))}
	}
	return append(newer.texts(), oidc...)
}

func deletes(d *yaml.Node, kind string) bool {
	return textAt(d, "kind") == kind && textAt(d, "$patch") == "delete"
}

// olderForm is the path for a value of the newer form, and the value if that has to be turned round.
func (m movedSetting) olderForm(value *yaml.Node) string {
	if on, ok := boolOf(value); ok && m.opposite {
		return fmt.Sprintf("%s: %t", m.path, !on)
	}
	return m.path
}

// take removes a setting, and the mappings that are empty without it. It returns its value; nil if it was not there.
func take(n *yaml.Node, path []string) *yaml.Node {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		child := n.Content[i+1]
		if n.Content[i].Value != path[0] {
			continue
		}
		value := child
		if len(path) > 1 {
			value = take(child, path[1:])
		}
		if value != nil && (len(path) == 1 || len(child.Content) == 0) {
			n.Content = slices.Delete(n.Content, i, i+2)
		}
		return value
	}
	return nil
}
