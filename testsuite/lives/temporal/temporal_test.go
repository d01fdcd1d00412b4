package temporal_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
)

// cases hold for the simulator and for the server.
var cases = map[string]func(*stage){
	"ActivitiesAreRetried":              activitiesAreRetried,
	"RetriesEnd":                        retriesEnd,
	"ActivitiesTimeOut":                 activitiesTimeOut,
	"ATimeoutHasTheLastAttempt":         aTimeoutHasTheLastAttempt,
	"PendingActivitiesAreDescribed":     pendingActivitiesAreDescribed,
	"ACancelReachesTheActivity":         aCancelReachesTheActivity,
	"OthersCompleteAnActivity":          othersCompleteAnActivity,
	"AWorkerFollowsAKilledOne":          func(s *stage) { anotherWorkerContinues(s, process.Kill) },
	"AWorkerFollowsAStoppedOne":         func(s *stage) { anotherWorkerContinues(s, process.Stop) },
	"WorkersAreKilledAtAnyMoment":       workersAreKilledAtAnyMoment,
	"OneRunOfAWorkflowIsOpen":           oneRunOfAWorkflowIsOpen,
	"AbsentAndClosedRuns":               absentAndClosedRuns,
	"HistoriesAreReadBackwards":         historiesAreReadBackwards,
	"RunsAreDescribed":                  runsAreDescribed,
	"AStartedTaskIsDescribed":           aStartedTaskIsDescribed,
	"RunsTimeOut":                       runsTimeOut,
	"ANewRunContinuesTheLast":           aNewRunContinuesTheLast,
	"ALongHistorySuggestsANewRun":       aLongHistorySuggestsANewRun,
	"PayloadsHaveALimit":                payloadsHaveALimit,
	"ASignalStartsAWorkflow":            aSignalStartsAWorkflow,
	"NoSignalIsLostBetweenRuns":         noSignalIsLostBetweenRuns,
	"ASignalDuringTheLastTaskIsSeen":    aSignalDuringTheLastTaskIsSeen,
	"Queries":                           queries,
	"Updates":                           updates,
	"UpdatesEndWithTheirRun":            updatesEndWithTheirRun,
	"ChildrenFollowTheirPolicy":         childrenFollowTheirPolicy,
	"ParentsLearnHowChildrenEnd":        parentsLearnHowChildrenEnd,
	"ACancelReachesTheChild":            aCancelReachesTheChild,
	"WorkflowsReachOthers":              workflowsReachOthers,
	"TheLastTaskHasNoEffectOnOthers":    theLastTaskHasNoEffectOnOthers,
	"Lists":                             lists,
	"SchedulesStartOneRunAtATime":       schedulesStartOneRunAtATime,
	"ScheduledRunsLearnOfTheLast":       scheduledRunsLearnOfTheLast,
	"SchedulesAreChangedAndThenDeleted": schedulesAreChangedAndThenDeleted,
}

// TestSimulator must not be parallel, nor TestServer: workers in a bubble cannot share the SDK's cache of workflows with others.
func TestSimulator(t *testing.T) {
	for name, play := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { play(simulate(t, temporal.New(t))) })
		})
	}
}

func TestServer(t *testing.T) {
	worker.SetBinaryChecksum("test") // otherwise the SDK reads the whole program
	server := devserver.Test(t, "../../../bin/tools/temporal", append(devserver.Keywords(kind),
		"--dynamic-config-value", `history.timerProcessorMaxTimeShift="20ms"`, // by default no timer is shorter than a second
	)...)
	for name, play := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			s := &stage{T: t, ctx: ctx, queue: name, unit: 100 * time.Millisecond, size: 2}
			s.Client = dial(ctx, t, server.Address)
			s.launch = func(b build) process { return launch(t, server.Address, b) }
			s.startWorker()
			play(s)
		})
	}
}

// simulate returns a stage on a simulator, in its bubble.
func simulate(t *testing.T, server *temporal.Server) *stage {
	ctx, cancel := context.WithTimeout(t.Context(), 30*24*time.Hour)
	t.Cleanup(cancel)
	s := &stage{T: t, Client: server.Dial(client.Options{}), ctx: ctx, queue: "queue", unit: 10 * time.Second, size: 20, simulated: true}
	s.launch = func(b build) process { return server.StartWorker(client.Options{}, b) }
	s.startWorker()
	return s
}
