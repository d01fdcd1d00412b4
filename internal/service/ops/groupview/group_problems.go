package groupview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// NodesUnreadable says why, and since when, the state of a group's nodes is unknown.
func NodesUnreadable(s api.GroupStatus) report.Problem {
	since := s.Silent.Local().Format(time.DateTime)
	if s.Store != "" {
		return report.Problem{
			What: "the workers cannot read the store (" + s.Store + "), so the state of the nodes is unknown since " + since, Do: health.StoreRemedy,
		}
	}
	do := "check its control planes: " + remedy.Group(s.Cluster.Name, cluster.ControlPlaneGroup)
	if catalog.Of(s.Cloud).NoPowerControl && !slices.ContainsFunc(s.Faults, live.MachineFault.OfHardware) { // no cloud will report that they are gone
		do += "; if their machines are dead or have lost their configs, correct the pool, and restore the cluster " +
			"(with the datastore etcd, changes since the last backup are lost): " + remedy.Restore(s.Cluster.Name).WithFile(true)
	}
	return report.Problem{What: "the Kubernetes API has not answered since " + since + ", so the state of the nodes is unknown", Do: do}
}

// recoveryAdvice is the remedy for a machine that was ready. No command replaces machines of a
// stand-alone group.
func recoveryAdvice(s api.GroupStatus, m api.GroupMember) remedy.Remedy {
	var last remedy.Remedy
	switch {
	case s.Standalone:
	case s.Role != cluster.RoleControlPlane:
		last = replaceAdvice(s, m)
	default:
		last = controlPlaneAdvice(s, m)
	}
	first := map[cloud.MachineState]remedy.Remedy{cloud.MachineStopped: remedy.StartMachine(), cloud.MachineFailed: remedy.RebootMachine()}[m.CloudState]
	switch {
	case last == "":
		return first
	case first != "":
		return first + ", or " + last
	case s.Cloud.HasPool():
		return "if it does not come back, " + last + " (without a free machine, repair its own first, or add one to the pool and apply the spec)"
	}
	return "if it does not come back, " + last
}

func replaceAdvice(s api.GroupStatus, m api.GroupMember) remedy.Remedy {
	return "replace it: " + remedy.Losing(remedy.Replace(s.Cluster.Name, m.Name), strings.Fields(m.Holds)...)
}

// controlPlaneAdvice is the remedy for a control plane that does not come back. A replacement needs the quorum of the others, and a restore
// needs proof that it is lost, which only the cloud gives. The only control plane has neither while its machine runs, unless it has a replica.
func controlPlaneAdvice(s api.GroupStatus, m api.GroupMember) remedy.Remedy {
	return map[report.ActionKind]remedy.Remedy{
		report.ActionRestore: "restore the cluster (with the datastore etcd, changes since the last backup are lost): " + remedy.Restore(s.Cluster.Name),
		report.ActionReplace: replaceAdvice(s, m),
	}[controlPlaneAction(s, m)]
}

func controlPlaneAction(s api.GroupStatus, m api.GroupMember) report.ActionKind {
	voters, down := 0, 0
	for _, o := range s.Members {
		if o.Counted() && (o.Phase == api.MemberReady || o.Lost) {
			voters++
			if o.Lost || o.CloudState == cloud.MachineStopped || o.CloudState == cloud.MachineFailed && (o.Degraded() || s.APISilent()) {
				down++
			}
		}
	}
	switch {
	case s.Database.Replica.Generation > 0, down > 0 && (down == voters || voters > 2 && 2*down >= voters):
		return report.ActionRestore
	case voters == 1 && m.Phase == api.MemberReady:
		return ""
	}
	return report.ActionReplace
}

// GroupProblems are the problems that a group knows of, each with a remedy.
func GroupProblems(s api.GroupStatus, now time.Time) []report.Problem {
	own := s
	if s.APISilent() && s.InOutage() {
		own.Silent, own.Read = time.Time{}, time.Time{}
	}
	return append(DatabaseProblems(s), OwnProblems(own, s, cluster.Record{}, now)...)
}

// OwnProblems are the reasons why a group does not have its size. planes knows the state of the database. rec may be zero.
func OwnProblems(s, planes api.GroupStatus, rec cluster.Record, now time.Time) []report.Problem {
	lacks, growth := s.LacksMachines(), api.GrowthAdvice(s)
	var out []report.Problem
	var others []api.GroupMember
	for _, m := range s.Members {
		switch {
		case m.Degraded():
			p := problemOf(s, health.OfNode(observeNode(s, planes, rec, m)).Failing(health.NodeReady)[0])
			if m.CloudState == cloud.MachineStopped || !planes.InOutage() {
				p.Actions = nodeActions(s, m)
			}
			out = append(out, p)
		case m.Phase == api.MemberFailed && s.Role == cluster.RoleControlPlane:
			// Only a command takes a control plane out of etcd; the group makes no other.
			out = append(out, report.Problem{
				Group: s.Group, Node: m.Name, What: failureText(m), Do: controlPlaneAdvice(s, asTyped(s, rec, m)), Actions: nodeActions(s, m),
			})
			s.Failure = nil // which is this one's
		default:
			others = append(others, m)
		}
	}
	read := s // the caller may have told of the silence already
	read.Silent = cmp.Or(s.Silent, planes.Silent)
	all := health.OfGroup(observe(read, planes, rec, now))
	for _, c := range slices.Concat(all.Failing(health.EtcdHealthy, health.LeadersElected, health.ZonesBalanced),
		all.Failing(health.MachineRunning, health.ServicesRunning, health.VolumesReady, health.HardwareMatches)) {
		// The problem of a node that is down has the state of its machine.
		if c.Type != health.MachineRunning || slices.ContainsFunc(others, func(m api.GroupMember) bool { return m.Name == c.Node }) {
			out = append(out, problemOf(s, c))
		}
	}
	s.Members = others
	s.Database = live.DatabaseHealth{} // databaseProblems has it
	s.Unknown = nil                    // they are shown, and left alone
	if !lacks {
		s.Backoff = nil // what could not be created is not wanted any more
	}
	if rest := GroupConditions(s, now); len(rest) > 0 {
		p := report.Problem{Group: s.Group, What: "group " + s.Group + ": " + strings.Join(rest, "; "), Do: groupAdvice(s, lacks, growth, now)}
		if s.Paused != nil || s.Blocked != "" {
			p.Actions = []report.Action{
				{Kind: report.ActionResumeGroup, Group: s.Group, Seen: report.Seen{Pause: report.PauseSeenAs(s.Paused != nil, s.Paused)}},
			}
		} else if why := api.GrowthFailure(s); p.Do == growth && why != nil && why.Kind != fault.Capacity && why.Reason != fault.BeyondMax {
			p.Actions = []report.Action{{Kind: report.ActionResumeGroup, Group: s.Group, Retry: true, Seen: report.Seen{Pause: &report.SeenPause{}}}}
		}
		out = append(out, p)
	}
	return out
}

// groupAdvice is the remedy for the conditions of a group. The workers and their store come before growth, whose remedies need both.
// A machine stays failed after the back-off, which ends when another one joins.
func groupAdvice(s api.GroupStatus, lacks bool, growth remedy.Remedy, now time.Time) remedy.Remedy {
	failed := slices.ContainsFunc(s.Members, func(m api.GroupMember) bool {
		return m.Failure != nil && (lacks || m.Failure.Reason == fault.BeyondMax)
	})
	switch {
	case s.PausedWatch != "":
		return s.PausedWatch
	case s.Paused != nil || s.Blocked != "":
		return "resume it with: " + remedy.ResumeGroup(s.Cluster.Name, s.Group)
	case s.Store != "":
		return health.StoreRemedy
	case s.Silent.IsZero() && s.ReadTooOld(now):
		return "check the workers: " + remedy.Doctor()
	case !s.Ending && (s.Backoff != nil || failed):
		return growth
	}
	return "show its machines with: " + remedy.Group(s.Cluster.Name, s.Group)
}

// DatabaseProblems are those of a cluster with kine. In an outage they explain a silent API.
func DatabaseProblems(planes api.GroupStatus) (out []report.Problem) {
	if planes.Store != "" {
		return nil // nothing was asked
	}
	seen := planes.Observed(nil, time.Time{})
	for _, c := range health.OfGroup(seen).Failing(health.DatabaseHealthy, health.DatabaseSafe) {
		if !isWarning(c) {
			p := problemOf(planes, c)
			p.What += ". " + c.Impact
			out = append(out, p)
		}
	}
	if do := seen.SilenceRemedy(); do != "" && planes.APISilent() {
		known := "; the database answers the Ichor workers, and control planes run"
		if planes.Database.Replica.Generation > 0 {
			known = "; the control plane runs"
		}
		out = append(out, report.Problem{What: NodesUnreadable(planes).What + known, Do: do})
	}
	return out
}

// DatabaseWarnings tell of a database that works, but has lost writes, or whose CA expires.
func DatabaseWarnings(planes api.GroupStatus) (out []report.Problem) {
	for _, c := range health.OfGroup(planes.Observed(nil, time.Time{})).Failing(health.DatabaseSafe) {
		if isWarning(c) {
			out = append(out, problemOf(planes, c))
		}
	}
	return out
}

func isWarning(c health.Condition) bool {
	return c.Reason == health.DatabaseWentBack || c.Reason == health.DatabaseCAExpiring
}

// nodeAdvice is recoveryAdvice, unless the database may be why a running machine's node is not ready.
func nodeAdvice(s, planes api.GroupStatus, m api.GroupMember) remedy.Remedy {
	do := recoveryAdvice(s, m)
	switch {
	case m.CloudState == cloud.MachineStopped || m.CloudState == cloud.MachineFailed:
	case planes.InOutage():
		return ""
	case !planes.Database.WentBack.IsZero():
		restart := "if its Node object was lost, register it again: " + remedy.RestartKubelet(m.Address)
		if do == "" {
			return restart
		}
		return restart + "; " + do
	}
	return do
}

// nodeActions are those for a node that does not come back.
func nodeActions(s api.GroupStatus, m api.GroupMember) []report.Action {
	kind := report.ActionReplace
	if s.Role == cluster.RoleControlPlane {
		kind = controlPlaneAction(s, m)
	}
	switch {
	case s.Standalone || kind == "":
		return nil
	case kind == report.ActionRestore:
		return report.Actions(kind)
	}
	return []report.Action{{Kind: kind, Group: s.Group, Node: m.Name}}
}
