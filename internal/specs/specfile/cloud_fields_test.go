package specfile

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// withFields returns shortSpec on a cloud, with more fields in spec.cloud and spec.network, and more lines.
func withFields(cloud, network, lines string) string {
	return strings.NewReplacer("provider: cloudscale, zone: lpg1", cloud, "adminCIDRs:", network+"adminCIDRs:").Replace(shortSpec) + lines
}

const openStack = "provider: openstack, zone: nova"

func TestFieldsOfSomeClouds(t *testing.T) {
	const (
		cloudscale = "provider: cloudscale, zone: lpg1"
		ovn        = "  endpoint: {loadBalancer: {provider: ovn}}\n"
		secret     = "  secrets: [{namespace: kube-system, name: cloud-config, "
	)
	for _, tc := range []struct{ cloud, network, lines, want string }{
		{openStack + ", region: dc3-a, volumeType: Fast SSD", "publicNetwork: Ext Net, nameServers: [9.9.9.9, 1.1.1.1], allowWorld: true, ", ovn, ""},
		{openStack, "", ovn, "must be true, since adminCIDRs does not restrict the Kubernetes API: public load balancers of the provider ovn"},
		{cloudscale, "", "  endpoint: {address: api.example.com}\n", "spec.network.allowWorld (line 8): must be true"},
		{cloudscale + ", region: lpg", "", "", "spec.cloud.region (line 5): is not for cloudscale, where the region follows from spec.cloud.zone"},
		{cloudscale + ", volumeType: ssd", "", "", "spec.cloud.volumeType (line 5): is not for cloudscale"},
		{cloudscale, "publicNetwork: a, ", "", "spec.network.publicNetwork (line 8): is not for cloudscale"},
		{cloudscale, "nameServers: [9.9.9.9], ", "", "spec.network.nameServers (line 8): is not for cloudscale"},
		{cloudscale, "", ovn, "spec.endpoint.loadBalancer.provider (line 10): is not for cloudscale"},
		{cloudscale, "publicAddresses: direct, ", "", "spec.network.publicAddresses (line 8): is not for cloudscale"},
		{openStack, "publicAddresses: direct, ", "", ""},
		{openStack, "publicAddresses: shared, ", "", "spec.network.publicAddresses (line 8): must be floating or direct"},
		{openStack, "", "  nodeGroups: [{name: a, flavor: b, min: 0, max: 1, tags: {a/b: c/d}}]\n", "key has '/', which openstack does not allow in tags"},
		{"provider: machines, region: a", "", "", "spec.cloud.region (line 5): does not apply to a pool"},
		{openStack, "nameServers: [dns.example.com], ", "", "spec.network.nameServers[0] (line 8): must be one IPv4 address"},
		{openStack, "nameServers: ['9.9.9.9:53'], ", "", "spec.network.nameServers[0] (line 8): must be one IPv4 address"},
		{openStack, "nameServers: [127.0.0.53], ", "", "spec.network.nameServers[0] (line 8): is 127.0.0.53, at which nodes cannot reach a DNS server"},
		{openStack, "nameServers: [9.9.9.9, 9.9.9.9], ", "", "spec.network.nameServers[1] (line 8): is listed twice"},
		{
			openStack, "nameServers: [9.9.9.9], existing: {network: n, subnet: s, cidr: 10.0.0.0/24}, ", "",
			"nameServers (line 8): cannot be combined with existing",
		},
		{openStack + ", region: $OS_REGION_NAME", "", "", "spec.cloud.region (line 5): is a placeholder"},
		{openStack, "", secret + "key: config, from: 'cloud:chain:'}]\n", "spec.secrets[0].key (line 10): is not a file that Ichor writes on openstack"},
		{openStack, "", secret + "key: cloud.conf, from: 'cloud:'}]\n", "spec.secrets[0].from (line 10): needs a reference to credentials after it"},
		{openStack, "", secret + "key: cloud.conf, from: 'cloud:file:a'}]\n", "spec.secrets[0].from (line 10): must have an absolute path"},
		{openStack, "", secret + "key: cloud.conf, from: 'chain:'}]\n", "spec.secrets[0].from (line 10): is not a reference"},
		{openStack, "", secret + "key: ca.crt, from: 'cloud:own:chain:'}]\n", "begins with cloud:own:, which is only for the key cloud.conf"},
		{cloudscale, "", secret + "key: cloud.conf, from: 'cloud:env:A'}]\n", "spec.secrets[0].from (line 10): begins with cloud:, but"},
	} {
		text := withFields(tc.cloud, tc.network, tc.lines)
		_, err := Reader{}.Read(t.Context(), []byte(text))
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s\n got %v\nwant %s", text, err, tc.want)
		}
	}
}

func TestControllerFilesFollowTheCredentials(t *testing.T) {
	const own = "  secrets: [{namespace: kube-system, name: cloud-config, key: cloud.conf, from: 'cloud:env:CONTROLLER'}]\n"
	workers := strings.Replace(own, "env:CONTROLLER", "chain:", 1)
	for text, want := range map[string][]string{
		withFields(openStack, "", ""):                            {"cloud.conf cloud:own:chain:", "ca.crt cloud:chain:", "cluster-name cloud:chain:"},
		withFields(openStack+", credentials: 'file:/a'", "", ""): {"cloud.conf cloud:own:file:/a", "ca.crt cloud:file:/a", "cluster-name cloud:file:/a"},
		withFields(openStack, "", own):                           {"cloud.conf cloud:env:CONTROLLER", "ca.crt cloud:chain:", "cluster-name cloud:chain:"},
		withFields(openStack, "", none+workers):                  {"cloud.conf cloud:own:chain:"},
		withFields(openStack, "", none):                          nil,
	} {
		var got []string
		for _, s := range mustRead(t, Reader{}, text).Cluster.Spec.Secrets {
			got = append(got, s.Key+" "+s.From)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s\n(-want +got):\n%s", text, diff)
		}
	}

	// A policy judges the credentials behind the prefix, also in a spec that has the keys already.
	limited := Reader{Policy: &Policy{References: []string{"chain:"}}}
	complete, err := json.Marshal(mustRead(t, Reader{}, withFields(openStack, "", "")).Cluster)
	if err != nil {
		t.Fatal(err)
	}
	if got := mustRead(t, limited, string(complete)).Cluster.Spec.Secrets; len(got) != 3 {
		t.Errorf("the complete spec has %v", got)
	}
	if _, err := limited.Read(t.Context(), []byte(withFields(openStack, "", own))); err == nil || !strings.Contains(err.Error(), "may not refer to") {
		t.Errorf("other credentials: %v", err)
	}
}
