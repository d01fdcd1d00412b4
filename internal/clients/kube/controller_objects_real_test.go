//go:build systems

package kube_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

var testControllers = cluster.Controllers{VolumeDriver: "csi.example.com", BalancerID: "example.com/id"}

const madeObjects = `
apiVersion: v1
kind: Service
metadata: {name: made-edge, namespace: default, annotations: {example.com/id: lb-1}}
spec: {type: LoadBalancer, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: made-inner, namespace: default, annotations: {example.com/id: lb-2}}
spec: {ports: [{port: 80}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: made-behind, namespace: default}
spec: {defaultBackend: {service: {name: made-inner, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: made-own, namespace: default}
spec: {defaultBackend: {service: {name: made-inner, port: {number: 80}}}}
`

const madeGateway = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gateways.gateway.networking.k8s.io, annotations: {api-approved.kubernetes.io: "unapproved, for a test"}}
spec:
  group: gateway.networking.k8s.io
  scope: Namespaced
  names: {kind: Gateway, plural: gateways}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: made-gate, namespace: default}
status: {addresses: [{type: IPAddress, value: 192.0.2.1}, {type: Hostname, value: gate.example.com}]}
`

// awaitMade waits until f succeeds.
func awaitMade(t *testing.T, f func(context.Context) error) {
	t.Helper()
	var last error
	if wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, kubetest.Patience, true, func(ctx context.Context) (bool, error) {
		last = f(ctx)
		return last == nil, nil
	}) != nil {
		t.Fatal(last)
	}
}

// madeBalancers lists the objects with load balancers, without the Gateway API and with it.
func madeBalancers(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	t.Helper()
	ctx := t.Context()
	awaitMade(t, func(ctx context.Context) error { return c.Manifests.Apply(ctx, "made", []byte(madeObjects)) })
	status := func(host string) []byte {
		return []byte(`{"status":{"loadBalancer":{"ingress":[{"hostname":"` + host + `"}]}}}`)
	}
	services, ingresses := clientset.CoreV1().Services("default"), clientset.NetworkingV1().Ingresses("default")
	edge, err := services.Patch(ctx, "made-edge", types.MergePatchType, status("edge.example.com"), metav1.PatchOptions{}, "status")
	if err != nil {
		t.Fatal(err)
	}
	for name, host := range map[string]string{"made-behind": "edge.example.com", "made-own": "own.example.com"} {
		if _, err := ingresses.Patch(ctx, name, types.MergePatchType, status(host), metav1.PatchOptions{}, "status"); err != nil {
			t.Fatal(err)
		}
	}
	want := []cluster.BalancerObject{
		{Object: "Service default/made-edge", UID: string(edge.UID), Hosts: []string{"edge.example.com"}, ID: "lb-1"},
		{Object: "Ingress default/made-own", Hosts: []string{"own.example.com"}},
	}
	compare := func() {
		t.Helper()
		made, err := c.CloudObjects.ControllerObjects(ctx, testControllers)
		got := slices.DeleteFunc(made.Balancers, func(b cluster.BalancerObject) bool { return !strings.Contains(b.Object, "/made-") })
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
	}
	compare()
	awaitMade(t, func(ctx context.Context) error { return c.Manifests.Apply(ctx, "gateway", []byte(madeGateway)) })
	want = append(want, cluster.BalancerObject{Object: "Gateway default/made-gate", Hosts: []string{"gate.example.com"}})
	compare()
}

// madeVolumes checks which volumes count as provisioned for a claim of the cluster.
func madeVolumes(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	t.Helper()
	const remove, driver = corev1.PersistentVolumeReclaimDelete, "csi.example.com"
	size, modes := corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}, []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	volumes := clientset.CoreV1().PersistentVolumes()
	for _, v := range []struct {
		claim, handle, name, driver, provisioner string
		policy                                   corev1.PersistentVolumeReclaimPolicy
	}{
		{"plain", "vol-1", "", driver, driver, remove},
		{"kept", "vol-2", "", driver, driver, corev1.PersistentVolumeReclaimRetain},
		{"static", "vol-3", "", driver, "", remove},
		{"copied", "vol-4", "pvc-of-another-cluster", driver, driver, remove},
		{"twice", "vol-5", "", driver, driver, remove},
		{"again", "vol-5", "by-hand", driver, "", corev1.PersistentVolumeReclaimRetain},
		{"nfs", "vol-6", "", "nfs.example.com", "nfs.example.com", remove},
	} {
		claim, err := clientset.CoreV1().PersistentVolumeClaims("default").Create(t.Context(), &corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{Name: "made-" + v.claim},
			Spec: corev1.PersistentVolumeClaimSpec{
				StorageClassName: new("made"), AccessModes: modes, Resources: corev1.VolumeResourceRequirements{Requests: size},
			},
		}, metav1.CreateOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if v.name == "" {
			v.name = "pvc-" + string(claim.UID)
		}
		if _, err := volumes.Create(t.Context(), &corev1.PersistentVolume{
			ObjectMeta: metav1.ObjectMeta{Name: v.name, Annotations: map[string]string{"pv.kubernetes.io/provisioned-by": v.provisioner}},
			Spec: corev1.PersistentVolumeSpec{
				PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: v.driver, VolumeHandle: v.handle}},
				StorageClassName:       "made", AccessModes: modes, Capacity: size, PersistentVolumeReclaimPolicy: v.policy,
				ClaimRef: &corev1.ObjectReference{Namespace: "default", Name: claim.Name, UID: claim.UID},
			},
		}, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, kubetest.Patience, true, func(ctx context.Context) (bool, error) {
			now, err := volumes.Get(ctx, v.name, metav1.GetOptions{})
			return err == nil && now.Status.Phase == corev1.VolumeBound, err
		}); err != nil {
			t.Fatalf("the controller has not bound %s: %v", v.name, err)
		}
	}
	made, err := c.CloudObjects.ControllerObjects(t.Context(), testControllers)
	got := map[string]cluster.VolumeObject{}
	for _, v := range made.Volumes {
		got[strings.TrimPrefix(v.Claim, "default/made-")] = cluster.VolumeObject{Handle: v.Handle, Retain: v.Retain, Provisioned: v.Provisioned}
	}
	want := map[string]cluster.VolumeObject{
		"plain": {Handle: "vol-1", Provisioned: true}, "kept": {Handle: "vol-2", Retain: true, Provisioned: true}, "static": {Handle: "vol-3"},
		"copied": {Handle: "vol-4"}, "twice": {Handle: "vol-5"}, "again": {Handle: "vol-5", Retain: true},
	}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}
