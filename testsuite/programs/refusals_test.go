//go:build systems

package programs

import (
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/model/program"
)

const (
	older, newer  = "v1.13.5", "v1.14.1"
	exits, leader = live.ExitsAtStart, live.ExitsAsLeader
)

// setting is a part of a control plane's config, and what the program prints if it refuses that.
type setting struct {
	program, talos  string
	machine, config string // of the sections machine and cluster
	want            live.Failure
	prints          string
}

func withArgs(name, section string) func(talos, args string, want live.Failure, prints string) setting {
	return func(talos, args string, want live.Failure, prints string) setting {
		return setting{program: name, talos: talos, config: section + ": {extraArgs: {" + args + "}}", want: want, prints: prints}
	}
}

func (s setting) and(machine, config string) setting {
	s.machine, s.config = machine, s.config+", "+config
	return s
}

func settings() []setting {
	etcd, api := withArgs(program.Etcd, "etcd"), withArgs(program.APIServer, "apiServer")
	manager, scheduler := withArgs(program.ControllerManager, "controllerManager"), withArgs(program.Scheduler, "scheduler")
	kubelet := func(text string, want live.Failure, prints string) setting {
		return setting{program: program.Kubelet, talos: newer, machine: "kubelet: {" + text + "}", want: want, prints: prints}
	}
	const (
		suites    = "cipher-suites: TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
		dualStack = "network: {podSubnets: [10.244.0.0/16, 'fd00::/56']}"
		anonymous = "files: [{path: /var/a, op: create, content: '{kind: AuthenticationConfiguration, anonymous: {enabled: true}}'}]"
		oidc      = "oidc-issuer-url: 'https://issuer.invalid/a', oidc-client-id: a"
	)
	return []setting{
		etcd(older, "experimental-compaction-batch-limit: '500'", works, ""),
		etcd(newer, "experimental-compaction-batch-limit: '500'", exits, "not defined"),
		etcd(older, "compaction-batch-limit: '500'", works, ""),
		etcd(newer, "compaction-batch-limit: '500'", works, ""),
		etcd(older, "compaction-batch-limit: '500', experimental-compaction-batch-limit: '500'", exits, "at the same time"),
		etcd(older, "watch-progress-notify-interval: 1s", exits, "at the same time"),
		etcd(older, "feature-gates: InitialCorruptCheck=true", exits, "at the same time"),
		etcd(older, "feature-gates: StopGRPCServiceOnDefrag=true", works, ""),
		etcd(older, suites, exits, "conflicting environment variable"),
		etcd(newer, suites, exits, "cipher suites cannot be configured"),
		etcd(newer, "", exits, "cipher suites cannot be configured").and("env: {ETCD_CIPHER_SUITES: TLS_AES_128_GCM_SHA256}", ""),
		etcd(newer, "log-level: info", exits, "conflicting environment variable").and("env: {ETCD_LOG_LEVEL: info}", ""),
		etcd(newer, "", works, "").and("env: {ETCD_EXPERIMENTAL_COMPACTION_BATCH_LIMIT: '500'}", ""),
		etcd(older, "tls-min-version: TLS1.3", exits, "cipher suites cannot be configured"),
		etcd(older, "tls-max-version: TLS1.2", works, ""),
		etcd(newer, "tls-max-version: TLS1.2", exits, "greater than max version"),
		etcd(newer, "quota_backend_bytes: '8589934592'", exits, "not defined"),
		etcd(newer, "quota-backend-bytes: 8GiB", exits, "invalid value"),
		etcd(newer, "heartbeat-interval: '500'", exits, "5 times"),
		etcd(newer, "heartbeat-interval: '500', election-timeout: '2500'", works, ""),
		etcd(newer, "auto-compaction-mode: hourly", exits, "unknown auto-compaction-mode"),
		{program: program.Etcd, talos: older, config: "etcd: {image: 'example.com/etcd:v3.7.3'}", want: exits, prints: "not defined"},
		{program: program.Etcd, talos: newer, config: "etcd: {image: 'example.com/etcd:v3.6.14'}", want: works},

		manager(older, "node-cidr-mask-size: '25'", works, ""),
		manager(newer, "node-cidr-mask-size: '25'", leader, "is not allowed if --node-cidr-mask-size is set"),
		manager(newer, "node_cidr_mask_size: '25'", leader, "is not allowed if --node-cidr-mask-size is set"),
		manager(newer, "node-cidr-mask-size: '25', allocate-node-cidrs: 'false'", works, ""),
		manager(older, "node-cidr-mask-size-ipv4: '25'", works, ""),
		manager(newer, "node-cidr-mask-size-ipv4: '25'", works, ""),
		manager(older, "node-cidr-mask-size-ipv6: '80'", leader, "single-stack IPv4"),
		manager(older, "node-cidr-mask-size: '25'", leader, "dual-stack").and("", dualStack),
		manager(older, "service-cluster-ip-range: 10.32.0.0/16", leader, "not dualstack"),
		manager(newer, "controllers: -no-such-controller", exits, "known controllers"),
		manager(newer, "leader-elect-renew-deadline: 20s", exits, "leaseDuration must be greater"),
		manager(newer, "leader-elect-retry-period: 9s", exits, "renewDeadline must be greater"),
		manager(newer, "cloud-provider: aws", exits, "cloud provider"),

		scheduler(newer, "feature-gates: 'kube:ContextualLogging=true'", works, ""),
		scheduler(newer, "feature-gates: PodSchedulingReadiness=false", exits, "locked"),
		scheduler(newer, "show-hidden-metrics-for-version: '1.30'", exits, "previous minor"),
		scheduler(newer, "emulated-version: '1.30'", exits, "emulation version"),
		scheduler(newer, "logging-format: json, vmodule: a=1", exits, "text log format"),

		api(newer, oidc+", authorization-mode: AlwaysDeny, tls-cipher-suites: TLS_AES_128_GCM_SHA256", works, ""),
		api(newer, "oidc-username-claim: email", exits, "must be specified together"),
		api(newer, oidc+", authentication-config: authentication-config.yaml", exits, "mutually exclusive"),
		api(older, "authentication-config: authentication-config.yaml", exits, "--anonymous-auth flag cannot be set").and(anonymous, ""),
		api(newer, "disable-admission-plugins: NodeRestriction", exits, "overlapped"),
		api(newer, "admission-control: NodeRestriction", exits, "mutually exclusive"),
		api(newer, "authorization-webhook-config-file: a", exits, "without mode Webhook"),
		api(newer, "authorization_mode: RBAC", exits, "can not be specified"),
		api(newer, "service-account-signing-endpoint: '@signer'", exits, "mutually exclusive"),
		api(newer, "goaway-chance: '0.1'", exits, "goaway-chance"),

		kubelet("extraConfig: {shutdownGracePeriod: 1m, serverTLSBootstrap: false}, extraArgs: {max_pods: '200'}", works, ""),
		kubelet("extraConfig: {shutdownGracePeriod: 5s}", exits, "must be <= shutdownGracePeriod"),
		kubelet("extraConfig: {shutdownGracePeriodByPodPriority: [{priority: 0, shutdownGracePeriodSeconds: 9}]}", exits, "Cannot specify both"),
		kubelet("extraConfig: {featureGates: {GracefulNodeShutdown: false}}", exits, "GracefulNodeShutdown"),
		kubelet("extraConfig: {enforceNodeAllocatable: [pods, kube-reserved]}", exits, "kubeReservedCgroup"),
		kubelet("extraConfig: {enableSystemLogQuery: true}", exits, "NodeLogQuery"),
		kubelet("extraArgs: {vmodule: a=1}", exits, "text log format"),
	}
}

// Ichor refuses a setting exactly if the real program does, and knows when that exits.
func TestRefusals(t *testing.T) {
	t.Parallel()
	all := binaries(t)
	for _, b := range all {
		for _, s := range settings() {
			if s.program != b.name {
				continue
			}
			if !strings.Contains(s.config, "network:") {
				s.config = "network: {}, " + s.config
			}
			cfg, err := configloader.NewFromBytes([]byte("version: v1alpha1\nmachine: {type: controlplane, " + s.machine + "}\n" +
				"cluster: {controlPlane: {endpoint: 'https://endpoint.invalid'}, " + s.config + "}"))
			check(t, err)
			starts := machineconfig.Starts(cfg, live.RunsWith{Talos: s.talos, Kubernetes: all[0].version})
			start := starts[slices.IndexFunc(starts, func(x program.Start) bool { return x.Program == b.name })]
			if start.Version != b.version {
				continue // the other etcd has it
			}
			t.Run(strings.Join([]string{s.talos, s.machine, s.config}, " "), func(t *testing.T) {
				got, refused := works, start.Refused()
				if len(refused) > 0 {
					got = refused[0].When
				}
				if got != s.want {
					t.Errorf("Ichor says %q, want %q: %v", got, s.want, refused)
				}
				if got, out := b.start(t, start); got != s.want || !strings.Contains(out, s.prints) {
					t.Errorf("%s %s says %q, want %q with %q:\n%s", b.name, b.version, got, s.want, s.prints, out[max(0, len(out)-700):])
				}
			})
		}
	}
	for _, version := range []string{older, newer} {
		if !slices.ContainsFunc(all, func(b binary) bool { return b.version == upgradeplan.EtcdOf(version) }) {
			t.Errorf("bin/tools lacks the etcd of Talos %s", version)
		}
	}
}
