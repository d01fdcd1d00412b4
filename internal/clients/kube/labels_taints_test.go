package kube

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestSetTaints(t *testing.T) {
	taint := func(key, value, effect string) cluster.Taint {
		return cluster.Taint{Key: key, Value: value, Effect: effect}
	}
	mine := taint("example.com/mine", "", "NoSchedule") // of another client, which stays
	for _, tc := range []struct {
		name          string
		has, off, on  []cluster.Taint
		want          []cluster.Taint
		writesNothing bool
	}{
		{
			name: "added", has: []cluster.Taint{mine}, on: []cluster.Taint{taint("a", "", "NoSchedule")},
			want: []cluster.Taint{mine, taint("a", "", "NoSchedule")},
		},
		{name: "there already", has: []cluster.Taint{mine}, on: []cluster.Taint{mine}, want: []cluster.Taint{mine}, writesNothing: true},
		{
			name: "taken away", has: []cluster.Taint{taint("a", "x", "NoSchedule"), mine}, off: []cluster.Taint{taint("a", "x", "NoSchedule")},
			want: []cluster.Taint{mine},
		},
		{
			name: "changed by another client", has: []cluster.Taint{taint("a", "y", "NoSchedule")}, off: []cluster.Taint{taint("a", "x", "NoSchedule")},
			want: []cluster.Taint{taint("a", "y", "NoSchedule")}, writesNothing: true,
		},
		{
			name: "another value", has: []cluster.Taint{taint("a", "x", "NoSchedule")}, on: []cluster.Taint{taint("a", "y", "NoSchedule")},
			want: []cluster.Taint{taint("a", "y", "NoSchedule")},
		},
		{
			name: "another effect is another taint", has: []cluster.Taint{taint("a", "", "NoSchedule")}, on: []cluster.Taint{taint("a", "", "NoExecute")},
			want: []cluster.Taint{taint("a", "", "NoSchedule"), taint("a", "", "NoExecute")},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			n := nodeNamed("n", corev1.ConditionTrue)
			for _, has := range tc.has {
				n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: has.Key, Value: has.Value, Effect: corev1.TaintEffect(has.Effect)})
			}
			api := fake.NewClientset(n)
			c := holding(api)
			for range 2 { // it is repeated when its answer is lost
				if err := c.NodeObjects.SetTaints(t.Context(), "n", tc.off, tc.on); err != nil {
					t.Fatal(err)
				}
			}
			after, err := api.CoreV1().Nodes().Get(t.Context(), "n", metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			var got []cluster.Taint
			for _, taint := range after.Spec.Taints {
				got = append(got, taintOf(taint))
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("taints (-want +got):\n%s", diff)
			}
			writes := 0
			for _, a := range api.Actions() {
				if a.GetVerb() == "patch" {
					writes++
				}
			}
			if writes > 1 || tc.writesNothing && writes > 0 {
				t.Errorf("%d writes", writes)
			}
		})
	}
	if err := holding(fake.NewClientset()).NodeObjects.SetTaints(t.Context(), "n", nil, []cluster.Taint{mine}); fault.KindOf(err) != fault.NotFound {
		t.Errorf("an absent node: %v", err)
	}
}

// Another client taints the node between the read and the write: both taints are there in the
// end.
func TestSetTaintsKeepsWhatCameMeanwhile(t *testing.T) {
	api := fake.NewClientset(nodeNamed("n", corev1.ConditionTrue))
	taint := func(key string) corev1.Taint { return corev1.Taint{Key: key, Effect: corev1.TaintEffectNoSchedule} }
	writes := 0
	api.PrependReactor("patch", "nodes", func(a clienttesting.Action) (bool, runtime.Object, error) {
		if !strings.Contains(string(a.(clienttesting.PatchAction).GetPatch()), "resourceVersion") {
			t.Errorf("the write does not name the version that it saw: %s", a.(clienttesting.PatchAction).GetPatch())
		}
		if writes++; writes > 1 {
			return false, nil, nil
		}
		n := nodeNamed("n", corev1.ConditionTrue)
		n.Spec.Taints = []corev1.Taint{taint("theirs")}
		if err := api.Tracker().Update(corev1.SchemeGroupVersion.WithResource("nodes"), n, ""); err != nil {
			t.Error(err)
		}
		return true, nil, apierrors.NewConflict(schema.GroupResource{Resource: "nodes"}, "n", errTwo)
	})
	if err := holding(api).NodeObjects.SetTaints(t.Context(), "n", nil, []cluster.Taint{{Key: "ours", Effect: "NoSchedule"}}); err != nil {
		t.Fatal(err)
	}
	n, err := api.CoreV1().Nodes().Get(t.Context(), "n", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]corev1.Taint{taint("theirs"), taint("ours")}, n.Spec.Taints); diff != "" {
		t.Errorf("taints (-want +got):\n%s", diff)
	}
}
