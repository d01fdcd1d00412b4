package ops

import "github.com/ichor-project/ichor/internal/people/access"

// These read clusters.
var (
	// GetStatus and ListClusters answer also without Temporal, with what is unknown.
	GetStatus    = define(reader.Status, reads("status", OnCluster, access.View))
	ListClusters = define(reader.List, reads("list", Granted, access.View))
	// ListGroups lists those of all clusters if the query names none.
	ListGroups  = define(reader.Groups, reads("groups", Granted, access.View))
	GetGroup    = define(reader.Group, reads("group", OnCluster, access.View))
	ListBackups = define(reader.Backups, reads("backups", OnCluster, access.View))
	// GetLastDrift returns what the cluster's source has last found. CheckDrift has a worker compare the cluster now.
	GetLastDrift = define(reader.LastDrift, reads("last-drift", OnCluster, access.View))
	CheckDrift   = define(reader.CheckDrift, slow(reads("check-drift", OnCluster, access.PlanConfigs)))
	ListMachines = define(reader.Machines, reads("machines", Granted, access.View))
	// GetNode and GetLog ask the node itself. For a log, access.ForLog has the action.
	GetNode = define(reader.Node, reads("node", OnCluster, access.View))
	GetLog  = define(reader.Log, reads("log", OnCluster, access.Logs))
)

// These read how far a run or a node group is.
var (
	GetLatestRun       = define(follower.LatestRun, follows("latest-run"))
	GetProgress        = define(follower.Progress, follows("progress"))
	GetOutcome         = define(follower.Outcome, follows("outcome"))
	GetGroupProgress   = define(follower.GroupProgress, follows("group-progress"))
	GetObstacles       = define(follower.Obstacles, follows("obstacles"))
	GetNodeWorkOutcome = define(follower.NodeWorkOutcome, slow(follows("node-work-outcome")))
)

// These steer running operations and node groups.
var (
	Pause  = define(operator.Pause, changes("pause", OnCluster, access.Pause, ByRun))
	Resume = define(operator.Resume, changes("resume", OnCluster, access.Resume, ByRun))
	Cancel = define(operator.Cancel, changes("cancel", OnCluster, access.Cancel, ByRun))
	// Approve approves a step of an upgrade, and never a deletion.
	Approve     = define(operator.Approve, changes("approve", OnCluster, access.Approve, ByRun))
	SkipNode    = define(operator.SkipNode, changes("skip-node", OnCluster, access.Skip, ByRun))
	Scale       = define(operator.Scale, changes("scale", OnCluster, access.Scale, ByGroup))
	PauseGroup  = define(operator.PauseGroup, changes("pause-group", OnCluster, access.Pause, ByGroup))
	ResumeGroup = define(operator.ResumeGroup, changes("resume-group", OnCluster, access.Resume, ByGroup))
	Replace     = define(operator.Replace, changes("replace", OnCluster, access.Replace, ByStart))
	Backup      = define(operator.Backup, changes("backup", OnCluster, access.Backup, ByStart))
)

// These can lose data or lock people out, or describe what would.
var (
	DescribeDeletion = define(lifecycler.DescribeDeletion, reads("describe-deletion", OnCluster, access.Delete))
	Delete           = define(lifecycler.Delete, changes("delete", OnCluster, access.Delete, ByStart))
	DescribeRestore  = define(lifecycler.DescribeRestore, reads("describe-restore", OnCluster, access.Restore))
	Restore          = define(lifecycler.Restore, changes("restore", OnCluster, access.Restore, ByStart))
	DescribeRecovery = define(lifecycler.DescribeRecovery, reads("describe-recovery", OnCluster, access.Recover))
	Recover          = define(lifecycler.Recover, changes("recover", OnCluster, access.Recover, ByStart))
	DescribeRotation = define(lifecycler.DescribeRotation, reads("describe-rotation", OnCluster, access.Rotate))
	Rotate           = define(lifecycler.Rotate, changes("rotate", OnCluster, access.Rotate, ByStart))
	Rollback         = define(lifecycler.Rollback, changes("rollback", OnCluster, access.Rollback, ByStart))
	// AllowReset starts nothing: it stores a consent. Unprotect only changes the record.
	AllowReset = define(lifecycler.AllowReset, changes("allow-reset", OnCluster, access.AllowReset, Once))
	Unprotect  = define(lifecycler.Unprotect, changes("unprotect", OnCluster, access.Unprotect, Once))
)

// These read and steer Git sources and their waves.
var (
	ListSources  = define(sources.ListSources, reads("list-sources", Granted, access.View))
	GetSource    = define(sources.Source, reads("source", OnSource, access.View))
	PauseSource  = define(sources.PauseSource, changes("pause-source", OnSource, access.Pause, Once))
	ResumeSource = define(sources.ResumeSource, changes("resume-source", OnSource, access.Resume, Once))
	// ApproveDeletions fails with NotFound if no source waits for that.
	ApproveDeletions = define(sources.ApproveDeletions, changes("approve-deletions", OnCluster, access.ApproveDeletion, Once))
	GetFleet         = define(sources.Fleet, reads("fleet", OnSource, access.View))
	// For these two, the server takes the action from the request.
	DescribeFleetRequest = define(sources.DescribeFleetRequest, reads("describe-fleet-request", OnSource, access.Approve))
	SendFleetRequest     = define(sources.SendFleetRequest, changes("send-fleet-request", OnSource, access.Approve, Once))
)
