package api

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// GroupInput is a node group with everything resolved, so that its workflow does not depend on
// later changes of the cluster.
type GroupInput struct {
	Cluster   cluster.Ref        `json:"cluster"`
	Group     string             `json:"group"`
	Role      cluster.Role       `json:"role"`
	Cloud     cluster.Cloud      `json:"cloud"`
	Zone      string             `json:"zone"`
	Flavor    string             `json:"flavor"`
	DiskGiB   int                `json:"diskGiB"`
	DataDisks []cluster.DataDisk `json:"dataDisks,omitempty"`
	ImageID   string             `json:"imageID"`
	// Image is ImageID if the group has an image of its own instead of the cluster's.
	Image string `json:"image,omitempty"`
	// Zones are those over which members are spread evenly; empty means Zone.
	Zones []string `json:"zones,omitempty"`
	// Subnets and Networks are the cloud's ids; ZoneSubnets serve one zone each.
	Subnets     []string     `json:"subnets,omitempty"`
	ZoneSubnets []ZoneSubnet `json:"zoneSubnets,omitempty"`
	// Params are cloud-specific settings of every machine of the cluster.
	Params   []cluster.Tag `json:"params,omitempty"`
	Networks []string      `json:"networks,omitempty"`
	Tags     []cluster.Tag `json:"tags,omitempty"`
	// Spot requests spot instances, which the cloud may end at any time.
	Spot bool `json:"spot,omitempty"`
	// Spread keeps members on different hosts, in shards of the cloud's limit.
	Spread bool `json:"spread"`
	Target int  `json:"target"`
	// Min and Max bound the target; Max 0 is a group that does not scale.
	Min int `json:"min,omitempty"`
	Max int `json:"max,omitempty"`
	// Alternatives are tried when the cloud has no capacity for a machine.
	Alternatives []cluster.Alternative `json:"alternatives,omitempty"`
	Autoscaling  *cluster.Autoscaling  `json:"autoscaling,omitempty"`
	// Standalone is set for groups of clusters that were built by other means.
	Standalone *Standalone `json:"standalone,omitempty"`
	// CloudContext may be empty for a standalone group, which then opens the account itself.
	CloudContext CloudContext `json:"site"`
	// Resumed says that creates of an earlier workflow of the group may still take effect.
	Resumed bool `json:"resumed,omitempty"`
	// BeforeAPI says that the group starts before the Kubernetes API of its cluster.
	BeforeAPI bool `json:"beforeAPI,omitempty"`
	// State is carried through continue-as-new only.
	State *GroupState `json:"state,omitempty"`
}

// ZoneSubnet is a subnet to which only machines of its zone are attached.
type ZoneSubnet struct {
	Zone string `json:"zone"`
	ID   string `json:"id"`
}

// Standalone has the settings that other groups get from the cluster's record.
type Standalone struct {
	// Kube says how to read nodes. With Kube.None a running machine counts as ready, no machine is
	// replaced and no Node object is deleted.
	Kube wire.KubeTarget `json:"kube"`
	// UserData is the user data of new machines.
	UserData *wire.UserData `json:"userData,omitempty"`
	// AdoptTag is the tag of existing machines that become members when the group starts for the first
	// time.
	AdoptTag *cluster.Tag `json:"adoptTag,omitempty"`
	// AdoptAlso are further tags that such machines must have: two clusters of one account may use the
	// same tag for groups of the same name.
	AdoptAlso []cluster.Tag `json:"adoptAlso,omitempty"`

	Labels []cluster.Tag   `json:"labels,omitempty"`
	Taints []cluster.Taint `json:"taints,omitempty"`
	// Resources are further resources of the nodes, sorted by name.
	Resources []cluster.Amount `json:"resources,omitempty"`
}

// NodeModel is what a group knows of the real size of its next node.
type NodeModel struct {
	// SizeDigest is that of the last template. Machines from before Since were made of another.
	SizeDigest string    `json:"basis"`
	Since      time.Time `json:"since,omitzero"`
	// Real is nil until such a node was seen.
	Real *cluster.NodeSize `json:"real,omitempty"`
	// Former is the last real size of an earlier SizeDigest with the same Hardware.
	Hardware string            `json:"hardware,omitempty"`
	Former   *cluster.NodeSize `json:"former,omitempty"`
}

// GroupState is the state that a group carries through continue-as-new.
type GroupState struct {
	Target  int       `json:"target"`
	Members []*Member `json:"members,omitempty"` // sorted by slot
	// IDCounter counts machine ids chosen so far; ids are never chosen twice.
	IDCounter int `json:"made"`
	// Seed makes the machine ids differ from those of an earlier group of the same name.
	Seed    string   `json:"seed"`
	Shards  []*Shard `json:"shards,omitempty"` // sorted by index
	Failure *Failure `json:"failure,omitempty"`
	// Ending is set by an end request and never reset.
	Ending bool   `json:"ending,omitempty"`
	Reason string `json:"reason,omitempty"`

	// Generation increases with every change. Signals counts requests without an id.
	Generation int64 `json:"generation,omitempty"`
	Signals    int   `json:"signals,omitempty"`
	// Requests are the results of the last requests, oldest first. A request with one of their ids gets
	// the same result and is not applied again.
	Requests []ScaleResult  `json:"requests,omitempty"`
	Gone     []GoneInstance `json:"gone,omitempty"` // oldest first
	Paused   *PauseStatus   `json:"paused,omitempty"`
	Backoff  *BackoffStatus `json:"backoff,omitempty"`
	Unknown  []string       `json:"unknown,omitempty"` // sorted

	// CloudUnread is that of GroupStatus.
	CloudUnread string `json:"cloudUnread,omitempty"`

	// Settled says that all first members have been ready. From then on the group replaces failed
	// members; before that a failure ends the provisioning of the cluster.
	Settled bool `json:"settled,omitempty"`
	// Detached says that no lifecycle workflow receives reports.
	Detached bool                  `json:"detached,omitempty"`
	Template *cluster.NodeTemplate `json:"template,omitempty"`
	// Model outlasts the template.
	Model NodeModel `json:"model,omitzero"`
	// TemplateFetched is when the template was fetched; zero if an older worker did.
	TemplateFetched time.Time `json:"learned,omitzero"`
	// Inspected is one Reconcile interval before the next comparison with the cloud is due. LastCompared is
	// when the last one began.
	Inspected    time.Time `json:"inspected,omitzero"`
	LastCompared time.Time `json:"looked,omitzero"`
	// Read is when the nodes were last read by a comparison, or by a watch that has ended.
	Read time.Time `json:"read,omitzero"`
	// APISeen is when the Kubernetes API first answered a group that started before it.
	APISeen time.Time `json:"apiSeen,omitzero"`
	// Silent is GroupStatus.Silent.
	Silent time.Time `json:"silent,omitzero"`
	// Observations are those of the last read. Conditions are kept for their times.
	health.Observations
	Conditions health.Conditions `json:"conditions,omitempty"`
	// Store is GroupStatus.Store. Receivers are those that the cluster's spec had last; only the control planes' group knows them.
	Store     string             `json:"store,omitempty"`
	Receivers []cluster.Receiver `json:"receivers,omitempty"`
	// Holds and HoldsSeen are those of GroupStatus.
	Holds     []live.LeftHold `json:"holds,omitempty"`
	HoldsSeen time.Time       `json:"holdsSeen,omitzero"`
	// Notices are the ids of the notices that people got, or will get. BackupNoticeSent says that one about Backups is among them.
	Notices          []string `json:"notices,omitempty"`
	BackupNoticeSent bool     `json:"toldOfBackups,omitempty"`
	// Inbox has requests that wait until the group knows its machines.
	Inbox []QueuedRequest `json:"inbox,omitempty"`
	// FailedStarts are the last new machines that did not become ready, oldest first.
	FailedStarts []FailedStart `json:"failedStarts,omitempty"`
	// ZonesGuessed says that the zones of members follow from their slots, and that the cloud has not confirmed them.
	ZonesGuessed bool `json:"zonesGuessed,omitempty"`
}

// FailedStart says where and when the group gave up on a new machine.
type FailedStart struct {
	Zone string    `json:"zone"`
	At   time.Time `json:"at"`
}

// QueuedRequest is a request that is not applied yet.
type QueuedRequest struct {
	Op      string       `json:"op"`
	Request ScaleRequest `json:"request"`
}

// Shard is one placement group.
type Shard struct {
	Index    int                `json:"index"`
	ID       string             `json:"id,omitempty"` // the cloud's id once it exists
	Evidence plan.CreateAttempt `json:"evidence"`
}

// Member is one machine that the group owns.
type Member struct {
	GroupMember
	Slot     int                `json:"slot"`
	Evidence plan.CreateAttempt `json:"evidence"`
	// CreateFailed says that a call of the current create has failed. Other work does not wait for the next
	// calls, which may take minutes.
	CreateFailed bool `json:"tried,omitempty"`
	// Diagnosed says that the machine API of a node that is late in joining has been read, to find out why.
	Diagnosed bool `json:"helped,omitempty"`
	// Boot is what is known of the first boot of its machine.
	Boot FirstBoot `json:"boot,omitzero"`
	// ConfigSHA256 is the digest of the user data it was created with.
	ConfigSHA256 string `json:"configSHA256,omitempty"`

	// Begun is when work on the machine began. A replacement has its own, but the Accepted of its
	// predecessor.
	Begun time.Time `json:"begun,omitzero"`
	// Seen is when the machine was last read.
	Seen time.Time `json:"seen,omitzero"`
	// LastChecked is when the last read began that could show whether the machine, or its node, exists.
	// Watched is how long the member was observed in its phase.
	LastChecked time.Time     `json:"looked,omitzero"`
	Watched     time.Duration `json:"watched,omitempty"`
	// Outage is when API servers were last seen to keep its node from joining. Its time limits count from then.
	Outage time.Time `json:"outage,omitzero"`
	// DuplicateID is the provider ID of a duplicate machine, by which the node may be registered.
	DuplicateID string `json:"twin,omitempty"`
	// Node says that its Node object has been seen.
	Node bool `json:"node,omitempty"`
	// Discovered says that the group has found the machine in the cloud, so that the group does not know what it is made of.
	Discovered bool `json:"found,omitempty"`
	// ExceedsMax says that the member exceeds the group's max.
	ExceedsMax bool `json:"beyond,omitempty"`
	// Admitted says that max had room for the last replacement that was requested for the member.
	Admitted bool `json:"admitted,omitempty"`
	// Reason says why the member leaves, or why a surge machine replaces another. It is empty if an older release has decided that.
	Reason plan.DisruptionReason `json:"reason,omitempty"`
	// Drain says that pods are evicted before the machine is deleted.
	Drain bool `json:"drain,omitempty"`
	// DrainWith are the settings of the request that removes or replaces the member; nil means those of the recorded spec.
	DrainWith *cluster.DrainSettings `json:"drainWith,omitempty"`
	// ReplacesWith becomes the DrainWith of the member that a surge machine replaces, so that it ends with a replacement that fails.
	ReplacesWith *cluster.DrainSettings `json:"replacesWith,omitempty"`
	// Named says of a surge machine that a person has named the node that it replaces.
	Named bool `json:"named,omitempty"`
	// Lose is the consent of the requests that remove the member. A surge machine has that for the member which it replaces.
	Lose live.LossConsent `json:"lose,omitempty"`
	// PendingVolumeCheck is set from the removal of a member until its node is known to have no local volumes.
	PendingVolumeCheck *Removal `json:"unchecked,omitempty"`
	// PendingResetCheck is set from the removal of a member of a pool until its machine is known to be safe to reset. Force does not waive this check.
	PendingResetCheck *Removal `json:"unreset,omitempty"`
	// Replacement is the name of the node that has replaced the member. It is kept from the autoscaler until the member is gone.
	Replacement string `json:"replacement,omitempty"`
	// Successor is set if the cloud has not started the machine. It is the id of the member that takes its place.
	Successor string `json:"successor,omitempty"`
	// Flavor is that of an alternative; empty for the group's own. Near is the zone of its predecessor.
	Flavor string `json:"flavor,omitempty"`
	Near   string `json:"near,omitempty"`
	// SoldOut are the places that had no capacity for its machine.
	SoldOut []plan.Place `json:"soldOut,omitempty"`
	// Alternative counts them in runs that began before runbook.Release3, where the place follows from it and the slot.
	Alternative int `json:"choice,omitempty"`
	// Attempt counts the creates whose machine was deleted again, according to the cloud.
	Attempt int `json:"attempt,omitempty"`
}

// FirstBoot is the state of a new machine until Talos answers on it.
type FirstBoot struct {
	// Since is from when on Talos could have answered.
	Since time.Time `json:"since,omitzero"`
	// Unanswered is for how long it was asked in vain, since the restart if there was one.
	Unanswered time.Duration `json:"unanswered,omitempty"`
	Answered   bool          `json:"answered,omitempty"`
	// Follows is the id of the silent control plane that the member replaces.
	Follows string `json:"follows,omitempty"`
	// Restarted is set before the restart is requested.
	Restarted bool `json:"restarted,omitempty"`
}

// Removal has what is needed to take back the removal of a member.
type Removal struct {
	// WasReady says that its node had been ready.
	WasReady bool `json:"wasReady,omitempty"`
	// Autoscaler says that the Cluster Autoscaler has asked for it.
	Autoscaler bool `json:"autoscaler,omitempty"`
	// Any says that the request was for a size, so that another member may go instead.
	Any bool `json:"any,omitempty"`
	// Successor is the id of the member that has taken its place.
	Successor string `json:"successor,omitempty"`
}

// OpKeepNode stands among a group's requests for a removal that was taken back.
const OpKeepNode = "keep-node"

// WatchedFor adds the time of one observation, at most the longest that it may take, so that the
// time without a worker does not count.
func (m *Member) WatchedFor(spent, most time.Duration) { m.Watched += max(min(spent, most), 0) }

// Joined reports whether the Node object exists.
func (m *Member) Joined() bool { return m.Phase == MemberJoined || m.Phase == MemberReady }

// Leased reports whether a workflow works on the member.
func (m *Member) Leased(now time.Time) bool { return m.Lease != nil && now.Before(m.Lease.Until) }

// Machines are the provider IDs by which the node of a member may be registered.
func (m *Member) Machines() []string {
	return slices.DeleteFunc([]string{m.ProviderID, m.DuplicateID}, func(id string) bool { return id == "" })
}
