//go:build systems

package kube_test

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// pinnedVolumes checks which volumes count as being on the disk of a node. The nodes have no Node objects, as after their deletion.
func pinnedVolumes(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	t.Helper()
	const in, hostname, bound = corev1.NodeSelectorOpIn, corev1.LabelHostname, corev1.VolumeBound
	const retain, remove = corev1.PersistentVolumeReclaimRetain, corev1.PersistentVolumeReclaimDelete
	volumes := clientset.CoreV1().PersistentVolumes()
	var pod *corev1.Pod
	kubetest.Eventually(t, "a pod with an ephemeral volume", func() (err error) { // its service account is made meanwhile
		pod, err = clientset.CoreV1().Pods("default").Create(t.Context(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "scratch"}, Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "app", Image: "app"}}, SchedulingGates: []corev1.PodSchedulingGate{{Name: "test"}},
		}}, metav1.CreateOptions{})
		return fault.Wrap(fault.NotYet, "create the pod", err)
	}, fault.NotYet)
	owners := map[string][]metav1.OwnerReference{"ephemeral": {*metav1.NewControllerRef(pod, corev1.SchemeGroupVersion.WithKind("Pod"))}}
	for _, v := range []struct {
		name, key, value string
		op               corev1.NodeSelectorOperator
		phase            corev1.PersistentVolumePhase
		policy           corev1.PersistentVolumeReclaimPolicy
	}{
		{"local", hostname, "disk-a", in, bound, remove},
		{"driver", "topology.topolvm.io/node", "disk-a", in, bound, remove},
		{"field", metav1.ObjectNameField, "disk-b", in, bound, remove},
		{"retained", hostname, "disk-b", in, corev1.VolumeReleased, retain},
		{"released", hostname, "disk-c", in, corev1.VolumeFailed, remove}, // no plugin deletes a local volume
		{"unclaimed", hostname, "disk-c", in, corev1.VolumeAvailable, retain},
		{"elsewhere", hostname, "disk-c", corev1.NodeSelectorOpNotIn, bound, remove},
		{"zonal", corev1.LabelTopologyZone, "lpg1", in, bound, remove},
		{"ephemeral", hostname, "disk-c", in, bound, remove},
		{"unasked", hostname, "disk-d", in, bound, remove},
	} {
		rules := []corev1.NodeSelectorRequirement{{Key: v.key, Operator: v.op, Values: []string{v.value}}}
		term := corev1.NodeSelectorTerm{MatchExpressions: rules}
		if v.key == metav1.ObjectNameField {
			term = corev1.NodeSelectorTerm{MatchFields: rules}
		}
		volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pinned-" + v.name}, Spec: corev1.PersistentVolumeSpec{
			PersistentVolumeSource: corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{Path: "/var/mnt/data"}},
			AccessModes:            []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, PersistentVolumeReclaimPolicy: v.policy,
			Capacity:     corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			NodeAffinity: &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{term}}},
		}}
		if v.phase == corev1.VolumeAvailable {
			volume.Spec.StorageClassName = "unclaimed" // or the claim of another test is bound to it
		} else {
			volume.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "default", Name: v.name, UID: "deleted"}
		}
		if v.phase == bound {
			claim, err := clientset.CoreV1().PersistentVolumeClaims("default").Create(t.Context(), &corev1.PersistentVolumeClaim{
				ObjectMeta: metav1.ObjectMeta{Name: v.name, OwnerReferences: owners[v.name]}, Spec: corev1.PersistentVolumeClaimSpec{
					VolumeName: volume.Name, AccessModes: volume.Spec.AccessModes, Resources: corev1.VolumeResourceRequirements{Requests: volume.Spec.Capacity},
				},
			}, metav1.CreateOptions{})
			if err != nil {
				t.Fatal(err)
			}
			volume.Spec.ClaimRef.UID = claim.UID
		}
		if _, err := volumes.Create(t.Context(), volume, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, kubetest.Patience, true, func(ctx context.Context) (bool, error) {
			now, err := volumes.Get(ctx, volume.Name, metav1.GetOptions{})
			return err == nil && now.Status.Phase == v.phase, err
		}); err != nil {
			t.Fatalf("the controller has not made %s %s: %v", volume.Name, v.phase, err)
		}
	}
	got, err := c.NodeObjects.PinnedVolumes(t.Context(), []string{"disk-a", "disk-b", "disk-c"})
	want := map[string][]string{"disk-a": {"default/driver", "default/local"}, "disk-b": {"default/field", "default/retained"}}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}
