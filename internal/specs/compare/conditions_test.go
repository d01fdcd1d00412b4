package compare

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func TestEffectsThatDependOnTheRest(t *testing.T) {
	const (
		own, other = `"https://192.0.2.1:6443"`, `"https://oidc.example.test"`
		both       = "[" + other + ", " + own + "]"
		noForward  = "machine: {features: {hostDNS: {forwardKubeDNSToHost: false}}}"
		resolver   = kindIs + "ResolverConfig\n"
		module     = "machine: {kernel: {modules: [{name: nbd}]}}"
		disk       = "machine: {disks: [{device: /dev/sdb, partitions: [{mountpoint: /var/mnt/a, size: 1GB}]}]}"
	)
	flag := func(text string) string { return "cluster: {apiServer: {extraArgs: {" + text + "}}}" }
	inDocument := func(text string) string { return kindIs + "KubeAPIServerConfig\nextraArgs: {" + text + "}" }
	for version, cases := range map[string][]struct{ was, want, effects, advice string }{
		v13: {
			{"", flag("service-account-issuer: " + other), "fixed", "write service-account-issuer: " + both},
			{"", flag("service-account-issuer: " + both), "now", ""},
			{"", flag("api-audiences: " + other), "fixed", "write api-audiences: " + both},
			{"", flag("api-audiences: " + both), "now", ""},
			{"", flag("api-audiences: 'sts,https://192.0.2.1:6443'"), "now", ""},
			{flag("service-account-issuer: " + both), flag("service-account-issuer: " + other), "now", ""},
			{flag("service-account-issuer: " + both), "", "fixed", "write service-account-issuer: [" + own + ", " + other + "]"},
			{flag("service-account-issuer: " + other), flag("v: '2', service-account-issuer: " + other), "now", ""},
			{"", noForward, "reboot", ""},
			{noForward, "machine: {features: {hostDNS: {forwardKubeDNSToHost: false, enabled: false}}}", "reboot", ""},
			{"", "machine: {features: {hostDNS: {resolveMemberNames: true}}}", "now", ""},
			{"", "machine: {network: {nameservers: [192.0.2.53]}}", "now", ""},
			{noForward, noForward + "\n---\n" + resolver + "nameservers: [{address: 192.0.2.53}]", "reboot", ""},
			{"", "machine: {features: {kubePrism: {port: 7446}}}", "fixed", ""},
			{"", "machine: {features: {kubePrism: {enabled: false}}}", "fixed", ""},
			{"machine: {features: {kubePrism: {enabled: false}}}", "", "now", ""},
			{"", module, "now", ""},
			{module, "", "reboot", ""},
			{"", disk, "reboot", ""},
			{disk, strings.Replace(disk, "1GB", "2GB", 1), "new-machine", ""},
			{userVolume, strings.Replace(userVolume, "1GB", "2GB, maxSize: 3GB", 1), "new-machine new-machine", ""},
			{userVolume, strings.Replace(userVolume, "1GB", "1GB, grow: true", 1), "reboot", ""},
			{"", "machine: {kubelet: {extraArgs: {cluster-domain: a.test, cpu-manager-policy: static}}}", "fixed reboot", ""},
		},
		v14: {
			{"", inDocument("service-account-issuer: " + other), "fixed", "write service-account-issuer: " + both},
			{"", inDocument("service-account-issuer: " + both), "now", ""},
			{"", inDocument("api-audiences: " + other), "fixed", "write api-audiences: " + both},
			{"", kindIs + "KubeServiceAccountConfig\naccepted: {audiences: [sts]}", "fixed", "add " + own + " to accepted.audiences"},
			{"", otherIssuer, "fixed", "add " + own + " to accepted.issuers"},
			{"", resolver + "hostDNS: {forwardKubeDNSToHost: false}", "reboot", ""},
			{"", kindIs + "KubePrismConfig\n$patch: delete", "fixed", ""},
			{"", kindIs + "KubeFlannelCNIConfig\nbackendPort: 8472", "fixed", ""},
			{"", kindIs + "KubeFlannelCNIConfig\n$patch: delete", "now now now", ""},
			{"", kindIs + "KernelModuleConfig\nname: nbd", "now", ""},
			{kindIs + "KernelModuleConfig\nname: nbd", "", "reboot", ""},
			{"", kindIs + "KubeletConfig\nconfig: {memoryManagerPolicy: Static}", "new-machine", "add a node group"},
		},
	} {
		rec, from := patchedCluster(t, version, "", "")
		from.running = nil
		for _, tc := range cases {
			rec.Spec.ControlPlane.Patches = sourcesOf(tc.was)
			want := rec.Spec
			want.ControlPlane.Patches = sourcesOf(tc.want)
			groups, err := Patches(t.Context(), rec, want, from)
			var got []string
			for _, g := range groups {
				for _, c := range g.Changes {
					got = append(got, string(c.Effect))
				}
			}
			if err != nil || strings.Join(got, " ") != tc.effects || !strings.Contains(fmt.Sprint(live.RefusedConfigs(groups)), tc.advice) {
				t.Errorf("%s, from %q to %q: %+v, %v, want %s and %q", version, tc.was, tc.want, groups, err, tc.effects, tc.advice)
			}
		}
	}
}

// A worker node runs no API server, so its flags can move to the patches of the control planes.
func TestIssuerMovesToTheControlPlanes(t *testing.T) {
	const patch = "cluster: {apiServer: {extraArgs: {service-account-issuer: 'https://oidc.example.test'}}}"
	rec, from := patchedCluster(t, v13, patch, patch)
	want := rec.Spec
	want.Talos.Patches, want.ControlPlane.Patches = nil, sourcesOf(patch)
	if groups, err := Patches(t.Context(), rec, want, from); err != nil || len(live.RefusedConfigs(groups)) > 0 {
		t.Errorf("%+v, %v", groups, err)
	}
}

func TestVolumeOnAFullSystemDisk(t *testing.T) {
	rec, _ := patchedCluster(t, v13, "", "")
	var sets []machineconfig.PatchSet
	for field, patch := range map[string]string{
		"full":    userVolume,
		"limited": userVolume + "---\n" + ephemeral + "provisioning: {maxSize: 8GiB}",
		"other":   strings.Replace(userVolume, "system_disk", "'!system_disk'", 1),
	} {
		sets = append(sets, machineconfig.PatchSet{Role: cluster.RoleWorker, Group: "web", Patches: []cluster.Patch{{Field: field, Body: []byte(patch)}}})
	}
	found, err := machineconfig.ValidatePatches("demo", rec.Spec, sets)
	w := fmt.Sprint(found.Warnings)
	if err != nil || len(found.Problems) > 0 || len(found.Warnings) != 2 || !strings.Contains(w, "full: UserVolumeConfig a gets no") ||
		!strings.Contains(w, "other: UserVolumeConfig a needs a second disk") {
		t.Errorf("%+v, %v", found, err)
	}
}
