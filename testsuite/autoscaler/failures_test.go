//go:build systems

package autoscaler

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/autoscaler/proxy"
	"github.com/ichor-project/ichor/testsuite/autoscaler/wire"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// Classes of the contract.
const (
	classResources = 1
	classOther     = 99
)

// failures are scenarios in which machines cannot be created or do not become nodes.
var failures = []scenario{
	{name: "quota full", groups: []cluster.NodeGroup{newGroup("quota", 0, 5)}, both: true, run: func(s *system) {
		refused(s, "quota", "quota", classResources)
	}},
	{name: "out of stock", groups: []cluster.NodeGroup{newGroup("stock", 0, 5)}, run: func(s *system) {
		refused(s, "stock", "out-of-stock", classResources)
	}},
	{name: "image missing", groups: []cluster.NodeGroup{newGroup("image", 0, 5)}, run: func(s *system) {
		refused(s, "image", "image-404", classOther)
	}},
	{name: "never boots", groups: []cluster.NodeGroup{waitingLong(newGroup("dark", 0, 5))}, both: true, run: func(s *system) {
		neverReady(s, "dark", map[string]any{"neverBoots": true})
	}},
	{name: "boots but never joins", groups: []cluster.NodeGroup{waitingLong(newGroup("lone", 0, 5))}, run: func(s *system) {
		neverReady(s, "lone", map[string]any{"neverJoins": true})
	}},
	{name: "deleted by hand", groups: []cluster.NodeGroup{keeping(newGroup("byhand", 0, 5))}, run: func(s *system) {
		deletedByHand(s, "byhand")
	}},
	{name: "the cloud's answer is lost", groups: []cluster.NodeGroup{newGroup("mute", 0, 5)}, run: func(s *system) {
		answerLost(s, "mute")
	}},
	{name: "min is repaired", groups: []cluster.NodeGroup{newGroup("least", 1, 3)}, both: true, waits: true, run: func(s *system) {
		minRepaired(s, "least")
	}},
}

// waitingLong has the autoscaler wait an hour for the nodes of a group, so that only the provider's report ends its wait.
func waitingLong(g cluster.NodeGroup) cluster.NodeGroup {
	g.Autoscaling = &cluster.Autoscaling{
		MaxNodeProvisionTime: cluster.Duration(time.Hour),
		// These are as for the other groups.
		ScaleDownUtilizationThreshold: 0.5, ScaleDownGPUUtilizationThreshold: 0.5,
		ScaleDownUnneededTime: cluster.Duration(5 * time.Second), ScaleDownUnreadyTime: cluster.Duration(30 * time.Second),
	}
	return g
}

// timedOut is the code of a backoff for which the autoscaler has reached its own limit.
const timedOut = "timeout"

// failureSeen waits for the first list with a failed instance, and checks its class and that it
// counts. The autoscaler must back off and delete it once, and then target and instance are gone.
func (s *system) failureSeen(g string, class int32) *wire.Instance {
	s.t.Helper()
	if st := s.backsOff(g); st.ScaleUp.Backoff.Message == "" && st.ScaleUp.Backoff.Code == "" || st.ScaleUp.Backoff.Code == timedOut {
		s.t.Errorf("a backoff without the provider's reason: %+v", st)
	}
	c := s.first(0, mNodes, g, func(c proxy.Call) bool { return failing(c) != nil })
	i := failing(c)
	info := i.GetStatus().GetErrorInfo()
	if !creating(i) || info.GetInstanceErrorClass() != class || info.GetErrorMessage() == "" {
		s.t.Errorf("the failed instance: %v", i)
	}
	for _, target := range s.calls(0, mTarget, g) {
		if d := c.Start.Sub(target.Start); d >= 0 && d < time.Second {
			if n := target.Response.(*wire.NodeGroupTargetSizeResponse).GetTargetSize(); n < 1 {
				s.t.Errorf("the failed machine is not in the target: %v", target)
			}
		}
	}
	gone := s.first(0, mDelete, g, nil)
	if gone.Code != codes.OK {
		s.t.Errorf("the autoscaler cannot delete the failed machine: %v", gone)
	}
	// The autoscaler may request another machine at once, so this checks its log and not the
	// state.
	s.first(0, mTarget, g, func(c proxy.Call) bool {
		return c.Start.After(gone.Start) && c.Code == codes.OK && c.Response.(*wire.NodeGroupTargetSizeResponse).GetTargetSize() == 0
	})
	s.first(0, mNodes, g, func(c proxy.Call) bool {
		// The machine of the next request may be there by then.
		return c.Start.After(gone.Start) && c.Code == codes.OK &&
			!slices.ContainsFunc(c.Response.(*wire.NodeGroupNodesResponse).GetInstances(), func(o *wire.Instance) bool { return o.GetId() == i.GetId() })
	})
	return i
}

// periods waits for n requests and requires a whole backoff period between them.
func (s *system) periods(g string, n int) []proxy.Call {
	s.t.Helper()
	s.until("the requests after the backoffs", func() bool { return len(s.calls(0, mIncrease, g)) >= n })
	calls := s.calls(0, mIncrease, g)
	for i := 1; i < len(calls); i++ {
		least := caBackoff
		if i > 1 {
			least *= 2
		}
		if d := calls[i].Start.Sub(calls[i-1].Start); d < least {
			s.t.Errorf("request %d came %v after the one before; the backoff is %v", i+1, d, least)
		}
	}
	return calls
}

// refused has the cloud refuse to create machines. The autoscaler makes one request per backoff
// period, and the pod runs when the cloud accepts again.
func refused(s *system, g, effect string, class int32) {
	remove := s.fault(g, effect, nil)
	l := s.pods(g, 1)
	s.failureSeen(g, class)
	s.periods(g, 3)
	if b := s.bill(g); b.Created != 0 {
		s.t.Errorf("machines: %+v", b)
	}
	remove()
	l.running(1)
	s.periods(g, 3)
	if b := s.bill(g); b != (bill{1, 1}) {
		s.t.Errorf("machines: %+v", b)
	}
}

// neverReady has machines that never become nodes. The autoscaler is told of the failure, and the machines are deleted.
// TestNeverJoins in package workflows shows in simulated time that this comes before the autoscaler's default limit.
func neverReady(s *system, g string, faults map[string]any) {
	s.defect(g, 2, faults) // the first and the one that replaces it
	l := s.pods(g, 1)
	s.failureSeen(g, classOther)
	for _, c := range s.calls(0, mDelete, g) {
		for _, n := range c.Request.(*wire.NodeGroupDeleteNodesRequest).GetNodes() {
			if reason := n.GetAnnotations()["k8s.io/cluster-autoscaler/fake-node-reason"]; reason != "create-error" {
				s.t.Errorf("deleted for another reason, %q: %v", reason, n)
			}
		}
	}
	l.running(1) // the third machine is healthy
	s.periods(g, 2)
	increases := len(s.calls(0, mIncrease, g))
	if increases != 2 {
		s.t.Errorf("%d requests", increases)
	}
	if b := s.bill(g); b.Created != 3 || b.Peak > 2 {
		// A healthy machine can be late, too, so each request may lead to one machine and its replacement.
		s.beyond(g, 2*increases).Errorf(s.t, "machines: %+v", b)
	}
	if n := len(s.servers(g)); n != 1 {
		s.t.Errorf("%d machines are left", n)
		stack.Eventually(s.t, "the failed machines are deleted", func(context.Context) error {
			if left, target := len(s.servers(g)), s.target(g); left > target {
				return promise.NoLeak.Broken("%d machines, target %d", left, target)
			}
			return nil
		})
	}
}

// deletedByHand deletes a machine by the cloud's API. The group replaces it, and the autoscaler
// requests nothing.
func deletedByHand(s *system, g string) {
	l := s.pods(g, 1)
	l.running(1)
	was := s.servers(g)[0]
	s.must(s.ByHand(s.ctx(), was, stack.Vanish))
	s.until("another machine is there", func() bool {
		all := s.servers(g)
		return len(all) == 1 && all[0].ID != was.ID
	})
	s.until("only the new Node is left", func() bool {
		nodes := s.nodes(g)
		return len(nodes) == 1 && nodes[0].Name != was.Name
	})
	// Kubernetes deletes the pod of the lost node only after a minute.
	s.must(s.kube.CoreV1().Pods("default").DeleteCollection(s.ctx(), metav1.DeleteOptions{GracePeriodSeconds: new(int64)},
		metav1.ListOptions{LabelSelector: "app=" + g, FieldSelector: "spec.nodeName=" + was.Name}))
	l.running(1)
	if n := len(s.calls(0, mIncrease, g)); n != 1 {
		s.t.Errorf("the autoscaler asked %d times", n)
	}
	if b := s.bill(g); b.Created != 2 {
		s.t.Errorf("machines: %+v", b)
	}
	if st, ok := s.seen(g); !ok || st.ScaleUp.Status == "Backoff" {
		s.t.Errorf("backoff without a failure: %+v", st)
	}
}

// answerLost has the cloud create a machine and lose the answer.
func answerLost(s *system, g string) {
	s.fault(g, "commit-then-drop", map[string]any{"count": 1})
	l := s.pods(g, 1)
	l.running(1)
	if n := len(s.calls(0, mIncrease, g)); n != 1 {
		s.t.Errorf("the autoscaler asked %d times", n)
	}
	if b := s.bill(g); b != (bill{1, 1}) {
		s.t.Errorf("machines: %+v", b)
	}
}

// minRepaired has a machine fail in a group of minimum size. The autoscaler's deletion is accepted,
// and the group creates another machine by itself. The autoscaler reads the instances of a group
// that it does not scale up only every two minutes.
func minRepaired(s *system, g string) {
	s.until("the first machine is ready", func() bool { return len(s.nodes(g)) == 1 })
	was := s.servers(g)[0]
	remove := s.fault(g, "quota", nil)
	s.must(s.ByHand(s.ctx(), was, stack.Vanish))
	s.first(0, mNodes, g, func(c proxy.Call) bool { return failing(c) != nil })
	if c := s.first(0, mDelete, g, nil); c.Code != codes.OK {
		s.t.Errorf("the deletion at min was refused: %v", c)
	}
	remove()
	s.until("there is one machine again", func() bool {
		nodes := s.nodes(g)
		return len(nodes) == 1 && nodes[0].Name != was.Name
	})
	if n := len(s.calls(0, mIncrease, g)); n != 0 {
		s.t.Errorf("the autoscaler requested %d machines without a pending pod", n)
	}
	if b := s.bill(g); b.Created != 2 {
		s.t.Errorf("machines: %+v", b)
	}
	s.until("the target is 1 again", func() bool { return s.target(g) == 1 })
}
