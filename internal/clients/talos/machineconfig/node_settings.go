package machineconfig

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"go.yaml.in/yaml/v4"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ReadNode reads out of a complete machine config, plain or compressed, what its
// node will report about itself: what the kubelet keeps from pods, labels and
// taints. What the config leaves open is as Talos and the kubelet have it. Error:
// Invalid, without content, when a setting cannot be read.
func ReadNode(userData secrets.Value) (plan.NodeSettings, error) {
	cfg, err := ReadConfig(userData.Reveal())
	if err != nil {
		return plan.NodeSettings{}, err
	}
	return nodeSettings(cfg)
}

func nodeSettings(cfg coreconfig.Provider) (plan.NodeSettings, error) {
	const op = "read node settings"
	var out settings
	role := cluster.RoleWorker
	if m := cfg.Machine(); m != nil && m.Type().IsControlPlane() {
		role = cluster.RoleControlPlane
	}
	out.Kubelet = plan.DefaultKubelet(role)
	out.hardware(cfg)
	out.podSecurity(cfg)
	if issuers := issuersOf(cfg); len(issuers) > 0 {
		out.Issuer = issuers[0]
	}
	labels := map[string]string{}
	if n := cfg.K8sNodeConfig(); n != nil {
		maps.Copy(labels, n.Labels())
		for _, key := range slices.Sorted(maps.Keys(n.Taints())) {
			value, effect, _ := strings.Cut(n.Taints()[key], ":")
			if effect == "" { // "key: Effect" has no value
				value, effect = "", value
			}
			out.Taints = append(out.Taints, cluster.Taint{Key: key, Value: value, Effect: effect})
		}
	}
	if err := out.kubelet(cfg, labels); err != nil {
		return out.NodeSettings, fault.New(fault.Invalid, op, "%v", err)
	}
	if err := out.digests(cfg); err != nil {
		return out.NodeSettings, fault.New(fault.Internal, op, "the machine config cannot be encoded")
	}
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		out.Labels = append(out.Labels, cluster.Tag{Key: key, Value: labels[key]})
	}
	return out.NodeSettings, nil
}

// settings are those of a node while its config is read.
type settings struct{ plan.NodeSettings }

// hardware reads what the config takes away of memory and disk, and the volumes that it declares.
func (n *settings) hardware(cfg coreconfig.Provider) {
	n.Kubelet.ExtraResources = hugePages(cfg)
	volume, _ := cfg.Volumes().ByName(constants.EphemeralPartitionLabel)
	p := volume.Provisioning()
	n.Kubelet.Ephemeral = plan.VolumeLimit{
		Bytes: int64(min(p.MaxSize().ValueOrZero(), 1<<62)), Percent: int64(min(p.RelativeMaxSize().ValueOrZero(), 100)), Spare: p.MaxSizeNegative(),
	}
	for _, v := range cfg.UserVolumeConfigs() {
		n.Volumes = append(n.Volumes, constants.UserVolumePrefix+v.Name())
	}
	for _, v := range cfg.RawVolumeConfigs() {
		n.Volumes = append(n.Volumes, constants.RawVolumePrefix+v.Name())
	}
}

// podSecurity reads the configuration of that admission plugin, whose own default is privileged.
func (n *settings) podSecurity(cfg coreconfig.Provider) {
	for _, plugin := range cfg.K8sAdmissionControlPluginConfigs() {
		if plugin.Name() != "PodSecurity" {
			continue
		}
		defaults, _ := plugin.Configuration()["defaults"].(map[string]any)
		exemptions, _ := plugin.Configuration()["exemptions"].(map[string]any)
		namespaces, _ := exemptions["namespaces"].([]any)
		n.PodSecurity.Enforces = defaults["enforce"] == "baseline" || defaults["enforce"] == "restricted"
		for _, name := range namespaces {
			n.PodSecurity.Exempt = append(n.PodSecurity.Exempt, fmt.Sprint(name))
		}
	}
}

// digests sums up the settings of the kubelet and of volumes.
func (n *settings) digests(cfg coreconfig.Provider) error {
	var kubelet, volumes []any
	if k := cfg.K8sKubeletConfig(); k != nil {
		extra, args := maps.Clone(k.ExtraConfig()), maps.Clone(k.ExtraArgs())
		delete(extra, "registerWithTaints")
		delete(args, "register-with-taints")
		delete(args, "node-labels")
		kubelet = []any{extra, args}
	}
	if m := cfg.Machine(); m != nil {
		volumes = append(volumes, m.SystemDiskEncryption())
	}
	for _, d := range cfg.Documents() {
		if strings.Contains(d.Kind(), "Volume") {
			volumes = append(volumes, d)
		}
	}
	a, kubeletErr := yaml.Marshal(kubelet)
	b, volumesErr := yaml.Marshal(volumes)
	n.KubeletDigest, n.VolumesDigest = cluster.Digest(a), cluster.Digest(b)
	return errors.Join(kubeletErr, volumesErr)
}

// gzipMagic begins compressed data (RFC 1952).
var gzipMagic = []byte{0x1f, 0x8b}

// PlainConfig decompresses user data, if it is compressed.
func PlainConfig(data []byte) ([]byte, error) {
	if !bytes.HasPrefix(data, gzipMagic) {
		return data, nil
	}
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(io.LimitReader(r, maxConfig+1))
	if len(raw) > maxConfig {
		return nil, fmt.Errorf("it has more than %d MiB", maxConfig>>20)
	}
	return raw, errors.Join(err, r.Close())
}

// maxConfig bounds what a compressed config may unfold to, in bytes.
const maxConfig = 16 << 20

// kubelet applies the kubelet's configuration and then its flags, which win.
func (n *settings) kubelet(cfg coreconfig.Provider, labels map[string]string) error {
	k := cfg.K8sKubeletConfig()
	if k == nil {
		return nil
	}
	extra := k.ExtraConfig()
	for _, s := range []struct {
		field string
		apply func(string) error
	}{{"maxPods", n.maxPods}, {"podsPerCore", n.podsPerCore}, {"reservedSystemCPUs", n.reservedCPUs}} {
		if v := extra[s.field]; v != nil {
			if err := s.apply(fmt.Sprint(v)); err != nil {
				return err
			}
		}
	}
	for _, m := range []struct {
		field string
		apply func(map[string]string) error
	}{
		{"systemReserved", func(m map[string]string) error { return reserve("systemReserved", &n.Kubelet.SystemReserved, m) }},
		{"kubeReserved", func(m map[string]string) error { return reserve("kubeReserved", &n.Kubelet.KubeReserved, m) }},
		{"evictionHard", n.evictionHard},
	} {
		v, ok := extra[m.field]
		if !ok {
			continue
		}
		if err := m.apply(texts(v)); err != nil {
			return err
		}
	}
	n.Taints = append(n.Taints, RegisteredTaints(extra)...)
	return n.flags(k.ExtraArgs(), labels)
}

// RegisteredTaints are those with which a kubelet of this configuration registers.
func RegisteredTaints(extra map[string]any) []cluster.Taint {
	list, _ := extra["registerWithTaints"].([]any)
	var out []cluster.Taint
	for _, t := range list {
		m := texts(t)
		out = append(out, cluster.Taint{Key: m["key"], Value: m["value"], Effect: m["effect"]})
	}
	return out
}

// flags applies the kubelet's flags that say the same as its configuration.
func (n *settings) flags(args map[string][]string, labels map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(args)) {
		if len(args[name]) == 0 {
			continue
		}
		last := args[name][len(args[name])-1]
		var err error
		switch name {
		case "max-pods":
			err = n.maxPods(last)
		case "pods-per-core":
			err = n.podsPerCore(last)
		case "reserved-cpus":
			err = n.reservedCPUs(last)
		case "system-reserved":
			err = reserve("systemReserved", &n.Kubelet.SystemReserved, pairs(last, "="))
		case "kube-reserved":
			err = reserve("kubeReserved", &n.Kubelet.KubeReserved, pairs(last, "="))
		case "eviction-hard":
			err = n.evictionHard(pairs(last, "<"))
		case "node-labels":
			maps.Copy(labels, pairs(strings.Join(args[name], ","), "="))
		case "register-with-taints":
			for _, t := range strings.Split(last, ",") {
				if key, effect, ok := strings.Cut(t, ":"); ok {
					key, value, _ := strings.Cut(key, "=")
					n.Taints = append(n.Taints, cluster.Taint{Key: key, Value: value, Effect: effect})
				}
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (n *settings) maxPods(text string) error {
	v, err := strconv.ParseFloat(text, 64)
	if err != nil || v < 0 || v > 1e6 {
		return errors.New("the kubelet's maxPods is not a number")
	}
	if v > 0 { // 0 is the default
		n.Kubelet.MaxPods = int64(v)
	}
	return nil
}

func (n *settings) podsPerCore(text string) (err error) {
	if n.Kubelet.PodsPerCore, err = strconv.ParseInt(text, 10, 32); err != nil {
		return errors.New("the kubelet's podsPerCore is not a number")
	}
	return nil
}

func (n *settings) reservedCPUs(text string) error {
	n.Kubelet.ReservedCPUs = 0
	for _, span := range strings.Fields(strings.ReplaceAll(text, ",", " ")) {
		from, to, _ := strings.Cut(span, "-")
		first, firstErr := strconv.ParseInt(from, 10, 32)
		last, lastErr := strconv.ParseInt(cmp.Or(to, from), 10, 32)
		if firstErr != nil || lastErr != nil || last < first {
			return errors.New(`the kubelet's reservedSystemCPUs is not a list such as "0-1,4"`)
		}
		n.Kubelet.ReservedCPUs += last - first + 1
	}
	return nil
}

// reserve replaces reservations. A map of the user's replaces Talos' own as a
// whole.
func reserve(field string, into *plan.ReservedResources, m map[string]string) error {
	*into = plan.ReservedResources{}
	for _, a := range []struct {
		key  string
		into *int64
		read func(resource.Quantity) int64
	}{
		{"cpu", &into.MilliCPU, func(q resource.Quantity) int64 { return q.MilliValue() }},
		{"memory", &into.MemoryBytes, func(q resource.Quantity) int64 { return q.Value() }},
		{"ephemeral-storage", &into.StorageBytes, func(q resource.Quantity) int64 { return q.Value() }},
	} {
		text, ok := m[a.key]
		if !ok {
			continue
		}
		q, err := resource.ParseQuantity(text)
		if err != nil {
			return fmt.Errorf("the kubelet's %s.%s is not a quantity", field, a.key)
		}
		*a.into = a.read(q)
	}
	return nil
}

// evictionHard replaces the thresholds: the kubelet takes a missing one as 0
// once one is given.
func (n *settings) evictionHard(m map[string]string) error {
	n.Kubelet.EvictionMemory, n.Kubelet.EvictionStorage = plan.Threshold{}, plan.Threshold{}
	for key, into := range map[string]*plan.Threshold{"memory.available": &n.Kubelet.EvictionMemory, "nodefs.available": &n.Kubelet.EvictionStorage} {
		text, ok := m[key]
		if !ok {
			continue
		}
		if percent, ok := strings.CutSuffix(text, "%"); ok {
			v, err := strconv.ParseFloat(percent, 64)
			if err != nil || v < 0 || v > 100 {
				return fmt.Errorf("the kubelet's evictionHard.%s is not a percentage", key)
			}
			into.Fraction = v / 100
			continue
		}
		q, err := resource.ParseQuantity(text)
		if err != nil {
			return fmt.Errorf("the kubelet's evictionHard.%s is not a quantity", key)
		}
		into.Bytes = q.Value()
	}
	return nil
}

// texts reads a mapping of scalars.
func texts(v any) map[string]string {
	out := map[string]string{}
	m, ok := v.(map[string]any)
	if !ok {
		return out
	}
	for key, value := range m {
		out[key] = fmt.Sprint(value)
	}
	return out
}

// pairs reads "a=1,b=2".
func pairs(text, between string) map[string]string {
	out := map[string]string{}
	for _, part := range strings.Split(text, ",") {
		if key, value, ok := strings.Cut(strings.TrimSpace(part), between); ok {
			out[key] = value
		}
	}
	return out
}
