package talos

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// elected is what the configs of the controller manager and the scheduler have in common.
type elected interface {
	Image() string
	ExtraArgs() map[string][]string
	ExtraVolumes() []config.VolumeMount
	Env() config.Env
	Resources() config.Resources
}

// Elections returns, by component, the leader elections in which a node with a config takes part.
func Elections(cfg coreconfig.Provider) map[string]live.Election {
	if m := cfg.Machine(); m == nil || !m.Type().IsControlPlane() {
		return nil
	}
	out := map[string]live.Election{}
	add := func(name string, c elected, file map[string]any, more ...any) {
		if lease, elects := leaseOf(name, c.ExtraArgs(), file); elects {
			out[name] = live.Election{Lease: lease, Settings: settingsOf(cfg, c, append(more, file))}
		}
	}
	if c := cfg.K8sControllerManagerConfig(); c != nil && c.Enabled() {
		var ranges []any
		if n := cfg.K8sNetworkConfig(); n != nil {
			ranges = []any{n.PodCIDRs(), n.ServiceCIDRs(), n.NodeCIDRMaskSizeIPv4(), n.NodeCIDRMaskSizeIPv6()}
		}
		add(k8s.ControllerManagerID, c, nil, ranges...)
	}
	if c := cfg.K8sSchedulerConfig(); c != nil && c.Enabled() {
		add(k8s.SchedulerID, c, c.Config())
	}
	return out
}

// leaseOf reads the flags of a component, which win over its configuration file. Talos sets --leader-elect, so only a flag turns that off.
func leaseOf(component string, args map[string][]string, file map[string]any) (lease live.LeaseName, elects bool) {
	lease, elects = live.LeaseName{Namespace: "kube-system", Name: component}, true
	section, _ := file["leaderElection"].(map[string]any)
	if name, _ := section["resourceName"].(string); name != "" {
		lease.Name = name
	}
	if namespace, _ := section["resourceNamespace"].(string); namespace != "" {
		lease.Namespace = namespace
	}
	for _, flag := range slices.Sorted(maps.Keys(args)) { // the order of Talos; the last value counts
		for _, value := range args[flag] {
			switch strings.ReplaceAll(flag, "_", "-") {
			case "leader-elect":
				elects, _ = strconv.ParseBool(value)
			case "leader-elect-resource-name":
				lease.Name = value
			case "leader-elect-resource-namespace":
				lease.Namespace = value
			}
		}
	}
	return lease, elects
}

// settingsOf includes the files of the machine that a component mounts.
func settingsOf(cfg coreconfig.Provider, c elected, more []any) string {
	sum := sha256.New()
	r := c.Resources()
	fmt.Fprintln(sum, c.Image(), c.ExtraArgs(), c.Env(), r.CPURequests(), r.CPULimits(), r.MemoryRequests(), r.MemoryLimits(), more)
	files, _ := cfg.Machine().Files() // it never fails
	for _, v := range c.ExtraVolumes() {
		fmt.Fprintln(sum, v.HostPath(), v.MountPath(), v.ReadOnly())
		for _, f := range files {
			if strings.HasPrefix(f.Path(), v.HostPath()) {
				fmt.Fprintln(sum, f.Path(), f.Permissions(), f.Content())
			}
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}
