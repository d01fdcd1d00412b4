package workflows

import (
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

// opCancel stands for a cancellation, which is a request to Temporal.
const opCancel = "cancel"

// phaseColumns are the possible requests, in the order of five.
var phaseColumns = [5]string{api.SignalPause, api.SignalResume, api.SignalApprove, api.SignalSkipNode, opCancel}

// five has one value for each column.
type five [5]string

// phaseRow is a moment of a rollout, at which one request is made. Otherwise a person checks the run every
// hour, and approves and resumes it.
type phaseRow struct {
	name string
	// at is the activity during which the request is made, with words that its input must contain; nth counts
	// such calls, and the first is the default. Without at, when reports whether the hourly check has found
	// the moment.
	at   string
	nth  int
	when func(api.UpgradeStatus) bool
	// before is a request during an earlier activity.
	before, beforeAt string
	// fails is the activity that fails once, with its error.
	fails string
	with  error

	strategy upgradeplan.UpgradeStrategy
	skips    string // the node of skip-node; demo-worker-01 by default
	answers  five   // a cancellation has none
	ends     five
}

// Values that several cells have.
const (
	isPaused = "paused: nodes that are being upgraded in place will finish, no new ones start, and the change deletes no machine; " +
		"the pause also holds after a new commit, apply or cancel, until: ichor resume demo"
	isNeither = "the upgrade of demo is neither paused nor blocked"
	isNothing = "nothing waits for an approval"
	isUnknown = "the nodes of demo are not known yet; try again in a moment"
	isOver    = "the upgrade of demo is being cancelled"
	leaves0   = "demo-worker-00 is skipped and keeps its system"
	leaves1   = "demo-worker-01 is skipped and keeps its system"
	atWork0   = "demo-worker-00 has been in progress since T; skip it when it is blocked, or cancel the upgrade"
	boundCP   = "demo-cp-00 is a control plane and " + stage2 + " follows: no kubelet may be newer than an API server; cancel the upgrade instead"

	doneAll  = `done: cluster "demo": 3 nodes were upgraded`
	doneBut0 = `done: cluster "demo": 2 nodes were upgraded; skipped: demo-worker-00`
	doneBut1 = `done: cluster "demo": 2 nodes were upgraded; skipped: demo-worker-01`
	// Skipped in the second stage only.
	doneLess0 = `done: cluster "demo": 3 nodes were upgraded; skipped: demo-worker-00`
	doneLess1 = `done: cluster "demo": 3 nodes were upgraded; skipped: demo-worker-01`
	again     = "; start it again to continue"
	stage1    = "Talos v1.13.9 to v1.14.1"
	stage2    = "Kubernetes v1.35.2 to v1.36.3"
	bothLeft  = "; not finished: " + stage1 + ", " + stage2 + again
	lastLeft  = "; not finished: " + stage2 + again
)

var phaseRows = []phaseRow{
	{
		name: "resolve", at: "ResolveUpgrade",
		answers: five{isPaused, isNeither, isNothing, isUnknown},
		ends:    five{doneAll, doneAll, doneAll, doneAll, "canceled: 0 nodes were upgraded" + again},
	},
	{
		name: "look", at: "ObserveNodes",
		answers: five{isPaused, isNeither, isNothing, isUnknown},
		ends:    five{doneAll, doneAll, doneAll, doneAll, "canceled: 0 nodes were upgraded" + again},
	},
	{
		name: "pre-flight", at: "CheckUpgrade",
		answers: five{isPaused, isNeither, isNothing, leaves1},
		ends:    five{doneAll, doneAll, doneAll, doneBut1, "canceled: 0 nodes were upgraded" + bothLeft},
	},
	{
		name: "asked for a stage", strategy: upgradeplan.UpgradeStrategy{Approve: upgradeplan.ApproveStage},
		when:    func(s api.UpgradeStatus) bool { return s.PendingApproval == stage1 },
		answers: five{isPaused, isNeither, "approved: " + stage1, leaves1},
		ends:    five{doneAll, doneAll, doneAll, doneBut1, "canceled: 0 nodes were upgraded" + bothLeft},
	},
	{
		name: "asked for a node", strategy: upgradeplan.UpgradeStrategy{Approve: upgradeplan.ApproveNode}, skips: "demo-worker-00",
		when:    func(s api.UpgradeStatus) bool { return s.PendingApproval == "talos on demo-worker-00" },
		answers: five{isPaused, isNeither, "approved: talos on demo-worker-00", leaves0},
		ends:    five{doneAll, doneAll, doneAll, doneBut0, "canceled: 1 node was upgraded; not done: demo-worker-00, demo-worker-01" + bothLeft},
	},
	{
		name: "waiting for a window", strategy: upgradeplan.UpgradeStrategy{Windows: []upgradeplan.Window{laterToday()}},
		when:    func(s api.UpgradeStatus) bool { return s.Waits == "waits for the maintenance window" },
		answers: five{isPaused, isNeither, isNothing, leaves1},
		ends:    five{doneAll, doneAll, doneAll, doneBut1, "canceled: 0 nodes were upgraded" + bothLeft},
	},
	{
		name: "canary soaking", strategy: upgradeplan.UpgradeStrategy{Canary: true, Soak: cluster.Duration(150 * time.Minute)},
		when: func(s api.UpgradeStatus) bool {
			return s.Waits == "canary demo-worker-00 soaks before other workers follow"
		},
		answers: five{isPaused, isNeither, isNothing, leaves1},
		ends:    five{doneAll, doneAll, doneAll, doneBut1, "canceled: 2 nodes were upgraded; not done: demo-worker-01" + bothLeft},
	},
	{
		name: "draining", at: "DrainForWork demo-worker-00", skips: "demo-worker-00",
		answers: five{isPaused, isNeither, isNothing, atWork0},
		ends: five{
			doneAll, doneAll, doneAll, doneAll,
			"canceled: 1 node was upgraded; not done: demo-worker-00 (nothing was changed), demo-worker-01" + bothLeft,
		},
	},
	{
		name: "draining, of one that is done with this stage", at: "DrainForWork demo-worker-01", skips: "demo-worker-00",
		answers: five{isPaused, isNeither, isNothing, leaves0},
		ends: five{
			doneAll, doneAll, doneAll, doneLess0,
			"canceled: 2 nodes were upgraded; not done: demo-worker-01 (nothing was changed)" + bothLeft,
		},
	},
	{
		name: "blocked drain", fails: "DrainForWork demo-worker-00", with: fault.New(fault.NotYet, "drain", "pdb web allows no disruption"),
		skips:   "demo-worker-00",
		when:    func(s api.UpgradeStatus) bool { return strings.HasPrefix(s.Blocked, "demo-worker-00: drain: ") },
		answers: five{isPaused, "resumed", isNothing, leaves0},
		ends: five{doneAll, doneAll, doneAll, doneBut0, "canceled: 1 node was upgraded; " +
			"not done: demo-worker-00 (nothing was changed; drain: drain: pdb web allows no disruption), demo-worker-01" +
			bothLeft},
	},
	{
		name: "installing", at: "InstallTalos demo-worker-00", skips: "demo-worker-00",
		answers: five{isPaused, isNeither, isNothing, atWork0},
		ends:    five{doneAll, doneAll, doneAll, doneAll, "canceled: 2 nodes were upgraded; not done: demo-worker-01" + bothLeft},
	},
	{
		name: "reboot under way", at: "WaitBooted demo-worker-00", skips: "demo-worker-00",
		answers: five{isPaused, isNeither, isNothing, atWork0},
		ends:    five{doneAll, doneAll, doneAll, doneAll, "canceled: 2 nodes were upgraded; not done: demo-worker-01" + bothLeft},
	},
	{
		name: "health gates", at: "WaitGates demo-worker-00", skips: "demo-worker-00",
		answers: five{isPaused, isNeither, isNothing, atWork0},
		ends:    five{doneAll, doneAll, doneAll, doneAll, "canceled: 2 nodes were upgraded; not done: demo-worker-01" + bothLeft},
	},
	{
		name: "blocked health gates", fails: "WaitGates demo-worker-00", with: fault.New(fault.NotYet, "gate", "front page says 502"), skips: "demo-worker-00",
		when:    func(s api.UpgradeStatus) bool { return strings.HasPrefix(s.Blocked, "demo-worker-00: health gates: ") },
		answers: five{isPaused, "resumed", isNothing, leaves0},
		ends: five{doneAll, doneAll, doneAll, doneBut0, "canceled: 1 node was upgraded; " +
			"not done: demo-worker-00 (the reboot was sent; health gates: gate: front page says 502), demo-worker-01" + bothLeft},
	},
	{
		name: "blocked for credentials", fails: "PullImage demo-worker-00", with: fault.New(fault.Unauthorized, "pull", "token revoked"),
		skips:   "demo-worker-00",
		when:    func(s api.UpgradeStatus) bool { return strings.Contains(s.Blocked, "token revoked") },
		answers: five{isPaused, "resumed", isNothing, leaves0},
		ends: five{doneAll, doneAll, doneAll, doneBut0, "canceled: 1 node was upgraded; not done: demo-worker-00 (nothing was changed), demo-worker-01" +
			bothLeft},
	},
	{
		name: "between stages", at: "SnapshotEtcd", nth: 2,
		answers: five{isPaused, isNeither, isNothing, leaves1},
		ends:    five{doneAll, doneAll, doneAll, doneLess1, "canceled: 3 nodes were upgraded" + lastLeft},
	},
	{
		name: "asked between stages", strategy: upgradeplan.UpgradeStrategy{Approve: upgradeplan.ApproveStage},
		when:    func(s api.UpgradeStatus) bool { return s.PendingApproval == stage2 },
		answers: five{isPaused, isNeither, "approved: " + stage2, leaves1},
		ends:    five{doneAll, doneAll, doneAll, doneLess1, "canceled: 3 nodes were upgraded" + lastLeft},
	},
	{
		name: "between stages, of a control plane", at: "SnapshotEtcd", nth: 2, skips: "demo-cp-00",
		answers: five{isPaused, isNeither, isNothing, boundCP},
		ends:    five{doneAll, doneAll, doneAll, doneAll, "canceled: 3 nodes were upgraded" + lastLeft},
	},
	{
		name: "images being pulled", at: "PullComponentImages demo-worker-00",
		answers: five{isPaused, isNeither, isNothing, leaves1},
		ends:    five{doneAll, doneAll, doneAll, doneLess1, "canceled: 3 nodes were upgraded" + lastLeft},
	},
	{
		name: "blocked after a change", fails: "PullComponentImages demo-worker-01", with: fault.New(fault.Invalid, "pull", "no such image"),
		when:    func(s api.UpgradeStatus) bool { return strings.Contains(s.Blocked, "no such image") },
		answers: five{isPaused, "resumed", isNothing, leaves1},
		ends:    five{doneAll, doneAll, doneAll, doneLess1, "canceled: 3 nodes were upgraded" + lastLeft},
	},
	{
		name: "blocked by a failure", fails: "InstallTalos demo-worker-00", with: fault.New(fault.Unsafe, "install", "exit code 7"), skips: "demo-worker-00",
		when:    func(s api.UpgradeStatus) bool { return strings.Contains(s.Blocked, "exit code 7") },
		answers: five{isPaused, "resumed", isNothing, leaves0},
		ends: five{doneAll, doneAll, doneAll, doneBut0, "canceled: 1 node was upgraded; " +
			"failed: demo-worker-00: install v1.14.1: install: exit code 7 (Unsafe); not done: demo-worker-01" + bothLeft},
	},
	{
		name: "API server under way", at: "WaitComponent kube-apiserver demo-cp-00", skips: "demo-cp-00",
		answers: five{isPaused, isNeither, isNothing, boundCP},
		ends:    five{doneAll, doneAll, doneAll, doneAll, "canceled: 3 nodes were upgraded" + lastLeft},
	},
	{
		name: "kubelet under way", at: "WaitComponent kubelet demo-worker-00",
		answers: five{isPaused, isNeither, isNothing, leaves1},
		ends:    five{doneAll, doneAll, doneAll, doneLess1, "canceled: 3 nodes were upgraded; not done: demo-worker-01" + lastLeft},
	},
	{
		name: "kubelet under way, of a control plane", at: "WaitComponent kubelet demo-worker-00", skips: "demo-cp-00",
		answers: five{isPaused, isNeither, isNothing, "demo-cp-00 is already upgraded"},
		ends:    five{doneAll, doneAll, doneAll, doneAll, "canceled: 3 nodes were upgraded; not done: demo-worker-01" + lastLeft},
	},
	{
		name: "kubelet done", at: "WaitComponent kubelet demo-worker-01", skips: "demo-worker-00",
		answers: five{isPaused, isNeither, isNothing, "demo-worker-00 is already upgraded"},
		ends:    five{doneAll, doneAll, doneAll, doneAll, "canceled: 3 nodes were upgraded" + lastLeft},
	},
	{
		name: "paused", before: api.SignalPause, beforeAt: "DrainForWork demo-worker-00",
		when:    func(s api.UpgradeStatus) bool { return s.Paused },
		answers: five{"the upgrade of demo is paused already", "resumed", isNothing, leaves1},
		ends:    five{doneAll, doneAll, doneAll, doneBut1, "canceled: 2 nodes were upgraded; not done: demo-worker-01" + bothLeft},
	},
	{
		name: "surge replacement under way", at: "WaitReplaced worker00", skips: "demo-worker-00",
		strategy: upgradeplan.UpgradeStrategy{Groups: []upgradeplan.GroupStrategy{{Group: "worker", Surge: 1}}},
		answers:  five{isPaused, isNeither, isNothing, atWork0},
		ends: five{doneAll, doneAll, doneAll, doneAll, "canceled: 1 node was upgraded; " +
			"not done: demo-worker-00 (a new machine was requested; the group continues the replacement), demo-worker-01" + bothLeft},
	},
	{
		name: "being cancelled", before: opCancel, beforeAt: "WaitBooted demo-worker-00", at: "WaitBooted demo-worker-00",
		answers: five{isPaused, isOver, isOver, isOver},
		ends: five{
			"canceled: 2 nodes were upgraded; not done: demo-worker-01" + bothLeft, "canceled: 2 nodes were upgraded; not done: demo-worker-01" + bothLeft,
			"canceled: 2 nodes were upgraded; not done: demo-worker-01" + bothLeft, "canceled: 2 nodes were upgraded; not done: demo-worker-01" + bothLeft,
			"canceled: 2 nodes were upgraded; not done: demo-worker-01" + bothLeft,
		},
	},
}

// laterToday is a window that opens half a day after the start of a simulated run.
func laterToday() upgradeplan.Window {
	return upgradeplan.Window{Start: simulatedStart.Add(12 * time.Hour).Format("15:04"), Length: cluster.Duration(time.Hour)}
}

// TestUpgradeAtEveryPhase makes each request at each moment of a rollout. It checks the answer or the reason
// of the refusal, the end of the run, and that no other node is started after a pause or a cancellation.
func TestUpgradeAtEveryPhase(t *testing.T) {
	for _, row := range phaseRows {
		for i, op := range phaseColumns {
			t.Run(row.name+"/"+op, func(t *testing.T) {
				p := &person{t: t, row: row, op: op, f: newFleet(1, 2, v13, v14), begun: map[string]bool{}}
				answer, end := p.run()
				if answer != row.answers[i] {
					t.Errorf("answer %q\n  want %q", answer, row.answers[i])
				}
				if end != row.ends[i] {
					t.Errorf("end %q\nwant %q", end, row.ends[i])
				}
				p.wantTruth(end)
				for _, n := range p.f.nodes {
					if n.installed.Talos != "" || p.f.counts["installer "+n.Name] > 1 {
						t.Errorf("%s ran %d installers, and boots %q next", n.Name, p.f.counts["installer "+n.Name], n.installed.Talos)
					}
				}
			})
		}
	}
}

// A step that was approved during a pause or outside of the maintenance window begins later.
func TestUpgradeApprovedAtABadTime(t *testing.T) {
	single := upgradeplan.UpgradeStrategy{SingleControlPlane: true, Approve: upgradeplan.ApproveNode}
	windowed := single
	windowed.Windows = []upgradeplan.Window{laterToday()}
	approve := func(env *testsuite.TestWorkflowEnvironment) {
		env.SignalWorkflow(api.SignalApprove, api.UpgradeRequest{})
	}
	for _, c := range []struct {
		name     string
		strategy upgradeplan.UpgradeStrategy
		asked    time.Duration
		before   act
		waits    string
	}{
		{"during a pause", single, time.Hour, func(env *testsuite.TestWorkflowEnvironment) {
			env.SignalWorkflow(api.SignalPause, api.UpgradeRequest{})
		}, ""},
		{"after the window", windowed, 15 * time.Hour, func(*testsuite.TestWorkflowEnvironment) {}, "waits for the maintenance window"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFleet(1, 0, v13, plan.Versions{Talos: v14.Talos, Schematic: "s1", Kubernetes: v13.Kubernetes})
			acts := map[time.Duration]act{
				c.asked: func(env *testsuite.TestWorkflowEnvironment) {
					if s := upgradeStatus(t, env); s.PendingApproval != "talos on demo-cp-00" {
						t.Errorf("asks %q", s.PendingApproval)
					}
					c.before(env)
				},
				c.asked + time.Hour: approve,
				c.asked + 2*time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
					if s := upgradeStatus(t, env); s.PendingApproval != "" || s.Waits != c.waits || f.index("pull demo-cp-00") >= 0 {
						t.Errorf("asks %q, waits %q, %v", s.PendingApproval, s.Waits, f.log)
					}
					env.SignalWorkflow(api.SignalResume, nil)
				},
			}
			if out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: c.strategy}, acts); err != nil || out.Upgraded != 1 {
				t.Errorf("%+v, %v, %v", out, err, f.log)
			}
		})
	}
}
