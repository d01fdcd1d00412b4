package lives

import (
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// step is something that people or faults do. Its weight is 0 where it makes no sense, and high where it meets what earlier
// steps have left: features fail together.
type step struct {
	weight func(*life) int
	do     func(*life)
}

func always(weight int) func(*life) int { return func(*life) int { return weight } }

var steps = []step{
	{func(l *life) int { return 8 + when(l.idle(), 8) }, (*life).edit},
	{func(l *life) int { return 2 + when(l.idle(), 10) }, (*life).editWithLimits},
	{func(l *life) int { return when(!l.followed, 3+when(l.idle(), 10)) }, (*life).startThroughTemporal},
	{func(l *life) int { return when(l.steady, 10) }, (*life).pauseAChange},
	{func(l *life) int { return when(l.busy() && l.file.limits.window.opensWithin(time.Hour), 15) }, (*life).windowOpens},
	{func(l *life) int { return when(l.file != l.good, 4+when(l.busy(), 8)) }, (*life).revert},
	{func(l *life) int { return when(!l.steady, 4) }, (*life).putRight},
	{func(l *life) int { return when(l.busy(), 6) }, (*life).cancel},
	{func(l *life) int { return when(l.busy(), 2) }, (*life).terminate},
	{func(l *life) int { return when(l.busy(), 2) }, (*life).pause},
	{func(l *life) int { return when(l.busy(), 2) + when(l.ledger.paused(), 6) }, (*life).resume},
	{func(l *life) int { return when(l.busy() && l.file.limits.approve != "", 25) }, (*life).approveStage},
	{func(l *life) int { return when(!l.followed, 2) }, (*life).editInHaste},
	{always(2), (*life).scale},

	{func(l *life) int { return when(l.state() == gitops.FollowApproval, 30) }, (*life).approveDeletions},
	{func(l *life) int { return when(l.followed, 1) }, (*life).forcePush},
	{func(l *life) int { return when(l.followed, 1) }, (*life).pauseSource},
	{func(l *life) int { return when(l.followed, 1+when(l.stopped != nil, 15)) }, (*life).disturbSource},
	{func(l *life) int { return when(l.stopped != nil, 3) }, (*life).resumeCluster},
	{func(l *life) int { return when(!l.followed && l.idle(), 2) }, (*life).adopt},
	{func(l *life) int { return 1 + when(l.hasRival, 3) }, (*life).secondOwner},

	{func(l *life) int { return when(!l.poisoned && len(l.dead) == 0, 2) }, (*life).workerNodeDies},
	{func(l *life) int {
		return when(!l.poisoned && len(l.dead) == 0 && l.file.planes == 3, 2+when(l.file.limits.waits(), 6))
	}, (*life).controlPlaneDies},
	{func(l *life) int { return 1 + when(l.busy(), 4) }, (*life).killWorker},
	{func(l *life) int { return 1 + when(l.busy(), 4) }, (*life).outage},
	{func(l *life) int { return when(!l.faults[world.BudgetBlocks], 5) }, lasting(world.BudgetBlocks)},
	{func(l *life) int { return when(!l.faults[world.NoCapacity] && !l.onPool, 1) }, lasting(world.NoCapacity)},
	{func(l *life) int { return 2 + when(l.busy(), 2) }, (*life).pinVolume},
	{func(l *life) int { return 1 + when(l.file.limits.window.length > 0, 2) }, (*life).weekPasses},
	{func(l *life) int { return when(l.steady && !l.onPool, 3) }, (*life).claimVolume},
	{func(l *life) int { return when(l.small != nil && !l.poisoned && len(l.dead) == 0, 16) }, (*life).hardwareFails},
	{mayMoveWorker, (*life).workerMoves},
	{mayMoveNodes, (*life).nodesMove},
	{mayReinstall, (*life).reinstall},
	{mayMeetAnExit, (*life).componentExits},
	{mayRiskData, (*life).riskData},

	{func(l *life) int { return when(l.alarms && !l.poisoned && len(l.dead) == 0, 12) }, (*life).etcdAlarm},
	{func(l *life) int { return when(l.file.datastore == cluster.DatastoreSQLite && l.steady, 12) }, (*life).restoreFromReplica},
	{mayMeetALoss, (*life).temporalIsLost},
	{mayMeetALoss, (*life).storeIsRestored},
	{mayMeetALoss, (*life).secondInstallationStarts},
	{always(1), (*life).backup},
	{func(l *life) int { return when(l.steady, 4) }, (*life).rotate},
	{func(l *life) int { return when(l.steady, 2) }, (*life).restore},
	{func(l *life) int { return when(l.steady, 3) }, (*life).restoreWithSilentWorker},
	{func(l *life) int { return when(l.steady && !l.onPool, 1) }, (*life).loseAllMachines},
	{func(l *life) int { return when(l.steady, 2) }, (*life).deleteAndRecover},
	{func(l *life) int { return when(l.steady && !l.followed && !l.hasRival, 4) }, (*life).recoverWithWorkers},

	{withWaves(func(w *drawnWaves) int { return 15 + when(!w.underway(), 45) }), (*life).editBase},
	{withWaves(func(w *drawnWaves) int { return when(!w.file.harms, 18) }), (*life).harmBase},
	{withWaves(func(w *drawnWaves) int { return when(w.file.base > 0, 4+when(w.file.harms, 25)) }), (*life).revertBase},
	{withWaves(func(w *drawnWaves) int { return 6 + when(w.halt().Active(), 20) }), (*life).editSibling},
	{withWaves(func(w *drawnWaves) int { return when(!w.halt().Active() && w.file.wave == lastWave, 20) }), (*life).revertCanary},
	{withWaves(func(w *drawnWaves) int { return when(!w.halt().Active(), 15) }), (*life).flapCanary},
	{withWaves(func(w *drawnWaves) int { return when(slices.Contains(w.halt().Clusters, early), 80) }), (*life).commitDuringHalt},
	{withWaves(func(w *drawnWaves) int { return 3 + when(w.underway(), 8) }), (*life).pauseFleet},
	{withWaves(func(w *drawnWaves) int { return when(w.halt().Active(), 20) }), (*life).resumeFleet},
	{withWaves(func(w *drawnWaves) int { return when(w.lacksApproval(), 25) }), (*life).approveWave},
	{withWaves(func(w *drawnWaves) int { return when(w.underway(), 6) }), (*life).skipCluster},
	{withWaves(func(w *drawnWaves) int { return when(w.underway(), 6) }), (*life).releaseCluster},
	{withWaves(func(w *drawnWaves) int { return when(w.underway(), 8) }), (*life).killWorker},
	{withWaves(func(w *drawnWaves) int { return when(w.underway(), 8) }), (*life).loseResults},
}

// step takes a step, and lets some time pass.
func (l *life) step() {
	l.taken++
	weighted(l, steps, func(s step) int { return s.weight(l) }).do(l)
	l.pass(oneOf(l, 0, 10*time.Second, 40*time.Second, 2*time.Minute, 6*time.Minute, 15*time.Minute))
	l.checkPages()
}

// disturb notes that machines may change in ways that no plan has shown.
func (l *life) disturb() {
	l.steady = false
	if l.forecast != nil {
		l.forecast.exact = false
	}
}

// begin creates the cluster, from Git or by hand. Another source may have had its name first.
func (l *life) begin(datastore string) {
	l.provideChart()
	l.file = file{
		planes: oneOf(l, 1, 3, 3), max: 3, batch: oneOf(l, true, true, false), talos: oneOf(l, 0, 0, 0, 2), private: oneOf(l, true, false, false, false),
	}
	l.provideDatastore(datastore)
	if l.onPool {
		l.providePool()
		l.file.pool, l.file.private = true, false
	} else if oneOf(l, true, false, false) {
		l.say("Another source fails to create a cluster of this name.")
		l.commitRival(flaws{noSuchFlavor: true})
		l.await("its creation ends", func() bool { return !l.latest().Closed.IsZero() })
		l.pass(2 * readEvery)
	}
	l.say("The cluster is created.")
	if l.waves != nil {
		l.file.wave = oneOf(l, firstWave, lastWave)
	}
	if oneOf(l, true, true, true, false, false) || l.waves != nil {
		l.followed = true
		l.addSource(fleet)
	}
	l.deliver(l.file)
	l.await("the cluster is ready", func() bool { return l.steady })
	l.waves.finish()
	l.keepLedger()
}
