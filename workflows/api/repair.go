package api

import (
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// Names of workflow types that repair clusters.
const (
	TypeRollbackNode = "RollbackNode"
	TypeReplaceNode  = "ReplaceNode"
	// TypeRestoreCluster restores etcd from a snapshot.
	TypeRestoreCluster = "RestoreCluster"
)

// WorkRollback boots the other slot of a node.
const WorkRollback NodeWork = "rollback"

// RollbackInput names the node that boots its other slot.
type RollbackInput struct {
	Cluster string `json:"cluster"`
	// Node is the name or the machine id of a node.
	Node string `json:"node"`
	// Strategy says how the node is drained, how long it must be healthy, and whether the only control
	// plane may be rebooted. It overrides fields of the spec's updates. Settings for several nodes are ignored.
	Strategy upgradeplan.UpgradeStrategy `json:"strategy,omitzero"`
	StrategyMerge
	// OtherSlot is the version of Talos in the other slot, which cannot be read. Without it, one minor version
	// less than the running one is assumed, unless the cluster was created with the running one.
	OtherSlot string `json:"otherSlot,omitempty"`

	Problem string `json:"-"`
}

// UnmarshalJSON decodes strictly and remembers the problem.
func (in *RollbackInput) UnmarshalJSON(b []byte) error {
	type plain RollbackInput
	in.Problem = decodeStrict(b, (*plain)(in))
	in.Cleared = clearedIn(b)
	return nil
}

// RollbackResult has the versions of the node.
type RollbackResult struct {
	Cluster cluster.Ref `json:"cluster"`
	Node    string      `json:"node"`
	// From are its versions before the rollback, Runs those after it.
	From    upgradeplan.UpgradeNode `json:"from"`
	Runs    upgradeplan.UpgradeNode `json:"runs"`
	Message string                  `json:"message"`
}

// ReplaceNodeInput names the node to replace.
type ReplaceNodeInput struct {
	Cluster string `json:"cluster"`
	// UID is that of the cluster that is meant; one with another uid is a Conflict. Empty means the one that has the name now.
	UID string `json:"uid,omitempty"`
	// Node is the name or the machine id of a node. Its machine may be deleted already.
	Node string `json:"node"`
	// Lose names the local volumes that may be lost.
	Lose live.LossConsent `json:"lose,omitempty"`

	Problem string `json:"-"`
}

// UnmarshalJSON decodes strictly and remembers the problem.
func (in *ReplaceNodeInput) UnmarshalJSON(b []byte) error {
	type plain ReplaceNodeInput
	in.Problem = decodeStrict(b, (*plain)(in))
	return nil
}

// ReplaceNodeResult is the result of ReplaceNode.
type ReplaceNodeResult struct {
	Cluster cluster.Ref `json:"cluster"`
	Node    string      `json:"node"`
	// UniqueName is set if Node is the name of a pool's machine. It keeps meaning the old node when the machine is taken again.
	UniqueName string `json:"uniqueName,omitempty"`
	// By is the name of the new machine; empty if it is no longer known.
	By string `json:"by,omitempty"`
	// Unchanged says that the node had been replaced before.
	Unchanged bool   `json:"unchanged,omitempty"`
	Message   string `json:"message"`
}

// RestoreInput names a cluster that has lost its etcd, and the snapshot to restore.
type RestoreInput struct {
	Cluster string `json:"cluster"`
	// Snapshot is one that an upgrade or SnapshotCluster has stored. With kine it is optional, and replaces the objects in the database.
	Snapshot wire.SnapshotResult `json:"snapshot"`
	// UnreachableIsLost treats control planes as lost that do not answer although the cloud says
	// that their machines run.
	UnreachableIsLost bool `json:"unreachableIsLost,omitempty"`
	// SkipFailedBackup is the consent to go on if the backup of what the restore replaces fails.
	SkipFailedBackup bool `json:"skipFailedBackup,omitempty"`
	// Lose names the local volumes that may be lost with the old control planes.
	Lose live.LossConsent `json:"lose,omitempty"`
	// OnlyIfGone refuses while the machine of a recorded control plane exists, so that none is deleted. With kine, only an empty
	// database then gets the objects of the snapshot.
	OnlyIfGone bool `json:"onlyIfGone,omitempty"`
	// Pool is a stored pool that takes the place of the recorded one, for new machines.
	Pool cluster.Source `json:"pool,omitzero"`
	// Admins take the place of the recorded ones.
	Admins *cluster.Admins `json:"admins,omitempty"`
	// Patches are stored ones that take the place of the recorded ones.
	Patches *cluster.PlanePatches `json:"patches,omitempty"`

	Problem string `json:"-"`
}

// WithFile gives an advised restore or recovery what this one takes from a file.
func (in *RestoreInput) WithFile(r remedy.Remedy) remedy.Remedy {
	return r.WithFile(in.Pool != cluster.Source{} || in.Admins != nil).WithPatches(in.Patches != nil)
}

// UnmarshalJSON decodes strictly and remembers the problem.
func (in *RestoreInput) UnmarshalJSON(b []byte) error {
	type plain RestoreInput
	in.Problem = decodeStrict(b, (*plain)(in))
	return nil
}

// RestoreResult is the result of RestoreCluster.
type RestoreResult struct {
	Cluster cluster.Ref `json:"cluster"`
	// ControlPlanes are the names of the new ones.
	ControlPlanes []string `json:"controlPlanes"`
	Message       string   `json:"message"`
}
