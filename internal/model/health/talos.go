package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

const (
	// bootLimit is how long a node that is Ready may be in the stage booting. Talos itself gives up after 70 minutes (BootTimeout).
	bootLimit = 10 * time.Minute
	// serviceLimit is how long a service may be down. Talos keeps 64 events, which cover 160 seconds of one that restarts every five.
	serviceLimit = 2 * time.Minute
	// existingPrefix begins the ids of volumes that Talos only mounts (ExistingVolumePrefix).
	existingPrefix = "e-"
)

// Talos is what a node has reported, and what was known of it before.
type Talos struct {
	live.NodeHealth
	Node, MachineID, Address string
	// Known and Opened are the last results of Faults.
	Known  []live.MachineFault
	Opened []string
	// Pool says that its machine is of one. Machines of one group may have different disks there.
	Pool bool
}

// Faults returns what is wrong with the boot, the services, the links and the volumes of a node. opened are the links that it has had up, and on
// a pool the volumes that it has had open. A node that is booting, being upgraded or shutting down proves nothing, so that what was known stays.
func (t Talos) Faults(now time.Time) (out []live.MachineFault, opened []string) {
	if t.Stage != "running" && (t.Stage != "booting" || t.Uptime < bootLimit) {
		return t.Known, t.Opened
	}
	links, up := t.linkFaults()
	out = append(t.serviceFaults(), links...)
	for _, v := range t.Failed {
		f := VolumeFault(t.Address, v, t.Pool)
		if f.Kind == live.FaultNoDisk && slices.Contains(t.Opened, v.ID) {
			f.Kind, f.What = live.FaultVolume, fmt.Sprintf("its volume %s is not usable, since its disk is gone: %s", v.ID, v.Error)
		}
		if f.Kind != live.FaultNoDisk || !t.Pool {
			out = append(out, f)
		}
	}
	for _, f := range t.Known {
		if slices.Contains(t.Pending, f.Volume) {
			out = append(out, f)
		}
	}
	for i := range out {
		f := &out[i]
		f.Node, f.MachineID, f.Since = t.Node, t.MachineID, now
		if at := slices.IndexFunc(t.Known, f.Same); at >= 0 {
			f.Since = t.Known[at].Since
		}
	}
	slices.SortStableFunc(out, func(a, b live.MachineFault) int { return cmp.Compare(a.Volume, b.Volume) })
	return out, append(t.opened(), up...)
}

// opened are the volumes of the config that are open, or have been.
func (t Talos) opened() []string {
	if !t.Pool {
		return nil
	}
	out := slices.Clone(t.Open)
	for _, id := range t.Opened {
		if slices.Contains(t.Pending, id) || slices.ContainsFunc(t.Failed, func(v live.FailedVolume) bool { return v.ID == id }) {
			out = append(out, id)
		}
	}
	slices.Sort(out)
	return out
}

// serviceFaults leave out etcd and the kubelet, which have conditions of their own. Talos ends its boot when all services are up, also those
// of extensions (StartAllServices of machined).
func (t Talos) serviceFaults() (out []live.MachineFault) {
	do := "see what it lacks: " + remedy.Services(t.Address) + "; give an extension its config or device, or remove it from the spec's extensions"
	var waits []string
	for _, s := range t.Down {
		if s.ID == "etcd" || s.ID == "kubelet" {
			continue
		}
		f := live.MachineFault{Kind: live.FaultService, Service: s.ID, What: fmt.Sprintf("its service %s is not up: %s", s.ID, s.Why), Do: do}
		waits = append(waits, f.What)
		if s.For >= serviceLimit {
			out = append(out, f)
		}
	}
	switch {
	case t.Stage == "running":
		return out
	case len(waits) == 0 && len(t.Down) > 0:
		return nil
	}
	return []live.MachineFault{{Kind: live.FaultBoot, What: strings.Join(append([]string{"Talos has not ended its boot"}, waits...), "; "), Do: do}}
}

// VolumeFault words a volume that a node cannot use. pool says that its machine is of one.
func VolumeFault(address string, v live.FailedVolume, pool bool) live.MachineFault {
	status := remedy.VolumeStatus(address, v.ID)
	f := live.MachineFault{
		Kind: live.FaultVolume, Volume: v.ID, What: fmt.Sprintf("its volume %s is not usable: %s", v.ID, v.Error),
		Do: "check its disk and its patch; see: " + status,
	}
	switch {
	case !v.Located && strings.HasPrefix(v.ID, existingPrefix):
		f.Kind, f.Do = live.FaultNoDisk, "attach its disk, or correct its selector, or remove its patch; see: "+status
	case !v.Located && !pool:
		f.Kind, f.Do = live.FaultNoDisk, "put the volume on the system disk and leave it room with the maxSize of EPHEMERAL, "+
			"or remove its patch and give its group dataDisks; see: "+status
	case !v.Located:
		f.Kind = live.FaultNoDisk
	case v.Undecrypted:
		// The name of a device may change with a boot, and this text is stored and sent.
		f.Do = "to keep its data, bring back what its key needs (the key server, the system disk for lockToState, the mainboard for nodeID and tpm); " +
			"if its settings were changed, remove the volume, apply, and add it again as it was; to give the data up, read its LOCATION with: " +
			status + "; then erase that device, named without /dev/: " + remedy.EraseFailedVolume(address)
	}
	return f
}
