package plan

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// ControlPlane is a control plane of a cluster, as far as it matters for their number and settings.
type ControlPlane struct {
	ID    string
	State ControlPlaneState
	// Former says that its machine was made of other settings than the wanted ones.
	Former bool
	// NotReady says that its node is not ready now, Leader that it leads etcd.
	NotReady, Leader bool
	// LeftEtcd says that it is no member of etcd any more: its removal has begun.
	LeftEtcd bool
	// Zone may be empty if all are in one.
	Zone string
	// Since is when it came into its state.
	Since time.Time
	// LacksVIP says that it cannot take the virtual IP address of a cluster on a pool.
	LacksVIP bool
	// Room is how many machines its zone of a pool has for control planes, if some zone lacks a spare.
	Room int
}

// ControlPlaneState tells how far a control plane is.
type ControlPlaneState string

// States of control planes.
const (
	ControlPlaneJoins  ControlPlaneState = "joins" // it may become a member of etcd at any time
	ControlPlaneServes ControlPlaneState = "serves"
	ControlPlaneFailed ControlPlaneState = "failed"
)

// ControlPlaneStep is one step on the way to the wanted control planes.
type ControlPlaneStep string

// Steps on the way to the wanted control planes.
const (
	ControlPlanesDone  ControlPlaneStep = ""
	AddControlPlane    ControlPlaneStep = "add"
	FinishControlPlane ControlPlaneStep = "finish" // one that joins or has failed
	RemoveControlPlane ControlPlaneStep = "remove"
)

// NextControlPlane returns the next step towards want control planes with the wanted settings, and the id of
// the control plane that it is about. There is at most one more than wanted or than there were: a new one
// serves before an old one goes. It removes none if it is not known how many are wanted.
func NextControlPlane(all []ControlPlane, want int) (ControlPlaneStep, string) {
	if want < 1 || len(all) == 0 {
		return ControlPlanesDone, ""
	}
	current := 0
	var failed *ControlPlane
	for i, c := range all {
		switch c.State {
		case ControlPlaneJoins:
			return FinishControlPlane, c.ID
		case ControlPlaneFailed:
			failed = &all[i]
		}
		if !c.Former {
			current++
		}
	}
	switch {
	case len(all) > want:
		return RemoveControlPlane, ControlPlaneToRemove(all)
	case failed != nil && failed.Former && len(all) > 1:
		return RemoveControlPlane, failed.ID
	case failed != nil:
		return FinishControlPlane, failed.ID
	case current < want:
		return AddControlPlane, ""
	}
	return ControlPlanesDone, ""
}

// ControlPlanesToKeep returns how many control planes there have to be if no file has a number: as many as
// recorded, or as exist if those are more. One does not count that is there only until another is replaced.
// Nor do those that have failed or left etcd, except beside two others: etcd would need both.
func ControlPlanesToKeep(all []ControlPlane, recorded int) int {
	if recorded < 1 {
		return recorded
	}
	serve, replaces := 0, false
	for _, c := range all {
		if c.State != ControlPlaneFailed && !c.LeftEtcd {
			serve++
		}
		replaces = replaces || c.Former
	}
	switch {
	case replaces && serve%2 == 0:
		serve--
	case serve == 2 && len(all) > 2:
		serve++
	}
	return max(recorded, serve)
}

// ControlPlaneToRemove chooses the control plane that goes first: one that has left etcd, then one that has failed, then one with former
// settings, one whose node is not ready, one that cannot take the virtual IP address, a former one with least Room, one in the zone that has most
// of them, one that does not lead etcd, and the youngest. The order of the input does not matter.
func ControlPlaneToRemove(all []ControlPlane) string {
	var spread Spread
	for _, c := range all {
		spread.Add(c.Zone, ZoneCount{Staying: yes(c.State != ControlPlaneFailed)})
	}
	return slices.MinFunc(all, func(a, b ControlPlane) int {
		return cmp.Or(
			yes(b.LeftEtcd)-yes(a.LeftEtcd),
			yes(b.State == ControlPlaneFailed)-yes(a.State == ControlPlaneFailed),
			yes(b.Former)-yes(a.Former),
			yes(b.NotReady)-yes(a.NotReady),
			yes(b.LacksVIP)-yes(a.LacksVIP),
			yes(a.Former)*(a.Room-b.Room),
			spread.compare(b.Zone, a.Zone),
			yes(a.Leader)-yes(b.Leader),
			b.Since.Compare(a.Since),
			strings.Compare(a.ID, b.ID),
		)
	}).ID
}

// ZoneForControlPlane returns the zone for a new control plane. Those with former settings do not stay.
func ZoneForControlPlane(zones []string, all []ControlPlane) string {
	var spread Spread
	for _, c := range all {
		spread.Add(c.Zone, ZoneCount{Staying: yes(!c.Former)})
	}
	place, _ := spread.Place([]cluster.Placement{{Zones: zones}}, nil, "")
	return place.Zone
}

// ofReplicas completes the change of the number of control planes.
func (c *FieldChange) ofReplicas(was, want cluster.Spec) {
	more := want.ControlPlane.Replicas - was.ControlPlane.Replicas
	c.Effect, c.Machines = EffectCreate, new(more)
	if more < 0 {
		c.Effect, c.Machines = EffectDelete, new(-more)
	}
}
