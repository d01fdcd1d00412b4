package ops

import (
	"context"
	"strings"

	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// Call is one call of a method of API.
type Call struct {
	Method string
	// Request and Answer point to values of the method's types.
	Request, Answer any
	// Send passes the request to an API, and sets the answer.
	Send func(context.Context, API) error
}

type hasSubject interface{ subject() Subject }

// Subject returns what the request is about.
func (c Call) Subject() Subject { return c.Request.(hasSubject).subject() }

// Change returns the common part of the request if the method changes something, and otherwise nil.
func (c Call) Change() *Request {
	if strings.HasPrefix(c.Method, "Describe") {
		return nil
	}
	return c.Subject().Request
}

// Warn adds warnings to the answer.
func (c Call) Warn(warnings []report.Warning) {
	if w, ok := c.Answer.(interface{ AddWarnings([]report.Warning) }); ok {
		w.AddWarnings(warnings)
	}
}

// Handler answers calls of all methods.
type Handler func(context.Context, Call) error

// API returns the API that passes each call to the handler.
func (h Handler) API() API {
	return API{handledReader{h}, handledFollower{h}, handledOperator{h}, handledLifecycles{h}, handledSources{h}}
}

// NameOf returns the name of a method, such as API.Status.
func NameOf[R, A any](method func(API, context.Context, R) (A, error)) (name string) {
	var request R
	_, _ = method(Handler(func(_ context.Context, c Call) error {
		name = c.Method
		return nil
	}).API(), context.Background(), request) // the handler has no error
	return name
}

func handle[R, A any, P interface {
	*R
	hasSubject
}](ctx context.Context, h Handler, name string, method func(API, context.Context, R) (A, error), request R) (answer A, err error) {
	send := func(ctx context.Context, to API) (err error) {
		answer, err = method(to, ctx, request)
		return err
	}
	err = h(ctx, Call{Method: name, Request: P(&request), Answer: &answer, Send: send})
	return answer, err
}

type handledReader struct{ h Handler }

func (a handledReader) Status(ctx context.Context, r ClusterQuery) (clusterview.ClusterStatus, error) {
	return handle(ctx, a.h, "Status", API.Status, r)
}

func (a handledReader) List(ctx context.Context, r ListQuery) (ClusterList, error) {
	return handle(ctx, a.h, "List", API.List, r)
}

func (a handledReader) Groups(ctx context.Context, r ClusterQuery) (GroupList, error) {
	return handle(ctx, a.h, "Groups", API.Groups, r)
}

func (a handledReader) Group(ctx context.Context, r GroupQuery) (groupview.GroupView, error) {
	return handle(ctx, a.h, "Group", API.Group, r)
}

func (a handledReader) Backups(ctx context.Context, r BackupsQuery) (BackupList, error) {
	return handle(ctx, a.h, "Backups", API.Backups, r)
}

func (a handledReader) LastDrift(ctx context.Context, r ClusterQuery) (LastDrift, error) {
	return handle(ctx, a.h, "LastDrift", API.LastDrift, r)
}

func (a handledReader) CheckDrift(ctx context.Context, r ClusterQuery) (Drift, error) {
	return handle(ctx, a.h, "CheckDrift", API.CheckDrift, r)
}

func (a handledReader) Machines(ctx context.Context, r MachinesQuery) (MachineList, error) {
	return handle(ctx, a.h, "Machines", API.Machines, r)
}

func (a handledReader) Node(ctx context.Context, r NodeQuery) (NodeView, error) {
	return handle(ctx, a.h, "Node", API.Node, r)
}

func (a handledReader) Log(ctx context.Context, r LogQuery) (Log, error) {
	return handle(ctx, a.h, "Log", API.Log, r)
}

type handledFollower struct{ h Handler }

func (a handledFollower) LatestRun(ctx context.Context, r ClusterQuery) (LatestRun, error) {
	return handle(ctx, a.h, "LatestRun", API.LatestRun, r)
}

func (a handledFollower) Progress(ctx context.Context, r Run) (RunProgress, error) {
	return handle(ctx, a.h, "Progress", API.Progress, r)
}

func (a handledFollower) Outcome(ctx context.Context, r OutcomeQuery) (RunOutcome, error) {
	return handle(ctx, a.h, "Outcome", API.Outcome, r)
}

func (a handledFollower) GroupProgress(ctx context.Context, r GroupQuery) (GroupProgress, error) {
	return handle(ctx, a.h, "GroupProgress", API.GroupProgress, r)
}

func (a handledFollower) Obstacles(ctx context.Context, r ObstaclesQuery) (Obstacles, error) {
	return handle(ctx, a.h, "Obstacles", API.Obstacles, r)
}

func (a handledFollower) NodeWorkOutcome(ctx context.Context, r NodeWorkQuery) (NodeWorkOutcome, error) {
	return handle(ctx, a.h, "NodeWorkOutcome", API.NodeWorkOutcome, r)
}

type handledOperator struct{ h Handler }

func (a handledOperator) Pause(ctx context.Context, r ClusterRequest) (Reply, error) {
	return handle(ctx, a.h, "Pause", API.Pause, r)
}

func (a handledOperator) Resume(ctx context.Context, r ResumeRequest) (Resumed, error) {
	return handle(ctx, a.h, "Resume", API.Resume, r)
}

func (a handledOperator) Cancel(ctx context.Context, r ClusterRequest) (Cancellation, error) {
	return handle(ctx, a.h, "Cancel", API.Cancel, r)
}

func (a handledOperator) Approve(ctx context.Context, r NodeRequest) (Reply, error) {
	return handle(ctx, a.h, "Approve", API.Approve, r)
}

func (a handledOperator) SkipNode(ctx context.Context, r NodeRequest) (Reply, error) {
	return handle(ctx, a.h, "SkipNode", API.SkipNode, r)
}

func (a handledOperator) Scale(ctx context.Context, r ScaleRequest) (GroupReply, error) {
	return handle(ctx, a.h, "Scale", API.Scale, r)
}

func (a handledOperator) PauseGroup(ctx context.Context, r GroupRequest) (GroupReply, error) {
	return handle(ctx, a.h, "PauseGroup", API.PauseGroup, r)
}

func (a handledOperator) ResumeGroup(ctx context.Context, r GroupRequest) (GroupReply, error) {
	return handle(ctx, a.h, "ResumeGroup", API.ResumeGroup, r)
}

func (a handledOperator) Replace(ctx context.Context, r ReplaceRequest) (Started, error) {
	return handle(ctx, a.h, "Replace", API.Replace, r)
}

func (a handledOperator) Backup(ctx context.Context, r ClusterRequest) (Started, error) {
	return handle(ctx, a.h, "Backup", API.Backup, r)
}

type handledLifecycles struct{ h Handler }

func (a handledLifecycles) DescribeDeletion(ctx context.Context, r DeleteRequest) (DeletionPreview, error) {
	return handle(ctx, a.h, "DescribeDeletion", API.DescribeDeletion, r)
}

func (a handledLifecycles) Delete(ctx context.Context, r DeleteRequest) (Deletion, error) {
	return handle(ctx, a.h, "Delete", API.Delete, r)
}

func (a handledLifecycles) DescribeRestore(ctx context.Context, r RestoreRequest) (Preview, error) {
	return handle(ctx, a.h, "DescribeRestore", API.DescribeRestore, r)
}

func (a handledLifecycles) Restore(ctx context.Context, r RestoreRequest) (Started, error) {
	return handle(ctx, a.h, "Restore", API.Restore, r)
}

func (a handledLifecycles) DescribeRecovery(ctx context.Context, r RecoverRequest) (Preview, error) {
	return handle(ctx, a.h, "DescribeRecovery", API.DescribeRecovery, r)
}

func (a handledLifecycles) Recover(ctx context.Context, r RecoverRequest) (Started, error) {
	return handle(ctx, a.h, "Recover", API.Recover, r)
}

func (a handledLifecycles) DescribeRotation(ctx context.Context, r RotateRequest) (Preview, error) {
	return handle(ctx, a.h, "DescribeRotation", API.DescribeRotation, r)
}

func (a handledLifecycles) Rotate(ctx context.Context, r RotateRequest) (Started, error) {
	return handle(ctx, a.h, "Rotate", API.Rotate, r)
}

func (a handledLifecycles) Rollback(ctx context.Context, r RollbackRequest) (Started, error) {
	return handle(ctx, a.h, "Rollback", API.Rollback, r)
}

func (a handledLifecycles) AllowReset(ctx context.Context, r AllowResetRequest) (AllowedReset, error) {
	return handle(ctx, a.h, "AllowReset", API.AllowReset, r)
}

func (a handledLifecycles) Unprotect(ctx context.Context, r UnprotectRequest) (Unprotected, error) {
	return handle(ctx, a.h, "Unprotect", API.Unprotect, r)
}

type handledSources struct{ h Handler }

func (a handledSources) ListSources(ctx context.Context, r SourcesQuery) (SourceList, error) {
	return handle(ctx, a.h, "ListSources", API.ListSources, r)
}

func (a handledSources) Source(ctx context.Context, r SourceQuery) (sourceview.SourceView, error) {
	return handle(ctx, a.h, "Source", API.Source, r)
}

func (a handledSources) PauseSource(ctx context.Context, r SourceRequest) (SourceReply, error) {
	return handle(ctx, a.h, "PauseSource", API.PauseSource, r)
}

func (a handledSources) ResumeSource(ctx context.Context, r SourceRequest) (SourceReply, error) {
	return handle(ctx, a.h, "ResumeSource", API.ResumeSource, r)
}

func (a handledSources) ApproveDeletions(ctx context.Context, r DeletionsRequest) (SourceReply, error) {
	return handle(ctx, a.h, "ApproveDeletions", API.ApproveDeletions, r)
}

func (a handledSources) Fleet(ctx context.Context, r SourceQuery) (sourceview.FleetView, error) {
	return handle(ctx, a.h, "Fleet", API.Fleet, r)
}

func (a handledSources) DescribeFleetRequest(ctx context.Context, r FleetRequest) (FleetPreview, error) {
	return handle(ctx, a.h, "DescribeFleetRequest", API.DescribeFleetRequest, r)
}

func (a handledSources) SendFleetRequest(ctx context.Context, r FleetRequest) (FleetReply, error) {
	return handle(ctx, a.h, "SendFleetRequest", API.SendFleetRequest, r)
}
