package clusterview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// problems returns the problems of a cluster: first missing workers, then what is down, the last run and what is left, then the groups.
func (s ClusterStatus) problems(now time.Time) []report.Problem {
	if s.Phase == cluster.PhaseReleased {
		return s.releaseProblems()
	}
	name := s.Cluster.Name
	if s.barred {
		return []report.Problem{s.unmanaged} // no other advice would work
	}
	s, out := lockOut(s)
	lockedOut := len(out) > 0
	if s.Workers != "" {
		out = append(out, report.Problem{What: s.Workers})
	}
	for _, m := range s.misplaced {
		out = append(out, m.Problem())
	}
	if s.Upgrade == nil {
		out = append(out, s.PauseProblem(name)...)
	}
	leading := len(out)
	out = slices.Concat(out, s.Owner.RolloutOrNone().Problems, nodeWorkProblems(name, s.NodeWork), s.lastRun())
	switch {
	case s.Upgrade != nil:
		if s.Upgrade.Blocked != "" {
			u := withWorseNode(*s.Upgrade, s.record)
			out = append(out, report.Problem{
				Node: blockedNode(*s.Upgrade).Name, What: "Blocked: " + s.Upgrade.Blocked, Do: unblockAdvice(name, u, isHeldByLoss(s, now)),
				Actions: unblockActions(u),
			})
		}
		for _, t := range awaitsOperator(*s.Upgrade, name) {
			out = append(out, report.Problem{What: "upgrade: " + t.What, Do: t.Do, Actions: t.Actions})
		}
	case s.Progress != nil && s.Progress.Blocked != "" && (s.Lifecycle == nil || s.Lifecycle.Running):
		out = append(out, report.Problem{
			What: "Blocked: " + s.Progress.Blocked, Do: "resume it with: " + remedy.Resume(name),
			Actions: report.Actions(report.ActionResume),
		})
	}
	out = slices.Concat(out, s.unmet, pausedWork(s.Doing), s.lostGroups(), repairOff(s), unfinished{s}.leftWork(), s.cutOff)
	if !lockedOut {
		out = slices.Concat(out, s.backupProblem(now), s.failedBackups(false))
	}
	if s.lacksControlPlanes() {
		causesFirst(s, out[leading:], now)
		return out // no group can work
	}
	if out = append(out, s.ofGroups...); s.Phase != cluster.PhaseDeleting {
		out = append(out, s.Owner.Problems()...)
	}
	causesFirst(s, out[leading:], now)
	return slices.Concat(out, s.typos, s.loss, openEndpoint(s.record), lacksIsolation(s), lacksRoles(s.record))
}

// repairOff tells of a cluster whose node groups were those of an older release.
func repairOff(s ClusterStatus) []report.Problem {
	if !s.record.Temporal.RepairOff || s.Phase != cluster.PhaseReady {
		return nil
	}
	return []report.Problem{{
		What: "repair is off, since the node groups were started again after an update",
		Do:   unfinished{s}.byOwner("the next apply of the cluster's file turns it on: " + remedy.ApplyEdited(remedy.File)),
	}}
}

// lacksRoles tells of a cluster that its account has refused roles or an issuer.
func lacksRoles(rec cluster.Record) []report.Problem {
	if rec.Roles.Lacks == "" || rec.Phase != cluster.PhaseReady {
		return nil
	}
	return []report.Problem{{What: rec.Roles.Lacks, Do: "when the account allows it, or spec.iam.roles asks for less, run: " + remedy.ApplyEdited(remedy.File)}}
}

// lacksIsolation tells of a cluster of an earlier release that has not got the defaults which keep pods from its keys.
func lacksIsolation(s ClusterStatus) []report.Problem {
	has, wanted := s.record.Spec, s.record.Spec.WithIsolation()
	var can []string
	if has.Network.PodMetadata != wanted.Network.PodMetadata {
		can = append(can, "read their node's machine config from the metadata service (spec.network.podMetadata)")
	}
	if has.ControlPlane.Namespaces != wanted.ControlPlane.Namespaces {
		can = append(can, "run on control planes (spec.controlPlane.namespaces)")
	}
	if len(can) == 0 || s.record.Phase != cluster.PhaseReady || s.Lifecycle != nil && s.Lifecycle.Running {
		return nil
	}
	do := "the next apply of its file ends that, and its plan says what stops working: " + remedy.ApplyEdited(remedy.File)
	if source := s.record.Owner.Source; source != "" {
		do = unfinished{s}.byOwner(remedy.Remedy(fmt.Sprintf("that ends when its source %q next applies its spec", source)))
	}
	return []report.Problem{{What: "the cluster lacks the default isolation of pods: those of every namespace can " + strings.Join(can, ", and "), Do: do}}
}

func openEndpoint(rec cluster.Record) []report.Problem {
	if what, do := plan.OpenEndpoint(rec); what != "" {
		return []report.Problem{{What: what, Do: do}}
	}
	return nil
}

// unblockAdvice lists the ways out of a blocked upgrade, the cheapest first. A retry does not help while a node is down.
func unblockAdvice(name string, s api.UpgradeStatus, nodeDown bool) remedy.Remedy {
	do, stop := "retry: "+remedy.Resume(name), "stop the upgrade: "+remedy.Cancel(name)
	if node, ok := nodeToSkip(s); ok {
		do += "; skip the node: " + remedy.SkipNode(name, node)
	}
	if nodeDown {
		do = "to repair a node that stays down, first " + stop + "; if all are back, " + do
	} else {
		do += "; " + stop
	}
	if s.Work == api.WorkReplace { // the cloud may not have the new machines
		do += "; keep the previous machines: " + remedy.Cancel(name) + ", then " + remedy.ApplyEdited(remedy.File) + " with their settings"
	}
	return do
}

// blockedNode returns the first blocked node of an upgrade, else the first failed one; zero if there is neither.
func blockedNode(s api.UpgradeStatus) api.NodeRoll {
	i := slices.IndexFunc(s.Nodes, func(n api.NodeRoll) bool { return n.State == upgradeplan.RolloutRunning && n.Blocked })
	if i < 0 {
		i = slices.IndexFunc(s.Nodes, func(n api.NodeRoll) bool { return n.State == upgradeplan.RolloutFailed })
	}
	if i < 0 {
		return api.NodeRoll{}
	}
	return s.Nodes[i]
}

// withWorseNode counts the only node that is worse after its turn as the last failed one. Without any, that is the canary whose soak has failed.
func withWorseNode(s api.UpgradeStatus, rec cluster.Record) api.UpgradeStatus {
	worse := rec.NodeBaselines
	if len(worse) == 0 && s.Soaked != "" {
		worse = []cluster.NodeBaseline{{Node: cluster.NodeAddress{Name: s.Soaked}}}
	}
	if len(worse) == 1 && worse[0].Replaced.IsZero() {
		s.Nodes = append(slices.Clip(s.Nodes), api.NodeRoll{RolloutNode: upgradeplan.RolloutNode{Name: worse[0].Node.Name, State: upgradeplan.RolloutFailed}})
	}
	return s
}

// nodeToSkip returns the blockedNode, or a placeholder. It reports whether the upgrade would skip it: no kubelet may get ahead of a control
// plane's API server.
func nodeToSkip(s api.UpgradeStatus) (string, bool) {
	n := blockedNode(s)
	if n.Name == "" {
		return remedy.Node, true
	}
	next := max(s.Stage-1, 0)
	if s.Work == api.WorkKubelet { // the API servers of this stage are done
		next++
	}
	follows := slices.ContainsFunc(s.Plan.Stages[min(next, len(s.Plan.Stages)):], func(p upgradeplan.StagePlan) bool {
		return p.Kind == upgradeplan.StageKubernetes
	})
	return n.Name, n.Role != cluster.RoleControlPlane || !follows
}

// lastRun tells of the failure of the last run.
func (s ClusterStatus) lastRun() []report.Problem {
	switch l, p := s.Lifecycle, s.Progress; {
	case l != nil && l.Failed():
		return []report.Problem{s.failedRun()}
	case l != nil && l.Running && p != nil && p.Failure != nil:
		ending := report.Problem{What: fmt.Sprintf("%s has failed and is ending: %s", l.Type, p.Failure.Kind.After(p.Failure.Message))}
		if p.Failure.Remedy != "" {
			ending.Do = "when it has ended, " + api.AdviceAfter(l.Type, s.Cluster.Name, p.Failure.Remedy)
		}
		return []report.Problem{ending}
	case l == nil && s.Failure != "" && s.record.Recovery == nil: // Temporal has forgotten the run, or cannot be asked
		return []report.Problem{runs.Lifecycle{Type: api.TypeProvisionCluster, Failure: s.Failure}.Problem(s.Cluster.Name)}
	}
	return nil
}

// failedRun is the problem of a last run that has failed. A deletion that has not begun may have meant another cluster.
func (s ClusterStatus) failedRun() report.Problem {
	p := s.Lifecycle.Problem(s.Cluster.Name)
	if own := s.Lifecycle.Remedy.Subcommand(); s.Lifecycle.Type == api.TypeApplyCluster && (s.Lifecycle.Remedy == "" || own == "apply" || own == "upgrade") {
		p.Do = unfinished{s}.byOwner(p.Do)
	}
	if l := s.Lifecycle; l.Type == api.TypeDeleteCluster && l.Remedy.Subcommand() != "delete" &&
		s.Phase != cluster.PhaseDeleting && s.Phase != cluster.PhaseDeleted {
		p.Do = "the cluster is unchanged; if you do want to delete it, run: " + remedy.Delete(s.Cluster.Name)
	}
	if s.Lifecycle.Type == api.TypeRotateSecrets && s.Lifecycle.Status == runs.Terminated { // no error names a command
		p.Do = remedy.Repeat()
	}
	return p
}

// lostGroups tells of node groups whose workflows do not run, for example after Temporal has lost its data.
func (s ClusterStatus) lostGroups() []report.Problem {
	if len(s.lost) == 0 || s.Phase != cluster.PhaseReady || s.Lifecycle != nil && s.Lifecycle.Running {
		return nil
	}
	if s.unmanaged.What == "" {
		return []report.Problem{WithoutWorkflows(s.lost)}
	}
	return []report.Problem{s.unmanaged}
}

// WithoutWorkflows is the problem of node groups whose workflows do not run.
func WithoutWorkflows(groups []string) report.Problem {
	return report.Problem{
		What: "Temporal does not have the workflows of these node groups, so Ichor neither scales nor repairs them: " + strings.Join(groups, ", "),
		Do:   "a worker starts them within minutes if the cluster answers; or start them with the cluster's file: " + remedy.StartGroups(remedy.File),
	}
}

// bindResumes binds every resume of a cluster to its pause: that of a blocked step would end it, too.
func (s ClusterStatus) bindResumes(all []report.Problem) []report.Problem {
	seen := &report.SeenPause{}
	if u := s.Upgrade; u != nil {
		seen = report.PauseSeenAs(u.Paused, u.State.Pause)
	} else if s.Pause != nil {
		seen.Since = s.Pause.Since
	}
	for _, p := range all {
		for i := range p.Actions {
			if p.Actions[i].Kind == report.ActionResume {
				p.Actions[i].Seen.Pause = seen
			}
		}
	}
	return all
}

// unblockActions are those of unblockAdvice.
func unblockActions(s api.UpgradeStatus) []report.Action {
	if node, ok := nodeToSkip(s); ok && node != remedy.Node {
		return []report.Action{{Kind: report.ActionResume}, {Kind: report.ActionSkipNode, Node: node}, {Kind: report.ActionCancel}}
	}
	return report.Actions(report.ActionResume, report.ActionCancel)
}
