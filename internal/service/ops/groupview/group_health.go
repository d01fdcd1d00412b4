package groupview

import (
	"cmp"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// WithConditions returns a group with its conditions and those of its nodes. planes knows the state of the database. rec may be zero.
// stale says why the group has not answered, if it has not.
func WithConditions(s, planes api.GroupStatus, rec cluster.Record, stale string, now time.Time) api.GroupStatus {
	seen := observe(s, planes, rec, now)
	seen.Stale = cmp.Or(stale, seen.Stale)
	s.Conditions, s.Members = health.OfGroup(seen).ByType().Following(s.Conditions, time.Time{}), slices.Clone(s.Members)
	for i, m := range s.Members {
		if _, isNode := m.Observed(); isNode {
			s.Members[i].Conditions = health.OfNode(seen.Complete(observeNode(s, planes, rec, m))).ByType()
		}
	}
	return s
}

// observe adds to what a group knows of itself the age of its reads, and the ways back for its nodes.
func observe(s, planes api.GroupStatus, rec cluster.Record, now time.Time) health.Group {
	g := s.Observed(nil, now)
	g.Stale, g.Nodes = staleReads(s, now), nil
	for _, m := range s.Members {
		if _, isNode := m.Observed(); isNode {
			g.Nodes = append(g.Nodes, observeNode(s, planes, rec, m))
		}
	}
	return g
}

func observeNode(s, planes api.GroupStatus, rec cluster.Record, m api.GroupMember) health.Node {
	n, _ := m.Observed()
	switch {
	case m.Lost:
		n.Recovery = controlPlaneAdvice(s, asTyped(s, rec, m))
	case m.Degraded() || m.CloudNote != "":
		n.Recovery = nodeAdvice(s, planes, asTyped(s, rec, m))
	}
	return n
}

// asTyped returns a member with the name that commands want.
func asTyped(s api.GroupStatus, rec cluster.Record, m api.GroupMember) api.GroupMember {
	if rec.Nodes[m.Name].Reused {
		m.Name = rec.UniqueName(s.Group, cluster.NodeAddress{Name: m.Name, MachineID: m.ID})
	}
	return m
}

// staleReads says why the nodes of a group are not read any more; empty if they are.
func staleReads(s api.GroupStatus, now time.Time) string {
	switch {
	case s.PausedWatch != "":
		return "the activity that watches its nodes is paused in Temporal, so their state is unknown and none is repaired"
	case s.Silent.IsZero() && s.ReadTooOld(now):
		return "its nodes have not been read since " + s.Read.Local().Format(time.DateTime) + ", so their state is unknown"
	}
	return ""
}

func problemOf(s api.GroupStatus, c health.Condition) report.Problem {
	return report.Problem{Group: s.Group, Node: c.Node, What: c.Message, Do: c.Remedy}
}

// Unread says what is not known of the ready nodes of a group although it reads them, in a line for the cloud and one for Talos.
func Unread(s api.GroupStatus, now time.Time) (out []string) {
	if NodesUnknown(s, now) {
		return nil // that is a problem of its own
	}
	seen := s.Observed(nil, now)
	seen.Nodes = slices.DeleteFunc(seen.Nodes, func(n health.Node) bool { return !n.NotReady.IsZero() })
	unknown := slices.DeleteFunc(health.OfGroup(seen), func(c health.Condition) bool {
		return c.Status != health.Unknown || c.Type != health.MachineRunning && c.Type != health.VolumesReady
	})
	for _, c := range unknown.ByType() {
		out = append(out, c.Message)
	}
	return out
}
