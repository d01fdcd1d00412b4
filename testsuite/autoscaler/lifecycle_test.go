//go:build systems

package autoscaler

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/autoscaler/proxy"
	"github.com/ichor-project/ichor/testsuite/autoscaler/wire"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// lifecycle are scenarios without faults.
var lifecycle = []scenario{
	{name: "from zero and back", groups: []cluster.NodeGroup{newGroup("zero", 0, 5)}, both: true, run: func(s *system) {
		fromZeroAndBack(s, "zero")
	}},
	{name: "drains before it deletes", groups: []cluster.NodeGroup{newGroup("drain", 0, 5)}, run: func(s *system) {
		drains(s, "drain")
	}},
	{name: "replace three", groups: []cluster.NodeGroup{keeping(newGroup("swap", 0, 6))}, run: func(s *system) {
		replaceThree(s, "swap")
	}},
	{name: "person and autoscaler at once", groups: []cluster.NodeGroup{newGroup("both", 0, 6)}, run: func(s *system) {
		personToo(s, "both")
	}},
	{name: "a person pauses the group", groups: []cluster.NodeGroup{newGroup("paused", 0, 5)}, run: func(s *system) {
		paused(s, "paused")
	}},
	{name: "two providers at once", groups: []cluster.NodeGroup{newGroup("double", 0, 5)}, waits: true, run: func(s *system) {
		twoProviders(s, "double")
	}},
}

// fromZeroAndBack creates one pod, which causes one request, one machine, and one instance as soon
// as the request is accepted. The autoscaler finds the node by its provider ID, and removes it
// after the pod is deleted.
func fromZeroAndBack(s *system, g string) {
	l := s.pods(g, 1)
	asked := s.first(0, mIncrease, g, nil)
	if d := asked.Request.(*wire.NodeGroupIncreaseSizeRequest).GetDelta(); d != 1 || asked.Code != codes.OK {
		s.t.Fatalf("asked: %v", asked)
	}
	after := func(c proxy.Call) bool { return !c.Start.Before(asked.Start.Add(asked.Took)) }
	if n := s.first(0, mTarget, g, after).Response.(*wire.NodeGroupTargetSizeResponse).GetTargetSize(); n != 1 {
		s.t.Errorf("the first target after the request is %d", n)
	}
	listed := s.first(0, mNodes, g, after).Response.(*wire.NodeGroupNodesResponse).GetInstances()
	if len(listed) != 1 {
		s.t.Errorf("the first list after the request has %v", listed)
	}
	l.running(1)

	nodes := s.nodes(g)
	if len(nodes) != 1 {
		s.t.Fatalf("%d nodes", len(nodes))
	}
	node := nodes[0]
	id := node.Spec.ProviderID
	s.first(0, mNodes, g, func(c proxy.Call) bool {
		all := c.Response.(*wire.NodeGroupNodesResponse).GetInstances()
		return len(all) == 1 && all[0].GetId() == id && all[0].GetStatus().GetInstanceState() == wire.InstanceStatus_instanceRunning
	})
	s.until("the autoscaler sees the node registered", func() bool {
		st, ok := s.seen(g)
		h := st.Health
		return ok && h.Target == 1 && h.NodeCounts.Registered.Ready == 1 && h.NodeCounts.Unregistered == 0 && h.NodeCounts.LongUnregistered == 0
	})
	if b := s.bill(g); b != (bill{1, 1}) {
		s.t.Errorf("machines: %+v", b)
	}

	l.scale(0)
	s.removed(g, id)
}

// removed waits until the autoscaler has deleted the only node of a group, and requires one request for its creation and one
// for its deletion.
func (s *system) removed(g, id string) {
	gone := s.first(0, mDelete, g, nil)
	if gone.Code != codes.OK || !slices.Equal(deleted([]proxy.Call{gone}), []string{id}) {
		s.t.Errorf("asked: %v", gone)
	}
	end := gone.Start.Add(gone.Took)
	if n := s.first(0, mTarget, g, func(c proxy.Call) bool { return c.Start.After(end) }).Response.(*wire.NodeGroupTargetSizeResponse).GetTargetSize(); n != 0 {
		s.t.Errorf("the first target after the deletion is %d", n)
	}
	s.until("the machine is gone", func() bool { return len(s.servers(g)) == 0 })
	s.until("its Node is gone", func() bool { return len(s.nodes(g)) == 0 })
	for _, c := range s.calls(0, mNodes, g) {
		for _, i := range c.Response.(*wire.NodeGroupNodesResponse).GetInstances() {
			if c.Start.After(end) && i.GetStatus().GetInstanceState() != wire.InstanceStatus_instanceDeleting {
				s.t.Errorf("after the deletion: %v", i)
			}
		}
	}
	s.quiet(g, 5*time.Second)
	if all := s.calls(0, mDelete, g); len(all) != 1 {
		s.t.Errorf("asked %d times to delete one node: %v", len(all), all)
	}
	if all := s.calls(0, mIncrease, g); len(all) != 1 {
		s.t.Errorf("asked %d times for one node: %v", len(all), all)
	}
}

// quiet waits until the autoscaler has made no request for the group for some time.
func (s *system) quiet(g string, d time.Duration) {
	s.t.Helper()
	count, since := -1, time.Now()
	s.until("no more requests for "+g, func() bool {
		n := len(s.calls(0, mIncrease, g)) + len(s.calls(0, mDelete, g)) + len(s.calls(0, mDecrease, g))
		if n != count {
			count, since = n, time.Now()
		}
		return time.Since(since) > d
	})
}

// drains has two nodes with few pods. The autoscaler moves the pods of one node to the other before
// it deletes the node.
func drains(s *system, g string) {
	s.deploy(g, 4, "1500m", map[string]string{poolLabel: g}) // two on each node
	l := load{s, g}
	l.running(4)
	if n := len(s.nodes(g)); n != 2 {
		s.t.Fatalf("%d nodes for four pods, of which two fit on one", n)
	}
	l.scale(2)
	s.first(0, mDelete, g, nil)
	s.until("one machine is left", func() bool { return len(s.servers(g)) == 1 && len(s.nodes(g)) == 1 })
	l.running(2)
	if b := s.bill(g); b.Created != 2 {
		s.t.Errorf("machines: %+v", b)
	}
}

// replaceThree replaces nodes by requests to the group while the autoscaler runs, which must neither
// delete nor add any.
func replaceThree(s *system, g string) {
	l := s.pods(g, 3)
	l.running(3)
	mark := s.proxy.Mark()
	old := s.nodes(g)
	for i, node := range old {
		s.ichor("scale", s.id(g), "--by", "+1")
		s.until("the new node is registered", func() bool { return len(s.nodes(g)) > 3 })
		s.ichor("watch", s.id(g))
		s.ichor("scale", s.id(g), "--delete", node.Name, "--wait")
		s.until("the old machine is gone", func() bool { return len(s.servers(g)) == 3 })
		s.t.Logf("%d of 3 replaced", i+1)
	}
	l.running(3)
	left := map[string]bool{}
	for _, n := range s.nodes(g) {
		left[n.Name] = true
	}
	for _, n := range old {
		if left[n.Name] {
			s.t.Errorf("%s is still there", n.Name)
		}
	}
	if d := s.calls(mark, mDelete, g); len(d) != 0 {
		s.t.Errorf("the autoscaler deleted: %v", d)
	}
	if d := s.calls(mark, mIncrease, g); len(d) != 0 {
		s.t.Errorf("the autoscaler added: %v", d)
	}
	if b := s.bill(g); b != (bill{6, 4}) {
		s.t.Errorf("machines: %+v, want 6 created and at most 4 at once", b)
	}
	if n := s.group(g).Target; n != 3 {
		s.t.Errorf("target %d", n)
	}
}

// keeping has the autoscaler keep the nodes of a group that have no pods, from their first moment.
func keeping(g cluster.NodeGroup) cluster.NodeGroup {
	g.Autoscaling = &cluster.Autoscaling{
		ScaleDownUnneededTime: cluster.Duration(time.Hour), ScaleDownUnreadyTime: cluster.Duration(time.Hour),
		// These are as for the other groups.
		ScaleDownUtilizationThreshold: 0.5, ScaleDownGPUUtilizationThreshold: 0.5, MaxNodeProvisionTime: cluster.Duration(caProvision),
	}
	return g
}

// keepAnnotation keeps the autoscaler from deleting a node.
const keepAnnotation = "cluster-autoscaler.kubernetes.io/scale-down-disabled"

// keepNodes sets keepAnnotation on a group's nodes.
func (s *system) keepNodes(g string) {
	s.t.Helper()
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"annotations": map[string]string{keepAnnotation: "true"},
	}})
	s.must(err)
	for _, n := range s.nodes(g) {
		_, err := s.kube.CoreV1().Nodes().Patch(s.ctx(), n.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{})
		s.must(err)
	}
}

// personToo has an operator set 3 while the autoscaler adds 1. Both requests are accepted, and the
// later one decides the number of machines.
func personToo(s *system, g string) {
	asking, once := make(chan struct{}), sync.Once{}
	s.proxy.Intercept(func(c proxy.Call) proxy.Effect {
		if c.Method == mIncrease && groupOf(c) == s.id(g) {
			once.Do(func() { close(asking) })
		}
		return proxy.Pass
	})
	l := s.pods(g, 1)
	select {
	case <-asking:
	case <-time.After(stack.Patience):
		s.t.Fatal("the autoscaler requests no machine")
	}
	r := s.ichor("scale", s.id(g), "--to", "3", "-o", "json")
	var answer api.ScaleResult
	s.must(json.Unmarshal([]byte(r.Stdout), &answer))
	if !answer.Accepted || answer.Target != 3 || answer.Message == "" {
		s.t.Errorf("the operator's answer: %s", r.Stdout)
	}
	l.running(1)
	if calls := s.calls(0, mIncrease, g); len(calls) != 1 || calls[0].Code != codes.OK {
		s.t.Errorf("the autoscaler asked: %v", calls)
	}
	// The autoscaler removes the nodes without pods.
	s.until("one machine is left", func() bool { return len(s.servers(g)) == 1 && len(s.nodes(g)) == 1 && s.group(g).Target == 1 })
	l.running(1)
	if b := s.bill(g); b.Created < 3 || b.Created > 4 {
		s.t.Errorf("machines: %+v, want the operator's 3, and one more if the autoscaler was later", b)
	}
	counts := map[string]int{}
	for _, q := range s.group(g).Requests {
		counts[q.Op]++
		if q.Message == "" {
			s.t.Errorf("a request without an answer: %+v", q)
		}
	}
	if counts[api.SignalIncreaseSize] != 1 || counts[api.SignalSetTarget] != 1 {
		s.t.Errorf("the group has the results %v", counts)
	}
}

// paused requires that the autoscaler makes no request for a paused group, and that its next request
// is accepted right after the pause.
func paused(s *system, g string) {
	s.ichor("pause", s.id(g), "--reason", "kernel trouble")
	mark := s.proxy.Mark()
	l := s.pods(g, 1)
	s.loops(mark, 5)
	if asked := s.calls(0, mIncrease, g); len(asked) != 0 {
		s.t.Errorf("asked: %v", asked)
	}
	if n := s.target(g); n != 0 {
		s.t.Errorf("target %d", n)
	}
	s.ichor("resume", s.id(g))
	l.running(1)
	if calls := s.calls(0, mIncrease, g); len(calls) != 1 || calls[0].Code != codes.OK {
		s.t.Errorf("asked: %v", calls)
	}
	if b := s.bill(g); b != (bill{1, 1}) {
		s.t.Errorf("machines: %+v", b)
	}
}

// twoProviders sends two requests through two providers that together exceed the maximum size. Both
// are accepted, and the machines beyond the maximum are shown as failed. The autoscaler deletes
// them in the loop in which it reads the instances: its first, or one of every two minutes. So the target and the failed
// instance may last for less time than a poll, and only the group's results and the autoscaler's calls are sure to show them.
func twoProviders(s *system, g string) {
	other := s.otherProvider()
	var work sync.WaitGroup
	answers := make([]error, 2)
	for i, c := range []wire.CloudProviderClient{s.dial(), other.dial()} {
		work.Go(func() { answers[i] = s.increase(c, g, 3) })
	}
	work.Wait()
	accepted := 0
	for _, err := range answers {
		if err == nil {
			accepted++
		}
	}
	s.t.Logf("%d of two requests for 3 of 5 were accepted: %v", accepted, answers)
	var results []api.ScaleResult
	s.until("the group has accepted them, too", func() bool {
		results = slices.DeleteFunc(s.group(g).Requests, func(r api.ScaleResult) bool { return r.Op != api.SignalIncreaseSize || !r.Accepted })
		return accepted > 0 && len(results) == accepted
	})
	target, least := results[accepted-1].Target, 3
	if s.vain(g).Load() > 0 {
		least = 2 // a request that missed its deadline was in the target until its cancellation, and may have pushed one beyond max
	} else if target != 3*accepted {
		s.t.Errorf("target %d after %d requests for 3", target, accepted)
	}
	if accepted == 2 && target == 6 {
		var beyond *wire.Instance
		s.until("a place has failed", func() bool {
			now := proxy.Call{Response: &wire.NodeGroupNodesResponse{Instances: s.instances(g)}}
			for _, c := range append(s.calls(0, mNodes, g), now) {
				beyond = cmp.Or(beyond, failing(c))
			}
			return beyond != nil
		})
		info := beyond.GetStatus().GetErrorInfo()
		if info.GetInstanceErrorClass() != classOther || !strings.Contains(info.GetErrorMessage(), "beyond max") {
			s.t.Errorf("the instance beyond max: %v", beyond)
		}
	}
	s.cleaned(g)
	s.wantCreated(g, least, 5)
}
