package machineconfig

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

func TestUnknownTo(t *testing.T) {
	const (
		volume    = "name: data\nprovisioning: {diskSelector: {match: 'true'}, minSize: 1GiB}\n"
		encrypted = "encryption: {provider: luks2, allowDiscards: true, keys: [{slot: 0, nodeID: {}}]}\n"
		upkeep    = "trim: {enabled: true}\nscrub: {enabled: true}\n"
		xfs       = "xfs: {minAllocationGroupSize: 1GiB}"
	)
	covered := map[string]bool{}
	for _, c := range []struct{ kind, body, fields string }{
		{"TimeSyncConfig", "ntp: {servers: [ntp.example.com]}", ""},
		{"TimeSyncConfig", "ntp: {servers: [ntp.example.com], useNTS: false}", "ntp.useNTS"},
		{"DHCPv4Config", "name: eth0", ""},
		{"DHCPv4Config", "name: eth0\nignoreRoutes: true", "ignoreRoutes"},
		{"ResolverConfig", "nameservers: [{address: 192.0.2.1}]", ""},
		{
			"ResolverConfig",
			"hostDNS: {enabled: true}\nnameservers: [{address: 192.0.2.1}, {address: 192.0.2.2, protocol: DoT, tlsServerName: dns.example.com}]",
			"hostDNS nameservers.protocol nameservers.tlsServerName",
		},
		{"UserVolumeConfig", volume + "filesystem: {type: ext4}\nmount: {disableAccessTime: true}", ""},
		{"UserVolumeConfig", volume + "filesystem: {type: btrfs}", "filesystem.type=btrfs"},
		{"UserVolumeConfig", volume + encrypted + upkeep + "filesystem: {" + xfs + "}", "encryption.allowDiscards filesystem.xfs scrub trim"},
		{"RawVolumeConfig", volume + encrypted, "encryption.allowDiscards"},
		{"SwapVolumeConfig", volume + encrypted, "encryption.allowDiscards"},
		{"ExistingVolumeConfig", "name: data\n" + upkeep, "scrub trim"},
		{"VolumeConfig", "name: EPHEMERAL\nprovisioning: {maxSize: 10GiB}", ""},
		{
			"VolumeConfig", "name: EPHEMERAL\n" + encrypted + upkeep + "mount: {disableAccessTime: true}\nfilesystem: {" + xfs + "}",
			"encryption.allowDiscards filesystem mount.disableAccessTime scrub trim",
		},
	} {
		config := secrets.NewValue([]byte("apiVersion: v1alpha1\nkind: " + c.kind + "\n" + c.body))
		var want []string
		for field := range strings.FieldsSeq(c.fields) {
			want, covered[c.kind+field] = append(want, "field "+field+" of "+c.kind), true
		}
		for version, want := range map[string][]string{"v1.13.9": want, "v1.14.0-rc.1": nil, "v1.14.1": nil} {
			got, err := UnknownTo(config, version)
			if diff := cmp.Diff(want, got); err != nil || diff != "" {
				t.Errorf("%s with %q on %s: %v %s", c.kind, c.body, version, err, diff)
			}
		}
	}
	for kind, fields := range fieldsSince114 {
		for _, field := range fields {
			if !covered[kind+field] {
				t.Errorf("no case has the field %s of %s", field, kind)
			}
		}
	}

	trim := secrets.NewValue([]byte("apiVersion: v1alpha1\nkind: FilesystemTrimConfig\ninterval: 168h0m0s"))
	if got, err := UnknownTo(trim, "v1.13.5"); err != nil || !cmp.Equal(got, []string{"document FilesystemTrimConfig"}) {
		t.Errorf("a new document: %v, %v", got, err)
	}
	if _, err := UnknownTo(trim, "latest"); !fault.Is(err, fault.Invalid) {
		t.Errorf("no version: %v", err)
	}
}
