package machineconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	netdoc "github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/config/types/runtime"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	// noDevice stands for the disk and the link in a config that is only checked. Talos finds no such disk, and installs nothing.
	noDevice = "unknown"
	// vipLink is the alias of the link with the virtual IP address.
	vipLink = aliasPrefix + "0"
	// noAddress is a range in which no machine has an address.
	noAddress = "0.0.0.0/32"
)

// poolNode is what the config of a pool's machine has beyond that of a cloud's.
type poolNode struct {
	cluster.NodeRecord
	contract *coreconfig.VersionContract
	subnet   netip.Prefix
	// vip and runsPods are set for control planes only.
	vip      netip.Addr
	runsPods bool
	// labels are those that a cloud controller manager would set.
	labels map[string]string
}

// poolNode returns nil on a cloud.
func (req RenderRequest) poolNode(contract *coreconfig.VersionContract) *poolNode {
	if !req.Spec.Cloud.HasPool() {
		return nil
	}
	record, taken := req.Nodes[req.NodeName]
	n := &poolNode{NodeRecord: record, contract: contract}
	n.Disk, n.Link = cmp.Or(n.Disk, cluster.DiskByWWID+noDevice), cmp.Or(n.Link, noDevice)
	n.Installer = cmp.Or(n.Installer, req.Pinned.ForGroup(req.Group).InstallerImage)
	n.subnet, _ = netip.ParsePrefix(req.Spec.Network.CIDR) // the base config is not rendered without it
	if req.Role == cluster.RoleControlPlane {
		n.vip, _ = netip.ParseAddr(req.Spec.Endpoint.VIP) // there may be none
		n.runsPods = req.PodsOnControlPlanes
	}
	if places := req.Spec.Placements(req.Group); taken && len(places) > 0 {
		flavor, zone := cmp.Or(n.Flavor, places[0].Flavor), cmp.Or(n.Zone, places[0].Zones[0])
		n.labels = map[string]string{
			"node.kubernetes.io/instance-type": flavor, "beta.kubernetes.io/instance-type": flavor,
			"topology.kubernetes.io/zone": zone, "failure-domain.beta.kubernetes.io/zone": zone,
		}
	}
	return n
}

// apply writes the facts of the machine over whatever patches said.
func (n *poolNode) apply(cfg coreconfig.Provider) (coreconfig.Provider, error) {
	own, err := n.documents(cfg)
	if err != nil {
		return nil, err
	}
	docs := slices.DeleteFunc(cfg.Clone().Documents(), func(d config.Document) bool { return d.Kind() == runtime.UnattendedInstallConfigKind })
	nodeDocument := asDocument(cfg, n.contract, k8s.KubeNodeConfig)
	for _, d := range docs {
		n.edit(d, nodeDocument)
	}
	if cfg, err = container.New(docs...); err != nil {
		return nil, err
	}
	for _, d := range own {
		if cfg, err = merge(cfg, d); err != nil {
			return nil, err
		}
	}
	return cfg, nil
}

// edit makes the changes that a merge cannot make, since they remove something. With nodeDocument, labels and taints are in a KubeNodeConfig.
//
//nolint:staticcheck // configs of the contract v1.13 have these settings in their older form
func (n *poolNode) edit(doc config.Document, nodeDocument bool) {
	if node, ok := doc.(*k8s.KubeNodeConfigV1Alpha1); ok && n.runsPods {
		delete(node.LabelsConfig, constants.LabelExcludeFromExternalLB)
		if node.TaintsConfig[constants.LabelNodeRoleControlPlane] == constants.TaintEffectNoSchedule {
			delete(node.TaintsConfig, constants.LabelNodeRoleControlPlane)
		}
	}
	main, ok := doc.(*v1alpha1.Config)
	if !ok || main.MachineConfig == nil || main.ClusterConfig == nil {
		return
	}
	m, c := main.MachineConfig, main.ClusterConfig
	if n.contract.UnattendedInstallConfig() {
		m.MachineInstall = nil // the two exclude each other
	} else if i := m.MachineInstall; i != nil {
		i.InstallDisk, i.InstallDiskSelector, i.InstallWipe = "", nil, new(false)
	}
	addSAN(m, n.SAN)
	if n.runsPods && !nodeDocument {
		delete(m.MachineNodeLabels, constants.LabelExcludeFromExternalLB)
		c.AllowSchedulingOnControlPlanes = cmp.Or(c.AllowSchedulingOnControlPlanes, c.AllowSchedulingOnMasters, new(true))
	}
}

// documents returns the patches that add the facts of the machine to a config.
func (n *poolNode) documents(cfg coreconfig.Provider) ([]map[string]any, error) {
	install, err := n.install()
	if err != nil {
		return nil, err
	}
	out := []map[string]any{install}
	if n.labels != nil {
		out = append(out, labelsPatch(cfg, n.contract, n.labels))
	}
	if !n.vip.IsValid() || HasVIP(cfg, n.vip) {
		return out, nil
	}
	link := staticLink(cfg, n.subnet)
	// A link has one alias, so Ichor's would compete with those of patches.
	if link == "" && n.LinkMAC != "" && len(cfg.NetworkLinkAliasConfigs()) == 0 {
		link = vipLink
		out = append(out, linkAlias(link, n.LinkMAC))
	}
	return append(out, map[string]any{"apiVersion": "v1alpha1", "kind": netdoc.Layer2VIPKind, "name": n.vip.String(), "link": cmp.Or(link, n.Link)}), nil
}

// diskFields has for each kind of identifier its field in machine.install.diskSelector, and in expressions.
var diskFields = map[string][2]string{
	cluster.DiskByWWID: {"wwid", "wwid"}, cluster.DiskBySerial: {"serial", "serial"}, cluster.DiskByPath: {"busPath", "bus_path"},
}

// install names the installer and the one disk that it may overwrite.
func (n *poolNode) install() (map[string]any, error) {
	kind, value, _ := strings.Cut(n.Disk, ":")
	field, known := diskFields[kind+":"]
	switch {
	case !known || value == "":
		return nil, errors.New("the recorded system disk of the node is no WWID, serial number or bus path")
	case n.contract.UnattendedInstallConfig():
		return map[string]any{
			"apiVersion": "v1alpha1", "kind": runtime.UnattendedInstallConfigKind, "installer": map[string]any{"image": n.Installer},
			// Without wipe: false the installer first writes zeros over the whole disk.
			"provisioning": map[string]any{"diskSelector": map[string]any{"match": fmt.Sprintf("disk.%s == %q", field[1], value)}, "wipe": false},
		}, nil
	case strings.Contains(value, "*"): // the selector is a pattern, which has no escape
		return nil, errors.New("the identifier of the system disk has a *, with which Talos could match another disk")
	}
	return map[string]any{"machine": map[string]any{"install": map[string]any{"image": n.Installer, "diskSelector": map[string]any{field[0]: value}}}}, nil
}

// HasVIP reports whether patches define a virtual IP address, in either form.
func HasVIP(cfg coreconfig.Provider, vip netip.Addr) bool {
	is := func(v config.VIPConfig) bool { return v != nil && v.IP() == vip.String() }
	return slices.ContainsFunc(cfg.NetworkVirtualIPConfigs(), func(v config.NetworkVirtualIPConfig) bool { return v.VIP() == vip }) ||
		slices.ContainsFunc(devicesOf(cfg), func(d config.Device) bool {
			return is(d.VIPConfig()) || slices.ContainsFunc(d.Vlans(), func(v config.Vlan) bool { return is(v.VIPConfig()) })
		})
}

// LacksVIPLink reports whether a config puts a virtual IP address on Ichor's alias, and that selects no link with an address.
func LacksVIPLink(cfg coreconfig.Provider, links []live.Link) bool {
	return slices.ContainsFunc(cfg.NetworkVirtualIPConfigs(), func(v config.NetworkVirtualIPConfig) bool { return v.Link() == vipLink }) &&
		slices.ContainsFunc(cfg.NetworkLinkAliasConfigs(), func(a config.NetworkLinkAliasConfig) bool {
			mac := selectedMAC.FindString(a.LinkSelector().String())
			return a.Name() == vipLink && mac != "" && !slices.ContainsFunc(links, func(l live.Link) bool { return l.MAC == mac && len(l.Addresses) > 0 })
		})
}

// selectedMAC finds the argument of linkAlias in its result.
var selectedMAC = regexp.MustCompile(`(?:[0-9a-f]{2}:){5}[0-9a-f]{2}`)

// staticLink returns the link, bond, bridge or VLAN to which patches give an address in a range; empty if there is none.
func staticLink(cfg coreconfig.Provider, subnet netip.Prefix) string {
	for _, l := range cfg.NetworkCommonLinkConfigs() {
		if slices.ContainsFunc(l.Addresses(), func(a config.NetworkAddressConfig) bool { return subnet.Contains(a.Address().Addr()) }) {
			return l.Name()
		}
	}
	inside := func(text string) bool {
		p, err := netip.ParsePrefix(text)
		return err == nil && subnet.Contains(p.Addr())
	}
	for _, d := range devicesOf(cfg) {
		if slices.ContainsFunc(d.Addresses(), inside) {
			return d.Interface()
		}
		for _, v := range d.Vlans() {
			if d.Interface() != "" && slices.ContainsFunc(v.Addresses(), inside) {
				return nethelpers.VLANLinkName(d.Interface(), v.ID())
			}
		}
	}
	return ""
}

// devicesOf returns the interfaces in the older form.
func devicesOf(cfg coreconfig.Provider) []config.Device {
	if m := cfg.Machine(); m != nil {
		return m.Network().Devices()
	}
	return nil
}

// withoutJoining returns a config with which a node serves the machine API and joins nothing. Its kubelet runs without a kubeconfig. Its etcd has
// no address to advertise, so Talos never starts it, nor the static pods, which wait for it (machined's etcd.SpecController). Such a
// control plane stays in the stage booting, which a reboot or a reset may interrupt, and reboots by itself after constants.BootTimeout.
func withoutJoining(cfg coreconfig.Provider, contract *coreconfig.VersionContract) (coreconfig.Provider, error) {
	skip := map[string]any{"machine": map[string]any{"kubelet": map[string]any{"skipNodeRegistration": true}}}
	if asDocument(cfg, contract, k8s.KubeNodeConfig) {
		skip = map[string]any{"apiVersion": "v1alpha1", "kind": k8s.KubeNodeConfig, "skipNodeRegistration": true}
	}
	cfg, err := merge(cfg, skip)
	if err != nil || !cfg.Machine().Type().IsControlPlane() {
		return cfg, err
	}
	docs := cfg.Clone().Documents()
	for _, d := range docs {
		if main, ok := d.(*v1alpha1.Config); ok && main.ClusterConfig != nil {
			main.ClusterConfig.EtcdConfig = cmp.Or(main.ClusterConfig.EtcdConfig, &v1alpha1.EtcdConfig{})
			main.ClusterConfig.EtcdConfig.EtcdAdvertisedSubnets = []string{noAddress}
		}
	}
	return container.New(docs...)
}

// UsesDiscovery reports whether a config names a discovery service. Error: Internal, without content, when it cannot be read.
func UsesDiscovery(config secrets.Value) (bool, error) {
	cfg, err := ReadConfig(config.Reveal())
	if err != nil {
		return false, err
	}
	return len(cfg.DiscoveryServiceConfigs()) > 0, nil
}

// installation finds patches that would choose or wipe the system disk of a pool's machine.
func (n *inspection) installation() {
	install := n.cfg.Machine().Install()
	selector, _ := install.DiskMatchExpression() // validation reports the error
	contract, _ := n.req.contract(n.talos)       // the base config has been rendered with it
	switch main := n.cfg.RawV1Alpha1(); {
	case install.Disk() != "" || selector != nil || install.Zero() || n.cfg.UnattendedInstallConfig() != nil:
		n.problemIfNew("sets how Talos is installed, but Ichor chooses the disk, so that no other one is overwritten; " +
			"remove that setting, and use disk and erase in the machine's entry of the pool")
	case contract.UnattendedInstallConfig() && main != nil && main.MachineConfig.MachineInstall != nil: //nolint:staticcheck // it is refused
		n.problemIfNew("sets machine.install, which the config contract v1.14 does not have; remove it, and put kernel arguments into spec.talos.kernelArgs")
	}
}
