package program

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// fieldTypes say how to write a field of the kubelet's config.
var fieldTypes = map[string]string{
	"bool": "true or false, without quotes", "text": "text, in quotes if it looks like a number", "duration": "a time span such as 90s",
	"int": "a whole number without quotes", "uint": "a whole number without quotes", "float": "a number without quotes",
	"list": "a list", "map": "a mapping", "struct": "a mapping", "map-of-list": "a mapping of lists",
	"map-of-text": "a mapping of texts, with numbers in quotes", "map-of-bool": "a mapping to true or false, without quotes",
}

// fits reports whether a value of YAML can be decoded as a type of KubeletFields.
func fits(kind string, value any) bool {
	switch v := value.(type) {
	case nil:
		return true
	case bool:
		return kind == "bool"
	case string:
		_, err := time.ParseDuration(v)
		return kind == "text" || kind == "duration" && err == nil
	case float64:
		return kind == "float" || (kind == "int" || kind == "uint") && v == math.Trunc(v)
	case []any:
		return kind == "list"
	case map[string]any:
		if each, ok := strings.CutPrefix(kind, "map-of-"); ok {
			return !slices.ContainsFunc(slices.Collect(maps.Values(v)), func(x any) bool { return !fits(each, x) })
		}
		return kind == "map" || kind == "struct"
	}
	return kind == "int" || kind == "uint" || kind == "float"
}

// fields finds what Talos cannot decode, which it tries only when it starts the kubelet.
func (j *judge) fields(prefix string, config map[string]any) {
	known := KubeletFields.in(j.Talos)
	if known == nil {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(config)) {
		path := prefix + name
		kind, exists := known[path]
		inner, _ := config[name].(map[string]any)
		switch _, added := KubeletFields.nearest(path, j.Talos); {
		case !exists && added != "":
			j.add(live.NotStarted, aField, path, "which is new in Talos "+added, "remove it, or add it after the upgrade to that version")
		case !exists:
			j.add(live.NotStarted, aField, path, "which does not exist", meant(path, known))
		case !fits(kind, config[name]):
			j.add(live.NotStarted, aField, path, "whose value has another type", "write "+fieldTypes[kind])
		case kind == "struct":
			j.fields(path+".", inner)
		}
	}
}

// field returns the value of a field as text; empty if it is not set.
func (j *judge) field(path string) string {
	var value any = j.Config
	for name := range strings.SplitSeq(path, ".") {
		m, _ := value.(map[string]any)
		value = m[name]
	}
	if text := fmt.Sprint(value); value != nil && text != "[]" {
		return text
	}
	return ""
}

// option is a setting that is a field, or a flag, which wins.
type option struct{ kind, name, value string }

func (j *judge) option(field, flag string) option {
	if j.gives(flag) {
		return option{aFlag, flag, j.value(flag)}
	}
	return option{aField, field, j.field(field)}
}

// keys returns those of an option that is a mapping, or of its flag, in which they end at a separator.
func (j *judge) keys(o option, separator string) (out []string) {
	if o.kind == aField {
		m, _ := j.Config[o.name].(map[string]any)
		return slices.Sorted(maps.Keys(m))
	}
	for _, pair := range j.list(o.name) {
		key, _, _ := strings.Cut(pair, separator)
		out = append(out, key)
	}
	return out
}

// gatedFields are refused while their feature gate is off, unless they have their default.
var gatedFields = []struct{ field, gate, harmless string }{
	{"cpuCFSQuotaPeriod", "CustomCPUCFSQuotaPeriod", "100ms"},
	{"crashLoopBackOff.maxContainerRestartPeriod", "KubeletCrashLoopBackOffMax", ""},
	{"defaultPodSysctls", "DefaultPodSysctls", "map[]"},
	{"enableSystemLogQuery", "NodeLogQuery", "false"},
	{"imageMaximumGCAge", "ImageMaximumGCAge", "0s"},
	{"imagePullCredentialsVerificationPolicy", "KubeletEnsureSecretPulledImages", ""},
	{"memorySwap.swapBehavior", "NodeSwap", ""},
	{"serverTLSBootstrap", "RotateKubeletServerCertificate", "false"},
	{"shutdownGracePeriodByPodPriority", "GracefulNodeShutdownBasedOnPodPriority", ""},
}

// kubelet finds the combinations that the kubelet refuses.
//
// Source: pkg/kubelet/apis/config/validation of Kubernetes, and NewKubeletConfiguration of Talos for its defaults.
func (j *judge) kubelet() {
	for _, g := range gatedFields {
		if value := j.field(g.field); value != "" && value != g.harmless && j.isOff(g.gate) {
			j.exits(aField, g.field, "which needs the feature gate "+g.gate, "also set "+g.gate+": true in featureGates")
		}
	}
	if vmodule := j.option("logging.vmodule", "vmodule"); vmodule.value != "" && j.option("logging.format", "logging-format").value != "text" {
		j.exits(vmodule.kind, vmodule.name, "which is refused for the logs in JSON that Talos chooses", "use the flag v instead, or set logging.format to text")
	}
	soft, grace := j.option("evictionSoft", "eviction-soft"), j.keys(j.option("evictionSoftGracePeriod", "eviction-soft-grace-period"), "=")
	for _, signal := range j.keys(soft, "<") {
		if !slices.Contains(grace, signal) {
			j.exits(soft.kind, soft.name, "which has "+signal+" without a grace period", "add it to evictionSoftGracePeriod")
		}
	}
	low, high := j.option("imageGCLowThresholdPercent", "image-gc-low-threshold"), j.option("imageGCHighThresholdPercent", "image-gc-high-threshold")
	from, notFrom := strconv.Atoi(cmp.Or(low.value, "80"))
	to, notTo := strconv.Atoi(cmp.Or(high.value, "85"))
	if notFrom == nil && notTo == nil && from >= to {
		if high.value == "" {
			high = low
		}
		j.exits(high.kind, high.name, "with which imageGCLowThresholdPercent (80 by default) is not below imageGCHighThresholdPercent (85)", "set both")
	}
	j.cgroups()
	j.shutdown()
}

func (j *judge) cgroups() {
	enforced, cpus := j.option("enforceNodeAllocatable", "enforce-node-allocatable"), j.option("reservedSystemCPUs", "reserved-cpus")
	for _, part := range []string{"kube", "system"} {
		switch cgroup := j.option(part+"ReservedCgroup", part+"-reserved-cgroup"); {
		case cgroup.value == "" && strings.Contains(enforced.value, part+"-reserved"):
			j.exits(enforced.kind, enforced.name, "whose "+part+"-reserved needs a cgroup", "also set "+cgroup.name+", or remove "+part+"-reserved")
		case cgroup.value != "" && cpus.value != "":
			j.exits(cpus.kind, cpus.name, "which is refused beside "+cgroup.name, "remove one of them")
		}
	}
}

func (j *judge) shutdown() {
	const all, critical, byPriority, gate = "shutdownGracePeriod", "shutdownGracePeriodCriticalPods", "shutdownGracePeriodByPodPriority", "GracefulNodeShutdown"
	const zero = "also set " + all + " and " + critical + " to 0s"
	whole, ok := number("duration", cmp.Or(j.field(all), "30s"))
	part, alsoOK := number("duration", cmp.Or(j.field(critical), "10s"))
	switch name := all; {
	case !ok || !alsoOK || whole+part == 0:
	case j.isOff(gate):
		j.exits(aGate, gate, "which the "+all+" of Talos needs", zero)
	case j.field(byPriority) != "":
		j.exits(aField, byPriority, "which is refused beside the "+all+" of Talos", zero)
	case part > whole:
		if j.field(all) == "" {
			name = critical
		}
		j.exits(aField, name, "with which "+critical+" (10s with Talos) is longer than "+all+" (30s)", "set both")
	}
}
