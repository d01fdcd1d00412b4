package api

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// TypePlanCluster says what an upgrade would do. It changes nothing and takes no lock, so it runs under any
// workflow id but that of the lock.
const TypePlanCluster = "PlanCluster"

// Names of what upgrades clusters.
const (
	TypeRollingUpgrade = "RollingUpgrade"
	TypeUpgradeNode    = "UpgradeNode"

	// QueryUpgrade answers with UpgradeStatus.
	QueryUpgrade = "upgrade"

	// SignalApprove, SignalSkipNode and SignalReplaceNode control an upgrade, beside SignalPause and SignalResume. Each is
	// also an update of the same name, which returns the result; both take an UpgradeRequest.
	SignalApprove     = "approve"
	SignalSkipNode    = "skip-node"
	SignalReplaceNode = "replace-node"
	// SignalNode carries NodeReport from the workflow of one node to the upgrade.
	SignalNode = "node-report"

	// UpdateLease takes or returns a member's lease (activities.LeaseInput).
	UpdateLease = "lease"
	// SignalConfigure changes what new members of a group are made of
	// (ConfigureRequest). It is an update, too.
	SignalConfigure = "configure"
)

// UpgradeInput names a cluster and what shall change. Decoding never fails, so
// that bad input becomes one clear error.
type UpgradeInput struct {
	Cluster string `json:"cluster"`
	wire.UpgradeChange
	// Strategy overrides fields of the spec's updates.
	Strategy upgradeplan.UpgradeStrategy `json:"strategy,omitzero"`
	StrategyMerge
	// PlanOnly ends after the pre-flight, with the plan as the result.
	PlanOnly bool `json:"planOnly,omitempty"`
	Removals
	// State is carried through continue-as-new only.
	State *UpgradeState `json:"state,omitempty"`

	Problem string `json:"-"`
}

// UnmarshalJSON decodes strictly and remembers the problem.
func (in *UpgradeInput) UnmarshalJSON(b []byte) error {
	type plain UpgradeInput
	in.Problem = decodeStrict(b, (*plain)(in))
	in.Cleared = clearedIn(b)
	upgradeplan.AcceptStage(&in.Strategy)
	return nil
}

// UpgradeState is carried through continue-as-new. Everything else is read again from the nodes.
type UpgradeState struct {
	Paused bool `json:"paused,omitempty"`
	// Pause says since when, by whom and why, while Paused is set.
	Pause *PauseStatus `json:"pause,omitempty"`
	// Begun says that the upgrade has changed the cluster.
	Begun bool `json:"begun,omitempty"`
	// Skipped are machines that an operator skipped, Approved the steps that an operator approved.
	Skipped  []string `json:"skipped,omitempty"`
	Approved []string `json:"approved,omitempty"`
	// Upgraded are the upgraded machines, in order. Rounds counts the iterations over the cluster.
	Upgraded []string `json:"upgraded,omitempty"`
	// ChangedNodes says what has happened to machines, for the report.
	ChangedNodes ChangedNodes `json:"did,omitempty"`
	// Applied are the names of the applied manifests, except the built-in one.
	Applied []string `json:"applied,omitempty"`
	// Replaced are the names of machines that replaced upgraded ones.
	Replaced []string `json:"replaced,omitempty"`
	Rounds   int      `json:"rounds,omitempty"`
	// Snapshots were taken before control planes were touched.
	Snapshots []wire.SnapshotResult `json:"snapshots,omitempty"`
	Notes     []string              `json:"notes,omitempty"`
	// SnapshotStages names the stages that have their snapshot.
	SnapshotStages []string `json:"saved,omitempty"`
	// Finished has, by stage and kind of work, the machines on which that has succeeded.
	Finished map[string][]string `json:"finished,omitempty"`
	// From are the versions of the cluster when the upgrade began, Changes the settings that it
	// changes.
	From    plan.Versions        `json:"from,omitzero"`
	Changes []plan.SettingChange `json:"changes,omitempty"`
	// RetriedAddons are the addons that an earlier upgrade could not apply, and that this one does not change.
	RetriedAddons []string `json:"again,omitempty"`
	// Fix says how the upgrade takes back an earlier change, if it does. Unhealthy has the fields of the pre-flight's problems that it may fix.
	Fix       upgradeplan.FixKind `json:"back,omitempty"`
	Unhealthy []string            `json:"unhealthy,omitempty"`
	// FixFirst is set while the run only fixes an unhealthy cluster. Nodes with older versions than the record has are left out, and
	// are upgraded once a pre-flight passes. Lagging has the ids of their machines.
	FixFirst upgradeplan.FixKind `json:"cure,omitempty"`
	Lagging  []string            `json:"behind,omitempty"`
	// Early are the changes of machine configs that the pre-flight has put before stages of Talos or Kubernetes, until they are done.
	Early []upgradeplan.EarlyConfig `json:"early,omitempty"`
	// JoiningGroups are new groups whose nodes are not ready yet.
	JoiningGroups []string `json:"joins,omitempty"`
	// RolloutDue says that the bootstrap manifests of a stage are not rolled out and checked yet.
	RolloutDue bool `json:"rolloutDue,omitempty"`
	// KineRecorded says that the upgrade has recorded settings of kine, and Reconnected names the control planes that have got them.
	KineRecorded bool `json:"kineRecorded,omitempty"`
	// NewIssuer says that the record has got another issuer of tokens, so that control planes need another config.
	NewIssuer   bool     `json:"newIssuer,omitempty"`
	Reconnected []string `json:"reconnected,omitempty"`
	// Unreachable are the names of nodes that did not answer before a change that needs none of them.
	Unreachable []string `json:"unreachable,omitempty"`
	// Baselines say how the nodes that have passed their turn were before it.
	Baselines []cluster.NodeBaseline `json:"baselines,omitempty"`
}

// PauseOf returns a recorded pause as a run has it.
func PauseOf(p cluster.Pause) *PauseStatus {
	return &PauseStatus{Since: p.Since, Reason: p.Reason, By: p.By}
}

// UpgradeResult is the report of an upgrade.
type UpgradeResult struct {
	Cluster cluster.Ref             `json:"cluster"`
	Plan    upgradeplan.UpgradePlan `json:"plan"`
	// From and To are the versions of the cluster before and after the upgrade.
	From     plan.Versions `json:"from"`
	To       plan.Versions `json:"to"`
	Upgraded int           `json:"upgraded"`
	// Skipped are the names of skipped nodes.
	Skipped []string `json:"skipped,omitempty"`
	// Reconnected are the names of the control planes that have got other settings of kine.
	Reconnected []string `json:"reconnected,omitempty"`
	// Nodes are the versions of every node when they were last read.
	Nodes []upgradeplan.UpgradeNode `json:"nodes,omitempty"`
	// Warnings are those of the pre-flight and of addons.
	Warnings []plan.Refusal `json:"warnings,omitempty"`
	// FailedAddons are those whose installation, upgrade or removal has failed, and those of WorseAddons. Warnings has the reasons.
	FailedAddons []string `json:"failedAddons,omitempty"`
	// WorseAddons are the conditions of those that were healthy or absent before the change, and are not known to be healthy after it.
	WorseAddons health.Conditions `json:"worseAddons,omitempty"`
	// Manifests lists the objects that the manifests would have changed when the upgrade began; nil if
	// the comparison failed.
	Manifests *wire.DiffUpgradeManifestsResult `json:"manifests,omitempty"`
	// Bootstrap lists the changes to the objects of Talos' bootstrap manifests.
	Bootstrap wire.SyncBootstrapResult `json:"bootstrap,omitzero"`
	// Reduced are the groups that had more machines than their max.
	Reduced []string `json:"reduced,omitempty"`
	// Pruned lists the objects of former manifests.
	Pruned  wire.PruneManifestsResult `json:"pruned,omitzero"`
	Message string                    `json:"message"`
}

// Outcome says what the upgrade has done.
func (r UpgradeResult) Outcome() string { return r.Message }

// UpgradeRequest is the message of pause, resume, approve and skip-node.
type UpgradeRequest struct {
	RequestID string `json:"requestID,omitempty"`
	// Node is the name or the machine id of a node. For approve it may be empty, which approves the
	// current question.
	Node string `json:"node,omitempty"`
	// Lose is that of ReplaceNodeInput.
	Lose live.LossConsent `json:"lose,omitempty"`
	// PendingApproval is UpgradeStatus.PendingApproval as the sender of an approval has read it. If it is set, no other step is approved.
	PendingApproval *string `json:"asks,omitempty"`
	Reason          string  `json:"reason,omitempty"`
	// By is the name that the requester gives.
	By string `json:"by,omitempty"`
}

// UpgradeAnswer is the result of a request.
type UpgradeAnswer struct {
	Message string `json:"message"`
}

// UpgradeStatus answers QueryUpgrade.
type UpgradeStatus struct {
	Cluster cluster.Ref             `json:"cluster"`
	Phase   string                  `json:"phase"`
	Plan    upgradeplan.UpgradePlan `json:"plan"`
	// Stage is the current stage, counted from 1; 0 before the first.
	Stage int `json:"leg,omitempty"`
	// Work is the current work on the nodes.
	Work            NodeWork       `json:"work,omitempty"`
	Nodes           []NodeRoll     `json:"nodes,omitempty"` // of the current stage, in order
	Waits           string         `json:"waits,omitempty"` // why no node is started
	Until           time.Time      `json:"until,omitzero"`
	Blocked         string         `json:"parked,omitempty"`
	Paused          bool           `json:"paused,omitempty"`
	PendingApproval string         `json:"asks,omitempty"` // the step that waits for an approval
	Warnings        []plan.Refusal `json:"warnings,omitempty"`
	// Soaked is the canary after whose soak the cluster is worse, while that blocks the upgrade.
	Soaked string `json:"soaked,omitempty"`
	// Manifests and Bootstrap as in UpgradeResult.
	Manifests *wire.DiffUpgradeManifestsResult `json:"manifests,omitempty"`
	Bootstrap wire.SyncBootstrapResult         `json:"bootstrap,omitzero"`
	State     UpgradeState                     `json:"state"`
	// TakesReplacement says that the upgrade would accept SignalReplaceNode now. Replacements are the latest ones of this run, in order.
	TakesReplacement bool              `json:"takesReplacement,omitempty"`
	Replacements     []NodeReplacement `json:"replacements,omitempty"`
}

// NodeReplacement is a request SignalReplaceNode. It is in progress until it has a result or a failure.
type NodeReplacement struct {
	Node    string             `json:"node"`
	Lose    live.LossConsent   `json:"lose,omitempty"`
	Result  *ReplaceNodeResult `json:"result,omitempty"`
	Failure *Failure           `json:"failure,omitempty"`
	// Blocked is the failure after which it waits for a resume, or for the same request.
	Blocked *Failure `json:"blocked,omitempty"`
}

// SameNode reports whether two names or machine ids are known to be those of one node of a cluster. Only a generated name tells its id.
func SameNode(clusterName, a, b string) bool {
	return a == b || cluster.GeneratedFor(a, clusterName, b) || cluster.GeneratedFor(b, clusterName, a)
}

// Replacing returns the node that the upgrade replaces on request; empty if there is none.
func (s UpgradeStatus) Replacing() string {
	for _, r := range s.Replacements {
		if r.Result == nil && r.Failure == nil {
			return r.Node
		}
	}
	return ""
}

// OnlyWaits reports whether the upgrade waits for a time or a person, with no node in progress.
func (s UpgradeStatus) OnlyWaits() bool {
	return (s.Paused || s.PendingApproval != "" || s.Blocked != "" || !s.Until.IsZero()) && !s.hasNode(upgradeplan.RolloutRunning) && s.Replacing() == ""
}

// AllowsRepairs reports whether the upgrade only waits, also in blocked drains, and nothing suggests that it is why a node is not ready.
// A drain may be blocked because the upgrade has broken a node, so the machine ids and names of those that it has changed are spared then.
func (s UpgradeStatus) AllowsRepairs() (allows bool, spared []string) {
	works := func(n NodeRoll) bool { return n.State == upgradeplan.RolloutRunning && (!n.Blocked || !n.InDrain) }
	switch {
	case s.hasNode(upgradeplan.RolloutFailed), s.State.RolloutDue, slices.ContainsFunc(s.Nodes, works):
		return false, nil
	case s.hasNode(upgradeplan.RolloutRunning):
		return true, slices.Concat(s.State.Upgraded, s.State.Replaced)
	}
	return s.OnlyWaits(), nil
}

func (s UpgradeStatus) hasNode(state upgradeplan.RolloutState) bool {
	return slices.ContainsFunc(s.Nodes, func(n NodeRoll) bool { return n.State == state })
}

// NodeRoll is one node in a rollout.
type NodeRoll struct {
	upgradeplan.RolloutNode
	Began time.Time `json:"began,omitzero"`
	// Workflow is the id of the workflow that works on the node.
	Workflow string `json:"workflow,omitempty"`
	// Note says why the node is blocked or has failed.
	Note    string `json:"note,omitempty"`
	Blocked bool   `json:"parked,omitempty"`
	// InDrain says that it is its drain that is blocked.
	InDrain bool `json:"inDrain,omitempty"`
}

// NodeReport tells the upgrade that a node is blocked or continues.
type NodeReport struct {
	Machine string `json:"machine"`
	Blocked bool   `json:"parked,omitempty"`
	InDrain bool   `json:"inDrain,omitempty"`
	Note    string `json:"note,omitempty"`
}

// NodeUpgradeInput is the work on one node.
type NodeUpgradeInput struct {
	Ref    cluster.Ref        `json:"ref"`
	Target wire.UpgradeTarget `json:"target"`
	Work   NodeWork           `json:"work"`
	// Stage is the state that the node gets.
	Stage wire.PinnedStage `json:"leg"`
	// Seen is the node when the work was planned.
	Seen upgradeplan.UpgradeNode `json:"seen"`
	// OtherSlot is that of RollbackInput.
	OtherSlot string `json:"otherSlot,omitempty"`
	// ControlPlanes are all control planes, if the node is one; the checks of etcd need them.
	ControlPlanes []wire.UpgradeTarget        `json:"controlPlanes"`
	Strategy      upgradeplan.UpgradeStrategy `json:"strategy"`
	// Components are the versions that the node keeps, since other components are upgraded first.
	Components   cluster.Components `json:"components,omitzero"`
	CloudContext CloudContext       `json:"site"`
	// Roll is the id of the workflow that gets the reports.
	Roll string `json:"roll"`
	// Last says that it is one of several control planes, and that the others have got the work.
	Last bool `json:"last,omitempty"`
	// InPlace lets WorkReplace reinstall the node on its own machine if the pool has no free one.
	InPlace bool `json:"inPlace,omitempty"`
	// Lose names the local volumes that WorkReplace may lose.
	Lose live.LossConsent `json:"lose,omitempty"`
	// Relaxed is set in a corrective change.
	Relaxed RelaxedChecks `json:"damage,omitzero"`
	// Turn is the kind of the operation.
	Turn cluster.TurnKind `json:"turn,omitempty"`
}

// RelaxedChecks says which checks cannot hold for a node that is broken by the change which is being taken back.
type RelaxedChecks struct {
	// Broken says that the node has reported that itself.
	Broken bool `json:"broken,omitempty"`
	// Undrained says that Kubernetes reports no ready node: its API is down, or pods have no place to go.
	Undrained bool `json:"undrained,omitempty"`
	// More says that other broken control planes follow, so that etcd is not healthy after this one.
	More bool `json:"more,omitempty"`
}

// NodeWork is a kind of work on a node.
type NodeWork string

// Kinds of work on a node.
const (
	WorkTalos             NodeWork = "talos"
	WorkAPIServer         NodeWork = "kube-apiserver"
	WorkControllerManager NodeWork = "kube-controller-manager"
	WorkScheduler         NodeWork = "kube-scheduler"
	WorkKubelet           NodeWork = "kubelet"
	WorkConfig            NodeWork = "config"
	// WorkReplace replaces the machine of the node.
	WorkReplace NodeWork = "replace"
)

// NodeUpgradeResult is the result of the work on a node. A failure is part of it and not an error of
// the workflow, which would lose the other fields.
type NodeUpgradeResult struct {
	Done bool `json:"done"`
	// Cancelled says that the work stopped at a safe point, which Note describes.
	Cancelled bool `json:"cancelled,omitempty"`
	// Gone says that the group no longer has the machine.
	Gone bool `json:"gone,omitempty"`
	// By is the name of the replacement.
	By      string   `json:"by,omitempty"`
	Failure *Failure `json:"failure,omitempty"`
	Note    string   `json:"note,omitempty"`
	// Working are the DaemonSets that worked on the node before the work failed. The next attempt waits for them.
	Working []string `json:"working,omitempty"`
	// Passed has the baseline of the node, or of its replacement, if that was seen to be no worse.
	Passed []cluster.NodeBaseline `json:"passed,omitempty"`
}

// Lease keeps a group from deleting or replacing a member while a workflow works on its node.
type Lease struct {
	Holder string    `json:"holder"` // a workflow id
	Reason string    `json:"reason,omitempty"`
	Since  time.Time `json:"since"`
	// Until is when the group checks whether the holder still runs.
	Until time.Time `json:"until"`
	// Down is since when the node is seen to be down; zero while it is not.
	Down time.Time `json:"down,omitzero"`
}

// ConfigureRequest changes the configuration of a group's new machines, and its min and max. Existing
// members do not change.
type ConfigureRequest struct {
	RequestID string `json:"requestID,omitempty"`
	// Input is the complete configuration. Its Target, CloudContext, State and Resumed are ignored.
	Input GroupInput `json:"input"`
}

// LeaseTime is the time after which a lease must be renewed. It is longer than any single step of an
// upgrade.
const LeaseTime = 2 * time.Hour
