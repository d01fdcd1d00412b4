package runbook

import (
	"fmt"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/workflows/api"
)

// Release stands for the order of commands that the workflows of one release make. Histories hold the numbers, so they never change.
type Release workflow.Version

const (
	// Release2 is 677e4566.
	Release2 Release = 2
	// Release3 is the first release after 677e4566.
	Release3 Release = 3

	// thisRelease is the one that new runs follow.
	thisRelease = Release3
)

// Since reports whether a run follows the order of a release, or of a later one: that of the worker which began it. The answer is
// the same throughout a run, and asking makes no command. A child and the next run learn their own release.
//
// Queries and validators of updates may ask with the context of the workflow, but not with one that the SDK has passed to them.
func Since(ctx workflow.Context, r Release) bool { return releaseOf(ctx).ofRun >= r }

// NewRunDue reports whether a workflow that never ends should continue as new at its next safe point: its history is long, or a
// worker of a newer release runs it. The workflow must not sleep for long without a signal in worker/older_runs.go that wakes it.
func NewRunDue(ctx workflow.Context) bool {
	info, known := workflow.GetInfo(ctx), releaseOf(ctx)
	if info.GetContinueAsNewSuggested() {
		return true
	}
	// The SDK keeps its answer for a marker, so each workflow task asks for another one. Those of older workers have none.
	ofTask := fmt.Sprint(api.ReleaseMarker, "-of-task-", info.GetCurrentHistoryLength())
	return known.ofRun < known.ofCode && Release(workflow.GetVersion(ctx, ofTask, workflow.DefaultVersion, workflow.Version(known.ofCode))) > known.ofRun
}

// FollowsOlderRelease reports whether a run has not begun with this release or a later one.
func FollowsOlderRelease(attributes *commonpb.SearchAttributes) bool {
	return Release(api.ReleaseIn(attributes)) < thisRelease
}

// releases are the release that a run follows, and that of the code which runs or replays it.
type releases struct{ ofRun, ofCode Release }

type releasesKey struct{}

// learnRelease must be called in the first workflow task of a run. Later, a run of an older release would take itself for a new one.
//
// It fails the workflow task of a run that this code cannot replay, and Temporal gives that to another worker. A replay alone compares only
// the kinds of commands, so such a run might go on with the results of other activities.
func learnRelease(ctx workflow.Context, ofCode Release) workflow.Context {
	if info := workflow.GetInfo(ctx); info.Memo.GetFields()[api.MemoTakeover] != nil && info.ContinuedExecutionRunID == "" {
		panic("this run " + api.OlderRunText)
	}
	ofRun := Release(workflow.GetVersion(ctx, api.ReleaseMarker, api.OldestRelease, workflow.Version(ofCode)))
	return workflow.WithValue(ctx, releasesKey{}, releases{ofRun: ofRun, ofCode: ofCode})
}

// releaseOf returns what the run has learned. Handlers of updates get a context without that, so for them the SDK repeats its answer.
func releaseOf(ctx workflow.Context) releases {
	if ctx.Value(releasesKey{}) == nil {
		ctx = learnRelease(ctx, thisRelease)
	}
	known, _ := ctx.Value(releasesKey{}).(releases)
	return known
}
