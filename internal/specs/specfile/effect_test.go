package specfile

import (
	"regexp"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// What would be accepted and have no effect, or break the cluster, is refused at a creation.
func TestPatchesWithoutTheirEffect(t *testing.T) {
	jwt := func(username string) string {
		return document("KubeAuthenticationConfig",
			"configuration: {jwt: [{issuer: {url: 'https://id.example.com', audiences: [a]}, claimMappings: {username: {"+username+"}}}]}")
	}
	volume := func(disk string) string {
		return document("UserVolumeConfig", "name: data, provisioning: {diskSelector: {match: '"+disk+"'}, minSize: 10GiB}")
	}
	for _, tc := range []struct{ talos, at, patch, refused string }{
		{newTalos, planes, jwt("claim: name"), "prefix is required when claim is set"},
		{newTalos, planes, jwt("claim: name, prefix: ''"), ""},
		{oldTalos, workers, "machine: {install: {extraKernelArgs: [quiet]}}", "kernelArgs"},
		{oldTalos, workers, volume("!system_disk"), "dataDisks"},
		{oldTalos, workers, "machine: {systemDiskEncryption: {state: {provider: luks2, keys: [{slot: 0, static: {passphrase: 'env:NAME'}}]}}}", "reference"},
		{oldTalos, workers, document("RegistryAuthConfig", "name: r.example.com, username: a, password: 'env:PASSWORD'"), ""},
		{oldTalos, workers, document("RegistryTLSConfig", "name: r.example.com, clientIdentity: {cert: 'file:/a.crt', key: 'file:/a.key'}"), ""},
		{oldTalos, workers, document("SideroLinkConfig", "apiUrl: 'env:URL'"), ""},
		{oldTalos, workers, document("ExtensionServiceConfig", "name: a, environment: ['TS_AUTHKEY=file:keys/ts']"), "the reference in"},
		{oldTalos, workers, document("ExtensionServiceConfig", "name: a, environment: ['TAGS=env:prod']"), ""},
	} {
		t.Run(tc.patch, func(t *testing.T) {
			t.Parallel()
			problems, _ := verdict(t, Reader{}, patchedSpec(tc.talos, tc.at, tc.patch))
			wantReasons(t, problems, oneOrNone(tc.refused)...)
		})
	}
}

// advised returns the text of a refusal that matches.
func advised(t *testing.T, problems input.Problems, pattern string) string {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(problems.Error())
	if m == nil {
		t.Fatalf("no advice like %s: %v", pattern, problems)
	}
	return m[1]
}

func TestAdvisedPatchesAreValid(t *testing.T) {
	for _, patch := range []string{
		olderAPIServer("oidc-issuer-url: 'https://id.example.com', oidc-client-id: a, oidc-username-claim: name, oidc-groups-claim: groups"),
		newerAPIServer("oidc-issuer-url: 'https://id.example.com', oidc-client-id: a, oidc-required-claim: hd=example.com"),
		"cluster: {network: {podSubnets: [10.244.0.0/16, 'fd00:10:244::/56'], serviceSubnets: [10.96.0.0/12, 'fd00:10:96::/112']}}",
	} {
		t.Run(patch, func(t *testing.T) {
			t.Parallel()
			problems, _ := verdict(t, Reader{}, patchedSpec(newTalos, planes, patch))
			problems, _ = verdict(t, Reader{}, patchedSpec(newTalos, planes, advised(t, problems, `write the patch as (\{[^;]*\})`)))
			wantReasons(t, problems)
		})
	}
}

func TestAnExtensionNeedsItsConfig(t *testing.T) {
	with := func(patches string) string {
		return strings.Replace(patchedSpec(oldTalos, workers), "patches: []", "extensions: [siderolabs/tailscale], patches: ["+patches+"]", 1)
	}
	problems, _ := verdict(t, Reader{}, with(""))
	problems, _ = verdict(t, Reader{}, with(advised(t, problems, `patches: (\{inline: .*\}'\})`)))
	wantReasons(t, problems)
}

func TestGPULabel(t *testing.T) {
	for label, refused := range map[string]string{"ichor.dev/gpu": "", "ichor.dev/other": "is reserved for Ichor"} {
		problems, _ := verdict(t, Reader{}, strings.Replace(patchedSpec(oldTalos, workers), "patches: []", "labels: {"+label+": t4}", 1))
		wantReasons(t, problems, oneOrNone(refused)...)
	}
}

func TestPolicyHoldsForPatchesAndDefaults(t *testing.T) {
	policy := everything()
	policy.Flag = "--allow"
	text := patchedSpec(oldTalos, workers, document("RegistryAuthConfig", "name: r.example.com, username: a, password: 'env:OTHER'"))
	problems, _ := verdict(t, Reader{Policy: policy}, text)
	wantReasons(t, problems, "password names a secret that specs from here may not refer to")

	problems, _ = verdict(t, Reader{Policy: policy}, onAWS(shortSpec))
	policy.References = append(policy.References, advised(t, problems, `allow it with --allow (\S+)`))
	problems, _ = verdict(t, Reader{Policy: policy}, onAWS(shortSpec))
	wantReasons(t, problems)
}

func TestCiliumKeepsTheHostsDNS(t *testing.T) {
	for bpf, refused := range map[string]bool{"masquerade: true": true, "masquerade: true, hostLegacyRouting: true": false, "masquerade: false": false} {
		f := &fixture{fakeCharts: &fakeCharts{archives: map[string]string{"1.0.0": "chart"}}}
		_, err := f.read(t, "v1.36.3",
			"[{name: cni, namespace: a, chart: {repository: 'https://example.com', name: cilium, version: 1.0.0}, values: [{inline: 'bpf: {"+bpf+"}'}]}]")
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "hostLegacyRouting") {
			t.Errorf("%s: %v", bpf, err)
		}
	}
}

func TestASchematicKeepsTheModules(t *testing.T) {
	with := func(fields string) string {
		return strings.Replace(patchedSpec(oldTalos, workers), "patches: []", fields, 1)
	}
	r, schematic := withCluster(t, with("extensions: [siderolabs/zfs]")), "schematic: "+strings.Repeat("a", 64)
	problems, _ := verdict(t, r, with(schematic))
	problems, _ = verdict(t, r, with(schematic+", patches: [{inline: '"+advised(t, problems, `the patch (\{[^;]*\})`)+"'}]"))
	wantReasons(t, problems)
}

func TestDataDisksKeepTheirRoom(t *testing.T) {
	for size, refused := range map[string]string{"40GiB": "", "50GiB": "at most 46995MiB", "90%": "at most 46995MiB"} {
		text := patchedSpec(oldTalos, workers, document("VolumeConfig", "name: EPHEMERAL, provisioning: {maxSize: "+size+"}"))
		problems, _ := verdict(t, Reader{}, strings.Replace(text, workers, workers+", dataDisks: [{name: a, sizeGiB: 100}]", 1))
		wantReasons(t, problems, oneOrNone(refused)...)
	}
}
