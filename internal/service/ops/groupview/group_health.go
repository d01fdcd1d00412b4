package groupview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// Cluster is what its groups do not know. The zero value serves for a group alone.
type Cluster struct {
	Record cluster.Record
	// Operating says that an operation runs. LockedOut says that the nodes refuse the workers, which explains a silent API.
	Operating, LockedOut bool
	// Stale says why the groups have not answered, if they have not.
	Stale string
}

// Conclusion is what follows from the conditions of some groups.
type Conclusion struct {
	// Groups have their conditions by type, and those of their nodes. All has each condition of all groups.
	Groups []api.GroupStatus
	All    health.Conditions
	report.Findings
	// causes come before the other problems, which they may explain.
	causes []report.Problem
}

// Conclude derives the conditions of groups, and words them.
func (c Cluster) Conclude(groups []api.GroupStatus, now time.Time) (out Conclusion) {
	planes := ControlPlanesIn(groups)
	for _, s := range groups {
		seen := s.Observed(nil, now)
		seen.Stale, seen.Nodes, s.Members = cmp.Or(c.Stale, staleReads(s, now)), nil, slices.Clone(s.Members)
		for i, m := range s.Members {
			if n, isNode := m.Observed(); isNode {
				n.Recovery = c.recovery(s, planes, m)
				seen.Nodes, s.Members[i].Conditions = append(seen.Nodes, n), health.OfNode(seen.Complete(n)).ByType()
			}
		}
		all := health.OfGroup(seen)
		s.Conditions = all.ByType().Following(s.Conditions, time.Time{})
		out.Groups, out.All = append(out.Groups, s), append(out.All, all...)
		c.word(&out, s, planes, all, now)
	}
	out.Problems = slices.Concat(out.causes, c.silence(groups, planes), out.Problems)
	return out
}

// word adds the findings of one group: its nodes that are down, its other conditions, and why it does not have its size. A condition is
// shown as it is, unless a case here says otherwise.
func (c Cluster) word(out *Conclusion, s, planes api.GroupStatus, all health.Conditions, now time.Time) {
	down := c.nodesDown(s, planes)
	unread := NodesUnknown(s, now) || planes.LockedOut || !slices.ContainsFunc(s.Members, api.GroupMember.Ready)
	var first, rest health.Conditions
	for _, one := range all {
		isDown := one.Node != "" && slices.ContainsFunc(down, func(p report.Problem) bool { return p.Node == one.Node })
		switch p := report.ProblemOf(s.Group, one); {
		case one.Status == health.True, hasOwnProblem(one), isExplained(one, s, isDown, unread):
		case one.Status == health.Unknown || one.IsWarning():
			rest = append(rest, one)
		case one.Type == health.DatabaseHealthy || one.Type == health.DatabaseSafe || one.Reason == health.APIServerDown:
			if p.What += ". " + one.Impact; s.Store == "" { // otherwise nothing was asked
				out.causes = append(out.causes, p)
			}
		case one.Type == health.EtcdHealthy && one.Node != "" && c.Operating: // the operation may be replacing that member
			p.Do = ""
			out.Notes = append(out.Notes, p)
		case one.Type == health.EtcdHealthy || one.Type == health.LeadersElected: // the remedies of the others may need them
			first = append(first, one)
		default:
			rest = append(rest, one)
		}
	}
	out.Problems = append(out.Problems, down...)
	out.Add(s.Group, append(first, rest...))
	out.Problems = append(out.Problems, sizeProblem(s, now)...)
}

// hasOwnProblem reports whether a problem that knows more stands for a condition: sizeProblem, silence, or that of a cluster's backups.
func hasOwnProblem(c health.Condition) bool {
	return slices.Contains([]health.Reason{health.GroupBlocked, health.CannotCreate, health.APISilent, health.BackupsStopped}, c.Reason) ||
		c.Status == health.Unknown && c.Type == health.BackupsCurrent
}

// isExplained reports whether a condition only follows from something else: a node that is down, a group whose nodes are not read, or
// control planes that are being changed.
func isExplained(c health.Condition, s api.GroupStatus, nodeIsDown, groupIsUnread bool) bool {
	if c.Status == health.Unknown {
		return nodeIsDown || groupIsUnread || c.Type == health.ZonesBalanced
	}
	return nodeIsDown && (c.Type == health.NodeReady || c.Type == health.MachineRunning) || c.Reason == health.LeaderMissing && !s.Silent.IsZero()
}

// ControlPlanesIn returns the group that knows the state of the database; zero if it has not answered.
func ControlPlanesIn(groups []api.GroupStatus) api.GroupStatus {
	if i := slices.IndexFunc(groups, func(g api.GroupStatus) bool { return g.Role == cluster.RoleControlPlane }); i >= 0 {
		return groups[i]
	}
	return api.GroupStatus{}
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

// NodeState is the word for one of MemberRows, and its note. A node is ready only while all its conditions are True.
func NodeState(m api.MemberStatus) (report.State, string) {
	var f report.Findings
	switch f.Add(m.Group, m.Conditions); {
	case m.Phase != api.MemberReady:
	case len(f.Problems) > 0:
		return report.Degraded, f.Problems[0].What
	case len(f.Unknown) > 0:
		return report.Unknown, strings.Join(f.Unknown, "; ")
	}
	return report.State(m.Phase), m.Note
}

// WithReport returns one of MemberRows with what Kubernetes has just said of its node. Its group learns that a moment later.
func WithReport(m api.MemberStatus, r live.NodeReport) api.MemberStatus {
	for _, c := range r.Conditions {
		if c.Type == "Ready" && c.Status != string(health.True) && m.Phase == api.MemberReady {
			down := health.OfNode(health.Node{Name: m.Name, NotReady: c.Since, Note: c.Message}).Failing(health.NodeReady)
			m.Phase, m.Conditions = PhaseNotReady, append(down, m.Conditions...).ByType()
		}
	}
	return m
}
