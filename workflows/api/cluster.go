package api

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// TaskQueue is where workers of Ichor listen.
const TaskQueue = "ichor"

// Names of workflow types, signals and queries: the public contract for tools
// that start and steer workflows with plain JSON.
const (
	TypeProvisionCluster = "ProvisionCluster"
	TypeDeleteCluster    = "DeleteCluster"
	TypeScaleNodeGroup   = "ScaleNodeGroup"
	TypeHoldImage        = "HoldImage"
	TypeSweepOrphans     = "SweepOrphans"
	TypeCheckAccount     = "CheckAccount"

	// SignalResume lets a blocked workflow try again.
	SignalResume = "resume"
	// SignalReport carries GroupReport from a group to the lifecycle workflow.
	SignalReport = "group-report"
	// SignalAsk asks a group for a full report (GroupMessage).
	SignalAsk = "report"
	// SignalAttach says that a new run of ProvisionCluster waits for the group
	// (GroupMessage): what failed is tried again, and a full report is sent.
	SignalAttach = "attach"
	// SignalEnd tells a group to delete all its machines and to end (EndGroup).
	SignalEnd = "end"

	// QueryProgress answers with Progress.
	QueryProgress = "progress"
	// QueryGroup answers with GroupStatus.
	QueryGroup = "group"
)

// Search attributes of every workflow of Ichor; the worker ensures that the namespace has them.
var (
	AttrCluster = temporal.NewSearchAttributeKeyKeyword("IchorCluster")
	AttrPhase   = temporal.NewSearchAttributeKeyKeyword("IchorPhase")
	AttrCloud   = temporal.NewSearchAttributeKeyKeyword("IchorCloud")
	AttrKind    = temporal.NewSearchAttributeKeyKeyword("IchorKind")
)

// ProvisionInput is a cluster spec that refers to its files by digest, as `ichor spec publish`
// prints it. Decoding never fails, so that bad input becomes one clear error instead of a workflow
// task that is retried forever.
type ProvisionInput struct {
	cluster.Cluster
	// Source is the name of the source for which ApplyCluster creates the cluster.
	Source string `json:"-"`
	// Problem is why strict decoding failed, without values.
	Problem string `json:"-"`
}

// UnmarshalJSON remembers every problem, by field and without values. Together with Dropped it is as strict as the CLI.
func (in *ProvisionInput) UnmarshalJSON(b []byte) error {
	var c cluster.Cluster
	written, err := decode.Stored(b, &c)
	if err == nil {
		err = emptyFields(c.Spec, written)
	}
	if err != nil {
		in.Problem = err.Error()
		_ = json.Unmarshal(b, &c) // decodes the name, which the error mentions
	}
	in.Cluster = c
	return nil
}

// ProvisionResult says where the cluster is.
type ProvisionResult struct {
	Cluster  cluster.Ref `json:"cluster"`
	Endpoint string      `json:"endpoint"`
	Nodes    int         `json:"nodes"`
	// Unchanged says that the cluster existed already, with the same spec.
	Unchanged bool `json:"unchanged,omitempty"`
	// Addons says what is missing of the addons of a cluster that is ready.
	Addons []wire.AddonProblem `json:"addons,omitempty"`
	// Missing are the worker nodes that have not joined a cluster that is ready. Their groups keep trying.
	Missing []MissingNode `json:"missing,omitempty"`
	Message string        `json:"message"`
}

// MissingNode is a worker node that a creation has stopped waiting for.
type MissingNode struct {
	Group string `json:"group"`
	// Reason names the last machine that was tried.
	Reason string `json:"reason"`
}

// Warnings are the problems of addons in the form of those of a change.
func (r ProvisionResult) Warnings() []plan.Refusal {
	var out []plan.Refusal
	for _, p := range r.Addons {
		out = append(out, plan.Refusal{Field: "addon " + p.Addon, Reason: p.ObjectProblem.String()})
	}
	return out
}

// FailedAddons are the names of those whose installation has failed.
func (r ProvisionResult) FailedAddons() (out []string) {
	for _, p := range r.Addons {
		if p.Failed {
			out = append(out, p.Addon)
		}
	}
	return out
}

// DeleteInput names a cluster to delete.
type DeleteInput struct {
	Name string `json:"name"`
	// UID is that of the cluster that is meant; one with another uid is a Conflict. Empty means the one that has the name now.
	UID string `json:"uid,omitempty"`
	// DeleteVolumes deletes the volumes of the cluster's claims, too; also of a cluster that is deleted already.
	DeleteVolumes bool `json:"deleteVolumes,omitempty"`
	// VolumesOf is the uid of a deleted cluster with this name. Only the volumes that it has kept are deleted, and the other fields are ignored.
	VolumesOf string `json:"volumesOf,omitempty"`
	// ResetImported is the consent to delete an imported cluster, whose machines Ichor has not installed.
	ResetImported bool `json:"resetImported,omitempty"`
	// SkipFailedBackup is the consent to go on if the last backup fails.
	SkipFailedBackup bool `json:"skipFailedBackup,omitempty"`
}

// DeleteResult says what was removed.
type DeleteResult struct {
	Cluster  cluster.Ref `json:"cluster"`
	Machines int         `json:"machines"`
	// Resources counts infrastructure resources, and those that the cluster's controllers made.
	Resources int    `json:"resources"`
	Message   string `json:"message"`
	// Backup is the key of the last backup. NoBackup says why that could not be taken.
	Backup   string `json:"backup,omitempty"`
	NoBackup string `json:"noBackup,omitempty"`
	// Kept are the load balancers and volumes that stay in the cloud, each with the reason.
	Kept []cluster.ControllerResource `json:"kept,omitempty"`
	// StoredList is set if the Kubernetes API did not answer.
	StoredList *StoredList `json:"storedList,omitempty"`
	// OmittedObjects counts the objects beyond cluster.MaxControllerObjects, whose load balancers and volumes may stay.
	OmittedObjects int `json:"omittedObjects,omitempty"`
	// KeptDatabase is spec.kine.url of a cluster with kine: the reference to the database in which its objects stay.
	KeptDatabase string `json:"keptDatabase,omitempty"`
	// KeptReplica takes its place for a datastore with a replica.
	KeptReplica *KeptReplica `json:"keptReplica,omitempty"`
}

// StoredList says why a deletion went by the record's list of load balancers and volumes.
type StoredList struct {
	Reason string `json:"reason"`
	// ListedAt is zero if the record has none.
	ListedAt time.Time `json:"listedAt,omitzero"`
}

// MemberPhase is the phase of a machine between the request for it and its deletion.
type MemberPhase string

// Phases of members of a group.
const (
	MemberWanted   MemberPhase = "wanted"
	MemberCreating MemberPhase = "creating"
	MemberBooting  MemberPhase = "booting"
	MemberJoined   MemberPhase = "joined" // the Node object exists
	MemberReady    MemberPhase = "ready"
	MemberDraining MemberPhase = "draining"
	MemberDeleting MemberPhase = "deleting"
	MemberGone     MemberPhase = "gone"
	MemberFailed   MemberPhase = "failed"
)

// MemberStatus describes one machine to operators and to the lifecycle workflow.
type MemberStatus struct {
	ID         string             `json:"id"`
	Name       string             `json:"name"`
	Group      string             `json:"group"`
	Role       cluster.Role       `json:"role"`
	Phase      MemberPhase        `json:"phase"`
	Since      time.Time          `json:"since"`
	CloudID    string             `json:"cloudID,omitempty"`
	CloudState cloud.MachineState `json:"cloudState,omitempty"`
	Address    string             `json:"address,omitempty"`
	Private    string             `json:"private,omitempty"`
	ProviderID string             `json:"providerID,omitempty"`
	// Note says what the machine waits for, or is the last error.
	Note string `json:"note,omitempty"`
	// CloudNote is what the cloud says of the machine of a node, if there is more to say than that it runs or is stopped.
	CloudNote string `json:"cloudNote,omitempty"`
	// Conditions are by type, for a node that has been ready. Only commands set them.
	Conditions health.Conditions `json:"conditions,omitempty"`
	// Deadline is the earliest time at which a machine without a ready node counts as failed. Only QueryGroup sets it.
	Deadline time.Time `json:"deadline,omitzero"`
	// BootNote says what was done about a new machine that did not answer, and why. Note begins with it until the node joins.
	BootNote string `json:"bootNote,omitempty"`
	// NoRestart says that the restart of such a machine was refused, or not confirmed. BootNote has the cause.
	NoRestart bool `json:"noRestart,omitempty"`
	// Silent says that a new control plane has not answered after its restart either. The workflow that waits for it replaces it.
	Silent bool `json:"silent,omitempty"`
	// Overdue says why the creation of the cluster has stopped waiting for this worker node. Replacements have it until one is ready.
	Overdue string `json:"overdue,omitempty"`
	// NotReady is since when the node, which has joined, is not ready; zero while it is. The phase
	// does not change, since the machine stays a member.
	NotReady time.Time `json:"notReady,omitzero"`
	// Surge says that the machine will replace another: until its node is ready it is not counted,
	// and the autoscaler does not see it.
	Surge bool `json:"surge,omitempty"`
	// Kept says that the machine was replaced and stays turned off until a restored cluster is ready.
	Kept bool `json:"kept,omitempty"`
	// CreatedWith are the settings of which the machine was made, if its group has others by now.
	CreatedWith string `json:"madeOf,omitempty"`
	// Lost says that the cloud does not have the machine of a control plane any more.
	Lost bool `json:"lost,omitempty"`
	// InsteadOf has the names of the control planes or surge machines in whose place this one is, since the cloud did not start theirs.
	// Spaces separate them.
	InsteadOf string `json:"insteadOf,omitempty"`
}

// HasNoMachine reports whether a member has failed without a machine. One that only its node has failed may still work.
func (m MemberStatus) HasNoMachine() bool {
	return m.Phase == MemberFailed && (m.CloudID == "" || m.Lost)
}

// IsCalled reports whether the member of a cluster has a name or machine id. It keeps answering to its generated name after it has
// got that of its machine, and to those in InsteadOf: a request for a new member is answered before the machine is chosen.
func (m MemberStatus) IsCalled(clusterName, name string) bool {
	return m.Name == name || m.ID == name || name == cluster.MachineName(clusterName, m.Group, m.ID) || m.IsInsteadOf(name)
}

// IsInsteadOf reports whether the member has taken the place of one with this name, whose machine the cloud did not start.
func (m MemberStatus) IsInsteadOf(name string) bool {
	return slices.Contains(strings.Fields(m.InsteadOf), name)
}

// StandsFor reports whether the member has a machine id, or has taken the place of the one that had it. A machine that the cloud
// did not start has no name but the generated one.
func (m MemberStatus) StandsFor(clusterName, id string) bool {
	return m.ID == id || m.IsInsteadOf(cluster.MachineName(clusterName, m.Group, id))
}

// Ready reports whether the member's node is ready now.
func (m MemberStatus) Ready() bool { return m.Phase == MemberReady && m.NotReady.IsZero() }

// Degraded reports whether a machine that was ready has a problem: it was stopped, or its node is not
// Ready. The note says which.
func (m MemberStatus) Degraded() bool { return m.Phase == MemberReady && !m.Ready() && !m.Kept }

// NeedsRepair reports whether RepairNodes looks after the member: it is degraded, or a control plane whose machine is gone.
func (m MemberStatus) NeedsRepair() bool {
	return m.Degraded() || m.Lost && m.Phase == MemberFailed && !m.Kept
}

// Leaving reports whether the machine is being removed, or is gone.
func (m MemberStatus) Leaving() bool {
	return m.Phase == MemberDraining || m.Phase == MemberDeleting || m.Phase == MemberGone
}

// Counted reports whether the machine counts towards the target size; a failed one does. Surge
// machines and replaced machines that are kept do not.
func (m MemberStatus) Counted() bool { return !m.Leaving() && !m.Surge && !m.Kept }

// Failure is an error as operators see it, with the kind that decides how it is handled.
type Failure struct {
	Kind fault.Kind `json:"kind"`
	// Reason distinguishes failures of one kind. Failures of members always have one.
	Reason  fault.Reason `json:"reason,omitempty"`
	Message string       `json:"message"`
	// Remedy is the first remedy that Message advises, if it advises one.
	Remedy remedy.Remedy `json:"remedy,omitempty"`
	// Machine is the name of the member that failed, in reports of a group.
	Machine string `json:"machine,omitempty"`
}

// GroupReport tells the lifecycle workflow which members of a group have changed.
type GroupReport struct {
	Cluster cluster.Ref `json:"cluster"`
	Group   string      `json:"group"`
	Target  int         `json:"target"`
	// Full says that Members are all members, and not only the changed ones.
	Full    bool           `json:"full,omitempty"`
	Members []MemberStatus `json:"members,omitempty"`
	Failure *Failure       `json:"failure,omitempty"`
	Blocked string         `json:"parked,omitempty"`
	// Waits are the causes of its slowest activities.
	Waits []Wait `json:"waits,omitempty"`
	// Paused is why the group creates and deletes no machines; empty while it does, and during its removal.
	Paused string `json:"paused,omitempty"`
	// Restarted says that the group was reset or started by hand, and has dropped its first target.
	Restarted bool `json:"restarted,omitempty"`
	// FormerLeaving has id and name of all machines with former settings that are being drained or deleted.
	FormerLeaving []MemberStatus `json:"formerLeaving,omitempty"`
	// Deleting are the control planes whose machines are not deleted yet, although they have left the group.
	Deleting []MemberStatus `json:"deleting,omitempty"`
	// SurgeFor has, by the id of each surge machine, the id of the machine that it will replace.
	SurgeFor map[string]string `json:"surgeFor,omitempty"`
	// Left are, in a report that is not full, the ids of reported members that are deleted or being deleted.
	Left []string `json:"left,omitempty"`
	// Ended says that all machines are deleted and the group has ended. No report follows.
	Ended bool `json:"ended,omitempty"`
	// Removed counts the machines that were deleted; only with Ended.
	Removed int `json:"removed,omitempty"`
}

// GroupMessage is a message to a group of a cluster. A group ignores messages with another uid: a
// name may be used again while a group of the earlier cluster still runs.
type GroupMessage struct {
	Cluster cluster.Ref `json:"cluster"`
	// Down are, with SignalAttach, the ids of adopted machines that were nodes before a recovery and do not answer now.
	Down []string `json:"down,omitempty"`
	// Moved are the members that have new addresses in the cloud.
	Moved []cluster.NodeAddress `json:"moved,omitempty"`
}

// EndGroup tells a group to delete its machines and to end.
type EndGroup struct {
	// Cluster must have the uid of the group's cluster. It may be empty for a stand-alone group.
	Cluster   cluster.Ref `json:"cluster,omitzero"`
	RequestID string      `json:"requestID"`
	Reason    string      `json:"reason"`
	// WholeCluster says that the whole cluster is being deleted. The sender deletes the placement groups and
	// confirms that the machines are gone.
	WholeCluster bool `json:"whole,omitempty"`
	// Removed says that the recorded spec lacks the group. With it or with WholeCluster, the group ends only if the record agrees.
	Removed bool `json:"removed,omitempty"`
}

// StepState is the state of a step of a runbook.
type StepState string

// States of runbook steps.
const (
	StepPending StepState = "pending"
	StepDoing   StepState = "doing"
	StepDone    StepState = "done"
	StepFailed  StepState = "failed"
	StepSkipped StepState = "skipped"
	StepPaused  StepState = "paused" // an operator paused it, and no part of it is running
)

// Observation is the detail of the heartbeats of activities.
type Observation = wire.Observation

// Wait is why an activity takes long, and SignalWait carries it.
type Wait = wire.Wait

// SignalWait is sent by activities and child workflows, and taken by every workflow.
const SignalWait = wire.SignalWait

// StepStatus is one step of a runbook.
type StepStatus struct {
	Name    string    `json:"name"`
	State   StepState `json:"state"`
	Started time.Time `json:"started,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`
	// Detail says how far the step is.
	Detail string `json:"detail,omitempty"`
}

// Progress answers QueryProgress of the lifecycle workflows.
type Progress struct {
	Cluster  cluster.Ref    `json:"cluster"`
	Kind     string         `json:"kind"` // the workflow type, or that as which ApplyCluster runs
	Phase    cluster.Phase  `json:"phase"`
	Steps    []StepStatus   `json:"steps"`
	Nodes    []MemberStatus `json:"nodes,omitempty"`
	Endpoint string         `json:"endpoint,omitempty"`
	// Blocked says why the workflow is blocked until it gets `resume`.
	Blocked string   `json:"parked,omitempty"`
	Failure *Failure `json:"failure,omitempty"`
	// Waits are the causes of its slowest activities, and of those of its nodes and groups.
	Waits []Wait `json:"waits,omitempty"`
	// Remaining names the resources that exist after a failure. Notes has the parts of the rollback
	// that failed.
	Remaining []string `json:"remaining,omitempty"`
	Notes     []string `json:"notes,omitempty"`
	// Replacing is the node that an upgrade replaces on request. No newer spec takes its place meanwhile, even if it is blocked.
	Replacing string `json:"replacing,omitempty"`
}

// ImageInput takes an image into use for a cluster, or releases it.
type ImageInput struct {
	Release      bool            `json:"release,omitempty"`
	Cloud        cluster.Cloud   `json:"cloud"`
	Account      string          `json:"account"`
	Image        cloud.ImageSpec `json:"image"`
	User         cluster.Ref     `json:"user"`
	CloudContext CloudContext    `json:"site"`
}

// ImageResult is the image's id in the cloud; empty after a release.
type ImageResult struct {
	ID string `json:"id,omitempty"`
}

// CloudContext is the account, the capabilities and the timeouts that a workflow pins when it starts.
type CloudContext struct {
	Account      string             `json:"account"`
	Capabilities cloud.Capabilities `json:"capabilities"`
	Timing       wire.Timing        `json:"timing"`
}

// CheckAccountInput is a spec to check; no resource is created for it.
type CheckAccountInput = wire.CheckAccountInput

// CheckAccountResult lists what the account lacks for the spec.
type CheckAccountResult = wire.CheckAccountResult

// Offer is what an account offers for a new cluster.
type Offer = wire.Offer

// SweepInput is the argument of a cluster's schedule. Its settings are those of the worker that wrote
// the schedule; the worker that runs the sweep uses its own.
type SweepInput struct {
	Cluster  cluster.Ref        `json:"cluster"`
	Settings wire.SweepSettings `json:"settings"`
}

// SweepResult has the findings of one sweep; the next sweep reads it.
type SweepResult struct {
	Unclaimed []string `json:"unclaimed,omitempty"`
	// Since is when each of them was first found unclaimed.
	Since map[string]time.Time `json:"since,omitempty"`
	// Orphans names the machines; Deleted says whether they were removed.
	Orphans []string `json:"orphans,omitempty"`
	Deleted bool     `json:"deleted,omitempty"`
	Seen    int      `json:"seen"`
	Skipped string   `json:"skipped,omitempty"`
}

// KeptReplica is the replica of a deleted cluster.
type KeptReplica struct {
	// Address is s3://BUCKET/PREFIX/UID; empty if the bucket could not be used.
	Address string `json:"address,omitempty"`
	// Problem says why it may lack the last writes.
	Problem string `json:"problem,omitempty"`
}
