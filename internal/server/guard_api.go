package server

import (
	"context"

	"github.com/ichor-project/ichor/internal/ops"
)

// The parts of the guarded API.
type (
	reader     struct{ g *guard }
	follower   struct{ g *guard }
	operator   struct{ g *guard }
	lifecycles struct{ g *guard }
	sources    struct{ g *guard }
)

func (g *guard) api() ops.API {
	return ops.API{Reader: reader{g}, Follower: follower{g}, Operator: operator{g}, Lifecycles: lifecycles{g}, Sources: sources{g}}
}

func (a reader) Status(ctx context.Context, r ops.ClusterQuery) (ops.ClusterStatus, error) {
	return through(ctx, a.g, "Status", a.g.direct.Status, r)
}

func (a reader) List(ctx context.Context, r ops.ListQuery) (ops.ClusterList, error) {
	return through(ctx, a.g, "List", a.g.direct.List, r)
}

func (a reader) Groups(ctx context.Context, r ops.ClusterQuery) (ops.GroupList, error) {
	return through(ctx, a.g, "Groups", a.g.direct.Groups, r)
}

func (a reader) Group(ctx context.Context, r ops.GroupQuery) (ops.GroupView, error) {
	return through(ctx, a.g, "Group", a.g.direct.Group, r)
}

func (a reader) Backups(ctx context.Context, r ops.BackupsQuery) (ops.BackupList, error) {
	return through(ctx, a.g, "Backups", a.g.direct.Backups, r)
}

func (a reader) LastDrift(ctx context.Context, r ops.ClusterQuery) (ops.LastDrift, error) {
	return through(ctx, a.g, "LastDrift", a.g.direct.LastDrift, r)
}

func (a reader) CheckDrift(ctx context.Context, r ops.ClusterQuery) (ops.Drift, error) {
	return through(ctx, a.g, "CheckDrift", a.g.direct.CheckDrift, r)
}

func (a reader) Machines(ctx context.Context, r ops.MachinesQuery) (ops.MachineList, error) {
	return through(ctx, a.g, "Machines", a.g.direct.Machines, r)
}

func (a follower) LatestRun(ctx context.Context, r ops.ClusterQuery) (ops.LatestRun, error) {
	return through(ctx, a.g, "LatestRun", a.g.direct.LatestRun, r)
}

func (a follower) Progress(ctx context.Context, r ops.Run) (ops.RunProgress, error) {
	return through(ctx, a.g, "Progress", a.g.direct.Progress, r)
}

func (a follower) Outcome(ctx context.Context, r ops.OutcomeQuery) (ops.RunOutcome, error) {
	return through(ctx, a.g, "Outcome", a.g.direct.Outcome, r)
}

func (a follower) GroupProgress(ctx context.Context, r ops.GroupQuery) (ops.GroupProgress, error) {
	return through(ctx, a.g, "GroupProgress", a.g.direct.GroupProgress, r)
}

func (a follower) Obstacles(ctx context.Context, r ops.ObstaclesQuery) (ops.Obstacles, error) {
	return through(ctx, a.g, "Obstacles", a.g.direct.Obstacles, r)
}

func (a follower) NodeWorkOutcome(ctx context.Context, r ops.NodeWorkQuery) (ops.NodeWorkOutcome, error) {
	return through(ctx, a.g, "NodeWorkOutcome", a.g.direct.NodeWorkOutcome, r)
}

func (a operator) Pause(ctx context.Context, r ops.ClusterRequest) (ops.Reply, error) {
	return through(ctx, a.g, "Pause", a.g.direct.Pause, r)
}

func (a operator) Resume(ctx context.Context, r ops.ResumeRequest) (ops.Resumed, error) {
	return through(ctx, a.g, "Resume", a.g.direct.Resume, r)
}

func (a operator) Cancel(ctx context.Context, r ops.ClusterRequest) (ops.Cancellation, error) {
	return through(ctx, a.g, "Cancel", a.g.direct.Cancel, r)
}

func (a operator) Approve(ctx context.Context, r ops.NodeRequest) (ops.Reply, error) {
	return through(ctx, a.g, "Approve", a.g.direct.Approve, r)
}

func (a operator) SkipNode(ctx context.Context, r ops.NodeRequest) (ops.Reply, error) {
	return through(ctx, a.g, "SkipNode", a.g.direct.SkipNode, r)
}

func (a operator) Scale(ctx context.Context, r ops.ScaleRequest) (ops.GroupReply, error) {
	return through(ctx, a.g, "Scale", a.g.direct.Scale, r)
}

func (a operator) PauseGroup(ctx context.Context, r ops.GroupRequest) (ops.GroupReply, error) {
	return through(ctx, a.g, "PauseGroup", a.g.direct.PauseGroup, r)
}

func (a operator) ResumeGroup(ctx context.Context, r ops.GroupRequest) (ops.GroupReply, error) {
	return through(ctx, a.g, "ResumeGroup", a.g.direct.ResumeGroup, r)
}

func (a operator) Replace(ctx context.Context, r ops.NodeRequest) (ops.Started, error) {
	return through(ctx, a.g, "Replace", a.g.direct.Replace, r)
}

func (a operator) Backup(ctx context.Context, r ops.ClusterRequest) (ops.Started, error) {
	return through(ctx, a.g, "Backup", a.g.direct.Backup, r)
}

func (a lifecycles) DescribeDeletion(ctx context.Context, r ops.DeleteRequest) (ops.DeletionPreview, error) {
	return through(ctx, a.g, "DescribeDeletion", a.g.direct.DescribeDeletion, r)
}

func (a lifecycles) Delete(ctx context.Context, r ops.DeleteRequest) (ops.Deletion, error) {
	return through(ctx, a.g, "Delete", a.g.direct.Delete, r)
}

func (a lifecycles) DescribeRestore(ctx context.Context, r ops.RestoreRequest) (ops.Preview, error) {
	return through(ctx, a.g, "DescribeRestore", a.g.direct.DescribeRestore, r)
}

func (a lifecycles) Restore(ctx context.Context, r ops.RestoreRequest) (ops.Started, error) {
	return through(ctx, a.g, "Restore", a.g.direct.Restore, r)
}

func (a lifecycles) DescribeRecovery(ctx context.Context, r ops.RecoverRequest) (ops.Preview, error) {
	return through(ctx, a.g, "DescribeRecovery", a.g.direct.DescribeRecovery, r)
}

func (a lifecycles) Recover(ctx context.Context, r ops.RecoverRequest) (ops.Started, error) {
	return through(ctx, a.g, "Recover", a.g.direct.Recover, r)
}

func (a lifecycles) DescribeRotation(ctx context.Context, r ops.RotateRequest) (ops.Preview, error) {
	return through(ctx, a.g, "DescribeRotation", a.g.direct.DescribeRotation, r)
}

func (a lifecycles) Rotate(ctx context.Context, r ops.RotateRequest) (ops.Started, error) {
	return through(ctx, a.g, "Rotate", a.g.direct.Rotate, r)
}

func (a lifecycles) Rollback(ctx context.Context, r ops.RollbackRequest) (ops.Started, error) {
	return through(ctx, a.g, "Rollback", a.g.direct.Rollback, r)
}

func (a lifecycles) AllowReset(ctx context.Context, r ops.AllowResetRequest) (ops.AllowedReset, error) {
	return through(ctx, a.g, "AllowReset", a.g.direct.AllowReset, r)
}

func (a sources) ListSources(ctx context.Context, r ops.SourcesQuery) (ops.SourceList, error) {
	return through(ctx, a.g, "ListSources", a.g.direct.ListSources, r)
}

func (a sources) Source(ctx context.Context, r ops.SourceQuery) (ops.SourceView, error) {
	return through(ctx, a.g, "Source", a.g.direct.Source, r)
}

func (a sources) PauseSource(ctx context.Context, r ops.SourceRequest) (ops.SourceReply, error) {
	return through(ctx, a.g, "PauseSource", a.g.direct.PauseSource, r)
}

func (a sources) ResumeSource(ctx context.Context, r ops.SourceRequest) (ops.SourceReply, error) {
	return through(ctx, a.g, "ResumeSource", a.g.direct.ResumeSource, r)
}

func (a sources) ApproveDeletions(ctx context.Context, r ops.DeletionsRequest) (ops.SourceReply, error) {
	return a.g.approveDeletions(ctx, r)
}

func (a sources) Fleet(ctx context.Context, r ops.SourceQuery) (ops.FleetView, error) {
	return through(ctx, a.g, "Fleet", a.g.direct.Fleet, r)
}

func (a sources) DescribeFleetRequest(ctx context.Context, r ops.FleetRequest) (ops.FleetPreview, error) {
	return through(ctx, a.g, "DescribeFleetRequest", a.g.direct.DescribeFleetRequest, r)
}

func (a sources) SendFleetRequest(ctx context.Context, r ops.FleetRequest) (ops.FleetReply, error) {
	return through(ctx, a.g, "SendFleetRequest", a.g.direct.SendFleetRequest, r)
}
