package poolplan

import (
	"fmt"
	"net/netip"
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

// boardFault returns what is left to do after a new mainboard or network card. It has no kind if there is nothing.
func boardFault(rec cluster.Record, c Candidate) live.MachineFault {
	const keepPatch = "add that patch to its entry, or the next apply undoes it; "
	f, apply := live.MachineFault{Node: c.Claim.Name, MachineID: c.Claim.Use.MachineID}, "run: "+remedy.ApplyEdited(remedy.File)
	var what []string
	var correct remedy.Remedy
	if c.Entry.Name != "" && !c.Hardware.Is(c.Claim.Identity) && !c.Hardware.Is(c.Entry.Identity()) {
		what = append(what, fmt.Sprintf("its entry has %s, but the machine at %s has %s", c.Entry.Identity(), c.Address, c.Hardware.Identity()))
		correct = "after a new mainboard or network card, correct its entry in the pool, and patches that name its link; "
		if c.Claim.Use.Role == cluster.RoleControlPlane && rec.Spec.Endpoint.VIP != "" && !c.Hardware.LacksVIPLink {
			correct += "if you have moved its virtual IP address by hand, " + keepPatch
		}
		f.Kind, f.Do = live.FaultIdentity, correct+apply
	}
	subnet, _ := netip.ParsePrefix(rec.Spec.Network.CIDR) // the spec is valid
	if link, _, ok := c.Hardware.LinkIn(subnet); ok && c.Hardware.LacksVIPLink && rec.Spec.Endpoint.VIP != "" {
		what = append(what, "it cannot take the virtual IP address, since its config selects a former link")
		byHand := "run: " + remedy.MoveVIP(c.Address, rec.Spec.Endpoint.VIP, link.Name) + "; " + keepPatch + apply // apply and replace need the endpoint
		name := rec.UniqueName(c.Claim.Use.Group, cluster.NodeAddress{Name: f.Node, MachineID: f.MachineID})
		reinstall := "reinstall it: " + remedy.Replace(rec.Ref.Name, name) + "; or, also while the endpoint does not answer, " + byHand
		switch f.Kind = live.FaultVIP; {
		case len(rec.ControlPlanes) == 1:
			f.Do = correct + byHand
		case correct != "":
			f.Do += "; then " + reinstall
		default:
			f.Do = reinstall
		}
	}
	f.What = strings.Join(what, "; ")
	return f
}

// FaultDrift shows a fault as a difference from the record.
func FaultDrift(f live.MachineFault) driftplan.Difference {
	return driftplan.Difference{
		Where: "node " + f.Node, What: f.What, Remedy: f.Do, Tolerated: f.Kind != live.FaultVolume, Watched: f.Kind != live.FaultNoDisk,
	}
}
