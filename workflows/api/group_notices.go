package api

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// IDs of the notices about node groups.
const (
	noticeGrowth = "growth"
	noticeSilent = "silent"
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
	var out []cluster.Notice
	name := s.Cluster.Name
	if s.Blocked != "" {
		out = append(out, cluster.Notice{
			ID: "blocked", Type: cluster.NoticeGroupBlocked, What: fmt.Sprintf("node group %s is blocked: %s", s.Group, s.Blocked),
			Impact: "It cannot create, repair or delete machines until it is resumed.", Do: remedy.ResumeGroup(name, s.Group),
		})
	}
	out = slices.Concat(out, groupWaitNotices(s, standing), FaultNotices(s))
	if s.Role == cluster.RoleControlPlane {
		return slices.Concat(out, planeNotices(s, standing), silenceNotices(s, standing), EtcdNotices(name, s.Etcd),
			LeaderNotices(s), DatabaseNotices(s, standing), DatabaseWarnings(s), DatabaseRisks(s))
	}
	return append(append(out, nodeNotices(s, standing)...), growthNotices(s, slices.Contains(standing, noticeGrowth), now)...)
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

// growthNotices tell of a group that lacks machines and backs off, since it could not create them. The notice stands while it tries
// again. A former back-off says nothing about machines that are requested later.
func growthNotices(s GroupStatus, stands bool, now time.Time) []cluster.Notice {
	if b := s.Backoff; b == nil || !s.LacksMachines() || !stands && !now.Before(b.Until) {
		return nil
	}
	ready := 0
	for _, m := range s.Members {
		if m.Ready() {
			ready++
		}
	}
	what := "node group " + s.Group + " cannot create its machines"
	if why := GrowthFailure(s); why != nil {
		what += fmt.Sprintf(": %s (%s)", why.Message, why.Kind)
	}
	return []cluster.Notice{{
		ID: noticeGrowth, Type: cluster.NoticeCannotGrow, What: what,
		Impact: fmt.Sprintf("%d of %d nodes are ready. The group retries automatically.", ready, s.Target),
		Do:     GrowthAdvice(s), Passing: true, Since: s.Backoff.Since,
	}}
}

// StoreAdvice is the remedy for a store that the workers cannot read.
var StoreAdvice = "give the workers access to their store again, then check it: " + remedy.Doctor()

// planeNotices tell of control planes that are down.
func planeNotices(s GroupStatus, standing []string) []cluster.Notice {
	var out []cluster.Notice
	name, ready := s.Cluster.Name, 0
	for _, m := range s.Members {
		if m.Ready() {
			ready++
		}
	}
	means := "The other control planes keep the Kubernetes API running. Losing another one may take it down."
	if ready < plan.Quorum(s.Target) {
		means = "etcd may have lost quorum, in which case the Kubernetes API rejects writes."
	}
	for _, m := range s.Members {
		if !m.Degraded() && m.Phase != MemberFailed || outageExplains(s, m, standing) {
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

// silenceNotices tell of a Kubernetes API or a store that does not answer.
func silenceNotices(s GroupStatus, standing []string) []cluster.Notice {
	var out []cluster.Notice
	if s.Store != "" {
		out = append(out, cluster.Notice{
			ID: "store", Type: cluster.NoticeStore, What: "the workers cannot read the store: " + s.Store, Do: StoreAdvice, Passing: true,
			Impact: "Pods keep running; backups, changes, node repair and node monitoring have stopped.",
		})
	}
	// Without the store the API is not asked, which neither begins nor ends its silence.
	if !s.Silent.IsZero() && (s.Store == "" && s.Database.Fault == "" || slices.Contains(standing, noticeSilent)) {
		n := cluster.Notice{
			ID: noticeSilent, Type: cluster.NoticeKubernetes, What: "the Kubernetes API is unreachable",
			Impact: "Pods keep running; scheduling and node repair have stopped.", Do: cmp.Or(SilentAdvice(s), remedy.Status(s.Cluster.Name)), Passing: true,
		}
		if s.Database.Address == "" { // else API servers get their time to start after an outage of the database
			n.Since = s.Silent
		}
		out = append(out, n)
	}
	return out
}

// EtcdNotices tell of problems of a cluster's etcd.
func EtcdNotices(name string, problems []live.EtcdProblem) []cluster.Notice {
	var out []cluster.Notice
	for _, p := range problems {
		if p.Node != "" {
			what := " is not a member of etcd"
			if p.Learner {
				what = " does not vote in etcd; a learner that takes more than ten minutes will not catch up"
			}
			out = append(out, cluster.Notice{
				ID: "member " + p.Node, Type: cluster.NoticeEtcdMember, What: "control plane " + p.Node + what,
				Impact: "etcd has one member less, so it tolerates fewer failures.", Do: remedy.ReplaceMember(name, p.Node), Passing: true,
			})
			continue
		}
		out = append(out, cluster.Notice{
			ID: "alarm " + p.Alarm, Type: cluster.NoticeEtcdAlarm, What: "etcd has raised an alarm: " + p.Alarm,
			Impact: "While an alarm is raised, etcd rejects writes.",
			Do:     remedy.Remedy(p.Advice),
		})
	}
	return out
}

// LeaderNotices tell of a controller manager or a scheduler without a leader.
func LeaderNotices(s GroupStatus) []cluster.Notice {
	var out []cluster.Notice
	for _, component := range s.Leaderless {
		means := "Pods keep running, but failed ones are not replaced, and nodes that fail still count as Ready."
		if component == upgradeplan.ComponentScheduler {
			means = "Pods keep running, but new ones are not scheduled."
		}
		out = append(out, cluster.Notice{
			ID: "leader " + component, Type: cluster.NoticeLeader, What: component + " has no leader", Impact: means, Passing: true,
			Do: "the logs of its pods in kube-system have the cause; if that is a config patch, correct it, and commit it or run: " +
				remedy.ApplyEdited(remedy.File),
		})
	}
	return out
}

// FaultNotices tell of the faults of a pool's machines.
func FaultNotices(s GroupStatus) (out []cluster.Notice) {
	for _, f := range s.Faults {
		means := cmp.Or(map[live.FaultKind]string{
			live.FaultIdentity: "The node works, but Ichor cannot reset its machine.",
			live.FaultVIP:      "The endpoint answers only while another control plane has that address.",
		}[f.Kind], "The node is Ready, but its pods cannot use that volume.")
		out = append(out, cluster.Notice{
			ID: cmp.Or(f.Volume, "machine") + " of " + f.Node, Type: cluster.NoticeMachine, What: f.Node + ": " + f.What,
			Impact: means, Do: f.Do, Passing: true,
		})
	}
	return out
}
