package plan

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/remedy"
)

// MachineFaults judges what a node of a pool reports. The entry is zero if the pool lacks it.
func MachineFaults(rec cluster.Record, c Candidate) (out []cluster.MachineFault) {
	if c.Entry.Name != "" && !c.Hardware.Is(c.Claim.Identity) && !c.Hardware.Is(c.Entry.Identity()) {
		out = append(out, identityFault(rec, c))
	}
	for _, v := range c.Hardware.Failed {
		f := cluster.MachineFault{
			Node: c.Claim.Name, Kind: cluster.FaultVolume, Volume: v.ID, What: fmt.Sprintf("its volume %s is not usable: %s", v.ID, v.Error),
			Do: "check its disk and its patch; see: " + remedy.VolumeStatus(c.Address, v.ID),
		}
		switch {
		case !v.Located:
			f.Kind = cluster.FaultNoDisk
		case v.Undecrypted:
			// The name of a device may change with a boot, and this text is stored and sent.
			f.Do = "to keep its data, bring back what its key needs (the key server, the system disk for lockToState, the mainboard for nodeID and tpm); " +
				"if its settings were changed, remove the volume, apply, and add it again as it was; to give the data up, read its LOCATION with: " +
				remedy.VolumeStatus(c.Address, v.ID) + "; then erase that device, named without /dev/: " + remedy.EraseFailedVolume(c.Address)
		}
		out = append(out, f)
	}
	return out
}

func identityFault(rec cluster.Record, c Candidate) cluster.MachineFault {
	f := cluster.MachineFault{
		Node: c.Claim.Name, Kind: cluster.FaultIdentity,
		What: fmt.Sprintf("its entry has %s, but the machine at %s has %s", c.Entry.Identity(), c.Address, c.Hardware.Identity()),
		Do:   "after a new mainboard or network card, correct its entry in the pool, and run: " + remedy.ApplyEdited(remedy.File),
	}
	if use := c.Claim.Use; use.Role == cluster.RoleControlPlane && rec.Spec.Endpoint.VIP != "" && rec.Spec.ControlPlane.Replicas > 1 {
		f.Do += "; its config has the former MAC address for the virtual IP address, so then run: " +
			remedy.Replace(rec.Ref.Name, rec.UniqueName(use.Group, cluster.NodeAddress{Name: f.Node, MachineID: use.MachineID}))
	}
	return f
}

// FaultDrift shows a fault as a difference from the record.
func FaultDrift(f cluster.MachineFault) Difference {
	return Difference{Where: "node " + f.Node, What: f.What, Remedy: f.Do, Tolerated: f.Kind != cluster.FaultVolume, Watched: f.Kind != cluster.FaultNoDisk}
}
