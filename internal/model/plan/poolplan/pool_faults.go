package poolplan

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
)

// MachineFaults judges what a node of a pool reports. The entry is zero if the pool lacks it.
func MachineFaults(rec cluster.Record, c Candidate) (out []live.MachineFault) {
	if f := boardFault(rec, c); f.Kind != "" {
		out = append(out, f)
	}
	for _, v := range c.Hardware.Failed {
		f := health.VolumeFault(c.Address, v, true)
		f.Node, f.MachineID = c.Claim.Name, c.Claim.Use.MachineID
		out = append(out, f)
	}
	return out
}

// boardFault returns what is left to do after a new mainboard or network card, or another disk in the entry. It has no kind if there is nothing.
func boardFault(rec cluster.Record, c Candidate) live.MachineFault {
	f, apply := live.MachineFault{Node: c.Claim.Name, MachineID: c.Claim.Use.MachineID}, "run: "+remedy.ApplyEdited(remedy.File)
	var what []string
	var correct remedy.Remedy
	h := c.Hardware
	if c.Entry.Name != "" && !h.Is(c.Claim.Identity) && !h.Is(c.Entry.Identity()) {
		what = append(what, fmt.Sprintf("its entry has %s, but the machine at %s has %s", c.Entry.Identity(), c.Address, h.Identity()))
		correct = "after a new mainboard or network card, correct its entry in the pool, and patches that name its link; "
	}
	system := slices.DeleteFunc(slices.Clone(h.Disks), func(d live.Disk) bool { return !d.System })
	if len(system) == 1 && c.Entry.Disk != "" && !slices.Contains(system[0].IDs(), c.Entry.Disk) {
		has := h.DiskID(system[0])
		what = append(what, fmt.Sprintf("its entry has the disk %q, but Talos stays on %q until that disk is wiped or removed", c.Entry.Disk, has))
		correct += "to keep its system disk, " + remedy.SetInPool(f.Node, "disk", has) + "; "
	}
	if len(what) > 0 {
		f.Kind, f.Do = live.FaultIdentity, correct+apply
	}
	subnet, _ := netip.ParsePrefix(rec.Spec.Network.CIDR) // the spec is valid
	if link, _, ok := h.LinkIn(subnet); ok && h.LacksVIPLink && rec.Spec.Endpoint.VIP != "" {
		what = append(what, "it cannot take the virtual IP address, since its config selects a former link")
		if link.MAC == "" { // Ichor follows only physical links
			correct += remedy.AddVIP(rec.Spec.Endpoint.VIP, link.Name) + "; "
		}
		f.Kind, f.Do = live.FaultVIP, correct+apply
		if len(rec.ControlPlanes) > 1 {
			name := rec.UniqueName(c.Claim.Use.Group, cluster.NodeAddress{Name: f.Node, MachineID: f.MachineID})
			f.Do += "; if that is refused, reinstall it: " + remedy.Replace(rec.Ref.Name, name)
		}
		f.Do += "; while the endpoint does not answer, first run: " + remedy.MoveVIP(c.Address, rec.Spec.Endpoint.VIP, link.Name)
	}
	f.What = strings.Join(what, "; ")
	return f
}

// EntryDrift names a node whose entry has a flavor or a zone that its group does not have. As on a cloud, no change replaces it for that.
func EntryDrift(rec cluster.Record, pool cluster.Pool, m driftplan.GroupMachine) []driftplan.Difference {
	entry, listed := pool.Named(m.Name)
	if places := rec.Spec.Placements(m.Group); !listed || len(places) == 0 || entry.Serves(places) {
		return nil
	}
	what := "the flavor " + entry.Flavor
	if entry.Zone != "" {
		what += " in the zone " + entry.Zone
	}
	return []driftplan.Difference{{
		Where: "node " + m.Name, What: "its entry has " + what + ", which its group does not have", Tolerated: true,
		Remedy: "correct the entry or the group; or give the group another machine: " +
			remedy.Renew(rec.Ref.Name, rec.UniqueName(m.Group, cluster.NodeAddress{Name: m.Name, MachineID: m.ID})),
	}}
}

// FaultDrift shows a fault as a difference from the record.
func FaultDrift(f live.MachineFault) driftplan.Difference {
	return driftplan.Difference{
		Where: "node " + f.Node, What: f.What, Remedy: f.Do, Tolerated: f.Kind != live.FaultVolume, Watched: f.Kind != live.FaultNoDisk,
	}
}
