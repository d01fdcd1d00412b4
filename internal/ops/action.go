package ops

import (
	"cmp"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/gitops"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// ActionKind names a method of the API.
type ActionKind string

// The actions that answer problems.
const (
	ActionResume           ActionKind = "resume"
	ActionResumeGroup      ActionKind = "resume-group"
	ActionApprove          ActionKind = "approve"
	ActionApproveDeletions ActionKind = "approve-deletions"
	ActionSkipNode         ActionKind = "skip-node"
	ActionCancel           ActionKind = "cancel"
	ActionReplace          ActionKind = "replace"
	ActionBackup           ActionKind = "backup"
	ActionRestore          ActionKind = "restore"
	ActionRecover          ActionKind = "recover"
	ActionRotate           ActionKind = "rotate"
	ActionDelete           ActionKind = "delete"
	ActionResumeSource     ActionKind = "source-resume"
	ActionFleetResume      ActionKind = "fleet-resume"
	ActionFleetApprove     ActionKind = "fleet-approve"
	ActionFleetSkip        ActionKind = "fleet-skip"
)

// Action is a request that would answer a problem, with all that it needs.
type Action struct {
	Kind    ActionKind         `json:"kind"`
	Cluster string             `json:"cluster,omitempty"`
	Group   string             `json:"group,omitempty"`
	Node    string             `json:"node,omitempty"`
	Secret  cluster.SecretName `json:"secret,omitempty"`
	Source  string             `json:"source,omitempty"`
	Wave    string             `json:"wave,omitempty"`
	Seen    Seen               `json:"seen,omitzero"`
}

// unblocks reports whether an action lets something go on that waits for it.
func (a Action) unblocks() bool {
	return slices.Contains([]ActionKind{
		ActionResume, ActionResumeGroup, ActionApprove, ActionApproveDeletions, ActionSkipNode, ActionFleetResume, ActionFleetApprove,
	}, a.Kind)
}

// actions returns actions that need nothing but their cluster.
func actions(kinds ...ActionKind) (out []Action) {
	for _, k := range kinds {
		out = append(out, Action{Kind: k})
	}
	return out
}

// forCluster completes the actions of a cluster's problems. l is its latest run, which requests for an operation are bound to.
func forCluster(all []Problem, ref cluster.Ref, l *Lifecycle) []Problem {
	for i := range all {
		actions := slices.Clone(all[i].Actions)
		all[i].Actions = actions
		for j := range actions {
			a := &actions[j]
			if a.Source != "" {
				continue
			}
			a.Cluster, a.Seen.UID = ref.Name, ref.UID
			if l != nil && l.Running && slices.Contains([]ActionKind{ActionResume, ActionApprove, ActionSkipNode, ActionCancel}, a.Kind) {
				a.Seen.RunID = cmp.Or(a.Seen.RunID, l.RunID)
			}
			a.Seen.Idle = a.Kind == ActionCancel && a.Seen.RunID == "" // it is for work on nodes, not for a later operation
		}
	}
	return all
}

func waitsForPerson(all []Problem) bool {
	return slices.ContainsFunc(all, Problem.WaitsForPerson)
}

// unblockActions are those of unblockAdvice.
func unblockActions(s api.UpgradeStatus) []Action {
	if node, ok := nodeToSkip(s); ok && node != remedy.Node {
		return []Action{{Kind: ActionResume}, {Kind: ActionSkipNode, Node: node}, {Kind: ActionCancel}}
	}
	return actions(ActionResume, ActionCancel)
}

// nodeActions are those for a node that does not come back.
func nodeActions(s api.GroupStatus, m api.GroupMember) []Action {
	kind := ActionReplace
	if s.Role == cluster.RoleControlPlane {
		kind = controlPlaneAction(s, m)
	}
	switch {
	case s.Standalone || kind == "":
		return nil
	case kind == ActionRestore:
		return actions(kind)
	}
	return []Action{{Kind: kind, Group: s.Group, Node: m.Name}}
}

// sourceActions are those for which a cluster of a source waits.
func sourceActions(src gitops.GitSource, c gitops.FollowedCluster) []Action {
	switch {
	case src.Pauses(c.Name): // such a pause has neither a time nor an author
		return []Action{{Kind: ActionResumeSource, Source: src.Name, Cluster: c.Name}}
	case c.State == gitops.FollowStopped || c.State == gitops.FollowFailed:
		return []Action{{Kind: ActionResumeSource, Source: src.Name, Cluster: c.Name, Seen: Seen{Pause: &SeenPause{}}}}
	case c.State == gitops.FollowApproval:
		return []Action{{Kind: ActionApproveDeletions, Source: src.Name, Cluster: c.Name, Seen: Seen{Commit: c.Commit, Digest: c.Digest}}}
	}
	return nil
}
