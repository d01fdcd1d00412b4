package api

import (
	"cmp"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
)

// InOutage reports whether the control planes' group knows that API servers fail for another reason than their machines.
func (s GroupStatus) InOutage() bool { return s.Database.Outage(s.APISilent()) }

// APISilent reports whether the Kubernetes API was asked, and has not answered.
func (s GroupStatus) APISilent() bool { return !s.Silent.IsZero() && s.Store == "" }

// ReadTooOld reports whether the nodes of the group should have been read again long ago.
func (s GroupStatus) ReadTooOld(now time.Time) bool {
	return !s.Read.IsZero() && now.Sub(s.Read) > s.ReadLife && now.Sub(s.Watched) > s.ReadLife
}

// Observed returns what the conditions of a group are derived from. alerted are the ids of the notices that people know.
func (s GroupStatus) Observed(alerted []string, now time.Time) health.Group {
	g := health.Group{
		Cluster: s.Cluster.Name, Name: s.Group, ControlPlanes: s.Role == cluster.RoleControlPlane, Pool: s.Cloud.HasPool(), Foreign: s.Standalone,
		Observations: s.Observations, Silent: s.Silent, Store: s.Store, Blocked: s.Blocked, Strays: s.Unknown, Alerted: alerted, CloudUnread: s.CloudUnread,
		Shortage: s.shortage(slices.Contains(alerted, health.KeyShortage), now), Zones: s.Zones, Changing: len(s.Members) != s.Target,
	}
	for _, m := range s.Members {
		n, isNode := m.Observed()
		g.Changing = g.Changing || m.Phase != MemberReady || m.Kept || m.CreatedWith != ""
		if g.Members = append(g.Members, n); isNode {
			g.Nodes = append(g.Nodes, n)
		}
	}
	return g
}

// Observed returns what the group knows of a member, and whether it has conditions: its node has been ready, and is meant to be.
func (m GroupMember) Observed() (health.Node, bool) {
	n := health.Node{Name: m.Name, Address: m.Address, Zone: m.Zone, NotReady: m.NotReady, Note: m.Note, MachineNote: m.CloudNote}
	switch {
	case m.Lost:
		n.Machine, n.MachineNote, n.NotReady = health.Gone, "", cmp.Or(m.NotReady, m.Since)
	case m.CloudState == cloud.MachineStopped || m.CloudNote != "":
		n.Machine = health.MachineState(m.CloudState)
	}
	return n, m.Phase == MemberReady && !m.Kept || m.Lost && !m.Leaving()
}

// shortage is that of a group that lacks machines and backs off, since it could not create them. One that people know of stands while the
// group tries again. A former back-off says nothing about machines that are requested later.
func (s GroupStatus) shortage(stands bool, now time.Time) *health.Shortage {
	if b := s.Backoff; b == nil || !s.LacksMachines() || !stands && !now.Before(b.Until) {
		return nil
	}
	out := &health.Shortage{Since: s.Backoff.Since, Ready: s.ready(), Target: s.Target, Remedy: GrowthAdvice(s)}
	if why := GrowthFailure(s); why != nil {
		out.Cause = why.Kind.After(why.Message)
	}
	return out
}

func (s GroupStatus) ready() (n int) {
	for _, m := range s.Members {
		if m.Ready() {
			n++
		}
	}
	return n
}
