package compare

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
)

// A trial has all that can cut a node off and nothing else. It must not take along what needs a reboot, which would then be left out.
func TestWhatIsTriedFirst(t *testing.T) {
	const (
		rest      = "\n---\n" + kindIs + "RegistryAuthConfig\nname: docker.io\nusername: a\npassword: b"
		noForward = "machine: {features: {hostDNS: {forwardKubeDNSToHost: false}}"
	)
	for version, cases := range map[string]map[string]bool{
		v13: {
			"machine: {network: {interfaces: [{interface: eth0, addresses: [192.0.2.5/24]}]}}": true,
			"machine: {network: {kubespan: {enabled: true}}}":                                  true,
			"machine: {network: {nameservers: [192.0.2.53]}}":                                  true,
			"machine: {sysctls: {net.ipv4.conf.all.rp_filter: '1'}}":                           true,
			kindIs + "BlackholeRouteConfig\nname: 0.0.0.0/1":                                   true,
			"machine: {sysctls: {vm.swappiness: '1'}}":                                         false,
			noForward + ", network: {nameservers: [192.0.2.53]}}":                              false,
		},
		v14: {
			kindIs + "LinkConfig\nname: eth0\nmtu: 1280":                      true,
			kindIs + "ResolverConfig\nnameservers: [{address: 192.0.2.53}]":   true,
			kindIs + "SysctlConfig\nparams: {net.ipv4.ip_default_ttl: '1'}":   true,
			kindIs + "ResolverConfig\nhostDNS: {forwardKubeDNSToHost: false}": false,
		},
	} {
		rec, from := patchedCluster(t, version, "", "")
		runs := configWith(t, rec, from, "machine: {}")
		for patch, want := range cases {
			tried, differs, err := machineconfig.WithNetwork(runs, configWith(t, rec, from, patch+rest))
			has := runs
			if want {
				has = configWith(t, rec, from, patch)
			}
			got, _ := machineconfig.Digest(tried)
			if sum, _ := machineconfig.Digest(has); err != nil || differs != want || got != sum {
				t.Errorf("%s: differs: %t, has only its network settings: %t, %v", patch, differs, got == sum, err)
			}
			if reboot, err := NeedsReboot(runs, tried, version); reboot || err != nil {
				t.Errorf("%s: its trial needs a reboot, %v", patch, err)
			}
		}
	}
}

func TestGroupsShareATrial(t *testing.T) {
	const route = kindIs + "BlackholeRouteConfig\nname: 192.0.2.0/24"
	rec, from := patchedCluster(t, v13, "", "")
	for trials, ofPlanes := range map[string]string{"cp cp": "debug: true", "cp web": strings.Replace(route, "/24", "/25", 1)} {
		want := rec.Spec
		want.Talos.Patches, want.ControlPlane.Patches = sourcesOf(route), sourcesOf(ofPlanes)
		groups, err := Patches(t.Context(), rec, want, from)
		if err != nil || len(groups) != 2 || groups[0].Trial+" "+groups[1].Trial != trials {
			t.Errorf("%+v, %v, want %s", groups, err, trials)
		}
	}
}
