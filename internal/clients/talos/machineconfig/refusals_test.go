package machineconfig

import (
	"slices"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/gendata"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/model/program"
	"github.com/ichor-project/ichor/internal/secrets"
)

// It fails when a newer Talos brings other programs. Compare flagsOfTalos with its source then, too.
func TestAcceptedNamesCoverAllVersions(t *testing.T) {
	want := func(l program.List, version string) {
		if !slices.Contains(l.Versions(), version) {
			t.Errorf("%v lacks the version %s: add it to tools/accepted, and run make accepted", l, version)
		}
	}
	rules := talosversion.VersionRules(nil)
	for _, rule := range rules.Talos {
		if "v"+rule.Minor < FirstContract {
			continue
		}
		want(program.KubeletFields, rule.Minor)
		want(program.Flags(program.Etcd), upgradeplan.EtcdOf(rule.Minor))
		for _, release := range rules.KubernetesReleases {
			if minor := minorOf(release); minor >= minorOf(rule.KubernetesFrom) { // minors have two digits
				for _, part := range components {
					want(program.Flags(part.name), minor)
				}
			}
		}
	}
	if got, want := upgradeplan.EtcdOf(gendata.VersionTag), minorOf(constants.DefaultEtcdVersion); got != want {
		t.Errorf("Talos %s has etcd %s, not %s", gendata.VersionTag, want, got)
	}
}

// testsuite/programs has the cases that real programs can judge. These need other versions, or Talos itself.
func TestRefusals(t *testing.T) {
	const older, newer, exits = "v1.13.5", "v1.14.1", live.ExitsAtStart
	config := func(rest string) string {
		return "version: v1alpha1\nmachine: {type: controlplane}\ncluster: {network: {}, " + rest + "}"
	}
	args := func(section, text string) string { return config(section + ": {extraArgs: {" + text + "}}") }
	document := func(kind, rest string) string {
		return config("") + "\n---\n{apiVersion: v1alpha1, kind: " + kind + ", image: 'example.com:5000/a:v1.37.0-slim@sha256:0', " + rest + "}"
	}
	image := func(tag string) string { return config("etcd: {image: 'example.com:5000/etcd" + tag + "'}") }
	gates := func(text string) string { return args("apiServer", "feature_gates: '"+text+"'") }
	for _, tc := range []struct {
		talos, kubernetes, data, config string
		when                            live.Failure
		want                            string
	}{
		{newer, "v1.36.3", "", gates("AnyVolumeDataSource=true"), "", ""},
		{
			newer, "v1.37.4", "", gates("AnyVolumeDataSource=true"), exits,
			"sets the feature gate AnyVolumeDataSource of kube-apiserver, which Kubernetes 1.37 has removed, so kube-apiserver would not start; remove it",
		},
		{newer, "v1.38.0", "", gates("NoSuchGate=true"), "", ""},
		{newer, "v1.34.0", "", gates("InPlacePodVerticalScaling=false"), "", ""},
		{newer, "v1.35.0", "", gates("InPlacePodVerticalScaling=false"), exits, "which is locked to true"},
		{newer, "v1.35.0", "", gates("NodeSwap"), exits, "write NodeSwap=true or NodeSwap=false"},
		{newer, "v1.34.0", "", gates("GenericWorkload=true"), exits, "which is new in Kubernetes 1.35"},
		{newer, "v1.35.0", "", gates("GangScheduling=true"), exits, "also set GenericWorkload=true"},
		{newer, "v1.35.0", "", gates("GangScheduling=true, GenericWorkload=true"), "", ""},
		{newer, "v1.36.0", "", args("scheduler", "audit-log-path: "+canary), exits, "flag audit-log-path of kube-scheduler, which does not exist"},
		{newer, "v1.36.0", "", args("scheduler", "--profiling: 'true'"), exits, "did you mean profiling?"},
		{newer, "v1.36.0", "", args("apiServer", "event-ttl: "+canary), exits, "write a time span"},
		{newer, "v1.33.0", "", args("apiServer", "cloud-provider: external"), exits, "which Kubernetes 1.33 has removed"},
		{newer, "", "", document("KubeletConfig", "config: {featureGates: {SidecarContainers: true}}"), exits, "which Kubernetes 1.37 has removed"},
		{newer, "", "", document("KubeletConfig", "config: {memorySwap: {swapBehaviour: a}}"), live.NotStarted, "did you mean memorySwap.swapBehavior?"},
		{older, "", "", document("KubeletConfig", "config: {defaultPodSysctls: {}}"), live.NotStarted, "which is new in Talos 1.14"},
		{newer, "", "", document("KubeAPIServerConfig", "extraArgs: {oidc_client_id: a}"), exits, "beside the flag authentication-config that Talos 1.14 sets"},
		{
			newer, "", "", document("KubeControllerManagerConfig", "extraArgs: {node-cidr-mask-size: '25'}"), live.ExitsAsLeader,
			"would exit once it becomes the leader; use the flag node-cidr-mask-size-ipv4 instead",
		},
		{newer, "", "", args("controllerManager", "node-cidr-mask-size: '25', controllers: -nodeipam"), "", ""},
		{older, "", "", args("apiServer", "tls-min-version: VersionTLS13"), "", ""},
		{newer, "", "", args("apiServer", "tls-min-version: VersionTLS13"), live.NotStarted, "Talos requires TLS 1.3 itself"},
		{newer, "", "", args("apiServer", "tls_min_version: VersionTLS12"), live.Misbehaves, "which Talos reserves"},
		{newer, "", "", args("etcd", "experimental-compaction-batch-limit: '5'"), exits, "use the flag compaction-batch-limit instead"},
		{newer, "", "", args("etcd", "experimental-initial-corrupt-check: 'true'"), exits, "the feature gate InitialCorruptCheck replaces it"},
		{newer, "", "", args("etcd", "experimental-watch-progress-notify-interval: 1s"), exits, "replaces it, and Talos sets that"},
		{newer, "", "3.6.0", image(":v3.6.12"), "", ""},
		{newer, "", "3.7.0", image(":v3.6.12"), exits, "cannot read the cluster's data of version 3.7"},
		{newer, "", "3.7.0", image(":3.6.4-0"), exits, "cannot read the cluster's data of version 3.7"},
		{newer, "", "3.7.0", image("@sha256:0"), "", ""},
		{newer, "", "", image(":v3.5.21"), exits, "lacks the flag feature-gates that Talos 1.14 sets"},
		{older, "", "3.7.0", config(""), exits, "cannot read the cluster's data"},
		{newer, "", "3.6.0", config(""), "", ""},
		{newer, "", "3.5.0", config(""), exits, "give cluster.etcd.image a version 3.6 first"},
		{newer, "", "3.5.0", strings.Replace(args("etcd", "a: b"), "controlplane", "worker", 1), "", ""},
	} {
		got, err := Refusals(secrets.NewValue([]byte(tc.config)), live.RunsWith{Talos: tc.talos, Kubernetes: tc.kubernetes, EtcdData: tc.data})
		switch {
		case err != nil:
			t.Errorf("%s: %v", tc.config, err)
		case tc.want == "" && len(got) == 0:
		case len(got) != 1 || got[0].When != tc.when || !strings.Contains(got[0].String(), tc.want) || strings.Contains(got[0].String(), canary):
			t.Errorf("%+v: got %+v", tc, got)
		}
	}
}

func TestRefusalsOfWhatCannotBeRead(t *testing.T) {
	config := secrets.NewValue([]byte(canary + ": ["))
	for version, want := range map[string]fault.Kind{"v1.14.1": fault.Internal, "": fault.Invalid} {
		if _, err := Refusals(config, live.RunsWith{Talos: version}); fault.KindOf(err) != want || strings.Contains(err.Error(), canary) {
			t.Errorf("Talos %q: got %v, want the kind %v", version, err, want)
		}
	}
}
