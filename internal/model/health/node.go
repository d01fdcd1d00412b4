package health

import (
	"cmp"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Node is what was observed of a node that has been ready: at the cloud, at Kubernetes and at Talos.
type Node struct {
	Name, Address, Zone string
	// Machine is the state of its machine, and MachineNote what the cloud says of that in its own words.
	Machine     MachineState
	MachineNote string
	// NotReady is since when it is not ready, and Note why. Recovery brings it back, which depends on the rest of its group.
	NotReady time.Time
	Note     string
	Recovery remedy.Remedy
	// Faults are those of Talos.Faults, of its image and of a pool's hardware.
	Faults []live.MachineFault
	// Unread says why nothing current is known of it; empty if something is. TalosUnread says that only Talos was not read.
	Unread      string
	TalosUnread bool
	// Pool says that its machine is of one, and Foreign that it is of a cluster whose Talos API Ichor cannot call.
	Pool, Foreign bool
}

// MachineState has the values of cloud.MachineState that matter to health. All others count as running.
type MachineState string

// States of machines.
const (
	Stopped      MachineState = "stopped"
	Failed       MachineState = "failed"
	Undetermined MachineState = "unknown"
	Gone         MachineState = "gone"
)

// OfNode returns the conditions of a node. A fault stays False while the node cannot be read: silence does not end it.
func OfNode(n Node) Conditions {
	out := machineConditions(n)
	switch {
	case !n.NotReady.IsZero():
		c := because(NotReady, "node "+n.Name, n.Name+": "+n.Note).advise("", n.Recovery)
		c.Since = n.NotReady
		out = append(out, c)
	case n.Unread != "":
		out = append(out, notRead(n.Unread, NodeReady)...)
	}
	for _, f := range n.Faults {
		out = append(out, faultCondition(f))
	}
	ofTalos := n.talosTypes()
	switch {
	case n.Unread != "":
		out = append(out, notRead(n.Unread, ofTalos...)...)
	case !n.NotReady.IsZero():
		out = append(out, notRead(n.Name+": Talos is not asked while the node is not ready", ofTalos...)...)
	case n.TalosUnread:
		out = append(out, notRead(n.Name+": its services and volumes are not known: Talos does not answer, or its group has too many faults", ofTalos...)...)
	}
	for i := range out {
		out[i].Node = n.Name
	}
	return out.OrTrue(MachineRunning, NodeReady).OrTrue(ofTalos...)
}

// talosTypes are the types that only Talos can tell.
func (n Node) talosTypes() []Type {
	switch {
	case n.Foreign:
		return nil
	case n.Pool:
		return []Type{ServicesRunning, VolumesReady, LinksUp, ImageCurrent, HardwareMatches}
	}
	return []Type{ServicesRunning, VolumesReady, LinksUp, ImageCurrent}
}

func notRead(why string, types ...Type) (out Conditions) {
	for _, t := range types {
		out = append(out, Condition{Type: t, Status: Unknown, Reason: NotRead, Message: why})
	}
	return out
}

// machineConditions judge the state at the cloud. A failed machine may still run, as after a live migration that broke off, and cannot be
// started (Nova, check_instance_state of start and reboot).
func machineConditions(n Node) Conditions {
	key, says := "state of "+n.Name, func(otherwise string) string { return n.Name + ": " + cmp.Or(n.MachineNote, otherwise) }
	switch n.Machine {
	case Stopped:
		return Conditions{because(MachineStopped, key, says("the machine was stopped")).advise("", cmp.Or(n.Recovery, remedy.StartMachine()))}
	case Gone:
		return Conditions{because(MachineGone, key, says("the cloud no longer has the machine")).advise("", n.Recovery)}
	case Undetermined:
		return Conditions{because(MachineStateUnknown, key, says("the cloud does not know the state of the machine"))}
	case Failed:
		message, do := says("the cloud reports that the machine has failed"), cmp.Or(n.Recovery, remedy.RebootMachine())
		if n.NotReady.IsZero() && n.Unread == "" {
			message, do = message+"; its node is Ready", "when the node can be spared, "+remedy.RebootMachine()
		}
		return Conditions{because(MachineFailed, key, message).advise("The machine may still run, but the cloud cannot start or move it.", do)}
	}
	return nil
}

func faultCondition(f live.MachineFault) Condition {
	const (
		unusable    = "The node is Ready, but its pods cannot use that volume."
		unconnected = "The node is Ready, but lacks that network, or a member of a bond."
	)
	reason, thing, impact := OtherHardware, "machine", "The node works, but Ichor cannot reset its machine."
	switch f.Kind {
	case live.FaultVolume:
		reason, thing, impact = VolumeFailed, f.Volume, unusable
	case live.FaultNoDisk:
		reason, thing, impact = NoDisk, f.Volume, unusable
	case live.FaultBoot:
		reason, thing, impact = BootIncomplete, "boot", "The node is Ready, but Talos reboots it every 70 minutes, without a drain."
	case live.FaultService:
		reason, thing, impact = ServiceFailing, "service "+f.Service, "The node is Ready, but lacks that service."
	case live.FaultNoLink:
		reason, thing, impact = LinkMissing, "link "+f.Link, unconnected
	case live.FaultLinkDown:
		reason, thing, impact = LinkDown, "link "+f.Link, unconnected
	case live.FaultImage:
		reason, thing, impact = OtherImage, "image", "The node works, but may lack extensions or fixes."
	case live.FaultVIP:
		reason, impact = VIPLinkMissing, "The endpoint answers only while another control plane has that address."
	case live.FaultIdentity:
	}
	c := because(reason, thing+" of "+f.Node, f.Node+": "+f.What).advise(impact, f.Do)
	c.Since = f.Since
	return c
}
