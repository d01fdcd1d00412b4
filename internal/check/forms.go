package check

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/cluster"
)

// splitContract is the minor of the contract since which most settings have documents of their own.
const splitContract = 14

// movedSetting is a setting of the main document that Ichor's configs have in another one. Talos refuses a config with both.
type movedSetting struct {
	path string
	// kind is that document, and example the rest of a patch for it. Without an example, note is all that can be said.
	kind, example, note string
	// always says that it holds for older contracts, too.
	always bool
}

const (
	ofControlPlanes = "it belongs in spec.controlPlane.patches"
	noSuchForm      = "has no form in the config contract v1.14"
)

// movedSettings has a path before those that contain it.
var movedSettings = []movedSetting{
	{path: "machine.network.hostname", note: cluster.OwnNodeNames, always: true},
	{path: "machine.features.stableHostname", note: cluster.OwnNodeNames, always: true},
	{path: "machine.time.disabled", kind: "TimeSyncConfig", example: "enabled: false", always: true},
	{path: "machine.time.bootTimeout", kind: "TimeSyncConfig", example: "bootTimeout: 2m", always: true},
	{path: "machine.time", kind: "TimeSyncConfig", example: "ntp: {servers: [192.0.2.10]}", always: true},
	{path: "machine.network.nameservers", kind: "ResolverConfig", example: "nameservers: [{address: 192.0.2.53}]"},
	{path: "machine.network.searchDomains", kind: "ResolverConfig", example: "searchDomains: {domains: [example.com]}"},
	{path: "machine.network.disableSearchDomain", kind: "ResolverConfig", example: "searchDomains: {disableDefault: true}"},
	{path: "machine.features.hostDNS", kind: "ResolverConfig", example: "hostDNS: {enabled: true, forwardKubeDNSToHost: false}"},
	{path: "machine.features.kubePrism", kind: "KubePrismConfig", example: "port: 7445"},
	{path: "machine.nodeLabels", kind: "KubeNodeConfig", example: "labels: {example.com/disk: fast}"},
	{path: "machine.nodeAnnotations", kind: "KubeNodeConfig", example: "annotations: {example.com/owner: infra}"},
	{path: "machine.nodeTaints", kind: "KubeNodeConfig", example: "taints: {example.com/batch: NoSchedule}"},
	{path: "machine.kubelet.extraMounts", kind: "KubeletConfig", note: noSuchForm + "; the kubelet sees volumes of a UserVolumeConfig, below /var/mnt"},
	{path: "machine.kubelet.disableManifestsDirectory", kind: "KubeletConfig", note: noSuchForm + "; remove it"},
	{path: "machine.kubelet.nodeIP", kind: "KubeNodeConfig", example: "nodeIP: {validSubnets: [10.200.0.0/24]}"},
	{path: "machine.kubelet.registerWithFQDN", kind: "KubeNodeConfig", example: "registerWithFQDN: true"},
	{
		path: "machine.kubelet.credentialProviderConfig", kind: "KubeCredentialProviderConfig",
		example: "configuration: {apiVersion: kubelet.config.k8s.io/v1, kind: CredentialProviderConfig, providers: []}",
	},
	{path: "machine.kubelet.extraConfig", kind: "KubeletConfig", example: "config: {maxPods: 200}"},
	{path: "machine.kubelet.clusterDNS", kind: "KubeletConfig", example: "clusterDNS: [169.254.20.10]"},
	{path: "machine.kubelet", kind: "KubeletConfig", example: `extraArgs: {v: "2"}`},
	{
		path: "cluster.allowSchedulingOnControlPlanes", kind: "KubeNodeConfig", note: ofControlPlanes,
		example: "taints: {node-role.kubernetes.io/control-plane: {$patch: delete}}",
	},
	{path: "cluster.network.cni.flannel", kind: "KubeFlannelCNIConfig", example: "extraArgs: [--iface=eth1]", note: ofControlPlanes},
	{
		path: "cluster.network.cni", kind: "KubeFlannelCNIConfig", example: "$patch: delete",
		note: "that turns Flannel off, and another CNI goes into spec.addons or spec.manifests",
	},
	{path: "cluster.network.podSubnets", kind: "KubeNetworkConfig", note: "is set by spec.network.podCIDR; write the range there"},
	{path: "cluster.network.serviceSubnets", kind: "KubeNetworkConfig", note: "is set by spec.network.serviceCIDR; write the range there"},
	{path: "cluster.network", kind: "KubeNetworkConfig", example: "dnsDomain: cluster.example"},
	{path: "cluster.proxy.disabled", kind: "KubeProxyConfig", example: "enabled: false", note: ofControlPlanes},
	{path: "cluster.proxy.mode", kind: "KubeProxyConfig", example: "mode: ipvs", note: ofControlPlanes},
	{path: "cluster.proxy", kind: "KubeProxyConfig", example: `extraArgs: {v: "2"}`, note: ofControlPlanes},
	{path: "cluster.coreDNS", kind: "KubeCoreDNSConfig", example: "enabled: false", note: ofControlPlanes},
	{path: "cluster.discovery", kind: "DiscoveryServiceConfig", example: "name: default, $patch: delete", note: "that turns discovery off"},
	{path: "cluster.controlPlane.endpoint", kind: "KubeClusterConfig", note: "is set by spec.endpoint; write the address there"},
	{path: "cluster.clusterName", kind: "KubeClusterConfig", note: "is set by metadata.name; remove it"},
	{path: "cluster.apiServer.certSANs", kind: "KubeAPIServerConfig", example: "certExtraSANs: [api.example.com]", note: ofControlPlanes},
	{
		path: "cluster.apiServer.admissionControl", kind: "KubeAdmissionControlConfig", note: ofControlPlanes,
		example: "name: PodSecurity, configuration: {defaults: {enforce: restricted}}",
	},
	{
		path: "cluster.apiServer.auditPolicy", kind: "KubeAuditPolicyConfig", note: ofControlPlanes,
		example: "configuration: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}",
	},
	{path: "cluster.apiServer.authorizationConfig", kind: "KubeAuthorizerConfig", example: "name: rbac, type: RBAC", note: ofControlPlanes},
	{path: "cluster.apiServer.extraVolumes", kind: "KubeAPIServerConfig", note: noSuchForm},
	{path: "cluster.apiServer", kind: "KubeAPIServerConfig", example: "extraArgs: {event-ttl: 2h}", note: ofControlPlanes},
	{path: "cluster.controllerManager.extraVolumes", kind: "KubeControllerManagerConfig", note: noSuchForm},
	{path: "cluster.controllerManager", kind: "KubeControllerManagerConfig", example: `extraArgs: {v: "2"}`, note: ofControlPlanes},
	{path: "cluster.scheduler.extraVolumes", kind: "KubeSchedulerConfig", note: noSuchForm},
	{path: "cluster.scheduler", kind: "KubeSchedulerConfig", example: `extraArgs: {v: "2"}`, note: ofControlPlanes},
}

func (m movedSetting) advice() string {
	if m.example == "" {
		return m.path + " " + m.note
	}
	return strings.TrimSuffix(fmt.Sprintf("%s has a document of its own in Ichor's configs: write the patch as {apiVersion: v1alpha1, kind: %s, %s}; %s",
		m.path, m.kind, m.example, m.note), "; ")
}

// adviseForms says how to write the settings of refused patches that have the form of another contract. It takes them out of
// bodies, so that what else is wrong with these patches can be found.
func adviseForms(contract uint64, bodies map[string][]byte, refused cluster.Problems) cluster.Problems {
	var out cluster.Problems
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

// takeMoved takes the settings in the form of another contract out of one of the documents of a patch, and returns advice for each.
func takeMoved(contract uint64, d *yaml.Node, all []*yaml.Node) []string {
	var advice, older []string
	kind := textAt(d, "kind")
	for _, m := range movedSettings {
		// Who deletes the document can use the older form.
		deleted := slices.ContainsFunc(all, func(o *yaml.Node) bool { return textAt(o, "kind") == m.kind && textAt(o, "$patch") == "delete" })
		switch {
		case kind == "" && (m.always || contract >= splitContract) && !deleted && take(d, strings.Split(m.path, ".")):
			advice = append(advice, m.advice())
		case kind == m.kind && contract < splitContract && strings.HasPrefix(kind, "Kube"):
			if key, _, _ := strings.Cut(m.example, ":"); key != "" && nodeAt(d, key) != nil {
				older = append(older, m.path)
			}
		}
	}
	if len(older) > 0 {
		d.Content = nil
		advice = append(advice, fmt.Sprintf("document %s needs Talos v1.14 and the config contract v1.14, and a cluster keeps its contract; "+
			"with v1.%d, write %s", kind, contract, strings.Join(older, " and ")))
	}
	return advice
}

// take removes a setting, and the mappings that are empty without it. It reports whether it was there.
func take(n *yaml.Node, path []string) bool {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		value := n.Content[i+1]
		if n.Content[i].Value != path[0] || len(path) > 1 && !take(value, path[1:]) {
			continue
		}
		if len(path) == 1 || len(value.Content) == 0 {
			n.Content = slices.Delete(n.Content, i, i+2)
		}
		return true
	}
	return false
}
