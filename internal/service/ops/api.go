// Package ops reads and steers clusters through Temporal and the store, for the command line and the server. It knows no terminal,
// flags or environment, and returns values. API lists what it offers; the other exported functions serve commands that read specs.
package ops

import (
	"context"

	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// API is what people do with their clusters, directly or through a server. Each method takes a request and returns an answer, and both
// survive JSON. An answer has its warnings also beside an error, and FailureOf makes an error fit for JSON.
type API struct {
	Reader
	Follower
	Operator
	Lifecycles
	Sources
}

// Reader reads clusters. It changes nothing.
type Reader interface {
	// Status and List answer also without Temporal, with what is unknown.
	Status(ctx context.Context, r ClusterQuery) (clusterview.ClusterStatus, error)
	List(ctx context.Context, r ListQuery) (ClusterList, error)
	// Groups lists those of all clusters if the query names none.
	Groups(ctx context.Context, r ClusterQuery) (GroupList, error)
	Group(ctx context.Context, r GroupQuery) (groupview.GroupView, error)
	Backups(ctx context.Context, r BackupsQuery) (BackupList, error)
	// LastDrift is what the cluster's source has last found. CheckDrift has a worker compare the cluster now.
	LastDrift(ctx context.Context, r ClusterQuery) (LastDrift, error)
	CheckDrift(ctx context.Context, r ClusterQuery) (Drift, error)
	Machines(ctx context.Context, r MachinesQuery) (MachineList, error)
	// Node and Log ask the node itself.
	Node(ctx context.Context, r NodeQuery) (NodeView, error)
	Log(ctx context.Context, r LogQuery) (Log, error)
}

// Follower reads how far a run or a node group is. Callers repeat its calls.
type Follower interface {
	LatestRun(ctx context.Context, r ClusterQuery) (LatestRun, error)
	Progress(ctx context.Context, r Run) (RunProgress, error)
	Outcome(ctx context.Context, r OutcomeQuery) (RunOutcome, error)
	GroupProgress(ctx context.Context, r GroupQuery) (GroupProgress, error)
	Obstacles(ctx context.Context, r ObstaclesQuery) (Obstacles, error)
	NodeWorkOutcome(ctx context.Context, r NodeWorkQuery) (NodeWorkOutcome, error)
}

// Operator steers running operations and node groups.
type Operator interface {
	Pause(ctx context.Context, r ClusterRequest) (Reply, error)
	Resume(ctx context.Context, r ResumeRequest) (Resumed, error)
	Cancel(ctx context.Context, r ClusterRequest) (Cancellation, error)
	// Approve approves a step of an upgrade, and never a deletion.
	Approve(ctx context.Context, r NodeRequest) (Reply, error)
	SkipNode(ctx context.Context, r NodeRequest) (Reply, error)
	Scale(ctx context.Context, r ScaleRequest) (GroupReply, error)
	PauseGroup(ctx context.Context, r GroupRequest) (GroupReply, error)
	ResumeGroup(ctx context.Context, r GroupRequest) (GroupReply, error)
	Replace(ctx context.Context, r ReplaceRequest) (Started, error)
	Backup(ctx context.Context, r ClusterRequest) (Started, error)
}

// Lifecycles starts the operations that can lose data or lock people out. The methods that describe one change nothing.
type Lifecycles interface {
	DescribeDeletion(ctx context.Context, r DeleteRequest) (DeletionPreview, error)
	Delete(ctx context.Context, r DeleteRequest) (Deletion, error)
	DescribeRestore(ctx context.Context, r RestoreRequest) (Preview, error)
	Restore(ctx context.Context, r RestoreRequest) (Started, error)
	DescribeRecovery(ctx context.Context, r RecoverRequest) (Preview, error)
	Recover(ctx context.Context, r RecoverRequest) (Started, error)
	DescribeRotation(ctx context.Context, r RotateRequest) (Preview, error)
	Rotate(ctx context.Context, r RotateRequest) (Started, error)
	Rollback(ctx context.Context, r RollbackRequest) (Started, error)
	// AllowReset starts nothing: it stores a consent.
	AllowReset(ctx context.Context, r AllowResetRequest) (AllowedReset, error)
	// Unprotect starts nothing: it changes the record.
	Unprotect(ctx context.Context, r UnprotectRequest) (Unprotected, error)
}

// Sources reads and steers Git sources and their waves.
type Sources interface {
	ListSources(ctx context.Context, r SourcesQuery) (SourceList, error)
	Source(ctx context.Context, r SourceQuery) (sourceview.SourceView, error)
	PauseSource(ctx context.Context, r SourceRequest) (SourceReply, error)
	ResumeSource(ctx context.Context, r SourceRequest) (SourceReply, error)
	// ApproveDeletions fails with NotFound if no source waits for that.
	ApproveDeletions(ctx context.Context, r DeletionsRequest) (SourceReply, error)
	Fleet(ctx context.Context, r SourceQuery) (sourceview.FleetView, error)
	// DescribeFleetRequest changes nothing.
	DescribeFleetRequest(ctx context.Context, r FleetRequest) (FleetPreview, error)
	SendFleetRequest(ctx context.Context, r FleetRequest) (FleetReply, error)
}

// Caller is the author of requests.
type Caller struct {
	Name string `json:"name"`
	// Verified says that a sign-in has proven the name.
	Verified bool `json:"verified,omitempty"`
}

// Service works directly with Temporal and the store. Any number of goroutines and callers may share one.
type Service struct{ queue *runs.TaskQueue }

// New returns the service of an installation.
func New(in runs.Installation) *Service { return &Service{&runs.TaskQueue{Installation: in}} }

// As returns the API for one caller. It checks no permission.
func (s *Service) As(c Caller) API {
	d := direct{queue: s.queue, in: s.queue.Installation, by: c.Name}
	return API{reader{d}, follower{d}, operator{d}, lifecycler{d}, sources{d}}
}

// TaskQueue is for commands that start runs themselves, since they read specs.
func (s *Service) TaskQueue() *runs.TaskQueue { return s.queue }

// direct is what the implementations of the API's parts share.
type direct struct {
	queue *runs.TaskQueue
	in    runs.Installation
	by    string
}

type reader struct{ direct }

type follower struct{ direct }

type operator struct{ direct }

type lifecycler struct{ direct }

type sources struct{ direct }
