package api

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// Deed is something that a change does to a machine.
type Deed string

// What a change does to machines. Only control planes are added and removed; their replacement is one of each.
const (
	DidUpgrade     Deed = "upgraded"
	DidReconfigure Deed = "reconfigured"
	DidReplace     Deed = "replaced"
	DidAdd         Deed = "added"
	DidRemove      Deed = "removed"
)

// DeedOf returns what a stage does to its nodes.
func DeedOf(stage upgradeplan.StageKind) Deed {
	switch stage {
	case upgradeplan.StageConfig:
		return DidReconfigure
	case upgradeplan.StageMachines:
		return DidReplace
	default:
		return DidUpgrade
	}
}

// Deeds has the ids of machines by what was done to them.
type Deeds map[Deed][]string

// Note adds a machine, unless it is there.
func (d *Deeds) Note(deed Deed, machine string) {
	if *d == nil {
		*d = Deeds{}
	}
	if !slices.Contains((*d)[deed], machine) {
		(*d)[deed] = append((*d)[deed], machine)
	}
}

// Tally counts each changed machine once, by the most that has happened to it.
func (s *UpgradeState) Tally() map[Deed]int {
	added, removed := len(s.Did[DidAdd]), len(s.Did[DidRemove])
	out := map[Deed]int{DidAdd: max(added-removed, 0), DidRemove: max(removed-added, 0), DidReplace: min(added, removed)}
	for _, id := range s.Upgraded {
		did := func(d Deed) bool { return slices.Contains(s.Did[d], id) }
		switch {
		case did(DidRemove):
		case did(DidReplace):
			out[DidReplace]++
		case did(DidReconfigure) && !did(DidUpgrade):
			out[DidReconfigure]++
		default:
			out[DidUpgrade]++
		}
	}
	return out
}
