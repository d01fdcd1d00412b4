package repairplan

import (
	"fmt"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// RepairView is what one look at the nodes of a cluster has found.
type RepairView struct {
	// Cluster is its name, for commands.
	Cluster string `json:"cluster"`
	// Unknown says why the state of the nodes is not known; Groups is empty then.
	Unknown string `json:"unknown,omitempty"`
	// Busy names the operation that changes the cluster now.
	Busy string `json:"busy,omitempty"`
	// Waiting names it instead while it only waits. It holds the lock, which only the repair of a control plane needs.
	Waiting string `json:"waiting,omitempty"`
	// Replaces says that the waiting operation replaces a control plane on request.
	Replaces bool `json:"replaces,omitempty"`
	// Changed are the machine ids or names of nodes that the waiting operation has changed and may have broken.
	Changed []string `json:"changed,omitempty"`
	// Groups are those that have answered, Silent the names of the others.
	Groups []RepairGroup `json:"groups,omitempty"`
	Silent []string      `json:"silent,omitempty"`
	// Replacement is the state of the one under way, if that is known.
	Replacement *RepairProgress `json:"replacement,omitempty"`
}

// RepairGroup has the nodes of a group that have been ready.
type RepairGroup struct {
	Name          string `json:"name"`
	ControlPlanes bool   `json:"controlPlanes,omitempty"`
	// Size is the number of these nodes. NotReady are those of them that are not ready or have no Node object,
	// sorted by name.
	Size     int          `json:"size"`
	NotReady []RepairNode `json:"notReady,omitempty"`
	// After is how long a node must be not ready before it is repaired or, with Manual, before a person is told.
	After  time.Duration `json:"after"`
	Manual bool          `json:"manual,omitempty"`
	// Reboots says that a node is rebooted despite Manual. A worker that does not know this field then replaces nothing.
	Reboots bool `json:"reboots,omitempty"`
	// Held says why the group replaces no machine now, for example because it is paused.
	Held string `json:"held,omitempty"`
}

// RepairNode is a node that is not ready.
type RepairNode struct {
	ID      string `json:"id"` // of its machine
	Name    string `json:"name"`
	Address string `json:"address,omitempty"`
	Private string `json:"private,omitempty"`
	// Held says who works on it, or removes it.
	Held string `json:"held,omitempty"`
	// Off says that its machine is stopped, so that it cannot be rebooted.
	Off bool `json:"off,omitempty"`
	// Gone says that the cloud does not have its machine any more.
	Gone bool `json:"gone,omitempty"`
	// Starts says that its machine is stopped, and that its cloud can start it.
	Starts bool `json:"starts,omitempty"`
	// Volumes names the data that may be only on its disk. Such a node is not replaced unasked.
	Volumes string `json:"volumes,omitempty"`
	// Lose has the names by which a person gives them up, separated by spaces.
	Lose string `json:"lose,omitempty"`
}

// mostClaims limits the claims that RepairNode.Volumes names.
const mostClaims = 3

// DescribeClaims returns RepairNode.Volumes.
func DescribeClaims(claims []string) string {
	if more := len(claims) - mostClaims; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(claims[:mostClaims], ", "), more)
	}
	return strings.Join(claims, ", ")
}

// LocalVolumesRefusal says why the machine of a node in a group is not deleted, and what allows it. It follows the name of the node.
// accept is the command with the consent, if there is one.
func LocalVolumesRefusal(group string, volumes []string, accept remedy.Remedy) string {
	text := fmt.Sprintf("has local volumes (%s), which would be lost with its machine; move their data and delete them, "+
		"or set deleteLocalVolumes for group %s in spec.updates.groups", DescribeClaims(volumes), group)
	if accept != "" {
		text += ", or accept the loss with: " + string(accept)
	}
	return text
}

// RepairProgress is the state of a replacement. Of Gone, Draining and Failed at most one is set.
type RepairProgress struct {
	// Gone says that the old machine is deleted, Draining that the new node is ready and the old one is drained.
	Gone     bool `json:"gone,omitempty"`
	Draining bool `json:"draining,omitempty"`
	// By is the name of the new node once the old machine is gone, if that is known.
	By string `json:"by,omitempty"`
	// Failed is why the new machine failed; the old one stays.
	Failed string `json:"failed,omitempty"`
}

// RepairAction is what to do with a node.
type RepairAction string

// Actions of a repair.
const (
	// RepairStart starts a stopped machine.
	RepairStart RepairAction = "start"
	// RepairReboot reboots a worker node, if its machine API answers.
	RepairReboot  RepairAction = "reboot"
	RepairReplace RepairAction = "replace"
	// RepairAsk finds out whether the machine API of a control plane answers.
	RepairAsk          RepairAction = "ask its machine API"
	RepairControlPlane RepairAction = "replace the control plane"
)

// RepairExtent says how many nodes of a group are not ready.
type RepairExtent string

// Extents. Of many, or all, the cause is probably not a node.
const (
	RepairFew  RepairExtent = ""
	RepairMany RepairExtent = "many"
	RepairAll  RepairExtent = "all"
)

// RepairStep is what follows from a look.
type RepairStep struct {
	// Do is empty if there is nothing to do with Node of Group. After is that of the group.
	Do    RepairAction  `json:"do,omitempty"`
	Group string        `json:"group,omitempty"`
	Node  RepairNode    `json:"node,omitzero"`
	After time.Duration `json:"after,omitempty"`
	// Keep says that the node's machine must not be replaced.
	Keep bool `json:"keep,omitempty"`
	// Delegate says that the operation with the cluster's lock is asked to do it.
	Delegate bool `json:"delegate,omitempty"`
	// Hold names nodes, each with its group, that the autoscaler must not remove.
	Hold []RepairStep `json:"hold,omitempty"`
	// Release are names of nodes that the autoscaler may remove again.
	Release []string `json:"release,omitempty"`
	// Notes say what happens to the nodes that are not ready.
	Notes []RepairNote `json:"notes,omitempty"`
	// Over says that all nodes are well and nothing has to be remembered of them.
	Over bool `json:"over,omitempty"`
	// Pause is the time until the next look.
	Pause time.Duration `json:"pause"`
}

// RepairNote says what happens to a node that is not ready.
type RepairNote struct {
	Group string `json:"group"`
	Node  string `json:"node"`
	Text  string `json:"text"`
	// Do is a command for a person, if nothing happens without one.
	Do remedy.Remedy `json:"do,omitempty"`
	// Lose is that of the node.
	Lose string `json:"lose,omitempty"`
	// Extent is that of the group, if the node is left alone.
	Extent RepairExtent `json:"extent,omitempty"`
}
