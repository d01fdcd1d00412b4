package talos

import (
	"regexp"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
)

// PathRule says what a change of a path of a machine config needs.
type PathRule struct {
	Effect cluster.ConfigEffect
	// Why is the reason for a refusal. Without one, a path that needs a new machine gets one; see WithMachineSettings.
	Why string
	// Existing means that the rule is for changes within a document. A whole document comes and goes at once.
	Existing bool
	// KeepOne means that the path is a list of which one element must stay. Otherwise the change needs a new machine.
	KeepOne bool
	// Removable means that the path can be removed at once.
	Removable bool
	// Restorable means that a path that was deleted can come back, with a reboot.
	Restorable bool
	// ListedIn are paths of lists. The change takes effect at once if all of them have the former value.
	ListedIn []string
	// Instead is the advice of a refusal, where the usual one would not help.
	Instead string

	// since is the first minor version of Talos for which the rule holds; empty for all.
	since string
	// paths are separated by white space. Each stands for all below it, and documents have no names in it.
	paths string
}

const trusted = "nodes and clients trust the current value; ichor rotate replaces CAs and keys"

// pathRules is the table of all paths. The longest one that matches counts, and of equal ones the last.
//
// Source: machined of Talos v1.13.5 and v1.14. What a controller watches takes effect at once. What only the boot sequence reads,
// or a service when it starts, needs a reboot: Talos v1.13 asks for some of these (CanApplyImmediate), v1.14 for none. Volumes
// are sized, encrypted and formatted only while they are empty, and opened only by one of their present keys (controllers/block).
// With registerWithFQDN a node may register under another name. Flags that Talos keeps for itself never take effect, so that none is fixed.
var pathRules = []PathRule{
	{Effect: cluster.ConfigAtOnce, paths: `debug
		machine.acceptedCAs machine.certSANs machine.controlPlane machine.install machine.kernel machine.kubelet machine.logging
		machine.network machine.nodeAnnotations machine.nodeLabels machine.nodeTaints machine.pods machine.registries
		machine.seccompProfiles machine.sysctls machine.sysfs machine.time machine.features.hostDNS machine.features.imageCache
		machine.features.kubePrism machine.features.kubernetesTalosAPIAccess machine.features.nodeAddressSortAlgorithm

		cluster.acceptedCAs cluster.adminKubeconfig cluster.allowSchedulingOnControlPlanes cluster.allowSchedulingOnMasters
		cluster.apiServer cluster.clusterName cluster.controllerManager cluster.coreDNS cluster.discovery cluster.externalCloudProvider
		cluster.extraManifestHeaders cluster.extraManifests cluster.inlineManifests cluster.network.cni cluster.proxy cluster.scheduler

		BGPInstanceConfig BlackholeRouteConfig BondConfig BridgeConfig DHCPv4Config DHCPv6Config DummyLinkConfig EthernetConfig
		HCloudVIPConfig HTTPProbeConfig HostnameConfig KubeSpanConfig KubeSpanEndpointsConfig Layer2VIPConfig
		LinkAliasConfig LinkConfig NetworkDefaultActionConfig NetworkRuleConfig ResolverConfig RoutingRuleConfig StaticHostConfig
		TCPProbeConfig TimeSyncConfig VLANConfig VRFConfig VethConfig WireguardConfig

		CRIBaseRuntimeSpecConfig CRICustomizationConfig ContainerConfig DiscoveryServiceConfig EtcFileConfig EventSinkConfig
		ExtensionServiceConfig FilesystemScrubConfig FilesystemTrimConfig ImageCacheConfig ImageVerificationConfig KernelModuleConfig
		KmsgLogConfig OOMConfig PCIDriverRebindConfig RegistryMirrorConfig RegistryTLSConfig SideroLinkConfig SysctlConfig SysfsConfig
		UdevRulesConfig UnattendedInstallConfig WatchdogTimerConfig ZswapConfig VolumeConfig.scrub VolumeConfig.trim
		UserVolumeConfig.scrub UserVolumeConfig.trim

		KubeAPIServerCAConfig.acceptedCAs KubeAPIServerConfig KubeAdmissionControlConfig KubeAggregatorCAConfig.acceptedCAs
		KubeAuditPolicyConfig KubeAuthenticationConfig KubeAuthorizerConfig KubeClusterConfig.clusterName KubeControllerManagerConfig
		KubeCoreDNSConfig KubeCredentialProviderConfig KubeExternalManifestConfig KubeFlannelCNIConfig KubeInlineManifestConfig
		KubeNodeConfig KubePrismConfig KubeProxyConfig KubeSchedulerConfig KubeServiceAccountConfig.accepted KubeStaticPodConfig
		KubeTalosAPIAccessConfig KubeletConfig`},

	{Effect: cluster.ConfigReboot, paths: `cluster.etcd machine.baseRuntimeSpecOverrides machine.disks machine.env machine.features
		machine.files machine.kernel.modules.parameters machine.registries.config machine.udev EnvironmentConfig
		KernelModuleConfig.parameters RegistryAuthConfig SecurityProfileConfig TrustedRootsConfig VolumeConfig
		VolumeConfig.encryption.allowDiscards VolumeConfig.encryption.options
		machine.systemDiskEncryption.ephemeral.options machine.systemDiskEncryption.state.options`},
	{Effect: cluster.ConfigAtOnce, since: "v1.14", paths: `machine.baseRuntimeSpecOverrides machine.udev`},
	{Effect: cluster.ConfigReboot, Existing: true, paths: `ExistingVolumeConfig ExternalVolumeConfig LVMLogicalVolumeConfig LVMVolumeGroupConfig
		RAIDArrayConfig RawVolumeConfig SwapVolumeConfig UserVolumeConfig
		UserVolumeConfig.encryption.allowDiscards UserVolumeConfig.encryption.options UserVolumeConfig.filesystem.projectQuotaSupport`},
	{Effect: cluster.ConfigReboot, KeepOne: true, paths: `VolumeConfig.encryption.keys
		machine.systemDiskEncryption.ephemeral.keys machine.systemDiskEncryption.state.keys`},
	{Effect: cluster.ConfigReboot, KeepOne: true, Existing: true, paths: `RawVolumeConfig.encryption.keys
		SwapVolumeConfig.encryption.keys UserVolumeConfig.encryption.keys`},

	{Effect: cluster.ConfigNewMachine, paths: `machine.systemDiskEncryption VolumeConfig.encryption`},
	{Effect: cluster.ConfigNewMachine, Existing: true, paths: `RawVolumeConfig.encryption SwapVolumeConfig.encryption
		UserVolumeConfig.encryption`},
	{Effect: cluster.ConfigNewMachine, paths: `VolumeConfig.filesystem VolumeConfig.provisioning`},
	{Effect: cluster.ConfigNewMachine, Existing: true, paths: `RAIDArrayConfig.level RawVolumeConfig.provisioning
		SwapVolumeConfig.provisioning UserVolumeConfig.filesystem UserVolumeConfig.provisioning.diskSelector UserVolumeConfig.volumeType`},
	{
		Effect: cluster.ConfigNewMachine, Removable: true, Why: "machines boot an image that is installed already",
		Instead: "remove it, and put kernel arguments and extensions into spec.talos.schematic",
		paths: `machine.install.disk machine.install.diskSelector machine.install.extensions machine.install.extraKernelArgs
		UnattendedInstallConfig.provisioning`,
	},
	{Effect: cluster.ConfigNewMachine, paths: `machine.kubelet.registerWithFQDN
		KubeNodeConfig.registerWithFQDN`},

	{Effect: cluster.ConfigFixed, Why: "Kubernetes could no longer read its Secrets", paths: `cluster.aescbcEncryptionSecret
		cluster.secretboxEncryptionSecret KubeEtcdEncryptionConfig`},
	{Effect: cluster.ConfigFixed, Why: trusted, paths: `
		machine.ca machine.token cluster.aggregatorCA cluster.ca cluster.serviceAccount cluster.token
		KubeAPIServerCAConfig KubeAggregatorCAConfig KubeServiceAccountConfig`},
	{Effect: cluster.ConfigFixed, Why: trusted, Restorable: true, paths: `cluster.etcd.ca`},
	{
		Effect: cluster.ConfigFixed, Why: "the tokens of running pods have the current one as issuer and audience",
		ListedIn: []string{"KubeServiceAccountConfig.accepted.issuers", "KubeServiceAccountConfig.accepted.audiences"},
		Instead:  "add the current URL to accepted.issuers and accepted.audiences of that document",
		paths:    `KubeServiceAccountConfig.issuer.issuerURL`,
	},
	{Effect: cluster.ConfigFixed, Why: "nodes find each other by it", paths: `cluster.id cluster.secret DiscoveryIdentityConfig`},
	{Effect: cluster.ConfigFixed, Why: "pods and services have addresses that follow from it", paths: `cluster.network.podSubnets
		cluster.network.serviceSubnets cluster.apiServer.extraArgs.service-cluster-ip-range cluster.controllerManager.extraArgs.cluster-cidr
		cluster.controllerManager.extraArgs.service-cluster-ip-range KubeNetworkConfig KubeAPIServerConfig.extraArgs.service-cluster-ip-range
		KubeControllerManagerConfig.extraArgs.cluster-cidr KubeControllerManagerConfig.extraArgs.service-cluster-ip-range`},
	{Effect: cluster.ConfigFixed, Why: "it is part of certificates and of the names of all services", paths: `cluster.network.dnsDomain
		machine.kubelet.extraConfig.clusterDomain KubeNetworkConfig.dnsDomain KubeletConfig.config.clusterDomain`},
	{Effect: cluster.ConfigFixed, Why: "certificates, tokens and every kubeconfig depend on the endpoint", paths: `cluster.controlPlane
		KubeAPIServerConfig.apiPort KubeClusterConfig`},
	{Effect: cluster.ConfigFixed, Why: "Kubernetes would not find its objects", paths: `cluster.apiServer.extraArgs.etcd-prefix
		KubeAPIServerConfig.extraArgs.etcd-prefix`},
	{Effect: cluster.ConfigFixed, Why: "a node keeps its role", paths: `machine.type`},
}

// elementName is the name of a document or of an element of a list in a path.
var elementName = regexp.MustCompile(`\[[^\]]*\]`)

// RuleOf returns the rule for a path of a machine config, as cluster.ConfigChange has it, on a version of Talos. A path that is
// not known needs a reboot.
func RuleOf(path, talosVersion string) PathRule {
	path = elementName.ReplaceAllString(path, "") + "."
	path = strings.ReplaceAll(path, "_", "-")     // Kubernetes takes both in the name of a flag
	runs, _ := cluster.ParseVersion(talosVersion) // if it is not known, only the rules for all versions hold
	best, longest := PathRule{Effect: cluster.ConfigReboot}, 0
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
