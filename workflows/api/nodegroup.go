package api

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
)

// Signals that scale a node group. Each is also an update of the same name, which returns the result.
// Both take a ScaleRequest. A request id is applied once, even if it arrives repeatedly or both ways.
const (
	// SignalIncreaseSize adds Delta machines to the target. A signal is never refused: machines
	// above the group's max count towards the target but are not created.
	SignalIncreaseSize = "increase-size"
	// SignalDeleteNodes removes the named Nodes from the target and deletes them.
	SignalDeleteNodes = "delete-nodes"
	// SignalDecreaseTargetSize removes at most Delta machines that do not exist yet. It deletes no
	// machine.
	SignalDecreaseTargetSize = "decrease-target-size"
	// SignalSetTarget makes the target Target, within min and max; machines
	// beyond it are drained and deleted.
	SignalSetTarget = "set-target"
	// SignalPause stops creating and deleting until SignalResume. Operations in progress are finished.
	SignalPause = "pause"
	// SignalCancelRequest undoes the request named by Cancel, or prevents it if it has not arrived
	// yet. The provider sends it after it returned an error for a request with an unknown outcome.
	SignalCancelRequest = "cancel-request"
)

// Origin says whether the autoscaler or a person makes a request.
type Origin string

// Origins of requests.
const (
	// OriginAutoscaler drains nodes before it deletes them, and deletes machines that could not be
	// created.
	OriginAutoscaler Origin = "autoscaler"
	// OriginPerson is the default: the group drains nodes, and retries failed machines.
	OriginPerson Origin = "person"
)

// ScaleRequest is the one message of all scaling signals and updates.
type ScaleRequest struct {
	// RequestID is unique per request and the same in every repetition. A signal without one is
	// applied each time it is sent.
	RequestID string `json:"requestID,omitempty"`
	// Cluster may be empty; a request for another uid is refused.
	Cluster cluster.Ref `json:"cluster,omitzero"`
	Origin  Origin      `json:"origin,omitempty"`
	// Delta is the number of machines to add or to remove; it is positive.
	Delta int `json:"delta,omitempty"`
	// Target is the wanted number of machines of set-target.
	Target *int `json:"target,omitempty"`
	// Nodes are names of nodes, provider IDs, machine ids or placeholder instance ids.
	Nodes []string `json:"nodes,omitempty"`
	// Force deletes without draining.
	Force bool `json:"force,omitempty"`
	// Lose names the local volumes that may be lost.
	Lose live.LossConsent `json:"lose,omitempty"`
	// Drain overrides drain options of the group in the recorded spec.
	Drain *cluster.DrainRequest `json:"drain,omitempty"`
	// Cancel is the id of the request to cancel.
	Cancel string `json:"cancel,omitempty"`
	// Removal says that a spec lacks the group that is paused (see PauseStatus), or the machines beyond a target.
	Removal bool `json:"removal,omitempty"`
	// Reason is shown to operators. By is the name that the sender gives.
	Reason string `json:"reason,omitempty"`
	By     string `json:"by,omitempty"`
	// At is when the request was accepted, if it was sent later. The timeouts of its machines count
	// from then.
	At time.Time `json:"at,omitzero"`
	// SeenTarget and SeenGeneration are the group's as the sender knew them; they are only logged.
	SeenTarget     int   `json:"seenTarget,omitempty"`
	SeenGeneration int64 `json:"seenGeneration,omitempty"`
}

// ScaleResult is the result of one request. It is stored with the request's id.
type ScaleResult struct {
	RequestID string `json:"requestID"`
	// Op is the signal's name.
	Op       string `json:"op"`
	Accepted bool   `json:"accepted"`
	// Kind of the refusal; empty when accepted.
	Kind fault.Kind `json:"kind,omitempty"`
	// Message says what happened.
	Message string `json:"message"`
	// Target and Generation are the group's after the request.
	Target     int       `json:"target"`
	Generation int64     `json:"generation"`
	At         time.Time `json:"at"`
}

// GroupMember is a member with the fields that scaling adds.
type GroupMember struct {
	MemberStatus
	// Instance is the id that the autoscaler sees until the provider ID is known. Requests may use
	// it afterwards, too.
	Instance string `json:"instance,omitempty"`
	// Zone is that of its machine, or the one in which that is being created; empty before.
	Zone string `json:"zone,omitempty"`
	// Aliases are further ids of this member: provider IDs of machines that it replaces.
	Aliases []string `json:"aliases,omitempty"`
	// Failure says why there is no machine. The member counts towards the target until it is removed.
	Failure *Failure `json:"failure,omitempty"`
	// Replaces counts the failed machines that this one replaces.
	Replaces int    `json:"replaces,omitempty"`
	Origin   Origin `json:"origin,omitempty"`
	// Accepted is when the member was requested.
	Accepted time.Time `json:"accepted,omitzero"`
	// For is the member that this one replaces, or the key of the request for a control plane. ReplaceFailed says
	// why the last replacement of this one failed.
	For           string `json:"for,omitempty"`
	ReplaceFailed string `json:"replaceFailed,omitempty"`
	// Retakes is the member whose machine this one takes after that one has given it back.
	Retakes string `json:"retakes,omitempty"`
	// KeptForVolumes says why the last removal of this one was taken back: it names its local volumes.
	KeptForVolumes string `json:"spared,omitempty"`
	// Checking says that a person has named it for its deletion, and that its first check for local volumes has not ended.
	Checking bool `json:"checking,omitempty"`
	// Holds is repairplan.RepairNode.Lose. Only the status of a cluster has it.
	Holds string `json:"holds,omitempty"`
	// Adopted says that the group did not create the machine, and that its node has not been ready
	// yet. It has no deadline.
	Adopted bool `json:"adopted,omitempty"`
	// Survivor says that its node has not been ready since a recovery. Its disk may have volumes that are newer than the backup. It
	// counts only while the record has no cluster.Survivors.
	Survivor bool `json:"survivor,omitempty"`
	// Lease says which workflow works on the member, which is neither deleted nor replaced meanwhile.
	Lease *Lease `json:"lease,omitempty"`
}

// GoneInstance is a machine that the group deleted recently. A repeated request to delete it succeeds.
type GoneInstance struct {
	ID         string   `json:"id"` // machine id
	Name       string   `json:"name"`
	Instance   string   `json:"instance,omitempty"`
	ProviderID string   `json:"providerID,omitempty"`
	Aliases    []string `json:"aliases,omitempty"`
}

// PauseStatus says who paused a group and why.
type PauseStatus struct {
	Since  time.Time `json:"since"`
	Reason string    `json:"reason,omitempty"`
	// By is the name that the requester gives.
	By string `json:"by,omitempty"`
	// Removal says that a group is paused only because the spec lacks it. SignalConfigure ends such a pause: it is sent to the groups
	// that the recorded spec has.
	Removal bool `json:"removal,omitempty"`
}

// BackoffStatus says until when the group creates no machines by itself, after Failures failures in a
// row.
type BackoffStatus struct {
	Since    time.Time `json:"since"`
	Until    time.Time `json:"until"`
	Failures int       `json:"failures"`
}

// GroupFacts are the properties of a group that the autoscaler needs. They rarely change and are one
// memo field of the workflow (MemoFacts).
type GroupFacts struct {
	Cluster cluster.Ref   `json:"cluster"`
	Group   string        `json:"group"`
	Role    cluster.Role  `json:"role"`
	Cloud   cluster.Cloud `json:"cloud"`
	Zone    string        `json:"zone"`
	Flavor  string        `json:"flavor"`
	Min     int           `json:"min"`
	Max     int           `json:"max"`
	// Zones are those over which the group is spread, if they are several.
	Zones []string `json:"zones,omitempty"`
	// Template is nil until the flavor is known.
	Template *cluster.NodeTemplate `json:"template,omitempty"`
	// Autoscaling is nil if the autoscaler uses its own defaults.
	Autoscaling *cluster.Autoscaling `json:"autoscaling,omitempty"`
	// Standalone says that the cluster was built by other means.
	Standalone bool `json:"standalone,omitempty"`
	// Provision is the time limit from the request of a machine to its ready node. The provider shows
	// a machine as failed after it if no worker runs.
	Provision time.Duration `json:"provision"`
}

// GroupStatus answers QueryGroup.
type GroupStatus struct {
	GroupFacts
	Target int `json:"target"`
	// Generation increases with every change that the autoscaler can see.
	Generation int64          `json:"generation"`
	Members    []GroupMember  `json:"members"` // sorted by id
	Gone       []GoneInstance `json:"gone,omitempty"`
	Failure    *Failure       `json:"failure,omitempty"`
	Blocked    string         `json:"parked,omitempty"`
	Paused     *PauseStatus   `json:"paused,omitempty"`
	Backoff    *BackoffStatus `json:"backoff,omitempty"`
	// Waits are the causes of its slowest activities.
	Waits []Wait `json:"waits,omitempty"`
	// Unknown are machines with the group's tags that it did not create. It does not change them.
	Unknown []string `json:"unknown,omitempty"`
	// CloudUnread is the error of the last comparison with the cloud, if that has not answered.
	CloudUnread string `json:"cloudUnread,omitempty"`
	// Requests are the results of the last requests, newest last.
	Requests []ScaleResult `json:"requests,omitempty"`
	// Refused are the last signals that were not understood, or that could not end the group, newest last.
	Refused []RefusedSignal `json:"refused,omitempty"`
	// Inbox has acknowledged requests that wait until the group knows its machines. Target and Members
	// do not include them yet.
	Inbox  []QueuedRequest `json:"inbox,omitempty"`
	Ending bool            `json:"ending,omitempty"`
	// Adopting says that the group was reset or started again, and does not know its machines and their nodes yet.
	Adopting bool `json:"adopting,omitempty"`
	// Silent is since when the Kubernetes API does not answer, so that the state of the nodes is
	// unknown; zero while it does.
	Silent time.Time `json:"silent,omitzero"`
	// Store is the error of the store, if that is the cause.
	Store string `json:"store,omitempty"`
	// Read is the last time at which the workflow knows all ready nodes to have been read. Reads that find no change do not reach it:
	// they are the monitor's, or attempts of ActivityWatchNodes. ReadLife is for how long a read counts.
	Read     time.Time     `json:"read,omitzero"`
	ReadLife time.Duration `json:"readLife,omitempty"`
	// MonitorLife takes the place of ReadLife in commands that add the monitor's reads. The others see only the group's own, which are rarer.
	MonitorLife time.Duration `json:"monitorLife,omitempty"`
	// Watched is when the last watch of the nodes began. The times of earlier attempts are lost then, so it has ReadLife for a read.
	Watched time.Time `json:"watched,omitzero"`
	// PausedWatch unpauses an activity of those reads while a person has paused it in Temporal. The workflow cannot know that; commands add it.
	PausedWatch remedy.Remedy `json:"pausedWatch,omitempty"`
	health.Observations
	// Conditions are by type. Commands add what they know of the age of the reads, and the conditions of the members.
	Conditions health.Conditions `json:"conditions,omitempty"`
	// Holds are the first of the nodes that ended workflows have left held, as they were at the time HoldsSeen and at each read since.
	Holds     []live.LeftHold `json:"holds,omitempty"`
	HoldsSeen time.Time       `json:"holdsSeen,omitzero"`
}

// ActivityWatchNodes is the activity by which a group reads its ready nodes.
const ActivityWatchNodes = "WatchNodes"

// ActivityWatchGroup is the activity by which a group follows its new machines. The group starts it again until they are ready or have failed.
const ActivityWatchGroup = "WatchGroup"

// LacksMachines reports whether the group has fewer machines than it should. One whose node is not ready any more is not missing.
func (s GroupStatus) LacksMachines() bool {
	have := 0
	for _, m := range s.Members {
		if m.Phase == MemberReady && !m.Kept {
			have++
		}
	}
	return have < s.Target
}

// Memo fields of a group's workflow. DescribeWorkflowExecution returns them, also while no worker runs.
const (
	// MemoFacts holds GroupFacts.
	MemoFacts = "ichorGroup"
	// MemoState holds GroupMemo.
	MemoState = "ichorState"
	// MemoHealed is set on a group that a worker has started because it did not run.
	MemoHealed = "ichorHealed"
	// MemoWasPaused is set beside it on a stand-alone group whose former run was paused. Other groups find that in their record.
	MemoWasPaused = "ichorWasPaused"
)

// GroupMemo summarises the group's state. It does not include the signals in the history of run RunID
// after event EventID, nor any signal of a later run, although they are acknowledged.
type GroupMemo struct {
	RunID      string `json:"runID"`
	EventID    int64  `json:"eventID"`
	Target     int    `json:"target"`
	Generation int64  `json:"generation"`
	Ready      int    `json:"ready"`
	// Wanted are the counted members without a machine and without a failure, in ranges of placeholder
	// ids.
	Wanted []InstanceRange `json:"wanted,omitempty"`
	// Others are members that have a machine but are not ready, have failed, or are being removed: at
	// most MemoInstances. More counts the rest.
	Others []MemoInstance `json:"others,omitempty"`
	More   int            `json:"more,omitempty"`
	Paused bool           `json:"paused,omitempty"`
	Ending bool           `json:"ending,omitempty"`
}

// MemoInstances limits GroupMemo.Others. With about 150 bytes each the memo stays far below the limit
// of the Temporal server, though above its warning.
const MemoInstances = 64

// InstanceRange stands for the placeholder ids Prefix+"-"+From … Prefix+"-"+To.
type InstanceRange struct {
	Prefix string    `json:"prefix"`
	From   int       `json:"from"`
	To     int       `json:"to"`
	Since  time.Time `json:"since"` // of their acceptance
}

// MemoInstance summarises a member.
type MemoInstance struct {
	ID         string      `json:"id"`
	Instance   string      `json:"instance"`
	ProviderID string      `json:"providerID,omitempty"`
	Phase      MemberPhase `json:"phase"`
	Since      time.Time   `json:"since"` // of its acceptance
	// Kind, Reason and Message are those of its Failure.
	Kind    fault.Kind   `json:"kind,omitempty"`
	Reason  fault.Reason `json:"reason,omitempty"`
	Message string       `json:"message,omitempty"`
}

// PlaceholderInstance is the id of the n-th machine, counted from 0, of a cause: the id of a request
// or of a machine.
func PlaceholderInstance(cluster, group, cause string, n int) string {
	return fmt.Sprintf("%s-%d", PlaceholderPrefix(cluster, group, cause), n)
}

// PlaceholderPrefix is the common prefix of the placeholder ids of one cause.
func PlaceholderPrefix(cluster, group, cause string) string {
	return "ichor://" + cluster + "/" + group + "/" + cause
}

// String describes a pause; messages add it to the word "paused". It is empty for pauses of older
// workers.
func (p *PauseStatus) String() string {
	if p == nil {
		return ""
	}
	text := ""
	if !p.Since.IsZero() {
		text += " since " + p.Since.UTC().Format(Minutes)
	}
	if p.By != "" {
		text += " by " + p.By
	}
	if p.Reason != "" {
		text += " (" + p.Reason + ")"
	}
	return text
}

// Want adds a member without a machine to the ranges.
func (m *GroupMemo) Want(member *Member) {
	i := strings.LastIndex(member.Instance, "-")
	n, err := strconv.Atoi(member.Instance[i+1:])
	if i < 0 || err != nil {
		m.Others = append(m.Others, MemoInstance{ID: member.ID, Instance: member.Instance, Phase: member.Phase, Since: member.Accepted})
		return
	}
	prefix := member.Instance[:i]
	for k := range m.Wanted {
		r := &m.Wanted[k]
		switch {
		case r.Prefix != prefix || !r.Since.Equal(member.Accepted):
		case n == r.To+1:
			r.To = n
			return
		case n == r.From-1:
			r.From = n
			return
		}
	}
	m.Wanted = append(m.Wanted, InstanceRange{Prefix: prefix, From: n, To: n, Since: member.Accepted})
}

// Same reports whether readers would see no difference. It ignores when the memos were written.
func (m GroupMemo) Same(o GroupMemo) bool {
	m.EventID, m.Generation = o.EventID, o.Generation
	return Equal(m, o)
}

// Equal compares two messages by all their fields.
//
//workflowcheck:ignore The checker cannot see that DeepEqual only reads the two values.
func Equal[T any](a, b T) bool { return reflect.DeepEqual(a, b) }

// UpdateReplace replaces a member by a new machine (temporalact.ReplaceInput). The old one is drained
// once the new one is ready, and the target does not change.
const UpdateReplace = "replace-member"

// UpdateJoin adds a control plane (temporalact.JoinInput), and UpdateLeave deletes one that is no member of etcd
// (temporalact.LeaveInput).
const (
	UpdateJoin  = "join-control-plane"
	UpdateLeave = "leave-control-plane"
)

// Minutes is the time format of messages, to the minute.
const Minutes = "2006-01-02 15:04 UTC"

// Reinstalls reports whether the member is a reinstallation in place that has not led to a ready node.
func (m GroupMember) Reinstalls() bool {
	return m.Retakes != "" && m.Phase != MemberReady && !m.Leaving()
}
