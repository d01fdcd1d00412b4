package runbook

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	commonpb "go.temporal.io/api/common/v1"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/workflow"
)

// Release stands for the order of commands that the workflows of one release make. Histories hold the numbers, so they never change.
// Runs of 31e08832 and earlier releases have workflow.DefaultVersion.
type Release workflow.Version

const (
	// Release1 is e5e22c8a, the first release after 31e08832.
	Release1 Release = 1
	// Release2 is the first release after e5e22c8a.
	Release2 Release = 2

	// thisRelease is the one that new runs follow.
	thisRelease = Release2
)

// Since reports whether a run follows the order of a release, or of a later one: that of the worker which began it. The answer is
// the same throughout a run, and asking makes no command. A child and the next run learn their own release.
//
// Queries and validators of updates may ask with the context of the workflow, but not with one that the SDK has passed to them.
func Since(ctx workflow.Context, r Release) bool { return releaseOf(ctx).ofRun >= r }

// BarOlderWorkers is the gate of a change that 31e08832 asks at the start of a workflow, and reports whether the run has that change.
// Workers of 31e08832 skip the marker of the release and would continue a newer run in their own order, which no newer worker can replay.
// So a run since Release1 records version 2, which they do not support: they fail the workflow task, and Temporal gives it to another worker.
func BarOlderWorkers(ctx workflow.Context, change string) bool {
	newest := workflow.Version(1)
	if Since(ctx, Release1) {
		newest = 2
	}
	return workflow.GetVersion(ctx, change, workflow.DefaultVersion, newest) >= 1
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

// FollowsOlderRelease reports whether a run has not begun with this release or a later one, by the markers in its search attributes.
func FollowsOlderRelease(attributes *commonpb.SearchAttributes) bool {
	var markers []string
	_ = converter.GetDefaultDataConverter().FromPayload(attributes.GetIndexedFields()["TemporalChangeVersion"], &markers) // a run may have none
	return !slices.ContainsFunc(markers, func(entry string) bool {
		number, found := strings.CutPrefix(entry, changeRelease+"-")
		r, err := strconv.Atoi(number)
		return found && err == nil && Release(r) >= thisRelease
	})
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
