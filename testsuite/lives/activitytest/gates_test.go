package activitytest

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// gated lets a test answer the gates of people.
type gated struct {
	activities.KubeAPI
	answer func(context.Context, cluster.Gate, secrets.Value) error
}

func (g gated) Gate(ctx context.Context, of cluster.Gate) error {
	return g.answer(ctx, of, secrets.Value{})
}

func (g gated) PrometheusGate(ctx context.Context, of cluster.Gate, token secrets.Value) error {
	return g.answer(ctx, of, token)
}

func gates(answer func(context.Context, cluster.Gate, secrets.Value) error) change {
	return wrapKube(func(api activities.KubeAPI) activities.KubeAPI { return gated{api, answer} })
}

// gatesAnswer lets the gates a and b fail, unless the kind is empty.
func gatesAnswer(a, b fault.Kind) change {
	return gates(func(_ context.Context, g cluster.Gate, _ secrets.Value) error {
		if kind := map[string]fault.Kind{"a": a, "b": b}[g.Name]; kind != "" {
			return fault.New(kind, "gate "+g.Name, "one\nline %s", strings.Repeat("long ", 1000))
		}
		return nil
	})
}

var twoGates = []cluster.Gate{{Name: "a"}, {Name: "b"}}

// editedPods edits those of the system, which are sorted by their names.
type editedPods struct {
	activities.KubeAPI
	edit func([]live.SystemPod)
}

func (e editedPods) SystemPods(ctx context.Context, node string) ([]live.SystemPod, error) {
	pods, err := e.KubeAPI.SystemPods(ctx, node)
	slices.SortFunc(pods, func(a, b live.SystemPod) int { return strings.Compare(a.Of, b.Of) })
	pods = append(pods, live.SystemPod{Of: "of-the-operator", Static: true, Lacks: "is not ready (Pending)"})
	e.edit(pods)
	return pods, err
}

// systemPods edits those of a control plane: kube-proxy, API server, controller manager, scheduler, and a broken one of people.
func systemPods(edit func([]live.SystemPod)) change {
	return wrapKube(func(api activities.KubeAPI) activities.KubeAPI { return editedPods{api, edit} })
}

const proxySet = "DaemonSet kube-system/kube-proxy"

var (
	proxyFails  = systemPods(func(p []live.SystemPod) { p[0].Lacks = "is not ready (Error)" })
	noScheduler = systemPods(func(p []live.SystemPod) { p[3].Of = "another" })
)

func TestWaitGates(t *testing.T) {
	type pods = []live.SystemPod
	for name, tc := range map[string]struct {
		set  change
		want outcome
	}{
		"all hold":                {asIs, ok},
		"one does not":            {gatesAnswer("", fault.NotYet), notYet("gate b")},
		"one cannot be evaluated": {gatesAnswer(fault.Invalid, ""), invalid()},
		"the node is not Ready":   {nodeObject(cp1, notReady), notYet("demo-cp-1: its node is not Ready")},

		// Talos and Kubernetes call the node ready in all these cases.
		"the pods' statuses are old": {systemPods(func(p pods) { p[0].Started, p[3].Started = hour(0), hour(0) }), notYet(
			"demo-cp-1: " + proxySet + " has not started since the reboot, kube-scheduler has not started since the reboot")},
		"the node's status is old": {
			nodeObject(cp1, func(n *live.KubeNode) { n.BootID = "before" }),
			notYet("its kubelet has not reported since the reboot"),
		},
		"no static pod":              {noScheduler, notYet("demo-cp-1: kube-scheduler has no pod")},
		"one of the former config":   {systemPods(func(p pods) { p[3].Annotations = nil }), notYet("kube-scheduler has not started with its current config")},
		"a pod fails":                {proxyFails, notYet("demo-cp-1: " + proxySet + " is not ready (Error)")},
		"an ended predecessor stays": {systemPods(func(p pods) { p[4] = live.SystemPod{Of: proxySet, Lacks: "is not ready (Terminated)"} }), ok},
	} {
		small.run(t, name, func(c *scene) {
			tc.set(c)
			do(c, c.WaitGates, kubeact.GatesInput{Ref: ref, Gates: twoGates, Node: cp1.Node.Name, Target: cp1, Working: []string{proxySet}}, tc.want)
			do(c, c.WaitGates, kubeact.GatesInput{Ref: ref})
		})
	}
}

// A DaemonSet that failed before a change is not waited for. A control plane is not removed while the components of another one do not work.
func TestOnlyWhatWorkedIsWaitedFor(t *testing.T) {
	removal := etcdact.EtcdGateInput{Ref: ref, Nodes: planes, Leaving: "demo-cp-3", Permanently: true}
	observe := talosact.ObserveNodesInput{Ref: ref, Nodes: planes[:1], Pods: true}
	running.test(t, func(c *scene) {
		proxyFails(c)
		equal(c, nil, act(c, c.ObserveNodes, observe).Nodes[0].Working)
		do(c, c.WaitGates, kubeact.GatesInput{Ref: ref, Node: cp1.Node.Name, Target: cp1})
		act(c, c.WaitEtcdGate, removal)
	})
	running.test(t, func(c *scene) {
		noScheduler(c)
		equal(c, []string{proxySet}, act(c, c.ObserveNodes, observe).Nodes[0].Working)
		act(c, c.WaitEtcdGate, removal, notYet("demo-cp-1: kube-scheduler has no pod"))
	})
}

func (c *scene) askGates(gates ...cluster.Gate) cluster.GateVerdict {
	c.T.Helper()
	defer func(begun time.Time) { c.want(time.Since(begun) <= activities.AskGatesTimeout, time.Since(begun)) }(time.Now())
	return act(c, func(ctx context.Context, gates []cluster.Gate) (cluster.GateVerdict, error) {
		return c.Clients.AskGates(ctx, ref, gates), nil
	}, gates)
}

// workerState answers for the group worker. No other group's workflow runs.
type workerState struct {
	activities.GroupState
	err error
}

type oneGroup struct{ workerState }

func (g oneGroup) GroupState(_ context.Context, _ cluster.Ref, group string) (activities.GroupState, error) {
	if group != "worker" {
		return activities.GroupState{}, failure(fault.NotFound)
	}
	return g.workerState.GroupState, g.err
}

func TestAskGates(t *testing.T) {
	const hold, fail, unanswered, refused = cluster.GatesHold, cluster.GatesFail, cluster.GatesUnanswered, cluster.GatesRefused
	// The group has the node of w1, and another member in a phase.
	group := func(least int, phase string, err error) change {
		members := []activities.GroupMember{{Name: w1.Node.Name, Phase: "ready"}, {Name: "two", Phase: phase}}
		return both(record(func(r *cluster.Record) { r.Spec.NodeGroups[0].Min = least }), func(c *scene) {
			c.Clients.Groups = oneGroup{workerState{activities.GroupState{Members: members}, err}}
		})
	}
	for name, tc := range map[string]struct {
		set        change
		state      cluster.GateState
		gate, says string
	}{
		"all hold":             {asIs, hold, "", ""},
		"a node joins":         {moreNodes(live.KubeNode{Name: "new", Joining: true}), hold, "", ""},
		"Ichor deletes a node": {moreNodes(live.KubeNode{Name: "new", Deleting: true}), hold, "", ""},
		"the autoscaler does":  {moreNodes(live.KubeNode{Name: "new", Taints: []cluster.Taint{{Key: cluster.AutoscalerTaint}}}), hold, "", ""},
		"a node is lost":       {moreNodes(live.KubeNode{Name: "new", Cordoned: true, Reason: "silent"}), fail, "", "node new is not Ready: silent"},
		"an empty list":        {onlyNodes(), fail, "", "no node is Ready"},
		"the API is away":      {killed(planes...), fail, "", "refused"},
		"the API is busy":      {fails("Nodes", fault.RateLimited), unanswered, "", "it fails"},
		"the record is no use": {record(func(r *cluster.Record) { r.Endpoint = "" }), unanswered, "", "cannot be asked"},
		"no answers":           {gatesAnswer(fault.Unavailable, fault.Unauthorized), unanswered, "a", "gate a: one line"},
		"failure over silence": {gatesAnswer(fault.Unavailable, fault.NotYet), fail, "b", "gate b: one line long"},
		"refusal over failure": {gatesAnswer(fault.NotYet, fault.Invalid), refused, "b", "gate b: one line long"},

		"a group grows above its min": {group(1, "creating", nil), hold, "", ""},
		"it is below its min":         {group(2, "creating", nil), fail, "", ""},
		"a Node object is gone":       {group(2, "ready", nil), fail, "", ""},
		"a machine has failed":        {group(1, "failed", nil), fail, "", ""},
		"it does not answer":          {group(1, "", failure(fault.NotYet)), unanswered, "", ""},
		"no workflow runs":            {group(1, "", failure(fault.NotFound)), hold, "", ""},
		"and the sum lacks some, too": {group(50, "", failure(fault.NotFound)), fail, "", ""},
	} {
		running.run(t, name, func(c *scene) {
			tc.set(c)
			got := c.askGates(twoGates...)
			c.want(got.State == tc.state && got.Gate == tc.gate && strings.Contains(got.Message, tc.says) && len(got.Message) <= 700, got)
		})
	}
	small.run(t, "the groups with nodes are named", func(c *scene) {
		onlyNodes(live.KubeNode{Name: "demo-cp-a", Ready: true}, live.KubeNode{Name: "demo-cp-b", Ready: true}, live.KubeNode{Name: "demo-db-a"},
			live.KubeNode{Name: "demo-gpu-a", Joining: true}, live.KubeNode{Name: "other"})(c)
		equal(c, "cp db", c.askGates().Groups)
	})
}

func TestEveryGateGetsTheClusterName(t *testing.T) {
	query := cluster.PrometheusGate{URL: "/CLUSTER_NAME", Query: `up{c="CLUSTER_NAME"}`, Token: "env:METRICS"}
	for gate, want := range map[cluster.Gate]cluster.Gate{
		{URL: "/health?cluster=CLUSTER_NAME"}:                     {URL: "/health?cluster=demo"},
		{Namespace: "CLUSTER_NAME", ObjectName: "CLUSTER_NAME"}:   {Namespace: "demo", ObjectName: "demo"},
		{Selector: "a!=CLUSTER_NAME", Expression: "CLUSTER_NAME"}: {Selector: "a!=demo", Expression: "CLUSTER_NAME"},
		{Prometheus: &query}: {Prometheus: &cluster.PrometheusGate{
			URL: "/demo", Query: `up{c="demo"}`,
			Token: "env:METRICS",
		}},
	} {
		running.test(t, func(c *scene) {
			var got cluster.Gate
			gates(func(_ context.Context, g cluster.Gate, token secrets.Value) error {
				got = g
				c.want(g.Prometheus == nil || token.RevealString() == "value-of-env:METRICS", "another token")
				return nil
			})(c)
			c.want(c.askGates(gate).State == cluster.GatesHold && query.URL == "/CLUSTER_NAME", query) // it is that of the next cluster, too
			equal(c, want, got)
		})
	}
}

func TestPrometheusWithoutAnAnswer(t *testing.T) {
	running.test(t, func(c *scene) {
		gates(func(ctx context.Context, _ cluster.Gate, _ secrets.Value) error { <-ctx.Done(); return ctx.Err() })(c)
		g := cluster.Gate{Name: "errors", Prometheus: &cluster.PrometheusGate{}}
		equal(c, cluster.GatesUnanswered, c.askGates(slices.Repeat([]cluster.Gate{g}, 40)...).State)
		g.Prometheus.Token = "env:MISSING"
		got := c.askGates(g)
		c.want(got.State == cluster.GatesUnanswered && strings.Contains(got.Message, "gate errors: its token cannot be read"), got)
	})
}
