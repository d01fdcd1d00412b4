package activitytest

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

var ofCluster = wire.KubeTarget{Ref: ref}

// draining lets a test answer the rounds of a drain.
type draining struct {
	activities.KubeAPI
	round func(live.Drain) (live.DrainState, error)
}

func (d draining) DrainRound(_ context.Context, in live.Drain) (live.DrainState, error) {
	return d.round(in)
}

func rounds(f func(live.Drain) (live.DrainState, error)) change {
	return wrapKube(func(api activities.KubeAPI) activities.KubeAPI { return draining{api, f} })
}

// drains are the activities that drain the first worker node.
var drains = map[string]func(*scene, outcome) kubeact.DrainResult{
	"DrainNode": func(c *scene, want outcome) kubeact.DrainResult {
		return act(c, c.DrainNode, kubeact.DrainNodeInput{Kube: ofCluster, Name: w1.Node.Name}, want)
	},
	"DrainForWork": func(c *scene, want outcome) kubeact.DrainResult {
		return act(c, c.DrainForWork, kubeact.DrainForWorkInput{NodeWorkInput: on(w1)}, want)
	},
}

func TestDrains(t *testing.T) {
	many := rounds(func(live.Drain) (live.DrainState, error) {
		return live.DrainState{Pods: slices.Repeat([]live.RemainingPod{{Namespace: "a", Name: "p", Why: "is ending"}}, 7)}, nil
	})
	for name, tc := range map[string]struct {
		set     change
		want    outcome
		evicted int
	}{
		"a budget holds for a while": {both(set(world.BudgetBlocks), func(c *scene) { time.AfterFunc(time.Minute, c.Heal) }), ok, 1},
		"a budget holds": {
			set(world.BudgetBlocks),
			notYet("drain node demo-worker-a", "web blocks 1 pod: default/web-", "-n default edit pdb web"), 0,
		},
		"many are left": {many, notYet("7 pods left: a/p", "and 2 more"), 0},
		"load balancers have it": {
			rounds(func(live.Drain) (live.DrainState, error) { return live.DrainState{Waits: "load balancers stop"}, nil }),
			notYet("waits until load balancers stop"), 0,
		},
		"the options forbid it": {set(world.PodsHaveEmptyDirs), invalid("default/web-"), 0},
		"the node is gone":      {fails("DrainRound", fault.NotFound), ok, 0},
		"the API is away":       {kubeAway, unavailable(), 0},
		"it is not allowed":     {fails("DrainRound", fault.Unauthorized), unauthorized(), 0},
	} {
		for activity, drain := range drains {
			if name == "the options forbid it" && activity == "DrainNode" { // its node does not stay
				continue
			}
			small.run(t, name+"/"+activity, func(c *scene) {
				tc.set(c)
				drain(c, tc.want)
				equal(c, tc.evicted, c.happened(world.Evicted))
			})
		}
	}
	small.run(t, "with options", func(c *scene) {
		c.Set(world.PodsHaveEmptyDirs, true)
		act(c, c.DrainForWork, kubeact.DrainForWorkInput{NodeWorkInput: on(w1), Options: cluster.DrainOptions{DeleteEmptyDir: true}})
		equal(c, 1, c.happened(world.Evicted))
	})
}

// The last pod is gone after a minute. Its volume delays the end of the drain, and never makes it fail.
func TestDrainWaitsForVolumes(t *testing.T) {
	const never, long = 24 * time.Hour, 9 * time.Minute
	for name, tc := range map[string]struct {
		detached, limit, took time.Duration
		then                  error // instead of the detachment
		want                  outcome
	}{
		"detached":                 {2 * time.Minute, long, 2 * time.Minute, nil, ok},
		"it stays attached":        {never, long, 4 * time.Minute, nil, ok},
		"the drain's time is over": {never, 95 * time.Second, 90 * time.Second, nil, ok},
		"the node is gone":         {2 * time.Minute, long, 2 * time.Minute, failure(fault.NotFound), ok},
		"the API is away":          {2 * time.Minute, 185 * time.Second, 3 * time.Minute, failure(fault.Unavailable), unavailable()},
	} {
		for activity, drain := range drains {
			recorded.run(t, name+"/"+activity, func(c *scene) {
				begun := time.Now()
				c.limit, c.wired.Kube.Timing.Poll = tc.limit, 10*time.Second
				rounds(func(live.Drain) (live.DrainState, error) {
					switch since := time.Since(begun); {
					case since < time.Minute:
						return live.DrainState{Pods: []live.RemainingPod{{Name: "db"}}}, nil
					case since < tc.detached:
						return live.DrainState{Volumes: []string{"data"}}, nil
					}
					return live.DrainState{}, tc.then
				})(c)
				out := drain(c, tc.want)
				c.want(time.Since(begun) == tc.took && strings.Contains(out.Note, "data") == (tc.detached == never), time.Since(begun), out)
			})
		}
	}
}

// A budget holds the last pod for a minute, and it terminates for another.
func TestDrainReturnsEarly(t *testing.T) {
	for early, want := range map[bool]time.Duration{true: time.Minute, false: 2 * time.Minute} {
		recorded.test(t, func(c *scene) {
			begun := time.Now()
			rounds(func(live.Drain) (out live.DrainState, _ error) {
				if since := time.Since(begun); since < 2*time.Minute {
					out = live.DrainState{Pods: []live.RemainingPod{{Name: "db"}}, Terminating: since >= time.Minute}
				}
				return out, nil
			})(c)
			out := act(c, c.DrainForWork, kubeact.DrainForWorkInput{NodeWorkInput: on(w1), Early: early})
			c.want(time.Since(begun) == want && out.Terminating == early, out, time.Since(begun))
		})
	}
}

// Load balancers get half of the time of a drain, and less after a spot notice.
func TestDrainLimitsItsWait(t *testing.T) {
	recorded.test(t, func(c *scene) {
		var most time.Duration
		rounds(func(d live.Drain) (live.DrainState, error) {
			most = d.MaxWait
			return live.DrainState{Waits: "load balancers stop"}, nil
		})(c)
		begun := time.Now()
		act(c, c.DrainNode, kubeact.DrainNodeInput{Kube: ofCluster, Name: "n"}, notYet())
		c.want(most > 30*time.Second && most < time.Since(begun), most, time.Since(begun))
		act(c, c.DrainNode, kubeact.DrainNodeInput{Kube: ofCluster, Name: "n", Urgent: true}, notYet())
		c.want(most == 30*time.Second, most)
	})
}

// A node that the autoscaler has drained waits for load balancers, but no trouble with those keeps its machine.
func TestCordonOfADrainedNodeLeavesLoadBalancers(t *testing.T) {
	for name, tc := range map[string]struct {
		waits, least time.Duration
		then         error
	}{
		"they let it go":  {20 * time.Second, 20 * time.Second, nil},
		"they never do":   {time.Hour, 50 * time.Second, nil},
		"it is forbidden": {0, 0, failure(fault.Unauthorized)},
	} {
		small.run(t, name, func(c *scene) {
			begun, asked := time.Now(), false
			c.limit = time.Minute
			rounds(func(d live.Drain) (live.DrainState, error) {
				if asked = d.OnlyBalancers; time.Since(begun) < tc.waits {
					return live.DrainState{Waits: "load balancers stop"}, nil
				}
				return live.DrainState{}, tc.then
			})(c)
			act(c, c.CordonNode, kubeact.CordonNodeInput{Kube: ofCluster, Name: w1.Node.Name, Drained: true})
			c.want(asked && time.Since(begun) >= tc.least && time.Since(begun) < tc.least+10*time.Second, asked, time.Since(begun))
		})
	}
}

// All attempts of a drain have one id. The drain for new taints has another than that of the whole node.
func TestDrainsHaveTheirOwnIDs(t *testing.T) {
	recorded.test(t, func(c *scene) {
		ids := map[string]int{}
		rounds(func(d live.Drain) (live.DrainState, error) { ids[d.ID]++; return live.DrainState{}, nil })(c)
		for range 2 {
			for _, taints := range [][]cluster.Taint{nil, {{Key: "example.com/db"}}} {
				act(c, c.DrainForWork, kubeact.DrainForWorkInput{NodeWorkInput: on(w1), Options: cluster.DrainOptions{Taints: taints}})
			}
			act(c, c.DrainNode, kubeact.DrainNodeInput{Kube: ofCluster, Name: "n", ID: "k3vxa"})
		}
		c.want(len(ids) == 3 && ids["k3vxa"] == 2 && ids[""] == 0, ids)
	})
}

// Another workflow holds the replacement when the drain begins, and releases it.
func TestDrainHoldsTheReplacementAgain(t *testing.T) {
	small.test(t, func(c *scene) {
		c.must(c.api().HoldNode(c.T.Context(), w2.Node.Name, "another", false))
		c.Set(world.BudgetBlocks, true)
		time.AfterFunc(time.Minute, func() { c.want(c.api().ReleaseNode(c.T.Context(), w2.Node.Name, "another") == nil) })
		time.AfterFunc(2*time.Minute, c.Heal)
		act(c, c.DrainNode, kubeact.DrainNodeInput{Kube: ofCluster, Name: w1.Node.Name, Replacement: w2.Node.Name})
		equal(c, cluster.ReplacementHolder(w1.Node.Name), c.machine(w2).Holder)
	})
}

// The record keeps the options of a group that its spec loses, through further stages and until the group is deleted.
func TestRecordKeepsTheDrainOfARemovedGroup(t *testing.T) {
	recorded.test(t, func(c *scene) {
		stages, force := []wire.PinnedStage{c.stage("v1.13.9", kubernetesVersion), c.stage("v1.13.9", "v1.35.3")}, false
		c.Edit(func(r *cluster.Record) {
			r.Spec.NodeGroups, r.GroupWorkflows = append(r.Spec.NodeGroups, cluster.NodeGroup{Name: "old"}), groupIDs("cp", "worker", "old")
			r.Spec.Updates = &cluster.UpgradeStrategy{Groups: []cluster.GroupStrategy{{Group: "old", Force: true}, {Group: "worker", Force: true}}}
		})
		rounds(func(d live.Drain) (live.DrainState, error) { force = d.Options.Force; return live.DrainState{}, nil })(c)
		for _, stage := range stages {
			act(c, c.CommitLeg, c.commit(stage))
			for group, want := range map[string]bool{"old": true, "worker": false} {
				act(c, c.DrainNode, kubeact.DrainNodeInput{Kube: ofCluster, Name: "n", Group: group})
				equal(c, want, force)
			}
		}
		equal(c, nil, act(c, c.SettleRecord, activities.SettleRecordInput{Ref: ref, Groups: []string{"old"}}).Former.Drains)
	})
}

// deleting notes the Node objects that are to be deleted.
type deleting struct {
	activities.KubeAPI
	uids *[]string
}

func (d deleting) DeleteNode(ctx context.Context, n live.NodeID) error {
	*d.uids = append(*d.uids, n.UID)
	return d.KubeAPI.DeleteNode(ctx, n)
}

func TestCordonAndDeleteNodes(t *testing.T) {
	small.test(t, func(c *scene) {
		var uids []string
		wrapKube(func(api activities.KubeAPI) activities.KubeAPI { return deleting{api, &uids} })(c)
		none := wire.KubeTarget{None: true}
		act(c, c.CordonNode, kubeact.CordonNodeInput{Kube: none, Name: w1.Node.Name})
		act(c, c.DrainNode, kubeact.DrainNodeInput{Kube: none, Name: w1.Node.Name})
		do(c, c.DeleteNode, kubeact.DeleteNodeInput{Kube: none, Name: w1.Node.Name})
		equal(c, 0, c.sent(""))

		out := act(c, c.CordonNode, kubeact.CordonNodeInput{Kube: ofCluster, Name: w1.Node.Name})
		c.want(c.machine(w1).Cordoned && out.UID != "", out)
		killed(w1, w2)(c)
		for range 2 {
			do(c, c.DeleteNode, kubeact.DeleteNodeInput{Kube: ofCluster, Name: w1.Node.Name, UID: out.UID})
			act(c, c.CordonNode, kubeact.CordonNodeInput{Kube: ofCluster, Name: w1.Node.Name})
		}
		do(c, c.DeleteNode, kubeact.DeleteNodeInput{Ref: ref, Name: w2.Node.Name})
		equal(c, []string{"demo-cp-1"}, plan.SortedKeys(c.NodeObjects(ref.Name)))
		equal(c, []string{out.UID, out.UID, ""}, uids)
	})
}

// kubeconfigs notes those that are opened.
type kubeconfigs struct {
	world.Kube
	opened []string
}

func (k *kubeconfigs) OpenKubeconfig(ctx context.Context, kubeconfig secrets.Value) (activities.KubeAPI, error) {
	k.opened = append(k.opened, kubeconfig.RevealString())
	return k.Kube.OpenKubeconfig(ctx, kubeconfig)
}

// empty resolves every reference to nothing.
type empty struct{}

func (empty) Resolve(context.Context, secrets.Ref) (secrets.Value, error) {
	return secrets.Value{}, nil
}

func TestKubeconfigIsResolvedAndKept(t *testing.T) {
	small.test(t, func(c *scene) {
		k := &kubeconfigs{Kube: c.apis.Kube}
		c.apis.Kube = k
		cordon := func(config string, want outcome) {
			c.T.Helper()
			act(c, c.CordonNode, kubeact.CordonNodeInput{Kube: wire.KubeTarget{Kubeconfig: config}, Name: w1.Node.Name}, want)
		}
		c.SetSecret("env:CONFIG", "one")
		cordon("env:CONFIG", ok)
		c.SetSecret("env:CONFIG", "two")
		cordon("env:CONFIG", ok)
		cordon(wire.InCluster, ok)
		cordon("env:MISSING", notFound("read kubeconfig"))
		c.answer("CordonNode", failure(fault.Unauthorized)) // the credentials may have been renewed in the meantime
		cordon("env:CONFIG", unauthorized())
		cordon("env:CONFIG", ok)
		c.Clients.Secrets = empty{}
		cordon("env:EMPTY", invalid())
		equal(c, []string{"one", "", "two"}, k.opened)
	})
}

// holders answers for Temporal: the workflow "runs" does, and of "unknown" it does not say.
type holders struct{}

func (holders) Holder(_ context.Context, id string) (string, string, error) {
	return map[string]string{"runs": "run"}[id], "UpgradeNode", map[string]error{"unknown": failure(fault.Unavailable)}[id]
}

// Only a hold that is left is taken over. Otherwise a terminated repair would keep every upgrade from the node.
func TestHoldNode(t *testing.T) {
	for before, want := range map[string]outcome{"": ok, "ended": ok, "runs": conflict("held by runs"), "unknown": unavailable()} {
		small.run(t, before, func(c *scene) {
			c.Clients.Runs = holders{}
			c.must(c.api().HoldNode(c.T.Context(), w1.Node.Name, before, false))
			do(c, c.HoldNode, kubeact.HoldNodeInput{NodeWorkInput: on(w1), Cordon: true}, want)
			m := c.machine(w1)
			c.want(m.Cordoned == want.succeeds() && m.Holder == map[bool]string{true: on(w1).Holder, false: before}[want.succeeds()], m.Holder)
			do(c, c.ReleaseNode, on(w1))
			m = c.machine(w1)
			c.want(!m.Cordoned && (m.Holder == "") == want.succeeds(), m.Holder)
		})
	}
}

func TestWaitComponent(t *testing.T) {
	broken := func(c *scene) { c.BreakKubelet("demo-cp-1") }
	for name, tc := range map[string]struct {
		node               wire.UpgradeTarget
		component, version string
		set                change
		want               outcome
	}{
		"a pod":              {cp1, "kube-apiserver", kubernetesVersion, asIs, ok},
		"an old pod":         {cp1, "kube-apiserver", "v1.36.3", asIs, notYet("it runs v1.35.2 instead of v1.36.3")},
		"an unready pod":     {cp1, "kube-scheduler", kubernetesVersion, broken, notYet("not ready")},
		"no pod":             {w1, "kube-scheduler", kubernetesVersion, asIs, notYet("it has no pod")},
		"a kubelet":          {cp1, "kubelet", kubernetesVersion, asIs, ok},
		"an old kubelet":     {cp1, "kubelet", "v1.36.3", asIs, notYet("it runs v1.35.2")},
		"an unready kubelet": {cp1, "kubelet", kubernetesVersion, broken, notYet("not Ready: KubeletNotReady")},
		"the API is away":    {cp1, "kubelet", kubernetesVersion, kubeAway, unavailable()},
	} {
		small.run(t, name, func(c *scene) {
			tc.set(c)
			do(c, c.WaitComponent, kubeact.WaitComponentInput{NodeWorkInput: on(tc.node), Component: tc.component, Version: tc.version}, tc.want)
		})
	}
}

func TestLocalVolumesOfNodesWithOwnNames(t *testing.T) {
	small.test(t, func(c *scene) {
		c.PinVolume("node1", "db/data")
		c.Edit(func(r *cluster.Record) { r.NoteNode("node1", cluster.NodeRecord{Group: "db"}) })
		moreNodes(live.KubeNode{Name: "node1"})(c)
		found := act(c, c.FindLocalVolumes, kubeact.FindLocalVolumesInput{Ref: ref, Groups: []string{"db"}}).Refusals
		c.want(len(found) == 1 && strings.Contains(found[0].Reason, "for group db"), found)
	})
}
