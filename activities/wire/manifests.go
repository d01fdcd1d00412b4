package wire

import (
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// AddonProblem is an addon that has failed, or an object of it that is not healthy.
type AddonProblem struct {
	Addon string `json:"addon"`
	// Failed says that its installation, upgrade or removal has not ended.
	Failed bool `json:"failed,omitempty"`
	cluster.ObjectProblem
}

// DiffUpgradeManifestsResult names objects and fields. It has values of container images only. Its
// size is limited, so that it fits into a history.
type DiffUpgradeManifestsResult struct {
	// Changes are those of the spec's manifests, Bootstrap those of the manifests that Talos
	// renders. Unchanged objects are listed only if another client has set some of their fields.
	Changes   []live.ObjectChange `json:"changes,omitempty"`
	Bootstrap []live.ObjectChange `json:"bootstrap,omitempty"`
	Unchanged int                 `json:"unchanged,omitempty"`
	// Same names the first objects of the spec's manifests that the cluster already has as they are.
	Same []string `json:"same,omitempty"`
	// Omitted counts the objects beyond the size limit.
	Omitted int `json:"omitted,omitempty"`
	// Addons are those whose objects are among Changes, and Failing those that would fail.
	Addons  []string       `json:"addons,omitempty"`
	Failing []AddonProblem `json:"failing,omitempty"`
	// Refused are objects that the API server will refuse, and Doubts those that another part of the change may let pass, or that keep
	// fields. Each addon in Failing is in one of them, up to their size limit.
	Refused []plan.Refusal `json:"refused,omitempty"`
	Doubts  []plan.Refusal `json:"doubts,omitempty"`
	// Notes describe the basis and the limits of the comparison.
	Notes []string `json:"notes,omitempty"`
}

// Note adds an error to the notes, and returns it instead if a repetition may succeed.
func (r *DiffUpgradeManifestsResult) Note(err error, what string) error {
	if err == nil || fault.Retryable(err) && !fault.Is(err, fault.NotYet) {
		return err
	}
	r.Notes = append(r.Notes, Clip(what+": "+err.Error()))
	return nil
}

// Add adds changes to a list up to the size limit, and counts unchanged and omitted objects.
func (r *DiffUpgradeManifestsResult) Add(to *[]live.ObjectChange, changes []live.ObjectChange) {
	for _, c := range changes {
		switch c.Problem = nil; {
		case c.Change == "": // it is refused
		case c.Change == live.ChangeUnchanged && len(c.Kept) == 0:
			r.Unchanged++
		case len(r.Changes)+len(r.Bootstrap) >= MostObjects:
			r.Omitted++
		default:
			c.Fields, c.Kept = boundedTexts(c.Fields), boundedTexts(c.Kept)
			*to = append(*to, c)
		}
	}
}

func (p AddonProblem) String() string { return "addon " + p.Addon + ": " + p.ObjectProblem.String() }

// FailedAddon is the problem of an addon that has failed.
func FailedAddon(name, why string) AddonProblem {
	return AddonProblem{Addon: name, Failed: true, ObjectProblem: cluster.ObjectProblem{Problem: why}}
}

// SyncBootstrapResult names objects without their contents. Long lists are cut, and end with the
// number of the omitted names.
type SyncBootstrapResult struct {
	// Node rendered the manifests. It is empty when nothing was done because no control plane
	// has the config and the Talos version of the record; Reason says so.
	Node   string `json:"node,omitempty"`
	Reason string `json:"reason,omitempty"`

	Created   []string `json:"created,omitempty"`
	Changed   []string `json:"changed,omitempty"`
	Unchanged int      `json:"unchanged,omitempty"`
	// Kept are fields that another client than Talos has set, with its name.
	Kept []string `json:"kept,omitempty"`
	// These objects were not changed: Absent were deleted in the cluster, Foreign belong to another
	// tool, Left are not in the manifests.
	Absent  []string `json:"absent,omitempty"`
	Foreign []string `json:"foreign,omitempty"`
	Left    []string `json:"left,omitempty"`
	// Workloads are those whose rollout has to be awaited.
	Workloads []live.WorkloadRef `json:"workloads,omitempty"`
}

// Add lists an object according to its change.
func (r *SyncBootstrapResult) Add(c live.ObjectChange) {
	name := c.String()
	switch c.Change {
	case live.ChangeCreated:
		r.Created = append(r.Created, name)
	case live.ChangeChanged:
		r.Changed = append(r.Changed, name)
	case live.ChangeAbsent:
		r.Absent = append(r.Absent, name)
	case live.ChangeForeign:
		r.Foreign = append(r.Foreign, name)
	case live.ChangeLeft:
		r.Left = append(r.Left, name)
	default:
		r.Unchanged++
	}
	for _, field := range c.Kept {
		r.Kept = append(r.Kept, name+": "+field)
	}
	ours := c.Change == live.ChangeCreated || c.Change == live.ChangeChanged || c.Change == live.ChangeUnchanged
	if ours && (c.Kind == "Deployment" || c.Kind == "DaemonSet") && strings.HasPrefix(c.APIVersion, "apps/") {
		r.Workloads = append(r.Workloads, live.WorkloadRef{Kind: c.Kind, Namespace: c.Namespace, Name: c.Name})
	}
}

// PruneManifestsResult names objects. Long lists are cut, and end with the number of the omitted names.
type PruneManifestsResult struct {
	Deleted []string `json:"deleted,omitempty"`
	// Count is the number of all deleted objects.
	Count int `json:"count,omitempty"`
	// Kept are those that stay, each with the reason.
	Kept []string `json:"kept,omitempty"`
	// Terminating are deleted objects of manifests that finalizers still hold. Those of addons are among Problems.
	Terminating []string `json:"terminating,omitempty"`
	// Done are the digests of the former manifests that have no object left to delete.
	Done []string `json:"done,omitempty"`
	// Problems are those of addons that could not be removed.
	Problems []AddonProblem `json:"problems,omitempty"`
}

// Add lists the objects that were deleted or kept.
func (r *PruneManifestsResult) Add(changes []live.ObjectChange) {
	for _, c := range changes {
		if c.Change == live.ChangeDeleted {
			r.Deleted, r.Count = append(r.Deleted, c.String()), r.Count+1
		}
	}
	r.Kept = append(r.Kept, KeptOf(changes)...)
}

// KeptOf lists the objects that stay, each with the reason. Definitions are many, and come last.
func KeptOf(changes []live.ObjectChange) []string {
	var out, definitions []string
	for _, c := range changes {
		switch {
		case c.Why == "" || c.Change == live.ChangeTerminating:
		case c.Kind == "CustomResourceDefinition":
			definitions = append(definitions, Clip(c.String()+": "+c.Why))
		default:
			out = append(out, Clip(c.String()+": "+c.Why))
		}
	}
	return append(out, FirstOf(definitions, ShownFields)...)
}

// TerminatingOf lists the deleted objects that are not gone.
func TerminatingOf(changes []live.ObjectChange) []string {
	var out []string
	for _, c := range changes {
		if c.Change == live.ChangeTerminating {
			out = append(out, c.String())
		}
	}
	return out
}

// TerminatingText is the problem of such objects.
func TerminatingText(names []string) string {
	return "these objects are deleted, but their finalizers still hold them: " + strings.Join(names, ", ") +
		"; if they stay, check the controllers that their metadata.finalizers name"
}
