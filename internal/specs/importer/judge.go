package importer

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// judge returns why a cluster whose nodes have all answered cannot be imported.
func judge(c Cluster) (out refusals) {
	planes := c.controlPlanes()
	if n := len(planes); !slices.Contains([]int{1, 3, 5}, n) {
		out.add("control planes", "there are %d, and Ichor needs 1, 3 or 5, since etcd needs an odd number; add or remove one first", n)
		if n == 0 {
			return out
		}
	}
	for _, n := range c.Nodes {
		out = append(out, judgeNode(n)...)
	}
	return slices.Concat(out, judgeEtcd(planes), judgeVersions(c))
}

func (c Cluster) controlPlanes() []Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n Node) bool { return n.Role != cluster.RoleControlPlane })
}

func judgeNode(n Node) (out refusals) {
	refuse := func(does bool, format string, args ...any) {
		if does {
			out.add("node "+n.Name, format, args...)
		}
	}
	linked := slices.ContainsFunc(n.Hardware.Links, func(l live.Link) bool { return l.Name == "siderolink" }) // a kernel argument makes it, too
	refuse(n.SideroLink || linked, "it is linked to Omni by SideroLink; %s", talos.LeaveOmni)
	refuse(n.Object.ClusterAPI, "it belongs to a Machine of Cluster API, which would replace it; detach the cluster from its management cluster first, "+
		"and remove the annotation cluster.x-k8s.io/machine from the Node object")
	refuse(n.Init, "it has the machine type init, with which it may start a second etcd; set machine.type: controlplane in its config")
	refuse(n.MayBypassEtcd, "its API server has an egress selector that may store objects outside Talos' etcd, as with kine, so backups would be empty; "+
		"only clusters with etcd can be imported. If the selector has no entry etcd, put its file into machine.files")
	refuse(n.Hardware.Platform == "container", "it runs in a container, where Talos cannot be upgraded; only machines can be imported")
	refuse(n.identity().MAC == "", "it reports no permanent MAC address, by which a pool identifies a machine; give it a network interface that has one")
	refuse(n.Facts.NextConfigSHA256 != "", "it has saved another config than it runs; wait for the end of a trial, or reboot into a staged config: %s",
		remedy.ActivateStaged(n.Address))
	switch {
	case n.Facts.Stage != "running":
		refuse(true, "it is in the stage %s; wait until it runs, or find the cause: %s", n.Facts.Stage, remedy.Services(n.Address))
	case !n.Object.Ready:
		refuse(true, "it is not Ready: %s; see: %s", n.Object.Reason, remedy.Describe(remedy.Object{Type: "node", Name: n.Name}))
	}
	return out
}

// judgeEtcd demands that the control planes are all members, and healthy voters.
func judgeEtcd(planes []Node) (out refusals) {
	var addresses []string
	for _, n := range planes {
		addresses = append(addresses, n.Address)
	}
	for _, n := range planes {
		h, subject := n.Etcd, "etcd on "+n.Name
		switch own := slices.IndexFunc(h.Members, func(m live.EtcdMember) bool { return m.ID == h.MemberID }); {
		case !h.Running || h.Leader == 0 || len(h.Errors) > 0:
			out.add(subject, "it is not healthy: %s; find the cause: %s",
				cmp.Or(strings.Join(h.Errors, ", "), "it does not run, or has no leader"), remedy.Services(n.Address))
		case h.Learner:
			out.add(subject, "it does not vote yet; wait until it has caught up")
		case own < 0 || h.Members[own].Name != n.Name:
			out.add(subject, "its member does not have the node's name; reboot the node, so that etcd learns it")
		}
	}
	seen := planes[max(0, slices.IndexFunc(planes, func(n Node) bool { return len(n.Etcd.Members) > 0 }))]
	for _, m := range seen.Etcd.Members {
		if !slices.ContainsFunc(planes, func(n Node) bool { return n.Etcd.MemberID == m.ID || n.Name == m.Name }) {
			out.add("etcd", "its member %s is no node of Kubernetes; if that machine is gone, run: %s",
				cmp.Or(m.Name, m.Address), remedy.RemoveEtcdMember(seen.Address, m.ID))
		}
	}
	for _, alarm := range seen.Etcd.AlarmTexts() {
		out.add("etcd", "%s; resolve its cause, then clear the alarm (for NOSPACE: %s)", alarm, remedy.FreeEtcdSpace(addresses...))
	}
	return out
}

// kubernetesVersions returns those of a node's components.
func (n Node) kubernetesVersions() (out []string) {
	f := n.Facts
	for _, image := range []string{f.Kubelet, f.APIServer, f.ControllerManager, f.Scheduler} {
		if image != "" {
			out = append(out, cmp.Or(cluster.ImageTag(image), "an image without a version"))
		}
	}
	return plan.SortedSet(append(out, n.Object.Version)) // a config without an image does not tell what runs
}

func newest(versions []string) (out string) {
	for _, v := range versions {
		if _, ok := cluster.ParseRelease(v); ok && (out == "" || plan.Newer(v, out)) {
			out = v
		}
	}
	return out
}

// judgeVersions demands one version of Talos and one of Kubernetes, since a spec has no more.
func judgeVersions(c Cluster) (out refusals) {
	var ofTalos, ofKubernetes []string
	for _, n := range c.Nodes {
		ofTalos, ofKubernetes = append(ofTalos, n.Facts.Version), append(ofKubernetes, n.kubernetesVersions()...)
	}
	system, kubernetes := newest(ofTalos), newest(ofKubernetes)
	for _, n := range c.Nodes {
		if n.Facts.Version != system {
			out.add("node "+n.Name, "it runs Talos %s, and others %s; run: %s", n.Facts.Version, system,
				remedy.AlignTalos(n.Address, n.installer(system)))
		}
		if has := n.kubernetesVersions(); !slices.Equal(has, []string{kubernetes}) {
			out.add("node "+n.Name, "it has Kubernetes %s, and the cluster needs one version; run: %s",
				strings.Join(has, " and "), remedy.AlignKubernetes(c.Nodes[0].Address, kubernetes))
		}
	}
	return out
}

// schematic is the one with which the node would be upgraded.
func (n Node) schematic() string { return cmp.Or(n.Facts.Schematic, cluster.PlainSchematic) }

// hasOwnBuild reports whether the node runs a Talos that neither its makers nor an Image Factory have built.
func (n Node) hasOwnBuild() bool {
	return n.Facts.Schematic == "" && cluster.ParseInstaller(n.Installer).IsCustom()
}

// ownInstaller returns the installer of such a build for a version, as an entry names it. It is empty if an entry cannot.
func (n Node) ownInstaller(version string) string {
	if image := cluster.ParseInstaller(n.Installer).Following(version); n.hasOwnBuild() && validate.BadInstaller(image) == "" {
		return image
	}
	return ""
}

// hasStaticAddress reports whether the node has its address from its config, which a reset wipes.
func (n Node) hasStaticAddress() bool {
	return slices.ContainsFunc(n.Static, func(a netip.Addr) bool { return a.String() == n.Address })
}

// installer returns the image that gives the node another version of its system.
func (n Node) installer(version string) string {
	if n.hasOwnBuild() {
		return cluster.ParseInstaller(cmp.Or(n.ownInstaller(version), cluster.ParseInstaller(n.Installer).Repository)).For(version)
	}
	image := imagefactory.Factory{}.InstallerImage(n.schematic(), version, n.Hardware.Platform)
	if n.Facts.SecureBoot {
		return strings.Replace(image, "-installer/", "-installer-secureboot/", 1)
	}
	return image
}

// identity names the machine by the link with its address. A bond or a VLAN has no MAC address of its own, so then by another one.
func (n Node) identity() cluster.Identity {
	var out cluster.Identity
	for _, l := range n.Hardware.Links {
		if l.MAC != "" && (out.MAC == "" || hasAddress(l, n.Address)) {
			out.MAC = l.MAC
		}
	}
	return out
}

func hasAddress(l live.Link, address string) bool {
	return slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return p.Addr().String() == address })
}
