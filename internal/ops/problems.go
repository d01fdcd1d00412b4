package ops

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/catalog"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// The health of a cluster, and the results of checks.
const (
	StateOK      = "ok"
	StateWarning = "warning"
	StateProblem = "problem"
	StateUnknown = "unknown"
)

// Problem is a problem and its remedy.
type Problem struct {
	What string        `json:"what"`
	Do   remedy.Remedy `json:"do,omitempty"`
	// Actions are the requests among Do that the API takes.
	Actions []Action `json:"actions,omitempty"`
}

// String returns the problem and its remedy on one line.
func (t Problem) String() string {
	if t.Do == "" {
		return t.What
	}
	return t.What + "; " + string(t.Do)
}

// problems returns the problems of a cluster: first missing workers, then the last run and what is left, then the groups.
func (s ClusterStatus) problems(now time.Time) []Problem {
	if s.Phase == cluster.PhaseReleased {
		return s.releaseProblems()
	}
	name := s.Cluster.Name
	var out []Problem
	if s.Workers != "" {
		out = append(out, Problem{What: s.Workers})
	}
	for _, m := range s.misplaced {
		out = append(out, m.Problem())
	}
	if s.Upgrade == nil {
		out = append(out, s.PauseProblem(name)...)
	}
	out = slices.Concat(out, s.Owner.turn().problems, nodeWorkProblems(name, s.NodeWork), s.lastRun())
	switch {
	case s.Upgrade != nil:
		if s.Upgrade.Blocked != "" {
			out = append(out, Problem{
				What: "Blocked: " + s.Upgrade.Blocked, Do: unblockAdvice(name, *s.Upgrade),
				Actions: unblockActions(*s.Upgrade),
			})
		}
		for _, t := range awaitsOperator(*s.Upgrade, name) {
			out = append(out, Problem{What: "upgrade: " + t.What, Do: t.Do, Actions: t.Actions})
		}
	case s.Progress != nil && s.Progress.Blocked != "" && (s.Lifecycle == nil || s.Lifecycle.Running):
		out = append(out, Problem{
			What: "Blocked: " + s.Progress.Blocked, Do: "resume it with: " + remedy.Resume(name),
			Actions: actions(ActionResume),
		})
	}
	out = slices.Concat(out, s.unmet, pausedWork(s.Doing), s.lostGroups(), s.leftWork(), s.cutOff, s.backupProblem(now))
	if s.lacksControlPlanes() {
		return out // no group can work
	}
	return slices.Concat(out, s.problemsOfGroups(now), s.Owner.refusedFiles(), s.slips)
}

// problemsOfGroups begins with what concerns all groups alike.
func (s ClusterStatus) problemsOfGroups(now time.Time) []Problem {
	planes := ControlPlanesIn(s.Groups)
	out := databaseProblems(planes)
	silent := planes.APISilent() && planes.InOutage() // it is told once
	for _, g := range s.Groups {
		if !g.Silent.IsZero() && !silent {
			silent = true
			out = append(out, nodesUnreadable(g))
		}
		if !g.Silent.IsZero() {
			g.Silent, g.Store, g.Read, g.Leaderless = time.Time{}, "", time.Time{}, nil
		}
		if s.Lifecycle != nil && s.Lifecycle.Running {
			// The operation may be replacing a member. An alarm may be why it waits.
			g.Etcd = slices.DeleteFunc(slices.Clone(g.Etcd), func(p cluster.EtcdProblem) bool { return p.Alarm == "" })
		}
		out = append(out, ownProblems(g, planes, s.record, now)...)
	}
	return out
}

// unblockAdvice lists the ways out of a blocked upgrade, the cheapest first.
func unblockAdvice(name string, s api.UpgradeStatus) remedy.Remedy {
	do := "retry: " + remedy.Resume(name)
	if node, ok := nodeToSkip(s); ok {
		do += "; skip the node: " + remedy.SkipNode(name, node)
	}
	do += "; stop the upgrade: " + remedy.Cancel(name)
	if s.Work == api.WorkReplace { // the cloud may not have the new machines
		do += "; keep the previous machines: " + remedy.Cancel(name) + ", then " + remedy.ApplyEdited(remedy.File) + " with their settings"
	}
	return do
}

// nodeToSkip returns the first blocked node of an upgrade, else the first failed one, else a placeholder. It reports whether the upgrade
// would skip it: no kubelet may get ahead of a control plane's API server.
func nodeToSkip(s api.UpgradeStatus) (string, bool) {
	i := slices.IndexFunc(s.Nodes, func(n api.NodeRoll) bool { return n.State == upgradeplan.RolloutRunning && n.Blocked })
	if i < 0 {
		i = slices.IndexFunc(s.Nodes, func(n api.NodeRoll) bool { return n.State == upgradeplan.RolloutFailed })
	}
	if i < 0 {
		return remedy.Node, true
	}
	next := max(s.Stage-1, 0)
	if s.Work == api.WorkKubelet { // the API servers of this stage are done
		next++
	}
	follows := slices.ContainsFunc(s.Plan.Stages[min(next, len(s.Plan.Stages)):], func(p upgradeplan.StagePlan) bool {
		return p.Kind == upgradeplan.StageKubernetes
	})
	return s.Nodes[i].Name, s.Nodes[i].Role != cluster.RoleControlPlane || !follows
}

// lastRun tells of the failure of the last run.
func (s ClusterStatus) lastRun() []Problem {
	switch l, p := s.Lifecycle, s.Progress; {
	case l != nil && l.failed():
		return []Problem{s.failedRun()}
	case l != nil && l.Running && p != nil && p.Failure != nil:
		ending := Problem{What: fmt.Sprintf("%s has failed and is ending: %s (%s)", l.Type, p.Failure.Message, p.Failure.Kind)}
		if p.Failure.Remedy != "" {
			ending.Do = "when it has ended, " + api.AdviceAfter(l.Type, s.Cluster.Name, p.Failure.Remedy)
		}
		return []Problem{ending}
	case l == nil && s.Failure != "" && s.record.Recovery == nil: // Temporal has forgotten the run, or cannot be asked
		return []Problem{Lifecycle{Type: api.TypeProvisionCluster, Failure: s.Failure}.problem(s.Cluster.Name)}
	}
	return nil
}

// failedRun is the problem of a last run that has failed. A deletion that has not begun may have meant another cluster.
func (s ClusterStatus) failedRun() Problem {
	p := s.Lifecycle.problem(s.Cluster.Name)
	if s.Lifecycle.Type == api.TypeDeleteCluster && s.Phase != cluster.PhaseDeleting && s.Phase != cluster.PhaseDeleted {
		p.Do = "the cluster is unchanged; if you do want to delete it, run: " + remedy.Delete(s.Cluster.Name)
	}
	if s.Lifecycle.Type == api.TypeRotateSecrets && s.Lifecycle.Status == terminated { // no error names a command
		p.Do = remedy.Repeat()
	}
	return p
}

// lostGroups tells of node groups whose workflows do not run, for example after Temporal has lost its data.
func (s ClusterStatus) lostGroups() []Problem {
	if len(s.lost) == 0 || s.Phase != cluster.PhaseReady || s.Lifecycle != nil && s.Lifecycle.Running {
		return nil
	}
	return []Problem{WithoutWorkflows(s.lost)}
}

// WithoutWorkflows is the problem of node groups whose workflows do not run.
func WithoutWorkflows(groups []string) Problem {
	return Problem{
		What: "Temporal does not have the workflows of these node groups, so Ichor neither scales nor repairs them: " + strings.Join(groups, ", "),
		Do:   "start them with the cluster's file: " + remedy.StartGroups(remedy.File),
	}
}

// nodesUnreadable says why, and since when, the state of a group's nodes is unknown.
func nodesUnreadable(s api.GroupStatus) Problem {
	since := s.Silent.Local().Format(time.DateTime)
	if s.Store != "" {
		return Problem{What: "the workers cannot read the store (" + s.Store + "), so the state of the nodes is unknown since " + since, Do: api.StoreAdvice}
	}
	do := "check its control planes: " + remedy.Group(s.Cluster.Name, cluster.ControlPlaneGroup)
	if catalog.Of(s.Cloud).NoPowerControl && len(s.Faults) == 0 { // no cloud will report that they are gone
		do += "; if their machines are dead or have lost their configs, correct the pool, and restore the cluster " +
			"(with the datastore etcd, changes since the last backup are lost): " + remedy.Restore(s.Cluster.Name).WithFile(true)
	}
	return Problem{What: "the Kubernetes API has not answered since " + since + ", so the state of the nodes is unknown", Do: do}
}

// problem is a run that has ended without success.
func (l Lifecycle) problem(name string) Problem {
	verdict := " has failed: "
	if l.Status == canceled || l.Status == terminated {
		verdict = " has ended: "
	}
	kind := l.Type
	if l.RunsAs() == api.TypeProvisionCluster { // also an apply that creates, whose machines people may not want to keep
		kind = api.TypeProvisionCluster
	}
	return Problem{What: l.Type + verdict + l.Failure, Do: api.AdviceAfter(kind, name, l.Remedy)}
}

// recoveryAdvice is the remedy for a machine that was ready. No command replaces machines of a
// stand-alone group.
func recoveryAdvice(s api.GroupStatus, m api.GroupMember) remedy.Remedy {
	var last remedy.Remedy
	switch {
	case s.Standalone:
	case s.Role != cluster.RoleControlPlane:
		last = "replace it: " + remedy.Replace(s.Cluster.Name, m.Name)
	default:
		last = controlPlaneAdvice(s, m)
	}
	switch stopped := m.CloudState == cloud.MachineStopped; {
	case stopped && last == "":
		return remedy.StartMachine()
	case stopped:
		return remedy.StartMachine() + ", or " + last
	case last == "":
		return ""
	case s.Cloud.HasPool():
		return "if it does not come back, " + last + " (without a free machine, repair its own first, or add one to the pool and apply the spec)"
	}
	return "if it does not come back, " + last
}

// controlPlaneAdvice is the remedy for a control plane that does not come back. A replacement needs the quorum of the others, and a restore
// needs proof that it is lost, which only the cloud gives. The only control plane has neither while its machine runs, unless it has a replica.
func controlPlaneAdvice(s api.GroupStatus, m api.GroupMember) remedy.Remedy {
	return map[ActionKind]remedy.Remedy{
		ActionRestore: "restore the cluster (with the datastore etcd, changes since the last backup are lost): " + remedy.Restore(s.Cluster.Name),
		ActionReplace: "replace it: " + remedy.Replace(s.Cluster.Name, m.Name),
	}[controlPlaneAction(s, m)]
}

func controlPlaneAction(s api.GroupStatus, m api.GroupMember) ActionKind {
	voters, down := 0, 0
	for _, o := range s.Members {
		if o.Counted() && (o.Phase == api.MemberReady || o.Lost) {
			voters++
			if o.Lost || o.CloudState == cloud.MachineStopped {
				down++
			}
		}
	}
	switch {
	case s.Database.Replica.Generation > 0, down > 0 && (down == voters || voters > 2 && 2*down >= voters):
		return ActionRestore
	case voters == 1 && m.Phase == api.MemberReady:
		return ""
	}
	return ActionReplace
}

// GroupProblems are the problems that a group knows of, each with a remedy.
func GroupProblems(s api.GroupStatus, now time.Time) []Problem {
	own := s
	if s.APISilent() && s.InOutage() {
		own.Silent, own.Read = time.Time{}, time.Time{}
	}
	return append(databaseProblems(s), ownProblems(own, s, cluster.Record{}, now)...)
}

// ownProblems are the reasons why a group does not have its size. planes knows the state of the database. rec may be zero.
func ownProblems(s, planes api.GroupStatus, rec cluster.Record, now time.Time) []Problem {
	lacks, growth := s.LacksMachines(), api.GrowthAdvice(s)
	var out []Problem
	var others []api.GroupMember
	for _, m := range s.Members {
		typed := m // as commands want it named
		if rec.Nodes[m.Name].Reused {
			typed.Name = rec.UniqueName(s.Group, cluster.NodeAddress{Name: m.Name, MachineID: m.ID})
		}
		switch {
		case m.Degraded():
			p := Problem{What: m.Name + ": " + m.Note, Do: nodeAdvice(s, planes, typed)}
			if m.CloudState == cloud.MachineStopped || !planes.InOutage() {
				p.Actions = nodeActions(s, m)
			}
			out = append(out, p)
		case m.Phase == api.MemberFailed && s.Role == cluster.RoleControlPlane:
			// Only a command takes a control plane out of etcd; the group makes no other.
			out = append(out, Problem{What: failureText(m), Do: controlPlaneAdvice(s, typed), Actions: nodeActions(s, m)})
			s.Failure = nil // which is this one's
		default:
			others = append(others, m)
		}
	}
	for _, n := range slices.Concat(api.EtcdNotices(s.Cluster.Name, s.Etcd), api.LeaderNotices(s), api.FaultNotices(s)) {
		out = append(out, Problem{What: n.What, Do: n.Do})
	}
	s.Members = others
	s.Database = cluster.DatabaseHealth{} // databaseProblems has it
	s.Unknown = nil                       // they are shown, and left alone
	if !lacks {
		s.Backoff = nil // what could not be created is not wanted any more
	}
	if rest := GroupConditions(s, now); len(rest) > 0 {
		p := Problem{What: "group " + s.Group + ": " + strings.Join(rest, "; "), Do: groupAdvice(s, lacks, growth, now)}
		if s.Paused != nil || s.Blocked != "" {
			p.Actions = []Action{{Kind: ActionResumeGroup, Group: s.Group, Seen: Seen{Pause: seenPause(s.Paused != nil, s.Paused)}}}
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
		return api.StoreAdvice
	case s.Silent.IsZero() && readTooOld(s, now):
		return "check the workers: " + remedy.Doctor()
	case !s.Ending && (s.Backoff != nil || failed):
		return growth
	}
	return "show its machines with: " + remedy.Group(s.Cluster.Name, s.Group)
}
