package api

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// NodeChange is something that a change does to a machine.
type NodeChange string

// What a change does to machines. Only control planes are added and removed; their replacement is one of each.
const (
	NodeUpgraded     NodeChange = "upgraded"
	NodeReconfigured NodeChange = "reconfigured"
	NodeReplaced     NodeChange = "replaced"
	NodeAdded        NodeChange = "added"
	NodeRemoved      NodeChange = "removed"
)

// NodeChangeOf returns what a stage does to its nodes.
func NodeChangeOf(stage upgradeplan.StageKind) NodeChange {
	switch stage {
	case upgradeplan.StageConfig:
		return NodeReconfigured
	case upgradeplan.StageMachines:
		return NodeReplaced
	default:
		return NodeUpgraded
	}
}

// ChangedNodes has the ids of machines by what was done to them.
type ChangedNodes map[NodeChange][]string

// Note adds a machine, unless it is there.
func (d *ChangedNodes) Note(kind NodeChange, machine string) {
	if *d == nil {
		*d = ChangedNodes{}
	}
	if !slices.Contains((*d)[kind], machine) {
		(*d)[kind] = append((*d)[kind], machine)
	}
}

// CountChanges counts each changed machine once, by the most that has happened to it.
func (s *UpgradeState) CountChanges() map[NodeChange]int {
	added, removed := len(s.ChangedNodes[NodeAdded]), len(s.ChangedNodes[NodeRemoved])
	out := map[NodeChange]int{NodeAdded: max(added-removed, 0), NodeRemoved: max(removed-added, 0), NodeReplaced: min(added, removed)}
	for _, id := range s.Upgraded {
		did := func(d NodeChange) bool { return slices.Contains(s.ChangedNodes[d], id) }
		switch {
		case did(NodeRemoved):
		case did(NodeReplaced):
			out[NodeReplaced]++
		case did(NodeReconfigured) && !did(NodeUpgraded):
			out[NodeReconfigured]++
		default:
			out[NodeUpgraded]++
		}
	}
	return out
}
