package kube

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// A name may be that of another machine by now: its node is neither marked nor emptied
// nor deleted.
func TestNodeOfAnotherMachine(t *testing.T) {
	for _, tc := range []struct {
		name, provider string
		id             live.NodeID
		mine           bool
	}{
		{name: "known by nothing else", id: live.NodeID{}, mine: true},
		{name: "the object that was seen", id: live.NodeID{UID: "u1"}, mine: true},
		{name: "another object", id: live.NodeID{UID: "u0"}},
		{name: "another object, no provider ID yet", id: live.NodeID{UID: "u0", Machines: []string{"aws:///z/i-1"}}},
		{name: "registered anew", provider: "aws:///z/i-1", id: live.NodeID{UID: "u0", Machines: []string{"aws:///z/i-1"}}, mine: true},
		{name: "by the machine's twin", provider: "aws:///z/i-0", id: live.NodeID{Machines: []string{"aws:///z/i-1", "aws:///z/i-0"}}, mine: true},
		{name: "of another machine", provider: "aws:///z/i-2", id: live.NodeID{Machines: []string{"aws:///z/i-1"}}},
		{name: "of another machine, which took the object over", provider: "aws:///z/i-2", id: live.NodeID{UID: "u1", Machines: []string{"aws:///z/i-1"}}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			n := nodeNamed("n", corev1.ConditionTrue)
			n.UID, n.Spec.ProviderID = "u1", tc.provider
			api := fake.NewClientset(n, podOn("n", "p", "ReplicaSet"))
			api.PrependReactor("delete", "nodes", func(a clienttesting.Action) (bool, runtime.Object, error) {
				// Another machine may take the name between the look and this request.
				if p := a.(clienttesting.DeleteAction).GetDeleteOptions().Preconditions; p == nil || p.UID == nil || *p.UID != n.UID {
					t.Errorf("the deletion is not of this very object: %+v", p)
				}
				return false, nil, nil
			})
			c := holding(api)
			tc.id.Name = "n"
			want := fault.Kind("")
			if !tc.mine {
				want = fault.NotFound
			}
			drain := live.Drain{Node: tc.id, Final: true}
			if left, err := c.Drainer.DrainRound(t.Context(), drain); fault.KindOf(err) != want || (len(left.Pods) == 1) != tc.mine {
				t.Errorf("evict: %v, %v", left, err)
			}
			if _, err := c.NodeObjects.CordonNode(t.Context(), tc.id); fault.KindOf(err) != want {
				t.Errorf("retire: %v", err)
			}
			if err := c.NodeObjects.DeleteNode(t.Context(), tc.id); err != nil {
				t.Fatal(err)
			}
			left, err := api.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
			if err != nil || (len(left.Items) == 0) != tc.mine {
				t.Errorf("%d nodes are left, %v", len(left.Items), err)
			}
			if !tc.mine && left.Items[0].Spec.Unschedulable {
				t.Error("it was cordoned")
			}
		})
	}
}
