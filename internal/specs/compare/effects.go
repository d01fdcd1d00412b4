package compare

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// pathRule says what a change of a path of a machine config needs.
type pathRule struct {
	Effect live.ConfigEffect
	// Why is the reason for a refusal. Without one, a path that needs a new machine gets one; see machineconfig.WithMachineSettings.
	Why string
	// Existing means that the rule is for changes within a document. A whole document comes and goes at once.
	Existing bool
	// KeepOne means that the path is a list of which one element must stay. Otherwise the change needs a new machine.
	KeepOne bool
	// Removable means that the path can be removed at once.
	Removable bool
	// Restorable means that a path that was deleted can come back, with a reboot.
	Restorable bool
	// Unless is a condition under which the change has the effect Otherwise, or takes effect at once if that is empty.
	Unless    condition
	Otherwise live.ConfigEffect
	// Instead is the advice of a refusal, where the usual one would not help.
	Instead string

	// since is the first minor version of Talos for which the rule holds; empty for all.
	since string
	// paths are separated by white space. Each stands for all below it, and documents have no names in it.
	paths string
}

// condition is a property of a change from one machine config to another.
type condition int

// Conditions of rules. The zero value never holds.
const (
	// tokensStayValid holds if the API server still accepts the issuer and an audience of the tokens that it has signed.
	tokensStayValid condition = iota + 1
	// kubePrismStays holds if KubePrism keeps its port, or was off.
	kubePrismStays
	// hostForwardsDNS holds if CoreDNS asks the host before and after the change, and so knows no name servers itself.
	hostForwardsDNS
	// onlyAdds holds if the path is new, or a list that keeps its elements.
	onlyAdds
	// addsOrRemoves holds for a list in which no element is changed.
	addsOrRemoves
)

const trusted = "nodes and clients trust the current value; ichor rotate replaces CAs and keys"

// pathRules is the table of all paths. The longest one that matches counts, and of equal ones the last.
//
// Source: machined of Talos v1.13.5 and v1.14. What a controller watches takes effect at once. What only the boot sequence reads,
// or a service when it starts, needs a reboot: Talos v1.13 asks for some of these (CanApplyImmediate), v1.14 for none. Volumes
// are sized, encrypted and formatted only while they are empty, and opened only by one of their present keys (controllers/block).
// Running pods keep the resolv.conf, the CPUs and the ConfigMaps with which they started, and Talos never unloads a kernel module.
// With registerWithFQDN a node may register under another name. Flags that Talos keeps for itself never take effect, so that none is fixed.
var pathRules = []pathRule{
	{Effect: live.ConfigAtOnce, paths: `debug
		machine.acceptedCAs machine.certSANs machine.controlPlane machine.install machine.kernel machine.kubelet machine.logging
		machine.network machine.nodeAnnotations machine.nodeLabels machine.nodeTaints machine.pods machine.registries
		machine.seccompProfiles machine.sysctls machine.sysfs machine.time machine.features.hostDNS machine.features.imageCache
		machine.features.kubernetesTalosAPIAccess machine.features.nodeAddressSortAlgorithm

		cluster.acceptedCAs cluster.adminKubeconfig cluster.allowSchedulingOnControlPlanes cluster.allowSchedulingOnMasters
		cluster.apiServer cluster.clusterName cluster.controllerManager cluster.coreDNS cluster.discovery cluster.externalCloudProvider
		cluster.extraManifestHeaders cluster.extraManifests cluster.inlineManifests cluster.network.cni cluster.proxy cluster.scheduler

		BGPInstanceConfig BlackholeRouteConfig BondConfig BridgeConfig DHCPv4Config DHCPv6Config DummyLinkConfig EthernetConfig
		HCloudVIPConfig HTTPProbeConfig HostnameConfig KubeSpanConfig KubeSpanEndpointsConfig Layer2VIPConfig
		LinkAliasConfig LinkConfig NetworkDefaultActionConfig NetworkRuleConfig ResolverConfig RoutingRuleConfig StaticHostConfig
		TCPProbeConfig TimeSyncConfig VLANConfig VRFConfig VethConfig WireguardConfig

		CRIBaseRuntimeSpecConfig CRICustomizationConfig ContainerConfig DiscoveryServiceConfig EtcFileConfig EventSinkConfig
		ExtensionServiceConfig FilesystemScrubConfig FilesystemTrimConfig ImageCacheConfig ImageVerificationConfig
		KmsgLogConfig OOMConfig PCIDriverRebindConfig RegistryMirrorConfig RegistryTLSConfig SideroLinkConfig SysctlConfig SysfsConfig
		UdevRulesConfig UnattendedInstallConfig WatchdogTimerConfig ZswapConfig VolumeConfig.scrub VolumeConfig.trim
		UserVolumeConfig.scrub UserVolumeConfig.trim

		KubeAPIServerCAConfig.acceptedCAs KubeAPIServerConfig KubeAdmissionControlConfig KubeAggregatorCAConfig.acceptedCAs
		KubeAuditPolicyConfig KubeAuthenticationConfig KubeAuthorizerConfig KubeClusterConfig.clusterName KubeControllerManagerConfig
		KubeCoreDNSConfig KubeCredentialProviderConfig KubeExternalManifestConfig KubeFlannelCNIConfig KubeInlineManifestConfig
		KubeNodeConfig KubeProxyConfig KubeSchedulerConfig KubeServiceAccountConfig.accepted KubeStaticPodConfig
		KubeTalosAPIAccessConfig KubeletConfig`},

	{Effect: live.ConfigReboot, paths: `cluster.etcd machine.baseRuntimeSpecOverrides machine.env machine.features
		machine.files machine.kernel.modules.parameters machine.registries.config machine.udev EnvironmentConfig
		KernelModuleConfig.parameters RegistryAuthConfig SecurityProfileConfig TrustedRootsConfig VolumeConfig
		VolumeConfig.encryption.allowDiscards VolumeConfig.encryption.options
		machine.systemDiskEncryption.ephemeral.options machine.systemDiskEncryption.state.options`},
	{Effect: live.ConfigReboot, paths: `machine.features.hostDNS.enabled machine.features.hostDNS.forwardKubeDNSToHost
		ResolverConfig.hostDNS.enabled ResolverConfig.hostDNS.forwardKubeDNSToHost
		machine.kubelet.extraArgs.cpu-manager-policy machine.kubelet.extraConfig.cpuManagerPolicy
		KubeletConfig.extraArgs.cpu-manager-policy KubeletConfig.config.cpuManagerPolicy`},
	{Effect: live.ConfigReboot, Unless: hostForwardsDNS, paths: `machine.network.nameservers ResolverConfig.nameservers`},
	{Effect: live.ConfigReboot, Unless: onlyAdds, paths: `machine.kernel.modules KernelModuleConfig`},
	{Effect: live.ConfigAtOnce, since: "v1.14", paths: `machine.baseRuntimeSpecOverrides machine.udev`},
	{Effect: live.ConfigReboot, Existing: true, paths: `ExistingVolumeConfig ExternalVolumeConfig LVMLogicalVolumeConfig LVMVolumeGroupConfig
		RAIDArrayConfig RawVolumeConfig SwapVolumeConfig UserVolumeConfig
		UserVolumeConfig.encryption.allowDiscards UserVolumeConfig.encryption.options UserVolumeConfig.filesystem.projectQuotaSupport
		UserVolumeConfig.provisioning.grow`},
	{Effect: live.ConfigReboot, KeepOne: true, paths: `VolumeConfig.encryption.keys
		machine.systemDiskEncryption.ephemeral.keys machine.systemDiskEncryption.state.keys`},
	{Effect: live.ConfigReboot, KeepOne: true, Existing: true, paths: `RawVolumeConfig.encryption.keys
		SwapVolumeConfig.encryption.keys UserVolumeConfig.encryption.keys`},

	{Effect: live.ConfigNewMachine, paths: `machine.systemDiskEncryption VolumeConfig.encryption`},
	{Effect: live.ConfigNewMachine, Existing: true, paths: `RawVolumeConfig.encryption SwapVolumeConfig.encryption
		UserVolumeConfig.encryption`},
	{Effect: live.ConfigNewMachine, paths: `VolumeConfig.filesystem VolumeConfig.provisioning`},
	{Effect: live.ConfigNewMachine, Existing: true, paths: `RAIDArrayConfig.level RAIDArrayConfig.metadata RawVolumeConfig.provisioning
		SwapVolumeConfig.provisioning UserVolumeConfig.filesystem UserVolumeConfig.provisioning UserVolumeConfig.volumeType
		LVMLogicalVolumeConfig.type LVMLogicalVolumeConfig.mirrors LVMLogicalVolumeConfig.stripes`},
	{Effect: live.ConfigNewMachine, Unless: addsOrRemoves, Otherwise: live.ConfigReboot, paths: `machine.disks`},
	{
		Effect: live.ConfigNewMachine, Why: "the kubelet does not start with another policy than it has saved on its disk",
		Instead: "revert it, and add a node group with that patch",
		paths: `machine.kubelet.extraArgs.memory-manager-policy machine.kubelet.extraConfig.memoryManagerPolicy
		KubeletConfig.extraArgs.memory-manager-policy KubeletConfig.config.memoryManagerPolicy`,
	},
	{
		Effect: live.ConfigNewMachine, Removable: true, Why: "machines boot an image that is installed already",
		Instead: "remove it, and use kernelArgs and extensions of spec.talos",
		paths: `machine.install.disk machine.install.diskSelector machine.install.extensions machine.install.extraKernelArgs
		UnattendedInstallConfig.provisioning`,
	},
	{Effect: live.ConfigNewMachine, paths: `machine.kubelet.registerWithFQDN
		KubeNodeConfig.registerWithFQDN`},

	{Effect: live.ConfigFixed, Why: "Kubernetes could no longer read its Secrets", paths: `cluster.aescbcEncryptionSecret
		cluster.secretboxEncryptionSecret KubeEtcdEncryptionConfig`},
	{Effect: live.ConfigFixed, Why: trusted, paths: `
		machine.ca machine.token cluster.aggregatorCA cluster.ca cluster.serviceAccount cluster.token
		KubeAPIServerCAConfig KubeAggregatorCAConfig KubeServiceAccountConfig`},
	{Effect: live.ConfigFixed, Why: trusted, Restorable: true, paths: `cluster.etcd.ca`},
	{
		Effect: live.ConfigFixed, Unless: tokensStayValid, Why: "the API server would reject the tokens of running pods",
		paths: `KubeServiceAccountConfig.issuer.issuerURL KubeServiceAccountConfig.accepted.audiences
		cluster.apiServer.extraArgs.service-account-issuer cluster.apiServer.extraArgs.api-audiences
		KubeAPIServerConfig.extraArgs.service-account-issuer KubeAPIServerConfig.extraArgs.api-audiences`,
	},
	{
		Effect: live.ConfigFixed, Unless: kubePrismStays, Why: "kube-proxy and the CNI reach the Kubernetes API on that port",
		paths: `machine.features.kubePrism KubePrismConfig`,
	},
	{
		Effect: live.ConfigFixed, Existing: true, Why: "running Flannel pods keep the current backend, and could not reach new ones",
		paths: `KubeFlannelCNIConfig.backendType KubeFlannelCNIConfig.backendPort`,
	},
	{Effect: live.ConfigFixed, Why: "nodes find each other by it", paths: `cluster.id cluster.secret DiscoveryIdentityConfig`},
	{Effect: live.ConfigFixed, Why: "pods and services have addresses that follow from it", paths: `cluster.network.podSubnets
		cluster.network.serviceSubnets cluster.apiServer.extraArgs.service-cluster-ip-range cluster.controllerManager.extraArgs.cluster-cidr
		cluster.controllerManager.extraArgs.service-cluster-ip-range KubeNetworkConfig KubeAPIServerConfig.extraArgs.service-cluster-ip-range
		KubeControllerManagerConfig.extraArgs.cluster-cidr KubeControllerManagerConfig.extraArgs.service-cluster-ip-range`},
	{Effect: live.ConfigFixed, Why: "it is part of certificates and of the names of all services", paths: `cluster.network.dnsDomain
		machine.kubelet.extraConfig.clusterDomain KubeNetworkConfig.dnsDomain KubeletConfig.config.clusterDomain
		machine.kubelet.extraArgs.cluster-domain KubeletConfig.extraArgs.cluster-domain`},
	{Effect: live.ConfigFixed, Why: "certificates, tokens and every kubeconfig depend on the endpoint", paths: `cluster.controlPlane
		KubeAPIServerConfig.apiPort KubeClusterConfig`},
	{Effect: live.ConfigFixed, Why: "Kubernetes would not find its objects", paths: `cluster.apiServer.extraArgs.etcd-prefix
		KubeAPIServerConfig.extraArgs.etcd-prefix`},
	{Effect: live.ConfigFixed, Why: "a node keeps its role", paths: `machine.type`},
}

// besideAPI are the paths whose change restarts neither etcd nor the API server: machined passes them only to its controllers for
// the firewall, routing rules, the Node object, logs and kernel parameters. Time settings are none: when the sync is turned on or off, or
// another server steps the clock, Talos issues the kubeconfigs of the static pods again, and these restart for the new version of their secrets.
const besideAPI = `NetworkRuleConfig RoutingRuleConfig machine.nodeAnnotations machine.nodeLabels KubeNodeConfig.annotations KubeNodeConfig.labels
	machine.logging KmsgLogConfig EventSinkConfig machine.sysctls SysctlConfig`

// pathKeepsAPI reports whether etcd and the API server are known to keep running when a path of a machine config changes without a reboot.
func pathKeepsAPI(path string) bool {
	path = elementName.ReplaceAllString(path, "") + "."
	return slices.ContainsFunc(strings.Fields(besideAPI), func(p string) bool { return strings.HasPrefix(path, p+".") })
}

// elementName is the name of a document or of an element of a list in a path.
var elementName = regexp.MustCompile(`\[[^\]]*\]`)

// ruleOf returns the rule for a path of a machine config, as live.ConfigChange has it, on a version of Talos. A path that is
// not known needs a reboot.
func ruleOf(path, talosVersion string) pathRule {
	path = elementName.ReplaceAllString(path, "") + "."
	path = strings.ReplaceAll(path, "_", "-")     // Kubernetes takes both in the name of a flag
	runs, _ := cluster.ParseVersion(talosVersion) // if it is not known, only the rules for all versions hold
	best, longest := pathRule{Effect: live.ConfigReboot}, 0
	for _, r := range pathRules {
		if since, ok := cluster.ParseVersion(r.since); ok && runs.Minor < since.Minor {
			continue
		}
		for p := range strings.FieldsSeq(r.paths) {
			if len(p) >= longest && strings.HasPrefix(path, p+".") {
				best, longest = r, len(p)
			}
		}
	}
	return best
}
