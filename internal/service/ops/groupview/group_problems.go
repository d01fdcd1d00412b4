package groupview

import (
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
	switch isPool := catalog.Of(s.Cloud).NoPowerControl; {
	case s.Standalone:
		do = "check the cluster's control planes, and the workers' network path to them"
	case !isPool && s.Role == cluster.RoleControlPlane: // only their group knows whether a database is the cause
		do = "start control planes that are stopped, and reboot those that hang; if most of them stay down, " + restoreAdvice(s) + "; to " + do
	case isPool && !slices.ContainsFunc(s.Faults, live.MachineFault.OfHardware): // no cloud will report that they are gone
		do += "; if their machines are dead or have lost their configs, correct the pool, and " + restoreAdvice(s).WithFile(true)
	}
	return report.Problem{What: "the Kubernetes API has not answered since " + since + ", so the state of the nodes is unknown", Do: do, Down: s.Silent}
}

func restoreAdvice(s api.GroupStatus) remedy.Remedy {
	return "restore the cluster (with the datastore etcd, changes since the last backup are lost): " + remedy.Restore(s.Cluster.Name)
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
	return map[report.ActionKind]remedy.Remedy{report.ActionRestore: restoreAdvice(s), report.ActionReplace: replaceAdvice(s, m)}[controlPlaneAction(s, m)]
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

// recovery is health.Node.Recovery. planes knows the state of the database.
func (c Cluster) recovery(s, planes api.GroupStatus, m api.GroupMember) remedy.Remedy {
	if c.Record.Nodes[m.Name].Reused { // commands want another name then
		m.Name = c.Record.UniqueName(s.Group, cluster.NodeAddress{Name: m.Name, MachineID: m.ID})
	}
	switch {
	case m.Lost || m.Phase == api.MemberFailed:
		return controlPlaneAdvice(s, m)
	case m.Degraded() || m.CloudNote != "":
		return nodeAdvice(s, planes, m)
	}
	return ""
}

// nodesDown has a problem for each node that is not ready any more, and for each control plane that has failed: only a command takes that
// out of etcd, and the group makes no other.
func (c Cluster) nodesDown(s, planes api.GroupStatus) (out []report.Problem) {
	for _, m := range s.Members {
		switch down := m.Conditions.Failing(health.NodeReady); {
		case m.Phase == api.MemberFailed && s.Role == cluster.RoleControlPlane:
			out = append(out, report.Problem{
				Group: s.Group, Node: m.Name, What: failureText(m), Do: c.recovery(s, planes, m), Actions: nodeActions(s, m), Down: m.Since,
			})
		case len(down) > 0:
			p := report.ProblemOf(s.Group, down[0])
			if m.CloudState == cloud.MachineStopped || !planes.InOutage() {
				p.Actions, p.Down = nodeActions(s, m), down[0].Since
			}
			out = append(out, p)
		}
	}
	return out
}

// silence tells once for all groups that their nodes cannot be read, unless a problem of the database or a lock-out explains that.
func (c Cluster) silence(groups []api.GroupStatus, planes api.GroupStatus) []report.Problem {
	if planes.APISilent() && planes.InOutage() && !c.LockedOut {
		do, known := planes.Observed(nil, time.Time{}).SilenceRemedy(), "; the database answers the Ichor workers, and control planes run"
		if do == "" {
			return nil
		}
		if planes.Database.Replica.Generation > 0 {
			known = "; the control plane runs"
		}
		return []report.Problem{{What: NodesUnreadable(planes).What + known, Do: do, Down: planes.Silent}}
	}
	for _, s := range append([]api.GroupStatus{planes}, groups...) {
		if s.Store != "" || s.APISilent() && !c.LockedOut {
			return []report.Problem{NodesUnreadable(s)}
		}
	}
	return nil
}

// sizeProblem has the reasons why a group does not have its size, or would not get another.
func sizeProblem(s api.GroupStatus, now time.Time) []report.Problem {
	lacks, growth := s.LacksMachines(), api.GrowthAdvice(s)
	failed := func(m api.GroupMember) bool { return m.Phase == api.MemberFailed }
	if s.Role == cluster.RoleControlPlane && slices.ContainsFunc(s.Members, failed) {
		s.Members, s.Failure = slices.DeleteFunc(slices.Clone(s.Members), failed), nil // nodesDown has them
	}
	if !lacks {
		s.Backoff = nil // what could not be created is not wanted any more
	}
	reasons := Obstacles(s, now)
	if len(reasons) == 0 {
		return nil
	}
	p := report.Problem{Group: s.Group, What: "group " + s.Group + ": " + strings.Join(reasons, "; "), Do: groupAdvice(s, lacks, growth, now)}
	if s.Paused != nil || s.Blocked != "" {
		p.Actions = []report.Action{{Kind: report.ActionResumeGroup, Group: s.Group, Seen: report.Seen{Pause: report.PauseSeenAs(s.Paused != nil, s.Paused)}}}
	} else if why := api.GrowthFailure(s); p.Do == growth && why != nil && why.Kind != fault.Capacity && why.Reason != fault.BeyondMax {
		p.Actions = []report.Action{{Kind: report.ActionResumeGroup, Group: s.Group, Retry: true, Seen: report.Seen{Pause: &report.SeenPause{}}}}
	}
	return []report.Problem{p}
}

// groupAdvice is the remedy for the obstacles of a group. The workers come before growth, whose remedies need them.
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
	case s.Silent.IsZero() && s.ReadTooOld(now):
		return "check the workers: " + remedy.Doctor()
	case !s.Ending && (s.Backoff != nil || failed):
		return growth
	}
	return "show its machines with: " + remedy.Group(s.Cluster.Name, s.Group)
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
