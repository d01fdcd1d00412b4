package nodegroup

import (
	"cmp"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// status answers QueryGroup.
func (g *group) status() api.GroupStatus {
	s := api.GroupStatus{
		GroupFacts: g.currentFacts(), Target: g.targetSize(), Generation: g.state.Generation, Gone: g.state.Gone,
		Failure: g.state.Failure, Blocked: g.Blocked, Paused: g.state.Paused, Backoff: g.state.Backoff, Unknown: g.state.Unknown,
		Requests: g.state.Requests[max(0, len(g.state.Requests)-scaling.ShownResults):], Inbox: g.state.Inbox, Ending: g.state.Ending,
		Silent: g.state.Silent, Refused: g.inbox.Refused(), Holds: g.state.Holds, HoldsSeen: g.state.HoldsSeen,
		Store: g.state.Store, Watched: g.watchBegan, Waits: g.waits.Causes(), Observations: observationsOf(g), Conditions: g.state.Conditions,
		// The comparison with the cloud reads the nodes, too, and is all that is known when a watch has just begun.
		Read: g.lastRead(), ReadLife: g.Timing().Reconcile + missedReads*max(g.Timing().Nodes, time.Minute),
		Adopting: g.adopting || g.isNew && g.in.Resumed && g.in.Standalone == nil, CloudUnread: g.state.CloudUnread,
	}
	if g.state.ZonesGuessed {
		s.Zones = nil // no verdict rests on a guess
	}
	if g.delegated != nil {
		s.MonitorLife, s.ReadLife = s.ReadLife, s.ReadLife+(watch.ComparisonsPerOwn-1)*g.Timing().Reconcile
	}
	for _, m := range g.state.Members {
		shown := m.GroupMember
		shown.Deadline = shownDeadline(g, m)
		s.Members = append(s.Members, shown)
	}
	slices.SortFunc(s.Members, func(a, b api.GroupMember) int { return cmp.Compare(a.ID, b.ID) })
	return s
}

// observationsOf returns GroupStatus.Observations, without the faults of nodes that have left since the last read.
func observationsOf(g *group) health.Observations {
	out := g.state.Observations
	out.Database, out.Faults, out.Opened = databaseOf(g), nil, nil
	for _, f := range g.state.Faults {
		if g.findMember(func(m *api.Member) bool { return m.ID == f.MachineID && m.Phase == api.MemberReady }) != nil {
			out.Faults = append(out.Faults, f)
		}
	}
	return out
}

// databaseOf returns GroupStatus.Database. It is read with the ready nodes, so without them nothing is known.
func databaseOf(g *group) live.DatabaseHealth {
	if g.state.Database.Address == "" || len(g.readyNodeNames()) == 0 {
		return live.DatabaseHealth{}
	}
	return g.state.Database
}

// hasDatabaseProblem reports whether the database, or a control plane's way to it, does not work.
func hasDatabaseProblem(g *group) bool {
	db := databaseOf(g)
	return db.Fault != "" || db.Replica.Fault != "" || len(db.NotServing) > 0
}

// missedReads is how many reads of the nodes may be missing before their state counts as unknown.
const missedReads = 5

// lastRead is GroupStatus.Read. A node was also read when it became ready. It is zero for a group whose settings ask for no reads.
func (g *group) lastRead() time.Time {
	if g.kubeTarget().None && g.Timing().Reconcile <= 0 {
		return time.Time{}
	}
	var oldest time.Time
	for _, m := range g.state.Members {
		if m.Phase == api.MemberReady && (oldest.IsZero() || m.Since.Before(oldest)) {
			oldest = m.Since
		}
	}
	if !oldest.IsZero() && g.state.Read.After(oldest) {
		return g.state.Read
	}
	return oldest
}

// currentFacts are the properties of the group that the autoscaler needs.
func (g *group) currentFacts() api.GroupFacts {
	facts := scaling.FactsOf(g.in, g.state.Template, g.Timing().Provision)
	if len(g.in.Zones) > 1 && !g.placesBySlot {
		facts.Zones = g.in.Zones
	}
	return facts
}

// Phases of a group in the search attribute IchorPhase, by which lists of workflows can be
// filtered. If several apply, the first one is shown.
const (
	phaseEnding   = "ending"
	phaseBlocked  = "parked"   // the cloud refuses the credentials
	phasePaused   = "paused"   // a person paused it
	phaseFailing  = "failing"  // machines failed, or the group backs off
	phaseDegraded = "degraded" // a node is not ready any more, or nodes cannot be read
	phaseScaling  = "scaling"  // machines are created or deleted
	phaseReady    = "ready"
)

func (g *group) currentPhase() string {
	has := func(which func(*api.Member) bool) bool { return slices.ContainsFunc(g.state.Members, which) }
	switch {
	case g.state.Ending:
		return phaseEnding
	case g.Blocked != "":
		return phaseBlocked
	case g.state.Paused != nil:
		return phasePaused
	case g.state.Failure != nil || g.state.Backoff != nil || has(func(m *api.Member) bool { return m.Phase == api.MemberFailed }):
		return phaseFailing
	case !g.state.Silent.IsZero() || hasDatabaseProblem(g) || has(func(m *api.Member) bool { return m.Degraded() }):
		return phaseDegraded
	case has(func(m *api.Member) bool { return m.Phase != api.MemberReady }):
		return phaseScaling
	}
	return phaseReady
}
