package health

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Look is one read of a node before or after an operation disturbs it.
type Look struct {
	Talos
	// Silent says why Talos has not answered; empty if it has.
	Silent string
	// Hardware has the faults that its pool has found. HardwareUnread says that the pool was asked in vain.
	Hardware       []live.MachineFault
	HardwareUnread bool

	// down is the condition of a node that is not Ready.
	down Conditions
}

// See adds the Node object, which is zero if there is none. An answer of another boot does not count: another node may have got the address.
func (l *Look) See(o live.KubeNode, clusterName string) {
	switch {
	case !o.Ready:
		l.down = Conditions{because(NotReady, "node "+l.Node, l.Node+": its node is not Ready: "+cmp.Or(o.Reason, "it has no Node object")).
			advise("", remedy.Status(clusterName))}
	case l.Silent == "" && l.BootID != o.BootID:
		l.Silent = "the answer is of another boot than its Node object"
	}
}

// Recall adds what the group of the node knows of it.
func (l *Look) Recall(o Observations) {
	l.Known = slices.DeleteFunc(slices.Clone(o.Faults), func(f live.MachineFault) bool { return f.MachineID != l.MachineID })
	for _, volume := range o.Opened {
		if id, ok := strings.CutPrefix(volume, l.MachineID+"/"); ok {
			l.Opened = append(l.Opened, id)
		}
	}
}

// Unsettled reports whether the node has something that may be a fault or may pass, such as a service that has just stopped.
func (l Look) Unsettled() bool {
	return l.Silent != "" || len(l.Worse(l.Baseline())) > 0
}

// Baseline returns the faults that the node has, and what works. What is not known is not held to be wrong.
func (l Look) Baseline() cluster.NodeBaseline {
	faults, opened := l.Known, l.Opened
	if l.Silent == "" {
		faults, opened = l.Faults(time.Time{})
	}
	out := cluster.NodeBaseline{Opened: opened}
	l.Silent = ""
	for _, c := range l.conditions(faults) {
		out.Faults = append(out.Faults, c.thing())
	}
	return out
}

// Worse returns the conditions that are not True after a turn, and that the node or its predecessor did not have before. Nothing has a time
// of grace: a node that boots, a service that is down and a volume that is not open yet count at once.
func (l Look) Worse(before cluster.NodeBaseline) Conditions {
	if len(l.down) > 0 {
		return l.down
	}
	var faults []live.MachineFault
	if l.Silent == "" {
		l.Known, l.Opened = nil, before.Opened
		faults = l.lacks()
	}
	return slices.DeleteFunc(l.conditions(faults), func(c Condition) bool { return l.Silent == "" && slices.Contains(before.Faults, c.thing()) })
}

// lacks is Faults for a node whose time is over.
func (t Talos) lacks() []live.MachineFault {
	stage := t.Stage
	if stage != "running" {
		t.Stage = "booting"
	}
	t.Uptime, t.Down = max(t.Uptime, bootLimit), slices.Clone(t.Down)
	for i := range t.Down {
		t.Down[i].For = serviceLimit
	}
	for _, id := range t.Pending {
		t.Failed = append(slices.Clip(t.Failed), live.FailedVolume{ID: id, Error: "Talos has not opened it yet", Located: true})
	}
	out, _ := t.Faults(time.Time{})
	if stage != "running" && !slices.ContainsFunc(out, func(f live.MachineFault) bool { return f.Kind == live.FaultBoot }) {
		out = append(out, live.MachineFault{
			Node: t.Node, Kind: live.FaultBoot, What: "Talos is in the stage " + stage, Do: "see what it lacks: " + remedy.Services(t.Address),
		})
	}
	return out
}

// conditions are those that are not True.
func (l Look) conditions(faults []live.MachineFault) Conditions {
	hardware := slices.DeleteFunc(slices.Clone(l.Hardware), func(f live.MachineFault) bool { return !f.OfHardware() })
	n := Node{Name: l.Node, Faults: slices.Concat(faults, hardware)}
	if l.Silent != "" {
		n.Unread = l.Node + ": Talos does not answer: " + l.Silent
	}
	out := OfNode(n).ofOperations()
	if l.HardwareUnread {
		out = append(out, notRead(l.Node+": its hardware cannot be read", HardwareMatches)...)
	}
	return out
}

// ofOperations returns those of a node that are problems or unknown, and that an operation can cause. None exchanges hardware.
func (all Conditions) ofOperations() Conditions {
	return slices.DeleteFunc(all, func(c Condition) bool { return c.Status == True || c.IsWarning() || c.Reason == OtherHardware })
}

// thing names what a condition of a node is about, without the node.
func (c Condition) thing() string {
	return string(c.Type) + "/" + strings.ReplaceAll(strings.TrimSuffix(c.Key, " of "+c.Node), " ", "-")
}

// mostUnread limits the nodes of a group for which NodeFaults says that they are not known.
const mostUnread = 10

// NodeFaults returns what the reads of a group have found wrong with its nodes, or could not find out. That includes OfControlPlanes.
func NodeFaults(group string, o Observations) (out []cluster.NodeFault) {
	found := o.OfControlPlanes()
	for _, f := range o.Faults {
		found = append(found, OfNode(Node{Name: f.Node, Faults: []live.MachineFault{f}}).ofOperations()...)
	}
	for _, c := range found {
		out = append(out, cluster.NodeFault{ID: group + "/" + c.thing(), Message: c.Message + "; " + string(c.Remedy)})
	}
	for _, name := range o.Unread[:min(len(o.Unread), mostUnread)] {
		out = append(out, cluster.NodeFault{ID: group + "/unread", Unknown: true, Message: name + ": its services and volumes are not known"})
	}
	return out
}

// NewFaults returns the faults that more nodes of their group have than before, so that a replacement may have that of its predecessor.
func NewFaults(before []string, now []cluster.NodeFault) []cluster.NodeFault {
	count := map[string]int{}
	for _, f := range now {
		count[f.ID]++
	}
	for _, id := range before {
		count[id]--
	}
	return slices.DeleteFunc(slices.Clone(now), func(f cluster.NodeFault) bool { return count[f.ID] <= 0 })
}
