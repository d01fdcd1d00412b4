//go:build systems

package kube_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/kube/rotation"
	"github.com/ichor-project/ichor/internal/secrets"
)

// replacesCredentials requires that the users of a Secret roll out once for each new value, and no other workloads do.
func replacesCredentials(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	ctx := t.Context()
	const namespace = "controllers"
	set := func(value string) {
		t.Helper()
		if _, err := (rotation.Credentials{API: c}).EnsureCredentials(ctx, namespace, "cloud", "key", secrets.NewValue([]byte(value))); err != nil {
			t.Fatal(err)
		}
	}
	set("one\n")
	var manifest string
	for name, pod := range map[string]string{
		"volume":   "containers: [{name: c, image: i}], volumes: [{name: v, secret: {secretName: cloud}}]",
		"variable": "containers: [{name: c, image: i, env: [{name: A, valueFrom: {secretKeyRef: {name: cloud, key: key}}}]}]",
		"other":    "containers: [{name: c, image: i}], volumes: [{name: cloud, secret: {secretName: other}}]",
	} {
		manifest += "---\n{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: " + name + ", namespace: " + namespace + "}, spec: {selector: " +
			"{matchLabels: {a: " + name + "}}, template: {metadata: {labels: {a: " + name + "}}, spec: {" + pod + "}}}}\n"
	}
	want := func(when string, generation int64) {
		t.Helper()
		if err := c.Manifests.Apply(ctx, "controllers", []byte(manifest)); err != nil { // it must not take a restart back
			t.Fatal(err)
		}
		all, err := clientset.AppsV1().DaemonSets(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]int64{}
		for _, d := range all.Items {
			got[d.Name] = d.Generation
		}
		if diff := cmp.Diff(map[string]int64{"volume": generation, "variable": generation, "other": 1}, got); diff != "" {
			t.Errorf("generations %s (-want +got):\n%s", when, diff)
		}
	}
	want("at first", 1)
	set("one")
	want("with the same value", 1)
	set("two")
	set("two")
	want("with another value", 2)

	interrupted := `{"metadata": {"annotations": {"ichor.dev/credentials-replaced": "1"}}, "stringData": {"key": "three"}}`
	if _, err := clientset.CoreV1().Secrets(namespace).Patch(ctx, "cloud", types.MergePatchType, []byte(interrupted), metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	set("three")
	want("after a call that has only set the value", 3)
}
