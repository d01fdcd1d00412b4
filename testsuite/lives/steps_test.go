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
	weight func(*Life) int
	do     func(*Life)
}

var steps = []step{
	{func(l *Life) int { return 8 + When(l.Idle(), 8) }, (*Life).edit},
	{func(l *Life) int { return 2 + When(l.Idle(), 10) }, (*Life).editWithLimits},
	{func(l *Life) int { return When(!l.Followed, 3+When(l.Idle(), 10)) }, (*Life).startThroughTemporal},
	{func(l *Life) int { return When(l.Steady, 10) }, (*Life).pauseAChange},
	{func(l *Life) int { return When(l.Busy() && l.File.Limits.Window.opensWithin(time.Hour), 15) }, (*Life).windowOpens},
	{func(l *Life) int { return When(l.File != l.good, 4+When(l.Busy(), 8)) }, (*Life).revert},
	{func(l *Life) int { return When(!l.Steady, 4) }, (*Life).PutRight},
	{func(l *Life) int { return When(l.Busy(), 6) }, (*Life).Cancel},
	{func(l *Life) int { return When(l.Busy(), 2) }, (*Life).Terminate},
	{func(l *Life) int { return When(l.Busy(), 2) }, (*Life).pause},
	{func(l *Life) int { return When(l.Busy(), 2) + When(l.ledger.paused(), 6) }, (*Life).resume},
	{func(l *Life) int { return When(l.Busy() && l.File.Limits.approve != "", 25) }, (*Life).approveStage},
	{func(l *Life) int { return When(!l.Followed, 2) }, (*Life).editInHaste},
	{always(2), (*Life).scale},

	{func(l *Life) int { return When(l.State() == gitops.FollowApproval, 30) }, (*Life).approveDeletions},
	{func(l *Life) int { return When(l.Followed, 1) }, (*Life).forcePush},
	{func(l *Life) int { return When(l.Followed, 1) }, (*Life).pauseSource},
	{func(l *Life) int { return When(l.Followed, 1+When(l.Stopped != nil, 15)) }, (*Life).disturbSource},
	{func(l *Life) int { return When(l.Stopped != nil, 3) }, (*Life).resumeCluster},
	{func(l *Life) int { return When(!l.Followed && l.Idle(), 2) }, (*Life).Adopt},
	{func(l *Life) int { return 1 + When(l.hasRival, 3) }, (*Life).secondOwner},

	{func(l *Life) int { return When(!l.Poisoned && len(l.Dead) == 0, 2) }, (*Life).workerNodeDies},
	{func(l *Life) int {
		return When(!l.Poisoned && len(l.Dead) == 0 && l.File.Planes == 3, 2+When(l.File.Limits.waits(), 6))
	}, (*Life).controlPlaneDies},
	{func(l *Life) int { return 1 + When(l.Busy(), 4) }, (*Life).killWorker},
	{func(l *Life) int { return 1 + When(l.Busy(), 4) }, (*Life).outage},
	{func(l *Life) int { return When(!l.faults[world.BudgetBlocks], 5) }, Lasting(world.BudgetBlocks)},
	{func(l *Life) int { return When(!l.faults[world.NoCapacity] && !l.OnPool, 1) }, Lasting(world.NoCapacity)},
	{func(l *Life) int { return 2 + When(l.Busy(), 2) }, (*Life).pinVolume},
	{func(l *Life) int { return 1 + When(l.File.Limits.Window.Length > 0, 2) }, (*Life).WeekPasses},
	{func(l *Life) int { return When(l.Steady && !l.OnPool, 3) }, (*Life).claimVolume},
	{func(l *Life) int { return When(l.small != nil && !l.Poisoned && len(l.Dead) == 0, 16) }, (*Life).hardwareFails},
	{mayHaveTwoFaults, (*Life).twoFaultsStrike},
	{mayMoveWorker, (*Life).workerMoves},
	{mayMoveNodes, (*Life).nodesMove},
	{mayReinstall, (*Life).reinstall},
	{mayMeetAnExit, (*Life).componentExits},
	{mayRiskData, (*Life).riskData},

	{func(l *Life) int { return When(l.alarms && !l.Poisoned && len(l.Dead) == 0, 12) }, (*Life).etcdAlarm},
	{func(l *Life) int { return When(l.File.datastore == cluster.DatastoreSQLite && l.Steady, 12) }, (*Life).restoreFromReplica},
	{mayMeetALoss, (*Life).temporalIsLost},
	{mayMeetALoss, (*Life).storeIsRestored},
	{mayMeetALoss, (*Life).secondInstallationStarts},
	{always(1), (*Life).backup},
	{func(l *Life) int { return When(l.Steady, 4) }, (*Life).rotate},
	{func(l *Life) int { return When(l.Steady, 2) }, (*Life).restore},
	{func(l *Life) int { return When(l.Steady, 3) }, (*Life).restoreWithSilentWorker},
	{func(l *Life) int { return When(l.Steady && !l.OnPool, 1) }, (*Life).loseAllMachines},
	{func(l *Life) int { return When(l.Steady, 2) }, (*Life).deleteAndRecover},
	{func(l *Life) int { return When(l.Steady && !l.Followed && !l.hasRival, 4) }, (*Life).recoverWithWorkers},

	{withWaves(func(w *drawnWaves) int { return 15 + When(!w.underway(), 45) }), (*Life).editBase},
	{withWaves(func(w *drawnWaves) int { return When(!w.File.harms, 18) }), (*Life).harmBase},
	{withWaves(func(w *drawnWaves) int { return When(w.File.base > 0, 4+When(w.File.harms, 25)) }), (*Life).revertBase},
	{withWaves(func(w *drawnWaves) int { return 6 + When(w.halt().Active(), 20) }), (*Life).editSibling},
	{withWaves(func(w *drawnWaves) int { return When(!w.halt().Active() && w.File.wave == lastWave, 20) }), (*Life).revertCanary},
	{withWaves(func(w *drawnWaves) int { return When(!w.halt().Active(), 15) }), (*Life).flapCanary},
	{withWaves(func(w *drawnWaves) int { return When(slices.Contains(w.halt().Clusters, early), 80) }), (*Life).commitDuringHalt},
	{withWaves(func(w *drawnWaves) int { return 3 + When(w.underway(), 8) }), (*Life).pauseFleet},
	{withWaves(func(w *drawnWaves) int { return When(w.halt().Active(), 20) }), (*Life).resumeFleet},
	{withWaves(func(w *drawnWaves) int { return When(w.lacksApproval(), 25) }), (*Life).approveWave},
	{withWaves(func(w *drawnWaves) int { return When(w.underway(), 6) }), (*Life).skipCluster},
	{withWaves(func(w *drawnWaves) int { return When(w.underway(), 6) }), (*Life).releaseCluster},
	{withWaves(func(w *drawnWaves) int { return When(w.underway(), 8) }), (*Life).killWorker},
	{withWaves(func(w *drawnWaves) int { return When(w.underway(), 8) }), (*Life).loseResults},
}

// step takes a step, and lets some time pass.
func (l *Life) step() {
	l.taken++
	weighted(l, steps, func(s step) int { return s.weight(l) }).do(l)
	l.Pass(oneOf(l, 0, 10*time.Second, 40*time.Second, 2*time.Minute, 6*time.Minute, 15*time.Minute))
	l.checkPages()
}

// begin creates the cluster, from Git or by hand. Another source may have had its name first.
func (l *Life) begin(datastore string) {
	l.ProvideChart()
	l.File = File{
		Planes: oneOf(l, 1, 3, 3), Max: 3, Batch: oneOf(l, true, true, false), Talos: oneOf(l, 0, 0, 0, 2), Private: oneOf(l, true, false, false, false),
	}
	l.ProvideDatastore(datastore)
	if l.hasZones && !l.OnPool {
		l.File.Zones, l.File.Private = true, false
		l.WatchZones()
	}
	if l.OnPool {
		l.ProvidePool()
		l.File.Pool, l.File.Private = true, false
	} else if oneOf(l, true, false, false) {
		l.Say("Another source fails to create a cluster of this name.")
		l.commitRival(Flaws{noSuchFlavor: true})
		l.Await("its creation ends", func() bool { return !l.Latest().Closed.IsZero() })
		l.Pass(2 * ReadEvery)
	}
	l.Say("The cluster is created.")
	if l.waves != nil {
		l.File.wave = oneOf(l, firstWave, lastWave)
	}
	if oneOf(l, true, true, true, false, false) || l.waves != nil {
		l.Followed = true
		l.AddSource(Fleet)
	}
	l.Deliver(l.File)
	l.Await("the cluster is ready", func() bool { return l.Steady })
	l.waves.finish()
	l.keepLedger()
}
