package kube

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func TestOnlyARemovalIsTakenBack(t *testing.T) {
	id := live.NodeID{Name: "n"}
	remove := func(c *Client) error { _, err := c.NodeObjects.CordonForRemoval(t.Context(), id); return err }
	scaleDown := func(c *Client) error { _, err := c.NodeObjects.CordonNode(t.Context(), id); return err }
	hold := func(c *Client) error { return c.NodeObjects.HoldNode(t.Context(), "n", "upgrade", true) }
	release := func(c *Client) error { return c.NodeObjects.ReleaseNode(t.Context(), "n", "upgrade") }
	uncordon := func(c *Client) error { return c.NodeObjects.UncordonNode(t.Context(), "n") }
	type steps []func(*Client) error
	for name, tc := range map[string]struct {
		byPerson           bool
		steps              steps
		cordoned, deleting bool
	}{
		"a removal":            {steps: steps{remove, remove}},
		"a person's cordon":    {byPerson: true, cordoned: true},
		"a person came first":  {byPerson: true, steps: steps{remove, remove}, cordoned: true},
		"a hold came first":    {steps: steps{hold, remove, release}},
		"its group came first": {steps: steps{scaleDown, remove}, cordoned: true, deleting: true},
		"its group came later": {steps: steps{remove, scaleDown}, cordoned: true, deleting: true},
	} {
		n := nodeNamed("n", corev1.ConditionTrue)
		n.Spec.Unschedulable, n.Spec.Taints = tc.byPerson, []corev1.Taint{{Key: "own", Effect: corev1.TaintEffectNoSchedule}}
		c := holding(fake.NewClientset(n))
		for _, step := range append(tc.steps, uncordon, uncordon) {
			if err := step(c); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		got, err := c.NodeObjects.GetNode(t.Context(), "n")
		if err != nil || got.Cordoned != tc.cordoned || got.Deleting != tc.deleting || got.Removal || got.Taints[0].Key != "own" {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestKeepNode(t *testing.T) {
	own := corev1.Taint{Key: "own", Effect: corev1.TaintEffectNoSchedule}
	for key, cordoned := range map[string]bool{cluster.AutoscalerTaint: false, TaintDeleting: false, "another": true} {
		n := nodeNamed("n", corev1.ConditionTrue)
		n.Spec.Unschedulable, n.Spec.Taints = true, []corev1.Taint{own, {Key: key, Effect: corev1.TaintEffectNoSchedule}}
		c := holding(fake.NewClientset(n))
		for range 2 {
			if err := c.NodeObjects.KeepNode(t.Context(), "n"); err != nil {
				t.Fatal(err)
			}
		}
		got, err := c.NodeObjects.GetNode(t.Context(), "n")
		if err != nil || got.Cordoned != cordoned || (len(got.Taints) == 2) != cordoned || got.Taints[0].Key != own.Key {
			t.Errorf("%s: %+v, %v", key, got, err)
		}
	}
}
