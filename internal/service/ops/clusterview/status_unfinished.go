package clusterview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// unfinished finds what operations have left.
type unfinished struct{ ClusterStatus }

// leftWork returns what operations have begun and not finished, each with the command that finishes it. The evidence is the record and
// what the groups see, since the run may have been deleted with its history. While an operation runs, all of it may be its work.
func (s unfinished) leftWork() []report.Problem {
	switch {
	case !s.unlocked && s.unasked && s.Lifecycle == nil && len(s.NodeWork) == 0:
		return recordedWork(s.record)
	case !s.unlocked:
		return nil
	case s.Phase != cluster.PhaseReady:
		return s.leftPhase()
	}
	out := s.leftControlPlanes()
	if r := s.record.Rotation; r != nil {
		text := fmt.Sprintf("the rotation of the %s has not finished, and no operation is running", r.Secret)
		if rotationplan.WorkersAhead(*r) {
			text += ": " + rotationplan.WorkersAheadHarm
		}
		out = append(out, report.Problem{
			What: text, Do: "continue it with: " + remedy.ContinueRotation(s.Cluster.Name, string(r.Secret)),
			Actions: []report.Action{{Kind: report.ActionRotate, Secret: r.Secret}},
		})
	}
	for _, text := range s.record.FailedAddons() {
		out = append(out, report.Problem{What: text, Do: s.byOwner("fix the cause, then run: " + remedy.ContinueApply(remedy.File))})
	}
	return slices.Concat(out, s.leftChange(), s.leftNodes())
}

// recordedWork tells of what the record has as unfinished, while Temporal cannot say whether an operation still works on it.
func recordedWork(rec cluster.Record) (out []report.Problem) {
	if rec.Phase != cluster.PhaseReady {
		return nil // the phase says it
	}
	do := "its operation, if it still has one, continues when Temporal and a worker run; then see: " + remedy.Status(rec.Ref.Name)
	if r := rec.Rotation; r != nil {
		out = append(out, report.Problem{What: fmt.Sprintf("the rotation of the %s has not finished", r.Secret), Do: do})
	}
	if left := outdated.UnfinishedChange(rec); len(left) > 0 {
		out = append(out, report.Problem{What: "a change has not finished: " + strings.Join(left, "; "), Do: do})
	}
	return out
}

// leftPhase tells of a creation, a recovery or a deletion, unless the failure of the last run does.
func (s unfinished) leftPhase() []report.Problem {
	name, failed := s.Cluster.Name, ""
	if l := s.Lifecycle; l != nil && l.Failed() {
		failed = l.RunsAs()
	} else if l == nil && s.Failure != "" {
		failed = api.TypeProvisionCluster
	}
	switch creating := s.Phase == cluster.PhaseCreating || s.Phase == cluster.PhaseFailed; {
	case s.Phase == cluster.PhaseDeleting && failed != api.TypeDeleteCluster:
		return []report.Problem{{
			What: "the deletion has not finished, and no operation is running", Do: "continue it with: " + remedy.FinishDeletion(name),
			Actions: report.Actions(report.ActionDelete),
		}}
	case s.record.Importing():
		return []report.Problem{{
			What: "the import has not finished, and no operation is running",
			Do: "start it again with: " + remedy.Import(remedy.File, remedy.TalosconfigFile) +
				"; or remove it from the store: " + remedy.FinishDeletion(name),
		}}
	case creating && s.record.Recovery != nil:
		return []report.Problem{{
			What: "the recovery has not finished, and no operation is running", Do: "continue it with: " + remedy.Recover(name),
			Actions: report.Actions(report.ActionRecover),
		}}
	case creating && failed != api.TypeProvisionCluster:
		return []report.Problem{{
			What: "the creation has not finished, and no operation is running",
			Do:   s.byOwner("continue it with: "+remedy.ContinueApply(remedy.File)) + "; or remove the cluster: " + remedy.Delete(name),
		}}
	}
	return nil
}

// leftChange tells of an upgrade.
func (s unfinished) leftChange() []report.Problem {
	left := outdated.UnfinishedChange(s.record)
	if len(left) == 0 {
		return nil
	}
	return []report.Problem{{
		What: "a change has not finished, and no operation is running: " + strings.Join(left, "; "),
		Do:   s.byOwner(upgradeplan.ContinueChange(s.record)),
	}}
}

// byOwner returns the advice of the cluster's source, or else the one for people who apply its file themselves.
func (s unfinished) byOwner(byHand remedy.Remedy) remedy.Remedy {
	return cmp.Or(s.Owner.Continue(s.Cluster.Name), byHand)
}

// controlPlanes returns the members of the control planes' group that are not being deleted. It reports whether the group has
// answered, after the cloud has listed its machines.
func (s ClusterStatus) controlPlanes() (members []api.GroupMember, known bool) {
	for _, g := range s.Groups {
		if g.Group == cluster.ControlPlaneGroup && g.Cluster.UID == s.Cluster.UID {
			return slices.DeleteFunc(slices.Clone(g.Members), func(m api.GroupMember) bool { return m.Leaving() }), len(g.Members) > 0 || s.listed
		}
	}
	return nil, false
}

// lacksControlPlanes reports whether a ready cluster has no control plane, or only ones without a machine, and nothing makes new ones.
func (s ClusterStatus) lacksControlPlanes() bool {
	members, known := s.controlPlanes()
	return known && s.unlocked && s.Phase == cluster.PhaseReady &&
		!slices.ContainsFunc(members, func(m api.GroupMember) bool { return !m.HasNoMachine() })
}

// leftControlPlanes compares the control planes with the record, which a replacement and a restoration change last.
func (s unfinished) leftControlPlanes() []report.Problem {
	name := s.Cluster.Name
	members, known := s.controlPlanes()
	if !known {
		return nil
	}
	if s.lacksControlPlanes() {
		return []report.Problem{{
			What: api.NoControlPlane, Do: api.NoControlPlaneAdvice(name),
			Actions: report.Actions(report.ActionRestore),
		}}
	}
	var out []report.Problem
	for _, n := range s.record.ControlPlanes {
		if !slices.ContainsFunc(members, func(m api.GroupMember) bool { return m.ID == n.MachineID }) {
			out = append(out, report.Problem{
				Group: cluster.ControlPlaneGroup, Node: n.Name,
				What:    "the record and the endpoint still have control plane " + n.Name + ", whose machine is gone",
				Do:      "finish its replacement: " + remedy.ReplaceMember(name, n.Name),
				Actions: []report.Action{{Kind: report.ActionReplace, Group: cluster.ControlPlaneGroup, Node: n.Name}},
			})
		}
	}
	switch want := s.record.Spec.ControlPlane.Replicas; {
	case slices.ContainsFunc(members, func(m api.GroupMember) bool { return m.Kept }), len(out) > 0 && len(out) == len(s.record.ControlPlanes):
		return []report.Problem{{
			What:    "a restore has not finished, and no operation is running",
			Do:      "continue it, with the same --snapshot if it had one: " + remedy.Restore(name),
			Actions: report.Actions(report.ActionRestore),
		}}
	case len(out) == 0 && len(members) != want:
		return []report.Problem{{
			What: fmt.Sprintf("the cluster has %s, and its spec has %d", phrase.Count(len(members), "control plane"), want),
			Do:   s.byOwner("finish the change with: " + remedy.ContinueApply(remedy.File)),
		}}
	}
	return out
}

// leftNodes tells of nodes that an ended workflow has cordoned, or keeps from the autoscaler.
func (s unfinished) leftNodes() []report.Problem {
	var out []report.Problem
	for _, g := range s.Groups {
		// A group sees only with its next read that an apply has released them.
		l := s.Lifecycle
		released := l != nil && l.Type == api.TypeApplyCluster && l.Status == runs.RunCompleted && l.Started.After(g.HoldsSeen)
		for _, h := range g.Holds {
			switch {
			case !slices.ContainsFunc(g.Members, func(m api.GroupMember) bool { return m.Name == h.Node && m.Phase == api.MemberReady }):
			case slices.ContainsFunc(g.Members, func(m api.GroupMember) bool { return m.Leaving() && cluster.ReplacementHolder(m.Name) == h.Holder }):
			case h.Removal:
				if !released {
					out = append(out, report.Problem{
						Group: g.Group, Node: h.Node, What: "node " + h.Node + " is cordoned for a removal that has not finished",
						Do: "finish or revert it with the cluster's file: " + remedy.ReleaseNodes(remedy.File),
					})
				}
			case h.Holder == "":
				out = append(out, report.Problem{
					Group: g.Group, Node: h.Node,
					What: "node " + h.Node + " is cordoned for a deletion that has stopped", Do: "replace it: " + remedy.Replace(s.Cluster.Name, h.Node),
					Actions: []report.Action{{Kind: report.ActionReplace, Group: g.Group, Node: h.Node}},
				})
			case !released:
				what := "kept from the autoscaler"
				if h.Cordoned {
					what = "cordoned and " + what
				}
				out = append(out, report.Problem{
					Group: g.Group, Node: h.Node, What: fmt.Sprintf("node %s is %s by work that has ended (%s)", h.Node, what, h.Holder),
					Do: "return it to service with the cluster's file: " + remedy.ReleaseNodes(remedy.File),
				})
			}
		}
	}
	return out
}
