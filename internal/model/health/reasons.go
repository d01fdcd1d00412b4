package health

import (
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Type is what a condition says if it is True.
type Type string

// Types of nodes. A group and a cluster have them for all their nodes.
const (
	MachineRunning  Type = "MachineRunning"
	NodeReady       Type = "NodeReady"
	ServicesRunning Type = "ServicesRunning"
	VolumesReady    Type = "VolumesReady"
	LinksUp         Type = "LinksUp"
	ImageCurrent    Type = "ImageCurrent"
	HardwareMatches Type = "HardwareMatches"
)

// Types of groups and clusters. Of the groups, only that of the control planes has those from APIReachable on.
const (
	MachinesAvailable Type = "MachinesAvailable"
	MachinesKnown     Type = "MachinesKnown"
	APIReachable      Type = "APIReachable"
	ZonesBalanced     Type = "ZonesBalanced"
	EtcdHealthy       Type = "EtcdHealthy"
	LeadersElected    Type = "LeadersElected"
	DatabaseHealthy   Type = "DatabaseHealthy"
	DatabaseSafe      Type = "DatabaseSafe"
	BackupsCurrent    Type = "BackupsCurrent"
	// AddonHealthy is also the type of an addon. Its keys are the names of the addons.
	AddonHealthy Type = "AddonHealthy"
)

// Types of sources.
const (
	RepositoryReadable Type = "RepositoryReadable"
	CommitAccepted     Type = "CommitAccepted"
	SyncsRunning       Type = "SyncsRunning"
	WavesProceeding    Type = "WavesProceeding"
	FilesApplied       Type = "FilesApplied"
)

// Types are all, in the order in which they are shown.
var Types = []Type{
	MachineRunning, NodeReady, ServicesRunning, VolumesReady, LinksUp, ImageCurrent, HardwareMatches,
	MachinesAvailable, MachinesKnown, APIReachable, ZonesBalanced, EtcdHealthy, LeadersElected, DatabaseHealthy, DatabaseSafe, BackupsCurrent, AddonHealthy,
	RepositoryReadable, CommitAccepted, SyncsRunning, WavesProceeding, FilesApplied,
}

// Reason is why a condition has its status, for programs.
type Reason string

// Reasons that every type can have: that of the status True, and that of an Unknown for lack of a read.
const (
	AsExpected Reason = "AsExpected"
	NotRead    Reason = "NotRead"
)

// The other reasons. Rules has their types.
const (
	MachineStopped      Reason = "MachineStopped"
	MachineFailed       Reason = "MachineFailed"
	MachineGone         Reason = "MachineGone"
	MachineStateUnknown Reason = "MachineStateUnknown"
	NotReady            Reason = "NotReady"
	BootIncomplete      Reason = "BootIncomplete"
	ServiceFailing      Reason = "ServiceFailing"
	VolumeFailed        Reason = "VolumeFailed"
	NoDisk              Reason = "NoDisk"
	LinkMissing         Reason = "LinkMissing"
	LinkDown            Reason = "LinkDown"
	OtherImage          Reason = "OtherImage"
	OtherHardware       Reason = "OtherHardware"
	VIPLinkMissing      Reason = "VIPLinkMissing"
	GroupBlocked        Reason = "GroupBlocked"
	CannotCreate        Reason = "CannotCreate"
	UnknownMachines     Reason = "UnknownMachines"
	UnknownNodes        Reason = "UnknownNodes"
	APISilent           Reason = "APISilent"
	StoreUnavailable    Reason = "StoreUnavailable"
	ZonesUneven         Reason = "ZonesUneven"
	RacksUneven         Reason = "RacksUneven"
	MemberMissing       Reason = "MemberMissing"
	MemberNotVoting     Reason = "MemberNotVoting"
	EtcdAlarm           Reason = "EtcdAlarm"
	LeaderMissing       Reason = "LeaderMissing"
	DatabaseUnavailable Reason = "DatabaseUnavailable"
	APIServerDown       Reason = "APIServerDown"
	ReplicaBehind       Reason = "ReplicaBehind"
	DatabaseWentBack    Reason = "DatabaseWentBack"
	DatabaseCAExpiring  Reason = "DatabaseCAExpiring"
	DatabaseAtRisk      Reason = "DatabaseAtRisk"
	BackupsStopped      Reason = "BackupsStopped"
	ObjectUnhealthy     Reason = "ObjectUnhealthy"
)

// Reasons of sources.
const (
	RepositoryUnreachable Reason = "RepositoryUnreachable"
	CommitRefused         Reason = "CommitRefused"
	SourcePaused          Reason = "SourcePaused"
	SyncsMissing          Reason = "SyncsMissing"
	WavesInvalid          Reason = "WavesInvalid"
	WavesHalted           Reason = "WavesHalted"
	WaveHasFailures       Reason = "WaveHasFailures"
	WaveNeedsApproval     Reason = "WaveNeedsApproval"
	WaveStalled           Reason = "WaveStalled"
	FileMissing           Reason = "FileMissing"
	FileInvalid           Reason = "FileInvalid"
	FileRefused           Reason = "FileRefused"
	FileNeedsApproval     Reason = "FileNeedsApproval"
	ChangeFailed          Reason = "ChangeFailed"
	ChangeStopped         Reason = "ChangeStopped"
	ClusterPaused         Reason = "ClusterPaused"
)

// Rule is what follows from a reason.
type Rule struct {
	Reason Reason
	Type   Type
	Status Status
	// Alert is the type of the alert that has the words of the condition. It is empty where an alert also depends on others, or on repair.
	Alert cluster.NoticeType
	// Lasts says that it does not pass by itself, so that the alert is sent at once.
	Lasts bool
}

// Rules has one for each reason of a type.
var Rules = []Rule{
	{MachineStopped, MachineRunning, False, "", false},
	{MachineFailed, MachineRunning, False, cluster.NoticeMachine, false},
	{MachineGone, MachineRunning, False, "", false},
	{MachineStateUnknown, MachineRunning, Unknown, "", false},
	{NotReady, NodeReady, False, "", false},
	{BootIncomplete, ServicesRunning, False, cluster.NoticeMachine, false},
	{ServiceFailing, ServicesRunning, False, cluster.NoticeMachine, false},
	{VolumeFailed, VolumesReady, False, cluster.NoticeMachine, false},
	{NoDisk, VolumesReady, False, cluster.NoticeMachine, false},
	{LinkMissing, LinksUp, False, cluster.NoticeMachine, false},
	{LinkDown, LinksUp, False, cluster.NoticeMachine, false},
	{OtherImage, ImageCurrent, False, "", false},
	{OtherHardware, HardwareMatches, False, cluster.NoticeMachine, false},
	{VIPLinkMissing, HardwareMatches, False, cluster.NoticeMachine, false},
	{GroupBlocked, MachinesAvailable, False, cluster.NoticeGroupBlocked, true},
	{CannotCreate, MachinesAvailable, False, cluster.NoticeCannotGrow, false},
	{UnknownMachines, MachinesKnown, False, "", false},
	{UnknownNodes, MachinesKnown, False, "", false},
	{APISilent, APIReachable, False, "", false},
	{APIServerDown, APIReachable, False, cluster.NoticeAPIServer, false},
	{StoreUnavailable, APIReachable, Unknown, cluster.NoticeStore, false},
	{ZonesUneven, ZonesBalanced, False, "", false},
	{RacksUneven, ZonesBalanced, False, "", false},
	{MemberMissing, EtcdHealthy, False, cluster.NoticeEtcdMember, false},
	{MemberNotVoting, EtcdHealthy, False, cluster.NoticeEtcdMember, false},
	{EtcdAlarm, EtcdHealthy, False, cluster.NoticeEtcdAlarm, true},
	{LeaderMissing, LeadersElected, False, cluster.NoticeLeader, false},
	{DatabaseUnavailable, DatabaseHealthy, False, cluster.NoticeDatabase, false},
	{ReplicaBehind, DatabaseHealthy, False, cluster.NoticeReplica, false},
	{DatabaseWentBack, DatabaseSafe, False, cluster.NoticeWentBack, true},
	{DatabaseCAExpiring, DatabaseSafe, False, cluster.NoticeDatabaseCA, true},
	{DatabaseAtRisk, DatabaseSafe, False, cluster.NoticeDatabaseRisk, false},
	{BackupsStopped, BackupsCurrent, False, "", false},
	{ObjectUnhealthy, AddonHealthy, False, "", false},
	{RepositoryUnreachable, RepositoryReadable, False, "", false},
	{CommitRefused, CommitAccepted, False, "", false},
	{SourcePaused, SyncsRunning, False, "", false},
	{SyncsMissing, SyncsRunning, Unknown, "", false},
	{WavesInvalid, WavesProceeding, False, "", false},
	{WavesHalted, WavesProceeding, False, "", false},
	{WaveHasFailures, WavesProceeding, False, "", false},
	{WaveNeedsApproval, WavesProceeding, False, "", false},
	{WaveStalled, WavesProceeding, False, "", false},
	{FileMissing, FilesApplied, False, "", false},
	{FileInvalid, FilesApplied, False, "", false},
	{FileRefused, FilesApplied, False, "", false},
	{FileNeedsApproval, FilesApplied, False, "", false},
	{ChangeFailed, FilesApplied, False, "", false},
	{ChangeStopped, FilesApplied, False, "", false},
	{ClusterPaused, FilesApplied, False, "", false},
}

func (r Reason) rule() Rule {
	if i := slices.IndexFunc(Rules, func(rule Rule) bool { return rule.Reason == r }); i >= 0 {
		return Rules[i]
	}
	return Rule{}
}

// IsWarning reports whether the cluster works although the condition is False. People may have meant it, as with a rollback, or can do nothing.
func (c Condition) IsWarning() bool {
	return slices.Contains([]Reason{OtherImage, UnknownMachines, UnknownNodes, RacksUneven, DatabaseWentBack, DatabaseCAExpiring}, c.Reason)
}

// Notices returns the alerts of the conditions that have one.
func (all Conditions) Notices() (out []cluster.Notice) {
	for _, c := range all {
		if rule := c.Reason.rule(); rule.Alert != "" {
			out = append(out, c.Notice(rule.Alert, !rule.Lasts))
		}
	}
	return out
}

// Notice returns the condition as an alert. passing says that people are told only if it lasts.
func (c Condition) Notice(kind cluster.NoticeType, passing bool) cluster.Notice {
	return cluster.Notice{ID: c.Key, Type: kind, What: c.Message, Impact: c.Impact, Do: c.Remedy, Passing: passing, Since: c.Since}
}
