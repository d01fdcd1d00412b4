package talos

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
)

// kubeletType is the type of a field of the kubelet's configuration, as messages name it.
type kubeletType string

const (
	aSwitch        kubeletType = "true or false, without quotes"
	aText          kubeletType = "text, in quotes if it looks like a number"
	aTimeSpan      kubeletType = "a time span such as 90s"
	aWholeNumber   kubeletType = "a whole number without quotes"
	aNumber        kubeletType = "a number without quotes"
	aList          kubeletType = "a list"
	aMapping       kubeletType = "a mapping"
	mappedTexts    kubeletType = "a mapping of texts, with numbers in quotes"
	mappedSwitches kubeletType = "a mapping to true or false, without quotes"
)

// kubeletFieldsOf is the minor of Talos whose fields kubeletFields has. Later ones may know more.
const kubeletFieldsOf = 13

// kubeletFields are those of KubeletConfiguration in k8s.io/kubelet v0.36, config/v1beta1. Talos decodes the config into that
// type, strictly, only when it starts the kubelet.
var kubeletFields = sync.OnceValue(func() map[string]kubeletType {
	out := map[string]kubeletType{}
	for kind, names := range map[kubeletType]string{
		aList: `allowedUnsafeSysctls clusterDNS enforceNodeAllocatable preloadedImagesVerificationAllowlist registerWithTaints
			reservedMemory shutdownGracePeriodByPodPriority tlsCipherSuites tlsCurvePreferences`,
		aMapping: `authentication authorization crashLoopBackOff logging memorySwap staticPodURLHeader tracing userNamespaces`,
		aNumber:  `memoryThrottlingFactor`,
		aSwitch: `cgroupsPerQOS cpuCFSQuota enableContentionProfiling enableControllerAttachDetach enableDebugFlagsHandler
			enableDebuggingHandlers enableProfilingHandler enableServer enableSystemLogHandler enableSystemLogQuery failCgroupV1
			failSwapOn kernelMemcgNotification localStorageCapacityIsolation makeIPTablesUtilChains mergeDefaultEvictionSettings
			protectKernelDefaults registerNode rotateCertificates runOnce seccompDefault serializeImagePulls serverTLSBootstrap
			singleProcessOOMKill`,
		aText: `address cgroupDriver cgroupRoot clusterDomain configMapAndSecretChangeDetectionStrategy containerLogMaxSize
			containerRuntimeEndpoint contentType cpuManagerPolicy hairpinMode healthzBindAddress
			imagePullCredentialsVerificationPolicy imageServiceEndpoint kubeReservedCgroup kubeletCgroups memoryManagerPolicy
			memoryReservationPolicy podCIDR podLogsDir providerID reservedSystemCPUs resolvConf showHiddenMetricsForVersion
			staticPodPath staticPodURL systemCgroups systemReservedCgroup tlsCertFile tlsMinVersion tlsPrivateKeyFile
			topologyManagerPolicy topologyManagerScope volumePluginDir`,
		aTimeSpan: `containerLogMonitorInterval cpuCFSQuotaPeriod cpuManagerReconcilePeriod evictionPressureTransitionPeriod
			fileCheckFrequency httpCheckFrequency imageMaximumGCAge imageMinimumGCAge nodeStatusReportFrequency
			nodeStatusUpdateFrequency runtimeRequestTimeout shutdownGracePeriod shutdownGracePeriodCriticalPods
			streamingConnectionIdleTimeout syncFrequency volumeStatsAggPeriod`,
		aWholeNumber: `containerLogMaxFiles containerLogMaxWorkers eventBurst eventRecordQPS evictionMaxPodGracePeriod healthzPort
			imageGCHighThresholdPercent imageGCLowThresholdPercent iptablesDropBit iptablesMasqueradeBit kubeAPIBurst kubeAPIQPS
			maxOpenFiles maxParallelImagePulls maxPods nodeLeaseDurationSeconds nodeStatusMaxImages oomScoreAdj podPidsLimit
			podsPerCore port readOnlyPort registryBurst registryPullQPS`,
		mappedSwitches: `featureGates`,
		mappedTexts: `cpuManagerPolicyOptions evictionHard evictionMinimumReclaim evictionSoft evictionSoftGracePeriod kubeReserved
			qosReserved systemReserved topologyManagerPolicyOptions`,
	} {
		for name := range strings.FieldsSeq(names) {
			out[name] = kind
		}
	}
	return out
})

// fits reports whether a value of YAML can be decoded as the type.
func (t kubeletType) fits(value any) bool {
	switch v := value.(type) {
	case nil:
		return true
	case bool:
		return t == aSwitch
	case string:
		_, err := time.ParseDuration(v)
		return t == aText || t == aTimeSpan && err == nil
	case float64:
		return t == aNumber || t == aWholeNumber && v == math.Trunc(v)
	case []any:
		return t == aList
	case map[string]any:
		each, isMap := map[kubeletType]kubeletType{mappedTexts: aText, mappedSwitches: aSwitch}[t]
		return t == aMapping || isMap && !slices.ContainsFunc(slices.Collect(maps.Values(v)), func(x any) bool { return !each.fits(x) })
	}
	return t == aWholeNumber || t == aNumber
}

// kubeletConfig finds what keeps the kubelet from starting.
func (n *inspection) kubeletConfig(extra map[string]any) {
	const never = "so the kubelet would not start"
	for _, name := range slices.Sorted(maps.Keys(extra)) {
		kind, known := kubeletFields()[name]
		if known {
			if !kind.fits(extra[name]) {
				n.flaw("the kubelet's %s has a value of another type, %s; write %s", name, never, kind)
			}
			continue
		}
		switch meant := cluster.Closest(name, kubeletFields()); {
		case meant != "":
			n.flaw("the kubelet's config has no field %s, %s; did you mean %s?", name, never, meant)
		case n.talos.Minor <= kubeletFieldsOf:
			n.flaw("the kubelet's config has no field %s, %s; remove it", name, never)
		default:
			n.warn("the kubelet's config has no field %s as far as this Ichor knows; with an unknown one the kubelet does not start", name)
		}
	}
	flags, _ := n.kubeletSettings() // they win over the config
	mapping := func(name, flag, between string) map[string]string {
		if text, ok := flags[flag]; ok {
			return pairs(text, between)
		}
		return texts(extra[name])
	}
	grace := mapping("evictionSoftGracePeriod", "eviction-soft-grace-period", "=")
	for _, signal := range slices.Sorted(maps.Keys(mapping("evictionSoft", "eviction-soft", "<"))) {
		if grace[signal] == "" {
			n.flaw("the kubelet's evictionSoft has %s without a grace period, %s; add it to evictionSoftGracePeriod", signal, never)
		}
	}
	percent := func(name, flag string, preset int) int {
		if v, err := strconv.Atoi(cmp.Or(flags[flag], fmt.Sprint(extra[name]))); err == nil {
			return v
		}
		return preset
	}
	if percent("imageGCLowThresholdPercent", "image-gc-low-threshold", 80) >= percent("imageGCHighThresholdPercent", "image-gc-high-threshold", 85) {
		n.flaw("the kubelet's imageGCLowThresholdPercent (80 by default) is not below imageGCHighThresholdPercent (85), %s; set both", never)
	}
}
