//go:build systems

package kube_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// Prune leaves what an install hook has created, although later renderings lack it.
func hooksOfAddons(t *testing.T, c *kube.Client) {
	key := []byte("{apiVersion: v1, kind: Secret, metadata: {name: key, annotations: {helm.sh/hook: pre-install}}, stringData: {a: b}}")
	if err := c.Manifests.Apply(t.Context(), "key", key); err != nil {
		t.Fatal(err)
	}
	changes, err := c.Manifests.Prune(t.Context(), [][]byte{key}, nil)
	if err != nil || len(changes) != 1 || changes[0].Change != live.ChangeLeft {
		t.Errorf("the Secret of the hook: %+v, %v", changes, err)
	}
	if err := c.Manifests.Apply(t.Context(), "key", []byte("{apiVersion: v1, kind: Secret, metadata: {name: key}, stringData: {a: b}}")); err != nil {
		t.Fatal(err)
	}
	changes, err = c.Manifests.Prune(t.Context(), [][]byte{key}, nil)
	if err != nil || len(changes) != 1 || changes[0].Change != live.ChangeLeft {
		t.Errorf("the same Secret without its annotation: %+v, %v", changes, err)
	}
}

// namespacesOfAddons: a namespace loses the labels that its addon has set, unless a workload stays in it.
func namespacesOfAddons(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	ctx, namespaces := t.Context(), clientset.CoreV1().Namespaces()
	const workload = `---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: in-use, annotations: {helm.sh/resource-policy: keep}}
spec:
  replicas: 0
  serviceName: db
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: c, image: "c:1"}]}}
`
	const scheduled = `---
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly, namespace: scheduled, annotations: {helm.sh/resource-policy: keep}}
spec:
  schedule: "0 3 * * *"
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: "c:1"}]}}}}
`
	const ending = `---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: ending}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {nodeSelector: {no: node}, containers: [{name: c, image: "c:1"}]}}
`
	for name, with := range map[string]string{"emptied": "", "in-use": workload, "scheduled": scheduled, "ending": ending, "by-hand": ""} {
		addon := []byte("{apiVersion: v1, kind: Namespace, metadata: {name: " + name + ", labels: {example.com/by: ichor}}}\n" + with)
		if err := c.Manifests.Apply(ctx, name, addon); err != nil {
			t.Fatal(err)
		}
		opts := metav1.PatchOptions{FieldManager: "kubectl-label"}
		if _, err := namespaces.Patch(ctx, name, types.MergePatchType, []byte(`{"metadata": {"labels": {"team": "a"}}}`), opts); err != nil {
			t.Fatal(err)
		}
		if with == ending { // its pod is deleted some time after it
			kubetest.Eventually(t, "the pod of a Deployment", func() error {
				pods, err := clientset.CoreV1().Pods(name).List(ctx, metav1.ListOptions{})
				if err == nil && len(pods.Items) == 0 {
					err = fault.New(fault.NotYet, "look for pods", "there is none")
				}
				return err
			}, fault.NotYet)
		}
		if name == "by-hand" {
			kubetest.Eventually(t, "a pod without a controller", func() error { // its service account comes with the namespace
				_, err := clientset.CoreV1().Pods(name).Create(ctx, &corev1.Pod{
					ObjectMeta: metav1.ObjectMeta{Name: "shell"}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "c:1"}}},
				}, metav1.CreateOptions{})
				if apierrors.IsForbidden(err) {
					err = fault.Wrap(fault.NotYet, "create a pod", err)
				}
				return err
			}, fault.NotYet)
		}
		want := map[string]string{"kubernetes.io/metadata.name": name, "team": "a"}
		if with == workload || with == scheduled || name == "by-hand" {
			want["example.com/by"] = "ichor"
		}
		for range 2 {
			if _, err := c.Manifests.Prune(ctx, [][]byte{addon}, nil); err != nil {
				t.Fatal(err)
			}
			got, err := namespaces.Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got.Labels); diff != "" {
				t.Errorf("%s (-want +got):\n%s", name, diff)
			}
		}
	}
}

// healthOfAddons names what is not healthy. Deployments without replicas are.
func healthOfAddons(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	ctx := t.Context()
	inNamespace(t, clientset, "healthy")
	deployment := func(name string, replicas int) string {
		return fmt.Sprintf(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: %s, namespace: healthy}, spec: {replicas: %d,
  selector: {matchLabels: {app: %s}}, template: {metadata: {labels: {app: %s}}, spec: {nodeSelector: {no: node}, containers: [{name: c, image: "c:1"}]}}}}
---
`, name, replicas, name, name)
	}
	manifest := []byte(deployment("none", 0) + deployment("web", 1) + "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: healthy}}")
	if err := c.Manifests.Apply(ctx, "healthy", manifest); err != nil {
		t.Fatal(err)
	}
	const balanced = "{apiVersion: v1, kind: Service, metadata: {name: web, namespace: healthy}, spec: {type: LoadBalancer, ports: [{port: 80}]}}"
	if err := c.Manifests.Apply(ctx, "healthy", []byte(balanced)); err != nil {
		t.Fatal(err)
	}
	manifest = append(manifest, "\n---\n"+balanced+"\n---\n{apiVersion: absent.example.com/v1, kind: Thing, metadata: {name: thing}}"...)
	manifest = append(manifest, "\n---\n{apiVersion: batch/v1, kind: Job, metadata: {name: ended, namespace: healthy}}"...)
	want := []cluster.ObjectProblem{
		{Object: "Deployment healthy/web", Problem: "0 of 1 pods are available", Command: "kubectl -n healthy describe deployment web"},
		{
			Object: "Service healthy/web", Problem: "it has no load balancer yet, which a controller of the cloud creates",
			Command: "kubectl -n healthy describe service web",
		},
		{Object: "Thing thing", Problem: "its kind is not served", Command: "kubectl describe thing.absent.example.com thing"},
	}
	kubetest.Eventually(t, "the health that the controllers report", func() error {
		got, err := c.Health.AddonHealth(ctx, "healthy", manifest)
		if err != nil {
			return err
		}
		for i := range got { // the scheduler's words follow
			got[i].Problem, _, _ = strings.Cut(got[i].Problem, ":")
		}
		if diff := cmp.Diff(want, got); diff != "" {
			return fault.New(fault.NotYet, "read the health", "(-want +got):\n%s", diff)
		}
		return nil
	}, fault.NotYet)
}
