package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
)

// IDs of the notices about node groups.
const (
	// noticeNodes and noticeAllNodes are about nodes of a stand-alone group, the second about its failure as a whole.
	noticeNodes    = "nodes"
	noticeAllNodes = "all nodes"
)

// GroupNotices returns what people should know about a node group: only what needs them, or will need them if it lasts. standing
// are the ids of the notices that they know.
func GroupNotices(s GroupStatus, standing []string, now time.Time) []cluster.Notice {
	if s.Ending {
		return nil
	}
	seen := s.Observed(standing, now)
	if !seen.ControlPlanes {
		return slices.Concat(groupWaitNotices(s, standing), nodeNotices(s, standing), health.OfGroup(seen).Notices())
	}
	seen.Shortage = nil // planeNotices tell of each
	return slices.Concat(groupWaitNotices(s, standing), planeNotices(s, seen), silenceNotices(seen), health.OfGroup(seen).Notices())
}

// nodeNotices tell of nodes of a stand-alone group that are not ready; RepairNodes looks after the others. That all are is news
// also for those who know of some.
func nodeNotices(s GroupStatus, standing []string) []cluster.Notice {
	var down []string
	for _, m := range s.Members {
		if m.Degraded() && s.Standalone {
			down = append(down, m.Name)
		}
	}
	var out []cluster.Notice
	all := len(down) > 1 && len(down) >= s.Target
	if len(down) > 0 && (!all || slices.Contains(standing, noticeNodes)) {
		out = append(out, cluster.Notice{
			ID: noticeNodes, Type: cluster.NoticeNodes, What: fmt.Sprintf("%d of %d nodes of group %s are not ready: %s", len(down), s.Target, s.Group,
				listed(down)),
			Impact: "Kubernetes moves their pods if other nodes have room.", Do: remedy.Group(s.Cluster.Name, s.Group), Passing: true,
		})
	}
	if all {
		out = append(out, cluster.Notice{
			ID: noticeAllNodes, Type: cluster.NoticeNodes, What: fmt.Sprintf("no node of group %s is ready: %s", s.Group, listed(down)),
			Impact: "Their pods have no other node in the group. Check the network first.", Do: remedy.Group(s.Cluster.Name, s.Group), Passing: true,
		})
	}
	return out
}

// RepairNoticeID identifies what RepairNotices tell of a group. When more nodes fail than people know of, that is another notice.
func RepairNoticeID(group string, extent repairplan.RepairExtent) string {
	return strings.TrimPrefix(string(extent)+" nodes of "+group, " ")
}

// RepairNotices tell of worker nodes that stay not ready and need a person, in one notice for each group. Control planes have
// notices of their own.
//
//workflowcheck:ignore The keys are sorted.
func RepairNotices(notes []repairplan.RepairNote) []cluster.Notice {
	left := map[string][]repairplan.RepairNote{}
	for _, n := range notes {
		if n.Do != "" && n.Group != cluster.ControlPlaneGroup {
			left[n.Group] = append(left[n.Group], n)
		}
	}
	var out []cluster.Notice
	for _, group := range slices.Sorted(maps.Keys(left)) {
		var names []string
		for _, n := range left[group] {
			names = append(names, n.Node)
		}
		first := left[group][0]
		out = append(out, cluster.Notice{
			ID: RepairNoticeID(group, first.Extent), Type: cluster.NoticeRepairStopped,
			What:   fmt.Sprintf("nodes of group %s are not ready: %s", group, listed(names)),
			Impact: "Manual action is needed. " + first.Node + " is " + first.Text + ".", Do: first.Do,
		})
	}
	return out
}

// mostListed limits the nodes that a notice names.
const mostListed = 5

func listed(names []string) string {
	if more := len(names) - mostListed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:mostListed], ", "), more)
	}
	return strings.Join(names, ", ")
}

// planeNotices tell of control planes that are down.
func planeNotices(s GroupStatus, seen health.Group) []cluster.Notice {
	var out []cluster.Notice
	name, ready := s.Cluster.Name, s.ready()
	means := "The other control planes keep the Kubernetes API running. Losing another one may take it down."
	if ready < plan.Quorum(s.Target) {
		means = "etcd may have lost quorum, in which case the Kubernetes API rejects writes."
	}
	for _, m := range s.Members {
		if !m.Degraded() && m.Phase != MemberFailed || outageExplains(seen, m) {
			continue
		}
		why := m.Note
		if m.Failure != nil {
			why = m.Failure.Message
		}
		do := "if it does not come back: " + remedy.Replace(name, m.Name) + "; if a change is blocked, first: " + remedy.Cancel(name)
		if m.Degraded() && ready < plan.Quorum(s.Target) { // no member can be removed from an etcd without quorum
			do = "start the machines that are stopped; if they are lost: " + remedy.Restore(name)
		}
		out = append(out, cluster.Notice{
			ID: "node " + m.Name, Type: cluster.NoticeControlPlane, What: "control plane " + m.Name + " is down: " + why,
			Impact: means, Passing: true, Since: m.NotReady, Do: do,
		})
	}
	return out
}

// outageExplains reports whether a control plane is not ready without being known to be down.
func outageExplains(g health.Group, m GroupMember) bool {
	isNew := g.Database.Outage(g.KnownSilent()) && !slices.Contains(g.Alerted, "node "+m.Name)
	return m.Degraded() && m.CloudState != cloud.MachineStopped && (slices.Contains(g.Database.NotServing, m.Name) || isNew)
}

// silenceNotices tell of a Kubernetes API that does not answer, unless its database explains that. Without the store the API is not asked,
// which neither begins nor ends its silence.
func silenceNotices(g health.Group) []cluster.Notice {
	if g.Silent.IsZero() || (g.Store != "" || g.Database.Fault != "") && !slices.Contains(g.Alerted, health.KeySilent) {
		return nil
	}
	c := g.Silence()
	if g.Database.Address != "" { // API servers get their time to start after an outage of the database
		c.Since = time.Time{}
	}
	return []cluster.Notice{c.Notice(cluster.NoticeKubernetes, true)}
}
