package operations

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
	"github.com/ichor-project/ichor/workflows/upgrade"
)

const (
	talosStage      = "Talos " + talos + " to " + newerTalos
	kubernetesStage = "Kubernetes " + kubernetes + " to " + newerKubernetes
)

// moment is a step of a rollout. It is held, unless it fails once with a kind, which blocks the run.
type moment struct {
	step  string
	fails fault.Kind
}

func (o *operator) expect(m moment) (reached func() bool, release func()) {
	if m.fails == "" {
		return o.hold(m.step)
	}
	o.once(m.step, givesUp(m.fails, "not now"))
	return func() bool { return strings.Contains(o.status().Blocked, "not now") }, func() {}
}

// One upgrade is cancelled at each moment, and started again. No node begins after a cancellation, one that has begun to change is
// finished, and the report is true. In all, each node installs and reboots once.
func TestUpgradeIsCancelledAtEveryMoment(t *testing.T) {
	on(t, 1, 5, func(o *operator) {
		const none, one, again = "canceled: 0 nodes were upgraded; ", "canceled: 1 node was upgraded; ", "start it again to continue"
		w, both := o.nodes, "not finished: "+talosStage+", "+kubernetesStage+"; "+again
		left := func(from int) string { return strings.Join(w[from:], ", ") + "; " + both }
		for _, row := range []struct {
			moment
			strategy strategy
			report   string
			// meanwhile follows the cancellation, while the step is held.
			meanwhile func()
		}{
			{moment: moment{step: "ResolveUpgrade"}, report: none + again},
			{moment: moment{step: "ObserveNodes"}, report: none + again},
			{moment: moment{step: "CheckUpgrade"}, report: none + both},
			{moment: moment{step: "DrainForWork " + w[0]}, report: one + "not done: " + w[0] + " (nothing was changed), " + left(1)},
			{moment: moment{"DrainForWork", fault.NotYet}, report: none + "not done: " + w[0] + " (nothing was changed; drain: not now), " + left(1)},
			{moment: moment{"HoldNode", fault.Unauthorized}, report: none + "not done: " + w[0] + " (nothing was changed), " + left(1)},
			{
				moment: moment{"InstallTalos", fault.Unsafe},
				report: none + "failed: " + w[0] + ": install " + newerTalos + ": not now; not done: " + left(1),
			},
			{moment: moment{step: "InstallTalos"}, report: one + "not done: " + left(1)},
			{moment: moment{step: "WaitBooted"}, report: one + "not done: " + left(2), meanwhile: func() {
				for _, name := range []string{api.SignalResume, api.SignalApprove, api.SignalSkipNode} {
					o.request(name, w[2], "the upgrade of demo is being cancelled")
				}
			}},
			{moment: moment{step: "WaitGates"}, report: one + "not done: " + left(3)},
			{moment: moment{"WaitGates", fault.NotYet}, report: none + "not done: " + w[3] + " (the reboot was sent; health gates: not now), " + left(4)},
			{
				moment: moment{step: "WaitReplaced"}, strategy: strategy{Groups: []cluster.GroupStrategy{{Group: workers, Surge: 1}}},
				report: none + "not done: " + w[4] + " (a new machine was requested; the group continues the replacement); " + both,
			},
			{moment: moment{step: "SnapshotEtcd"}, report: none + "not finished: " + kubernetesStage},
			{moment: moment{step: "PullComponentImages"}, report: none + "not finished: " + kubernetesStage},
			{moment: moment{"PullComponentImages", fault.Invalid}, report: none + "not finished: " + kubernetesStage},
			{moment: moment{step: "WaitComponent kube-apiserver"}, report: one + "not finished: " + kubernetesStage},
			{moment: moment{step: "WaitComponent kube-scheduler"}, report: one + "not finished: " + kubernetesStage, meanwhile: func() {
				o.equal(o.Record().Pinned.KubernetesVersion, kubernetes) // new nodes get it after all control planes
			}},
			{moment: moment{step: "WaitComponent kubelet"}, report: one + "not done: ", meanwhile: func() {
				o.equal(o.Record().Pinned.KubernetesVersion, newerKubernetes)
			}},
		} {
			reached, release := o.expect(row.moment)
			o.upgrade(newerTalos, newerKubernetes, row.strategy)
			o.until(row.step, reached)
			begun := o.started(api.TypeUpgradeNode)
			if o.cancel(); row.meanwhile != nil {
				row.meanwhile()
			}
			release()
			o.ends(row.report)
			o.want(o.started(api.TypeUpgradeNode) == begun, "%s: a node has begun after the cancellation", row.step)
			o.settles(len(w))
			o.wantReleased()
			for _, m := range o.World.Machines() {
				o.want(!plan.Newer(m.Kubelet, o.machine(o.plane).APIServer), "%s: the kubelet of %s is newer than the API server", row.step, m.Name)
			}
		}
		o.upgrade(newerTalos, newerKubernetes, strategy{})
		o.ends("done: ", "5 nodes were upgraded")
		o.wantOrder("SnapshotEtcd", "CommitLeg", "InstallTalos "+o.plane, "InstallTalos "+w[0])
		o.equal(o.got(world.Installed), append([]string{o.plane}, w[:4]...))
		o.equal(o.got(world.Rebooted), o.got(world.Installed))
	})
}

// All requests are made at each moment of one upgrade. After a pause no node begins.
func TestUpgradeAnswersAtEveryMoment(t *testing.T) {
	on(t, 1, 5, func(o *operator) {
		const inProgress, skipped, bound = "has been in progress since", "is skipped and keeps its system", "no kubelet may be newer than an API server"
		w, release, pausedAt := o.nodes, func() { o.upgrade(newerTalos, newerKubernetes, strategy{}) }, -1
		endPause := func() {
			if pausedAt >= 0 {
				o.want(o.started(api.TypeUpgradeNode) == pausedAt, "a node has begun during the pause")
				o.request(api.SignalResume, "", "resumed")
			}
			pausedAt = -1
		}
		for _, row := range []struct {
			moment
			// skips is the node of a request, with its answer. A blocked run without one is resumed.
			skips, answer string
		}{
			{moment{step: "ResolveUpgrade"}, w[0], "the nodes of demo are not known yet"},
			{moment{step: "CheckUpgrade"}, w[4], skipped},
			{moment{step: "SnapshotEtcd"}, "other", "has no node"},
			{moment{step: "DrainForWork " + w[0]}, w[0], inProgress},
			{moment{step: "InstallTalos"}, w[0], inProgress},
			{moment{step: "WaitBooted"}, w[0], inProgress},
			{moment{step: "WaitGates"}, w[0], inProgress},
			{moment{"DrainForWork", fault.NotYet}, w[1], skipped},
			{moment{"WaitGates", fault.NotYet}, w[2], skipped},
			{moment: moment{"HoldNode", fault.Unauthorized}},
			{moment: moment{"InstallTalos", fault.Unsafe}},
			{moment: moment{"WaitGates", fault.NotYet}},
			{moment{step: "WaitGates"}, w[0], skipped}, // in the next stage
			{moment{step: "SnapshotEtcd"}, o.plane, bound},
			{moment: moment{"PullComponentImages", fault.Invalid}},
			{moment{step: "WaitComponent kube-apiserver"}, o.plane, bound},
			{moment{step: "WaitComponent kubelet " + w[3]}, o.plane, "is already upgraded"},
		} {
			reached, next := o.expect(row.moment)
			release()
			release = next
			for end := time.Now().Add(3 * time.Minute); pausedAt >= 0 && !reached() && time.Now().Before(end); {
				time.Sleep(5 * time.Second)
			}
			if row.fails == "" || !reached() {
				endPause()
			}
			o.until(row.step, reached)
			o.request(api.SignalApprove, "", "nothing waits for an approval")
			if row.fails == "" {
				o.request(api.SignalResume, "", "neither paused nor blocked")
				o.request(api.SignalPause, "", "paused: nodes that are being upgraded in place will finish")
				o.request(api.SignalPause, "", "is paused already")
				pausedAt = o.started(api.TypeUpgradeNode)
			}
			if row.skips != "" {
				o.request(api.SignalSkipNode, row.skips, row.answer)
			} else {
				release = func() {
					pausedAt = o.started(api.TypeUpgradeNode)
					endPause()
				}
			}
		}
		release()
		time.Sleep(time.Minute)
		endPause()
		o.ends("3 nodes were upgraded; ", "skipped: "+strings.Join([]string{w[4], w[1], w[2], w[0]}, ", "))
		o.equal(o.got(world.Rebooted), []string{o.plane, w[0], w[2], w[3]})
		o.equal(o.got(world.Installed), o.got(world.Rebooted))
		o.equal(slices.Compact(o.got(world.Applied)), []string{o.plane, w[3]})
	})
}

// New machines get nothing while the first node waits for its turn, and dead ones are repaired.
func TestNothingIsRecordedBeforeItsTurn(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		for _, change := range []func(){
			func() { o.spec.Talos.Version = newerTalos },
			func() { o.spec.Talos.Version, o.spec.Talos.Patches = talos, patches(sysctl) },
		} {
			change()
			for _, s := range []strategy{{Windows: windowIn(3*time.Hour, time.Hour)}, {Approve: upgradeplan.ApproveNode}} {
				o.apply(api.ApplyInput{Strategy: s})
				o.until("it waits", func() bool { return o.status().OnlyWaits() })
				allows, _ := o.status().AllowsRepairs()
				o.want(allows, "no node is repaired: %+v", o.status())
				o.cancelled("0 nodes were upgraded")
			}
		}
		o.wantTimes("CommitLeg", 0)
		o.wantUntouched()
	})
}

func TestApprovalAtABadTime(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.spec.Talos.Patches = patches(sysctl)
		o.apply(api.ApplyInput{Strategy: strategy{Approve: upgradeplan.ApproveNode, Windows: windowIn(0, 5*time.Minute)}})
		o.asked(o.plane)
		time.Sleep(5 * time.Minute)
		o.approve(o.plane)
		o.awaitsWindow()
		o.cancelled()

		o.apply(api.ApplyInput{Strategy: strategy{Approve: upgradeplan.ApproveNode}})
		o.asked(o.plane)
		o.Signal(rig.Lock, api.SignalPause, api.UpgradeRequest{By: "ada@laptop", Reason: "lunch"})
		o.approve(o.plane)
		time.Sleep(5 * time.Minute)
		p := o.status().State.Pause
		o.want(p != nil && p.By == "ada@laptop" && p.Reason == "lunch" && !p.Since.IsZero(), "who has paused is not told: %+v", p)
		o.wantUntouched()
		o.resume()
		o.asked(o.nodes[0])
		o.skip(o.nodes[0])
		o.ends("1 node got a new machine config; skipped: " + o.nodes[0])

		o.apply(api.ApplyInput{Strategy: strategy{Windows: windowIn(3*time.Minute, time.Minute)}})
		o.awaitsWindow()
		o.request(api.SignalPause, "", "paused: ")
		time.Sleep(5 * time.Minute)
		s := o.status()
		o.want(s.Paused && s.Waits == "" && s.Until.IsZero(), "it names a window that has passed: %q until %v", s.Waits, s.Until)
		o.cancelled("0 nodes were upgraded")
	})
}

// A cancelled run waits neither for a node that never gets healthy, nor for credentials.
func TestCancelEndsInTime(t *testing.T) {
	on(t, 1, 3, func(o *operator) {
		o.spec.NodeGroups[0].Patches = patches(sysctl)
		for _, m := range []moment{{step: "WaitBooted"}, {"WaitBooted", fault.Unauthorized}, {step: "WaitGates"}} {
			reached, release := o.expect(m)
			o.apply(api.ApplyInput{})
			o.until(m.step, reached)
			began := time.Now()
			o.cancelled()
			o.want(time.Since(began) < runbook.CancelGrace+time.Minute, "%v: it has ended after %s", m, time.Since(began))
			release()
		}
	})
}

// With a full history each run changes one node. It keeps the input and the decisions of operators, and repeats neither the pre-flight, the
// snapshot nor a pull.
func TestChangeContinuesAsNew(t *testing.T) {
	on(t, 1, 4, func(o *operator) {
		o.Worker.Pad(rig.Lock, upgrade.MaxRolloutBytes+1)
		o.spec.Kubernetes.Version, o.spec.Manifests = newerKubernetes, manifests("first", "cni")
		o.apply(api.ApplyInput{From: o.Record().SpecDigest, Removals: api.Removals{Prune: true}, Strategy: strategy{Approve: upgradeplan.ApproveStage}})
		o.asked(kubernetesStage)
		o.skip(o.nodes[2])
		o.skip(o.nodes[3])
		o.once("ResolveUpgrade", givesUp(fault.Invalid, "no such store"))
		o.approve(kubernetesStage)
		o.blocked("no such store") // the first run would have failed
		o.resume()
		o.ends("3 nodes were upgraded; manifest cni applied", "1 object of previous manifests deleted", "skipped: "+o.nodes[2]+", "+o.nodes[3])
		o.equal(result[api.ApplyResult](o).From.Kubernetes, kubernetes)
		for step, times := range map[string]int{"ApplyMachineConfig": 6, "CheckUpgrade": 1, "SnapshotEtcd": 1, "PullComponentImages": 3} {
			o.wantTimes(step, times)
		}
		o.equal(o.started(api.TypeApplyCluster), 1+6) // with the creation

		// A percentage is of the whole group, not of the nodes that are left.
		o.Worker.Pad(rig.Lock, 0)
		o.upgrade("", "", strategy{MaxUnavailable: "50%"})
		o.until("two are in progress", func() bool {
			return len(slices.DeleteFunc(o.status().Nodes, func(n api.NodeRoll) bool { return n.State != upgradeplan.RolloutRunning })) == 2
		})
		o.ends("2 nodes were upgraded")
	}, withManifest)
}

// A node that is outdated again after each attempt is no progress, so only the first attempt leads to a new run.
func TestNodeThatStaysOutdatedBlocks(t *testing.T) {
	on(t, 1, 1, func(o *operator) {
		o.Worker.Pad(rig.Lock, upgrade.MaxRolloutBytes+1)
		o.hook("ObserveNodes "+rig.Lock, edited(func(out *talosact.ObserveNodesResult) {
			if len(out.Nodes) > 1 {
				out.Nodes[1].Talos = "v1.13.0"
			}
		}))
		o.upgrade("", "", strategy{})
		o.blocked("still outdated after 4 attempts: " + o.nodes[0])
		o.skip(o.nodes[0])
		o.ends("done: ", "skipped: "+o.nodes[0])
		o.equal(o.started(api.TypeRollingUpgrade), 2)
	})
}
