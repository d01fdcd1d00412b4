package report

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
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
	// Effect says what an approval allows, beyond the name of its step.
	Effect string `json:"effect,omitempty"`
	// Retry says that nothing waits for it: it only brings the next attempt forward.
	Retry bool `json:"retry,omitempty"`
}

// unblocks reports whether an action lets something go on that waits for it.
func (a Action) unblocks() bool {
	return !a.Retry && slices.Contains([]ActionKind{
		ActionResume, ActionResumeGroup, ActionApprove, ActionApproveDeletions, ActionSkipNode, ActionFleetResume, ActionFleetApprove,
	}, a.Kind)
}

// Actions returns actions that need nothing but their cluster.
func Actions(kinds ...ActionKind) (out []Action) {
	for _, k := range kinds {
		out = append(out, Action{Kind: k})
	}
	return out
}

// SeenPause is the pause or halt that a resume may end. The zero value says that there was none, and nil allows any. A resume passes
// while nothing is paused, since it ends nothing then.
//
// Only the pause of a record is compared in the write that ends it. Workflows and schedules do not compare, so a pause in the moment
// between the read and the request is not noticed.
type SeenPause struct {
	Since time.Time `json:"since,omitzero"`
	// By is the author of a halt, which keeps its time when a person takes it over.
	By string `json:"by,omitempty"`
	// Digest is that of the note of a paused schedule, which has no time.
	Digest string `json:"digest,omitempty"`
}

// PauseSeenAs binds a resume to the pause of a workflow, or to the lack of one. Without a time it cannot.
func PauseSeenAs(paused bool, p *api.PauseStatus) *SeenPause {
	switch {
	case !paused:
		return &SeenPause{}
	case p == nil || p.Since.IsZero():
		return nil
	}
	return &SeenPause{Since: p.Since}
}

// Seen is what a person was shown. A request fails with Conflict unless that still holds. What is empty is read when the request is sent.
type Seen struct {
	// UID is the cluster's.
	UID string `json:"uid,omitempty"`
	// RunID is that of the running operation, and PendingApproval the step whose approval it waits for.
	RunID           string `json:"runID,omitempty"`
	PendingApproval string `json:"asks,omitempty"`
	// Idle says that no operation was running.
	Idle bool `json:"idle,omitempty"`
	// Commit has the deletions to approve. Digest is that of their spec, or of a wave.
	Commit string `json:"commit,omitempty"`
	Digest string `json:"digest,omitempty"`
	// Digests are those of the specs of clusters to skip or to release, by name.
	Digests map[string]string `json:"digests,omitempty"`
	// Target is the size of a node group.
	Target *int `json:"target,omitempty"`
	// Pause is the only one that a resume may end.
	Pause *SeenPause `json:"pause,omitempty"`
}
