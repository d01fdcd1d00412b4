package machineconfig

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	networkpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/network"
	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

const linkMAC = "52:54:00:00:00:01"

func poolRequest(t *testing.T, v struct{ contract, talos, kubernetes string }, role cluster.Role, disk string) RenderRequest {
	t.Helper()
	req := testRequest(t, v, role)
	req.Spec.Cloud.Pool.SHA256, req.Spec.Endpoint.VIP, req.NodeName = "1", "10.100.0.10", "node1"
	req.Spec.Cloud.Provider = "machines"
	req.Nodes = map[string]cluster.NodeRecord{
		"node1": {Disk: disk, Link: "enp1s0", LinkMAC: linkMAC, SAN: "198.51.100.9", Flavor: "small", Installer: "installer:first"},
	}
	return req
}

func rendered(t *testing.T, req RenderRequest, patches ...string) config.Provider {
	t.Helper()
	for _, p := range patches {
		req.Patches = append(req.Patches, cluster.Patch{Field: "patch", Body: []byte(p)})
	}
	return load(t, mustRender(t, req).UserData.Reveal())
}

func installationOf(t *testing.T, cfg config.Provider) (selector cel.Expression, image string, wipes bool) {
	t.Helper()
	if u := cfg.UnattendedInstallConfig(); u != nil {
		return u.VolumeSelector(), u.InstallerImage(), u.VolumeWipe()
	}
	i := cfg.Machine().Install()
	match, err := i.DiskMatchExpression()
	if err != nil || match == nil || i.Disk() != "" {
		t.Fatalf("the disk is %q, its selector %v, %v", i.Disk(), match, err)
	}
	return *match, i.Image(), i.Zero()
}

// Talos' own matcher finds the recorded disk alone, whatever patches say.
func TestOnlyTheRecordedDiskIsInstalled(t *testing.T) {
	const patch = "machine: {install: {disk: /dev/sda, wipe: true, image: x, diskSelector: {type: ssd}}}"
	disks := []*blockpb.DiskSpec{
		{Wwid: "naa.12", Serial: `S "1" 2`, BusPath: "/pci/0:10", Transport: "sata"},
		{Wwid: "naa.1", Serial: `S "1"`, BusPath: "/pci/0:1", Transport: "sata"},
	}
	for _, v := range versions {
		for id, want := range map[string][]int{"wwid:naa.1": {1}, `serial:S "1"`: {1}, "path:/pci/0:1": {1}, "": nil} {
			cfg := rendered(t, poolRequest(t, v, cluster.RoleWorker, id), patch)
			selector, image, wipes := installationOf(t, cfg)
			var got []int
			for i, d := range disks {
				if ok, err := selector.EvalBool(celenv.DiskLocator(), map[string]any{"disk": d, "system_disk": false}); ok || err != nil {
					got = append(got, i)
				}
			}
			if !slices.Equal(got, want) || wipes || image != "installer:first" {
				t.Errorf("%s, %q: installs %s on %v, wipes: %t", v.contract, id, image, got, wipes)
			}
		}
	}
	if _, err := Render(poolRequest(t, versions[0], cluster.RoleWorker, "serial:S*")); !fault.Is(err, fault.Invalid) {
		t.Errorf("a wildcard: %v", err)
	}
}

func TestNodeOfAPool(t *testing.T) {
	for _, v := range versions {
		req := poolRequest(t, v, cluster.RoleControlPlane, "wwid:1")
		cfg := rendered(t, req)
		node := cfg.K8sNodeConfig()
		if cfg.Cluster().ExternalCloudProvider().Enabled() || !slices.Contains(cfg.Machine().Security().CertSANs(), "198.51.100.9") ||
			node.Labels()["node.kubernetes.io/instance-type"] != "small" || node.Labels()["topology.kubernetes.io/zone"] != "default" ||
			len(node.Taints()) != 1 || !cfg.RunDefaultDHCPOperators() {
			t.Errorf("%s:\n%s", v.contract, shape(t, req.Bundle, mustRender(t, req).UserData.Reveal()))
		}
		mac, _ := net.ParseMAC(linkMAC)
		for link, want := range map[*networkpb.LinkStatusSpec]bool{
			{PermanentAddr: mac}: true, {HardwareAddr: mac}: true, {PermanentAddr: make([]byte, 6), HardwareAddr: mac}: false,
		} {
			got, err := cfg.NetworkLinkAliasConfigs()[0].LinkSelector().EvalBool(celenv.LinkLocator(), map[string]any{"link": link})
			if got != want || err != nil {
				t.Errorf("%s: the alias matches %v: %t, %v", v.contract, link, got, err)
			}
		}
		req.PodsOnControlPlanes = true
		node = rendered(t, req).K8sNodeConfig()
		if _, excluded := node.Labels()[constants.LabelExcludeFromExternalLB]; excluded || len(node.Taints()) > 0 {
			t.Errorf("%s: a control plane for pods has %v and %v", v.contract, node.Labels(), node.Taints())
		}
	}
}

func TestLinkOfTheVIP(t *testing.T) {
	const kind = "apiVersion: v1alpha1\nkind: "
	for patch, want := range map[string][]string{
		"machine: {}": {"ichor0"},
		kind + "LinkAliasConfig\nname: net%d\nselector: {match: 'true'}":                              {"enp1s0"},
		kind + "VLANConfig\nname: v7\nvlanID: 7\nparent: eth0\naddresses: [{address: 10.100.0.5/24}]": {"v7"},
		kind + "Layer2VIPConfig\nname: 10.100.0.10\nlink: bond0":                                      {"bond0"},
		"machine: {network: {interfaces: [{interface: bond0, addresses: [10.100.0.5/24]}]}}":          {"bond0"},
		"machine: {network: {interfaces: [{interface: bond0, dhcp: true, vip: {ip: 10.100.0.10}}]}}":  nil,
	} {
		var got []string
		for _, vip := range rendered(t, poolRequest(t, versions[0], cluster.RoleControlPlane, "wwid:1"), patch).NetworkVirtualIPConfigs() {
			got = append(got, vip.Link())
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s:\n%s", patch, diff)
		}
	}
	if got := rendered(t, poolRequest(t, versions[0], cluster.RoleWorker, "wwid:1")).NetworkVirtualIPConfigs(); len(got) > 0 {
		t.Error("a worker node has the address")
	}
}

func TestLacksVIPLink(t *testing.T) {
	address := []netip.Prefix{netip.MustParsePrefix("10.100.0.5/24")}
	other := live.Link{Name: "eth1", MAC: "52:54:00:00:00:02", Addresses: address}
	for name, c := range map[string]struct {
		links   []live.Link
		patches []string
		want    bool
	}{
		"as it was taken":          {links: []live.Link{other, {MAC: linkMAC, Addresses: address}}},
		"a new mainboard":          {links: []live.Link{other}, want: true},
		"a card beside a dead one": {links: []live.Link{{MAC: linkMAC}, other}, want: true},
		"a patch has moved it": {
			links: []live.Link{other}, patches: []string{"{apiVersion: v1alpha1, kind: Layer2VIPConfig, name: 10.100.0.10, link: eth1}"},
		},
	} {
		for _, v := range versions {
			if LacksVIPLink(rendered(t, poolRequest(t, v, cluster.RoleControlPlane, "wwid:1"), c.patches...), c.links) != c.want {
				t.Errorf("%s, %s: want %t", name, v.contract, c.want)
			}
		}
	}
}

func TestHeldNodeJoinsNothing(t *testing.T) {
	for _, v := range versions {
		for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
			req := poolRequest(t, v, role, "wwid:1")
			for _, req.Held = range []bool{false, true} {
				cfg := load(t, mustRender(t, req).UserData.Reveal())
				is := cfg.K8sNodeConfig() != nil && cfg.K8sNodeConfig().SkipNodeRegistration()
				hasNoAddress := strings.Join(cfg.Cluster().Etcd().AdvertisedSubnets(), ",") == noAddress
				why := validateIn(runtimeMode{metal: true}, cfg)
				if is != req.Held || why != "" || hasNoAddress != (req.Held && role == cluster.RoleControlPlane) {
					t.Errorf("%s, %s, held %t: %t, etcd is held: %t; %s", v.contract, role, req.Held, is, hasNoAddress, why)
				}
			}
		}
	}
}
