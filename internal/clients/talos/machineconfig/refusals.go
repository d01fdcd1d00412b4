package machineconfig

import (
	"cmp"
	"maps"
	"net/netip"
	"strconv"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/program"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Refusals returns the settings of a machine config, plain or compressed, with which etcd or a component of Kubernetes does
// not work. Errors: Invalid for a version of Talos that is none; Internal, without content, when the config cannot be read.
func Refusals(config secrets.Value, on live.RunsWith) ([]live.RefusedSetting, error) {
	if minorOf(on.Talos) == "" {
		return nil, fault.New(fault.Invalid, "check the flags of a machine config", "%q is not a version of Talos", on.Talos)
	}
	cfg, err := ReadConfig(config.Reveal())
	if err != nil {
		return nil, err
	}
	return RefusalsOf(cfg, on), nil
}

// RefusalsOf is Refusals for a config that has been read.
func RefusalsOf(cfg coreconfig.Provider, on live.RunsWith) []live.RefusedSetting {
	var out []live.RefusedSetting
	for _, s := range Starts(cfg, on) {
		if out = append(out, s.Refused()...); s.Program == program.APIServer {
			out = append(out, refusedDocuments(cfg, s)...)
		}
	}
	return out
}

// flagsOfTalos are flags that Talos sets itself, from its controllers/k8s and services/etcd.go. It refuses the reserved ones
// only when it starts the component. Of the others, preset has those that rule out flags of a machine config. from and to
// are minors of Talos; 0 is no limit.
var flagsOfTalos = []struct {
	program          string
	from, to         uint64
	reserved, preset string
}{
	{program: program.Kubelet, reserved: "bootstrap-kubeconfig cert-dir config container-runtime container-runtime-endpoint kubeconfig"},
	{
		program: program.APIServer, preset: "enable-admission-plugins=NodeRestriction service-account-key-file=service-account.pub",
		reserved: `authorization-config client-ca-file encryption-provider-config etcd-cafile etcd-certfile etcd-keyfile
			etcd-servers kubelet-client-certificate kubelet-client-key proxy-client-cert-file proxy-client-key-file requestheader-client-ca-file
			service-account-key-file service-account-signing-key-file tls-cert-file tls-private-key-file`,
	},
	{program: program.APIServer, from: 14, reserved: "tls-min-version"},
	{
		program: program.ControllerManager, preset: "allocate-node-cidrs=true controllers=* leader-elect=true",
		reserved: `authentication-kubeconfig authorization-kubeconfig cluster-signing-cert-file cluster-signing-key-file root-ca-file
			service-account-private-key-file`,
	},
	{program: program.Scheduler, preset: "leader-elect=true", reserved: "authentication-kubeconfig authorization-kubeconfig config kubeconfig"},
	{
		program: program.Etcd, preset: "advertise-client-urls=https://127.0.0.1:2379 initial-cluster=node=https://127.0.0.1:2380",
		reserved: `auto-tls cert-file client-cert-auth data-dir key-file listen-client-urls listen-peer-urls name peer-auto-tls
			peer-cert-file peer-client-cert-auth peer-key-file peer-trusted-ca-file trusted-ca-file`,
	},
	{
		program: program.Etcd, to: 13,
		reserved: "experimental-compact-hash-check-enabled experimental-initial-corrupt-check experimental-watch-progress-notify-interval",
		preset:   "experimental-compact-hash-check-enabled=true experimental-initial-corrupt-check=true experimental-watch-progress-notify-interval=5s",
	},
	{
		program: program.Etcd, from: 14, reserved: "feature-gates listen-client-http-urls tls-min-version watch-progress-notify-interval",
		preset: "feature-gates=InitialCorruptCheck=true,CompactHashCheck=true tls-min-version=TLS1.3 watch-progress-notify-interval=5s",
	},
}

// Starts returns how Talos starts each program of a config; a worker has only the kubelet.
func Starts(cfg coreconfig.Provider, on live.RunsWith) []program.Start {
	talos, _ := cluster.ParseVersion(on.Talos)
	start := func(name, image string, flags map[string][]string) program.Start {
		s := program.Start{
			Program: name, Version: minorOf(cmp.Or(on.Kubernetes, tagOf(image))), Talos: minorOf(on.Talos), Flags: flags, Preset: map[string]string{},
		}
		for _, own := range flagsOfTalos {
			if own.program == name && talos.Minor >= own.from && (own.to == 0 || talos.Minor <= own.to) {
				s.Reserved = append(s.Reserved, strings.Fields(own.reserved)...)
				for pair := range strings.FieldsSeq(own.preset) {
					flag, value, _ := strings.Cut(pair, "=")
					s.Preset[flag] = value
				}
			}
		}
		return s
	}
	var out []program.Start
	if c := cfg.K8sKubeletConfig(); c != nil {
		s := start(program.Kubelet, c.Image(), c.ExtraArgs())
		s.Config = c.ExtraConfig()
		out = append(out, s)
	}
	// Machinery answers with defaults for a worker, which runs none of these.
	if m := cfg.Machine(); m == nil || !m.Type().IsControlPlane() {
		return out
	}
	if c := cfg.K8sAPIServerConfig(); c != nil {
		out = append(out, startAPIServer(start(program.APIServer, c.Image(), c.ExtraArgs()), cfg))
	}
	if c := cfg.K8sControllerManagerConfig(); c != nil && c.Enabled() {
		out = append(out, startControllerManager(start(program.ControllerManager, c.Image(), c.ExtraArgs()), cfg, talos.Minor))
	}
	if c := cfg.K8sSchedulerConfig(); c != nil && c.Enabled() {
		out = append(out, start(program.Scheduler, c.Image(), c.ExtraArgs()))
	}
	if c := cfg.K8sProxyConfig(); c != nil && c.Enabled() {
		s := start(program.Proxy, c.Image(), c.ExtraArgs())
		s.Reserved = []string{"kubeconfig"}
		if c.UseConfigFile() {
			s.Reserved = []string{"config"}
		}
		out = append(out, s)
	}
	if cfg.Cluster() != nil {
		s := start(program.Etcd, "", cfg.Cluster().Etcd().ExtraArgs())
		s.Version, s.Data, s.Env = etcdVersion(etcdImage(cfg), on.Talos), minorOf(on.EtcdData), environment(cfg)
		if talos.Minor <= 13 {
			s.PresetEnv = map[string]string{"ETCD_CIPHER_SUITES": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"} // and five more
		}
		out = append(out, s)
	}
	return out
}

func startAPIServer(s program.Start, cfg coreconfig.Provider) program.Start {
	s.Preset["authorization-config"] = "authorization-config.yaml"
	for flag := range s.Flags {
		if flag == "authorization-mode" || strings.HasPrefix(flag, "authorization-webhook-") {
			delete(s.Preset, "authorization-config")
			s.Preset["authorization-mode"] = "Node,RBAC"
		}
	}
	if cfg.K8sAPIServerConfig().UseAuthenticationConfig() {
		s.Preset["authentication-config"] = "authentication-config.yaml"
		s.Reserved = append(s.Reserved, "authentication-config")
		c := cfg.K8sAuthenticationConfig()
		s.AnonymousInFile = c != nil && c.Configuration()["anonymous"] != nil
		return s
	}
	s.Preset["anonymous-auth"] = "false"
	files, _ := cfg.Machine().Files() // Talos' type never fails
	for _, f := range files {
		var file map[string]any
		if yaml.Unmarshal([]byte(f.Content()), &file) == nil && file["kind"] == "AuthenticationConfiguration" && file["anonymous"] != nil {
			s.AnonymousInFile = true
		}
	}
	return s
}

func startControllerManager(s program.Start, cfg coreconfig.Provider, talos uint64) program.Start {
	network := cfg.K8sNetworkConfig()
	if network == nil {
		return s
	}
	join := func(ranges []netip.Prefix) string {
		var texts []string
		for _, r := range ranges {
			texts = append(texts, r.String())
		}
		return strings.Join(texts, ",")
	}
	s.Preset["cluster-cidr"], s.Preset["service-cluster-ip-range"] = join(network.PodCIDRs()), join(network.ServiceCIDRs())
	for _, r := range network.PodCIDRs() {
		switch {
		case talos < 14:
		case r.Addr().Is6():
			s.Preset["node-cidr-mask-size-ipv6"] = strconv.Itoa(network.NodeCIDRMaskSizeIPv6())
		default:
			s.Preset["node-cidr-mask-size-ipv4"] = strconv.Itoa(network.NodeCIDRMaskSizeIPv4())
		}
	}
	return s
}

// environment returns the variables that all services of a node get.
func environment(cfg coreconfig.Provider) map[string]string {
	env := map[string]string{}
	maps.Copy(env, cfg.Machine().Env())
	if e := cfg.Environment(); e != nil {
		maps.Copy(env, e.Variables())
	}
	return env
}

// minorOf returns "1.36" for a version such as v1.36.3, and nothing for what is none.
func minorOf(version string) string { return strings.TrimPrefix(cluster.MinorOf(version), "v") }

// tagOf returns the tag of an image without its variant, such as -slim; empty if it has none.
func tagOf(image string) string {
	image, _, _ = strings.Cut(image, "@")
	_, tag, _ := strings.Cut(image[strings.LastIndex(image, "/")+1:], ":")
	tag, _, _ = strings.Cut(tag, "-")
	return tag
}
