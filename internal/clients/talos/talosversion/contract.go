// Package talosversion has the config contracts of Talos, and which versions go together.
package talosversion

import (
	"fmt"
	"slices"
	"strings"

	"github.com/blang/semver/v4"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"
	"github.com/siderolabs/talos/pkg/machinery/config"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Contracts are the config version contracts that Ichor renders and tests,
// oldest first. A contract is pinned when a cluster is created; a newer one is
// never applied to an existing cluster.
var Contracts = []string{"v1.13", "v1.14"}

// Contract returns the config version contract that a Talos version brings, for
// example "v1.13" for "v1.13.5". Error: Invalid for malformed versions and for
// minors outside contracts.
func Contract(talosVersion string) (string, error) {
	const op = "choose the config contract"
	v, ok := cluster.ParseRelease(talosVersion)
	if !ok {
		return "", fault.New(fault.Invalid, op, "talos version %q is not a version like v1.13.5", talosVersion)
	}
	c := Minor(v)
	if !slices.Contains(Contracts, c) {
		return "", fault.New(fault.Invalid, op, "Talos %s is not supported; supported minors are %s", talosVersion, strings.Join(Contracts, ", "))
	}
	return c, nil
}

// ParseContract accepts the members of contracts only.
func ParseContract(contract string) (*config.VersionContract, error) {
	if !slices.Contains(Contracts, contract) {
		return nil, fault.New(fault.Invalid, "parse the config contract",
			"contract %q is not supported; supported are %s", contract, strings.Join(Contracts, ", "))
	}
	c, err := config.ParseContractFromVersion(contract)
	return c, fault.Wrap(fault.Internal, "parse the config contract", err)
}

// Minor returns the minor release of a version in the form of a contract.
func Minor(v semver.Version) string { return fmt.Sprintf("v%d.%d", v.Major, v.Minor) }

// KindsSince114 are the config documents that Talos 1.14 introduced; an older
// node refuses the whole config over one of them. The list is the difference of
// the document kinds that machinery v1.13.6 and v1.14.1 register.
var KindsSince114 = []string{
	"BGPInstanceConfig", "CRIBaseRuntimeSpecConfig", "CRICustomizationConfig", "ContainerConfig",
	"DiscoveryIdentityConfig", "DiscoveryServiceConfig", "EtcFileConfig", "FilesystemScrubConfig",
	"FilesystemTrimConfig", "HTTPProbeConfig", "ImageCacheConfig", "KernelModuleConfig",
	"KubeAPIServerCAConfig", "KubeAPIServerConfig", "KubeAdmissionControlConfig", "KubeAggregatorCAConfig",
	"KubeAuditPolicyConfig", "KubeAuthenticationConfig", "KubeAuthorizerConfig", "KubeClusterConfig",
	"KubeControllerManagerConfig", "KubeCoreDNSConfig", "KubeCredentialProviderConfig",
	"KubeEtcdEncryptionConfig", "KubeExternalManifestConfig", "KubeFlannelCNIConfig",
	"KubeInlineManifestConfig", "KubeNetworkConfig", "KubeNodeConfig", "KubePrismConfig",
	"KubeProxyConfig", "KubeSchedulerConfig", "KubeServiceAccountConfig", "KubeStaticPodConfig",
	"KubeTalosAPIAccessConfig", "KubeletConfig", "LVMLogicalVolumeConfig", "LVMVolumeGroupConfig",
	"RAIDArrayConfig", "SecurityProfileConfig", "SysctlConfig", "SysfsConfig", "UdevRulesConfig",
	"UnattendedInstallConfig", "VethConfig",
}

// KindKnown reports whether nodes of the given Talos version know a document.
func KindKnown(kind string, talos semver.Version) bool {
	return talos.GE(semver.Version{Major: 1, Minor: 14}) || !slices.Contains(KindsSince114, kind)
}

// Of returns the version 1.MINOR.PATCH as Talos' rules of compatibility take it.
func Of(minor, patch int) (*compatibility.TalosVersion, error) {
	return compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: fmt.Sprintf("v1.%d.%d", minor, patch)})
}
