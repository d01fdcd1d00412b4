package machines

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// installation is one step of InstallMachine.
type installation struct {
	*Provider
	cloud.InstallRequest
	claim  cluster.Claim
	bundle secrets.Value
	seen   sighting
}

// InstallMachine implements cloud.Pool. A machine in maintenance mode gets its config, and one with the cluster's certificate has got it.
// Silence means that it installs. What it waits for is also the note of its claim.
func (p *Provider) InstallMachine(ctx context.Context, req cloud.InstallRequest) (string, error) {
	claims, err := p.claims(ctx)
	if err != nil {
		return "", err
	}
	own := named(claims, req.Ref)
	if len(own) == 0 || own[0].State != cluster.ClaimTaken {
		return "", nil
	}
	i := &installation{Provider: p, InstallRequest: req, claim: own[0]}
	waits, err := i.step(ctx, claims)
	if err == nil && waits != "" {
		_, err = p.note(ctx, i.claim, waits)
	}
	return waits, err
}

func (i *installation) step(ctx context.Context, claims []cluster.Claim) (string, error) {
	pool, err := i.pool(ctx)
	if err != nil {
		return "", err
	}
	if i.bundle, err = i.store.Bundle(ctx, i.claim.Use.Cluster); err != nil {
		return "", err
	}
	var found bool
	switch i.seen, found = i.find(ctx, pool); {
	case ctx.Err() != nil:
		return "", fault.Wrap(fault.Unavailable, "read "+i.claim.Name, ctx.Err())
	case !found && (i.claim.Use.Sent.IsZero() || i.seen.err == nil):
		return i.seen.instead(i.claim.Identity), nil
	case !found && fault.Is(i.seen.err, fault.Unauthorized):
		return i.seen.instead(i.claim.Identity) + "; if that is the machine, check its clock", nil
	case !found:
		return "it has got its config, and has not answered since; if that lasts, check on its console that it boots from its disk, not from the ISO", nil
	case i.seen.hardware.Maintenance:
		return i.configure(ctx, pool, claims)
	}
	if !isUp(i.seen.hardware) {
		return "it installs Talos", nil
	}
	if i.claim.Use.Held && !i.runsTarget() {
		return i.upgrade(ctx)
	}
	return i.admit(ctx)
}

// Stages of Talos.
const (
	stageBooting = "booting"
	stageRunning = "running"
)

func isInstalled(h live.Hardware) bool {
	return slices.ContainsFunc(h.Disks, func(d live.Disk) bool { return d.System })
}

// isUp reports whether a node is neither being installed nor about to stop. A control plane without etcd stays in the stage booting.
func isUp(h live.Hardware) bool {
	return isInstalled(h) && (h.Stage == stageBooting || h.Stage == stageRunning)
}

// system returns what the machine has to run, with the installer for its platform.
func (i *installation) system() cluster.Pinned {
	name := i.claim.Name
	out := i.Target.Pinned.ForNode(i.Target.Group, name)
	rec := cluster.Record{Pinned: out, Nodes: map[string]cluster.NodeRecord{name: {Platform: i.seen.hardware.Platform}}}
	out.InstallerImage = rec.InstallerFor(name, out.InstallerImage)
	return out
}

// runsTarget reports whether the machine runs its system. Talos does not tell which custom installer it is from, so that runs in each use.
func (i *installation) runsTarget() bool {
	h, want, use := i.seen.hardware, i.system(), i.claim.Use
	if want.Schematic == cluster.CustomSchematic {
		return h.Version == want.TalosVersion && !h.Maintenance && use.InstalledIn != "" && use.InstalledIn != h.BootID && h.System() != use.Fallback
	}
	return h.Version == want.TalosVersion && h.Schematic == want.Schematic
}

const configSent = "it has got its config"

// configure sends a machine in maintenance mode its config, after it has judged the machine again.
func (i *installation) configure(ctx context.Context, pool cluster.Pool, claims []cluster.Claim) (string, error) {
	if time.Since(i.claim.Use.Sent) < settle {
		return cmp.Or(i.claim.Note, configSent), nil
	}
	if why := i.refusal(pool, claims); why != "" {
		return why, nil
	}
	if i.AfterControlPlane && !i.controlPlaneAnswers(ctx, pool, claims) {
		return awaitsControlPlane, nil
	}
	fallback, err := i.fallback(ctx)
	if err != nil {
		return "", err
	}
	if err := i.inTurn(ctx, func() error { return i.Record(ctx, i.claim.Name, i.nodeRecord(pool)) }); err != nil {
		return "", err
	}
	// An installed Talos ignores the version in its config.
	held := isInstalled(i.seen.hardware) && !i.runsTarget()
	config, err := i.Config(ctx, i.claim.Name, held)
	if err != nil {
		return "", err
	}
	// A first config has no trial.
	switch why, err := i.MissingLink(config, i.Target.Subnet, i.seen.hardware.Links, i.seen.hardware.Schematic != i.system().Schematic); {
	case err != nil:
		return "", err
	case why != "":
		return "", fault.New(fault.Invalid, "install "+i.claim.Name, "%s; it has got no config; correct the link in its patches", why)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	next := i.claim
	next.Use.Fallback = cmp.Or(next.Use.Fallback, fallback)
	next.Use.Sent, next.Use.Held, next.Use.Address, next.LastCluster, next.Note = time.Now().UTC(), held, i.seen.address, next.Use.Cluster.Name, configSent
	if i.claim, err = i.store.PutClaim(ctx, next); err != nil {
		return "", err
	}
	if err := i.nodes.Configure(ctx, i.seen.address, i.seen.hardware.Fingerprint, config); fault.Is(err, fault.Invalid) {
		return "", err
	}
	return configSent, nil // after any other error, the next steps show whether it has
}

// fallback returns the installed system of a machine that gets a custom installer, if it would report nothing else after a failed boot of that.
// It needs the record of the machine's last use, which Record replaces.
func (i *installation) fallback(ctx context.Context) (none cluster.System, err error) {
	h, want := i.seen.hardware, i.system()
	if !isInstalled(h) || want.Schematic != cluster.CustomSchematic {
		return none, nil
	}
	rec, err := i.store.Record(ctx, i.claim.Use.Cluster)
	if err != nil || !h.System().Identifies(rec.Nodes[i.claim.Name].InstallerIn("", h.System()), cluster.ParseInstaller(want.InstallerImage)) {
		return none, err
	}
	return h.System(), nil
}

const awaitsControlPlane = "it gets its config when the control plane answers"

// controlPlaneAnswers reports whether a control plane of the cluster has taken its config, and is reachable with it. It may still be installing.
func (i *installation) controlPlaneAnswers(ctx context.Context, pool cluster.Pool, claims []cluster.Claim) bool {
	return slices.ContainsFunc(claimsOf(claims, cloud.Owner{Cluster: i.claim.Use.Cluster, Group: cluster.ControlPlaneGroup}), func(c cluster.Claim) bool {
		if c.Use.Sent.IsZero() || c.State != cluster.ClaimTaken && c.State != cluster.ClaimMember {
			return false
		}
		seen, found := i.locate(ctx, i.bundle, pool, c)
		return found && !seen.hardware.Maintenance
	})
}

// refusal returns why a machine must not get its config now.
func (i *installation) refusal(pool cluster.Pool, claims []cluster.Claim) string {
	h, use := i.seen.hardware, i.claim.Use
	for _, other := range claims {
		if other.MAC != i.claim.MAC && !other.Free() && slices.Contains(macsOf(h), other.MAC) {
			return fmt.Sprintf("cluster %q has claimed it, too, as %s with the MAC %s; list it with the same one in all pools",
				other.Use.Cluster.Name, other.Name, other.MAC)
		}
	}
	entry, listed := pool.Named(i.claim.Name)
	if !listed || entry.Identity().MAC != i.claim.MAC {
		return "the pool does not list it any more"
	}
	c := poolplan.Candidate{Entry: entry, Claim: i.claim, Hardware: h, Address: i.seen.address}
	if !use.Sent.IsZero() { // what is on the disk is from the installation that has failed
		c.Entry.Disk, c.Entry.Erase, c.Claim.Erased = use.Disk, use.Disk, ""
	}
	if disk, why := poolplan.SystemDisk(c.Entry, h, c.Claim.Erased); why == "" && h.DiskID(disk) != use.Disk {
		return fmt.Sprintf("its system disk was %q when it was taken, and is %q now", use.Disk, h.DiskID(disk))
	}
	return c.Unfit(requester(use.Cluster.Name, i.Target, pool.Spec.TrustNetwork), time.Now())
}

func (i *installation) nodeRecord(pool cluster.Pool) cluster.NodeRecord {
	h, use := i.seen.hardware, i.claim.Use
	out := cluster.NodeRecord{
		Group: use.Group, MachineID: use.MachineID, Disk: use.Disk, Flavor: use.Flavor, Zone: use.Zone, Installer: i.system().InstallerImage,
	}
	if h.Platform != poolplan.MetalPlatform {
		out.Platform = h.Platform
	}
	link, _, ok := h.LinkIn(i.Target.Subnet)
	if !ok { // its patches give it the address
		link = h.Links[slices.IndexFunc(h.Links, func(l live.Link) bool { return l.MAC == i.claim.MAC })]
	}
	out.Link, out.LinkMAC = link.Name, link.MAC
	if entry, _ := pool.Named(i.claim.Name); entry.StaticAddress == "" && !hasAddress(h, i.seen.address) {
		out.SAN = i.seen.address
	}
	return out
}

func hasAddress(h live.Hardware, address string) bool {
	a, err := netip.ParseAddr(address)
	if err != nil {
		return false
	}
	_, _, ok := h.LinkIn(netip.PrefixFrom(a, a.BitLen()))
	return ok
}

// upgrade installs the cluster's Talos on a machine that its config keeps out of the cluster, and reboots it.
func (i *installation) upgrade(ctx context.Context) (string, error) {
	address, boot, image := i.seen.address, i.seen.hardware.BootID, i.system().InstallerImage
	if has, want := i.seen.hardware.Version, i.Target.Pinned.TalosVersion; plan.Newer(has, want) { // the cluster has given up an upgrade
		return "", fault.New(fault.Invalid, "install "+i.claim.Name, "it has Talos %s, which is newer than the cluster's %s", has, want)
	}
	if why := poolplan.WrongInstaller(i.claim.Name, image, i.Target.Pinned.TalosVersion); why != "" {
		return "", fault.New(fault.Invalid, "install "+i.claim.Name, "%s", why)
	}
	waits := fmt.Sprintf("it has Talos %s from earlier, and gets the cluster's before it joins", i.seen.hardware.Version)
	if runs, use := i.seen.hardware.System(), i.claim.Use; use.InstalledIn != "" && use.InstalledIn != boot && runs == use.Fallback && runs.Schematic != "" {
		waits = "it has booted its earlier Talos again, and gets " + image + " once more" + poolplan.IfCopy(runs.Schematic)
	}
	noted, err := i.note(ctx, i.claim, waits) // people see it while the next steps last
	if err != nil {
		return waits, err
	}
	i.claim = noted
	if err := i.nodes.Pull(ctx, i.bundle, address, image, live.SystemImage, func(string) {}); err != nil {
		return waits, err
	}
	if _, err := i.nodes.Install(ctx, i.bundle, address, image, boot, func(string) {}); err != nil {
		return waits, unlessUnanswered(err)
	}
	// Minutes have passed, in which another worker may have made it a member.
	h, err := i.nodes.Hardware(ctx, i.bundle, address)
	if err != nil || h.BootID != boot {
		return waits, unlessUnanswered(err)
	}
	i.claim.Use.InstalledIn = boot
	if i.claim, err = i.store.PutClaim(ctx, i.claim); err != nil {
		return waits, err
	}
	return waits, unlessUnanswered(i.nodes.Reboot(ctx, i.bundle, address, live.RebootDefault))
}

// unlessUnanswered drops the error of a call whose effect the next step sees.
func unlessUnanswered(err error) error {
	if fault.Is(err, fault.Ambiguous, fault.Unavailable) {
		return nil
	}
	return err
}

// admit makes a machine a member that runs the system and the config of its cluster.
func (i *installation) admit(ctx context.Context) (string, error) {
	_, private, ok := i.seen.hardware.LinkIn(i.Target.Subnet)
	if !ok {
		return fmt.Sprintf("with its config it has no address in spec.network.cidr, %s", i.Target.Subnet), nil
	}
	c := i.claim
	if c.Use.Held {
		config, err := i.Config(ctx, c.Name, false)
		if err != nil {
			return "", err
		}
		if err := i.nodes.Apply(ctx, i.bundle, i.seen.address, config, false); err != nil {
			return configSent, unlessUnanswered(err)
		}
	}
	c.Use.Address, c.Use.Private, c.Use.Held = i.seen.address, private.String(), false
	c.Use.Sent = cmp.Or(c.Use.Sent, time.Now().UTC()) // a claim from a backup may be older than the config, and would be freed without a reset
	c.Erased, c.Trusted, c.TrustedAt = cmp.Or(c.Use.Erase, c.Erased), "", time.Time{}
	return "", i.enter(ctx, c, cluster.ClaimMember, "")
}
