// Package poolplan decides which machine and which disk of a pool a cluster may take, and what a reset destroys.
package poolplan

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// FingerprintLife is how long Talos keeps the certificate of its maintenance mode at most (secrets.APIController).
const FingerprintLife = 12 * time.Hour

// MetalPlatform is Talos' name of the platform of its ISO.
const MetalPlatform = "metal"

// Candidate is a machine of a pool that waits in maintenance mode, and has the identity of its entry.
type Candidate struct {
	Entry    cluster.PoolMachine
	Claim    cluster.Claim
	Hardware live.Hardware
	// Address is where it has answered.
	Address string
}

// Requester is a group that wants a machine.
type Requester struct {
	Cluster string
	// Pinned has the system of the group. Versions are not judged without one.
	Pinned cluster.Pinned
	Subnet netip.Prefix
	// Admins are the ranges that its firewall admits besides Subnet. Without any, the firewall is not judged.
	Admins []string
	// TrustNetwork is that of the pool.
	TrustNetwork bool
}

// Unfit returns why a group cannot take a machine, empty if it can.
func (c Candidate) Unfit(t Requester, now time.Time) string {
	disk, why := SystemDisk(c.Entry, c.Hardware, c.Claim.Erased)
	if why = cmp.Or(why, c.unfitSystem(t.Pinned, disk.System), c.Untrusted(t.TrustNetwork, now), c.lacksBondMember(), c.locksOut(t)); why != "" {
		return why
	}
	// Talos adds disk.transport != "" to machine.install.diskSelector (InstallConfig.DiskMatchExpression).
	if contract, ok := cluster.ParseVersion(t.Pinned.Contract); ok && contract.Minor < 14 && disk.NoTransport && !disk.System {
		return fmt.Sprintf("Talos does not know how its disk %s is attached, so a config of the contract %s cannot select it; "+
			"choose another disk, or create the cluster with Talos 1.14 or later", DescribeDisks(c.Hardware, []live.Disk{disk}), t.Pinned.Contract)
	}
	static, _ := netip.ParseAddr(c.Entry.StaticAddress) // an empty one is in no range
	if _, _, ok := c.Hardware.LinkIn(t.Subnet); !ok && t.Subnet.IsValid() && !t.Subnet.Contains(static) {
		return fmt.Sprintf("it has no address in spec.network.cidr, %s", t.Subnet)
	}
	data, last := dataDisks(c.Hardware, disk), c.Claim.LastCluster
	if len(data) > 0 && last != "" && last != t.Cluster && c.Entry.DataDisksFor != t.Cluster {
		return fmt.Sprintf("cluster %q may have left data on %s; to give that to cluster %q, %s",
			last, DescribeDisks(c.Hardware, data), t.Cluster, remedy.SetInPool(c.Entry.Name, "dataDisksFor", t.Cluster))
	}
	return ""
}

// locksOut returns why the machine would refuse the worker as soon as it has its config.
func (c Candidate) locksOut(t Requester) string {
	firewall := cluster.Network{CIDR: t.Subnet.String(), AdminCIDRs: t.Admins}
	i := slices.IndexFunc(c.Hardware.Callers, func(a netip.Addr) bool { return firewall.Refuses(a.String()) })
	if i < 0 || len(t.Admins) == 0 {
		return ""
	}
	from := c.Hardware.Callers[i]
	do := remedy.AddAdminRange(netip.PrefixFrom(from, from.BitLen()).String())
	if len(c.Hardware.Callers) > 1 {
		return fmt.Sprintf("it has several clients, and its firewall would lock out the one at %s, which may be the worker; disconnect the others, or %s",
			from, do)
	}
	return fmt.Sprintf("it sees the worker at %s, which its firewall would lock out; %s", from, do)
}

// unfitSystem judges the Talos that runs. It must read the config. An installed one is upgraded, but never downgraded.
func (c Candidate) unfitSystem(want cluster.Pinned, installed bool) string {
	h := c.Hardware
	if listed := cmp.Or(c.Entry.Arch, cluster.DefaultArch); h.Arch != listed {
		return fmt.Sprintf("its architecture is %s, not %s; %s", h.Arch, listed, remedy.SetInPool(c.Entry.Name, "arch", h.Arch))
	}
	if h.SecureBoot {
		return "it runs with Secure Boot, and the installer of the cluster is not signed; turn Secure Boot off"
	}
	if why := WrongInstaller(c.Entry.Name, c.Entry.Installer, want.TalosVersion); why != "" {
		return why
	}
	runs, known := cluster.ParseVersion(h.Version)
	contract, _ := cluster.ParseVersion(want.Contract)
	version, judged := cluster.ParseVersion(want.TalosVersion)
	why := ""
	switch {
	case !IsPoolPlatform(h.Platform):
		why = fmt.Sprintf("it runs Talos for the platform %q, not %s or %s", h.Platform, MetalPlatform, NoCloudPlatform)
	case !judged:
	case !known || runs.Major < contract.Major || runs.Minor < contract.Minor:
		why = fmt.Sprintf("it runs Talos %s, which cannot read configs of the contract %s", h.Version, want.Contract)
	case runs.Minor+1 < version.Minor:
		why = fmt.Sprintf("it runs Talos %s, which cannot install %s", h.Version, want.TalosVersion)
	case runs.GT(version) && (installed || runs.Minor > version.Minor):
		why = fmt.Sprintf("it runs Talos %s, which is newer than the cluster's %s", h.Version, want.TalosVersion)
	}
	if why != "" && judged {
		why += "; " + string(remedy.BootFrom(c.Entry.Name, c.iso(want), installed))
	}
	return why
}

// iso returns where the ISO of a group's system is, with the machine's own image, platform and architecture.
func (c Candidate) iso(group cluster.Pinned) string {
	platform := MetalPlatform
	if IsPoolPlatform(c.Hardware.Platform) {
		platform = c.Hardware.Platform
	}
	url := group.WithImage(c.Entry.Schematic, c.Entry.Installer).ImageURL
	return strings.Replace(url, "/"+MetalPlatform+"-"+group.Architecture()+".", "/"+platform+"-"+c.Hardware.Arch+".", 1)
}

// Untrusted returns why a machine must not get the secrets of a cluster. Hardware facts prevent mistakes, and only the fingerprint
// prevents impersonation.
func (c Candidate) Untrusted(trustNetwork bool, now time.Time) string {
	trusted := c.Claim.Trusted
	if now.Sub(c.Claim.TrustedAt) > FingerprintLife {
		trusted = ""
	}
	switch {
	case trusted != "" && trusted != c.Hardware.Fingerprint:
		return fmt.Sprintf("the certificate at %s does not have the fingerprint %s, which changes with every boot; "+
			"read it on the machine's console, and run: %s", c.Address, trusted, remedy.TrustMachine(c.Entry.Name))
	case trusted == "" && !trustNetwork && IsPublic(c.Address):
		return fmt.Sprintf("%s is a public address, at which another host could pose as the machine; read the fingerprint on its console, and run: %s",
			c.Address, remedy.TrustMachine(c.Entry.Name))
	}
	return ""
}

// sharedSpace is the range of RFC 6598, which overlay networks use.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// IsPublic reports whether an address may be routed through the internet.
func IsPublic(address string) bool {
	a, err := netip.ParseAddr(address)
	return err != nil || !a.IsPrivate() && !a.IsLoopback() && !a.IsLinkLocalUnicast() && !sharedSpace.Contains(a)
}
