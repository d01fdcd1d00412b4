package runbook

import (
	"fmt"
	"strconv"
	"strings"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/workflow"
)

// Release stands for the order of commands that the workflows of one release make. Histories hold the numbers, so they never change.
// Runs of 31e08832 have workflow.DefaultVersion. Those of earlier releases are taken over; see package worker/takeover.
type Release workflow.Version

const (
	// Release1 is e5e22c8a, the first release after 31e08832.
	Release1 Release = 1
	// Release2 is 677e4566, the first release after e5e22c8a.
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

// BarOlderWorkers keeps workers of 31e08832 from a run of a later release. They skip the marker of the release and would continue it in
// their own order, which no newer worker can replay. So the run records version 2 of a change that they ask for at the start of
// the workflow, and do not support: they fail the workflow task, and Temporal gives it to another worker.
func BarOlderWorkers(ctx workflow.Context, change string) {
	if Since(ctx, Release1) {
		workflow.GetVersion(ctx, change, workflow.DefaultVersion, 2)
	}
}

// NewRunDue reports whether a workflow that never ends should continue as new at its next safe point: its history is long, or a
// worker of a newer release runs it. The workflow must not sleep for long without a signal in worker/older_runs.go that wakes it.
func NewRunDue(ctx workflow.Context) bool {
	info, known := workflow.GetInfo(ctx), releaseOf(ctx)
	if info.GetContinueAsNewSuggested() {
		return true
	}
	// The SDK keeps its answer for a marker, so each workflow task asks for another one. Those of older workers have none.
	return known.ofRun < known.ofCode && recordedRelease(ctx, fmt.Sprint("-of-task-", info.GetCurrentHistoryLength()), known.ofCode) > known.ofRun
}

// FollowsOlderRelease reports whether a run has not begun with this release or a later one.
func FollowsOlderRelease(attributes *commonpb.SearchAttributes) bool {
	return ReleaseIn(attributes) < thisRelease
}

// ReleaseIn returns the release of a run by the markers in its search attributes. A run that has not begun has none.
func ReleaseIn(attributes *commonpb.SearchAttributes) Release {
	var markers []string
	_ = converter.GetDefaultDataConverter().FromPayload(attributes.GetIndexedFields()["TemporalChangeVersion"], &markers) // a run may have none
	for _, entry := range markers {
		number, found := strings.CutPrefix(entry, changeRelease+"-")
		if r, err := strconv.Atoi(number); found && err == nil {
			return Release(r)
		}
	}
	return Release(workflow.DefaultVersion)
}

// releases are the release that a run follows, and that of the code which runs or replays it.
type releases struct{ ofRun, ofCode Release }

type releasesKey struct{}

// learnRelease must be called in the first workflow task of a run. Later, a run of an older release would take itself for a new one.
func learnRelease(ctx workflow.Context, ofCode Release) workflow.Context {
	return workflow.WithValue(ctx, releasesKey{}, releases{ofRun: recordedRelease(ctx, "", ofCode), ofCode: ofCode})
}

// releaseOf returns what the run has learned. Handlers of updates get a context without that, so for them the SDK repeats its answer.
func releaseOf(ctx workflow.Context) releases {
	if ctx.Value(releasesKey{}) == nil {
		ctx = learnRelease(ctx, thisRelease)
	}
	known, _ := ctx.Value(releasesKey{}).(releases)
	return known
}

// recordedRelease returns the release of the worker that first ran this point of a run, and records it if that is this worker.
// A worker that finds a release after its own fails the workflow task, and Temporal gives that to another.
func recordedRelease(ctx workflow.Context, point string, ofCode Release) Release {
	return Release(workflow.GetVersion(ctx, fmt.Sprint(changeRelease, point), workflow.DefaultVersion, workflow.Version(ofCode)))
}
