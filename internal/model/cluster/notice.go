package cluster

import (
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Notice is something that people should know about a cluster: what has happened, what that means, and the command to
// type. It stands until it is over.
type Notice struct {
	// ID identifies it among the notices about the same subject, so that a repeated one is recognised.
	ID   string     `json:"id"`
	Type NoticeType `json:"type"`
	What string     `json:"what"`
	// Impact says what the problem means for the cluster. Do is what to type.
	Impact string        `json:"means,omitempty"`
	Do     remedy.Remedy `json:"do,omitempty"`
	// Info says that it is good to know, and that there is nothing to do.
	Info bool `json:"info,omitempty"`
	// Passing says that it may pass by itself. People get a message only if it lasts.
	Passing bool `json:"passing,omitempty"`
	// Since is when it began; zero means when it was first published.
	Since time.Time `json:"since,omitzero"`
}

// NoticeType is a class of notices, by which receivers can route them.
type NoticeType string

// Types of notices.
const (
	NoticeBlocked       NoticeType = "OperationBlocked"
	NoticeApproval      NoticeType = "ApprovalNeeded"
	NoticeFailed        NoticeType = "OperationFailed"
	NoticeChange        NoticeType = "ClusterChanges" // good to know
	NoticeBehind        NoticeType = "ClusterBehind"  // good to know
	NoticeControlPlane  NoticeType = "ControlPlaneDown"
	NoticeNodes         NoticeType = "NodesNotReady"
	NoticeMachine       NoticeType = "MachineDegraded"
	NoticeGroupBlocked  NoticeType = "NodeGroupBlocked"
	NoticeCannotGrow    NoticeType = "NodeGroupCannotGrow"
	NoticeKubernetes    NoticeType = "KubernetesSilent"
	NoticeEtcdMember    NoticeType = "EtcdMemberMissing"
	NoticeEtcdAlarm     NoticeType = "EtcdAlarm"
	NoticeLeader        NoticeType = "LeaderMissing"
	NoticeDatabase      NoticeType = "DatabaseUnavailable"
	NoticeWentBack      NoticeType = "DatabaseWentBack"
	NoticeDatabaseCA    NoticeType = "DatabaseCAExpiring"
	NoticeDatabaseRisk  NoticeType = "DatabaseAtRisk"
	NoticeReplica       NoticeType = "ReplicaBehind"
	NoticeAPIServer     NoticeType = "APIServerDown"
	NoticeBackup        NoticeType = "BackupFailed"
	NoticeStore         NoticeType = "StoreUnavailable"
	NoticeRepairStopped NoticeType = "RepairStopped"
	NoticeFleetHalted   NoticeType = "FleetHalted"
	NoticeFleetFailed   NoticeType = "FleetClusterFailed"
	NoticeFleetSilent   NoticeType = "FleetGateSilent"
	NoticeFleetWaves    NoticeType = "FleetWavesInvalid"
	NoticeTest          NoticeType = "Test"
)

// NoticesID returns the id of the workflow that sends the notices about a cluster. It runs while one of them stands.
func NoticesID(name string) string { return "cluster/" + name + "/notices" }

// BehindNotice is the last notice that a cluster is behind.
type BehindNotice struct {
	// Keys identify its reasons.
	Keys []string `json:"keys"`
	// Since is when it was published; zero once it has been ended.
	Since time.Time `json:"since,omitzero"`
}
