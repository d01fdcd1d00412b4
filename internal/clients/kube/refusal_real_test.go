//go:build systems

package kube_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func deploymentWith(name, spec, container string) []byte {
	return fmt.Appendf(nil, `{apiVersion: apps/v1, kind: Deployment, metadata: {name: %s, namespace: default}, spec: {%s replicas: 0,
selector: {matchLabels: {app: %[1]s}}, template: {metadata: {labels: {app: %[1]s}}, spec: {containers: [{%[3]s name: c, image: "c:1"}]}}}}`,
		name, spec, container)
}

func mustApply(t *testing.T, c *kube.Client, manifest []byte) {
	t.Helper()
	if err := c.Manifests.Apply(t.Context(), "own", manifest); err != nil {
		t.Fatal(err)
	}
}

// refusals: a dry run names each refused object, and the command that it advises lets the apply succeed.
func refusals(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	ctx := t.Context()
	const canary = "s3cr3t-c4n4ry"
	job := func(name, policy, image string) []byte {
		return fmt.Appendf(nil, `{apiVersion: batch/v1, kind: Job, metadata: {name: %s, namespace: default}, spec: {suspend: true, template: {spec: {
restartPolicy: %s, containers: [{name: c, image: %q, env: [{name: A, value: a}, {name: B, value: %s}]}]}}}}`, name, policy, image, canary)
	}
	secret := func(kind string) []byte {
		return []byte("{apiVersion: v1, kind: Secret, metadata: {name: typed, namespace: default}, data: {a: Yg==}, type: " + kind + "}")
	}
	const recreate = `{"spec":{"strategy":{"rollingUpdate":null,"type":"Recreate"}}}`
	for name, tc := range map[string]struct {
		before, after []byte
		// ends is the end of the message, and follow does what that says.
		ends   string
		follow func() error
	}{
		"immutable": {job("migrate", "Never", "c:1"), job("migrate", "Never", "c:2"), "run: kubectl -n default delete job.batch migrate", func() error {
			return clientset.BatchV1().Jobs("default").Delete(ctx, "migrate", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)})
		}},
		"immutable and invalid": {job("wrong", "Never", "c:1"), job("wrong", "Always", "c:2"), "(Invalid, HTTP 422)", nil},
		"immutable with data":   {secret("a/one"), secret("a/other"), "revert the change of that field", nil},
		"a variable twice":      {deploymentWith("twice", "", ""), deploymentWith("twice", "", "env: [{name: A}, {name: A}],"), "(HTTP 500)", nil},
		"a default in the way": {
			deploymentWith("rolling", "", ""), deploymentWith("rolling", "strategy: {type: Recreate},", ""),
			"run: kubectl -n default patch deployment rolling --type merge -p '" + recreate + "'", func() error {
				_, err := clientset.AppsV1().Deployments("default").Patch(ctx, "rolling", types.MergePatchType, []byte(recreate), metav1.PatchOptions{})
				return err
			},
		},
	} {
		mustApply(t, c, tc.before)
		const later = "\n---\n{apiVersion: batch/v1beta1, kind: CronJob, metadata: {name: old}}"
		changes, err := c.Manifests.DiffManifests(ctx, "own", []byte(string(tc.after)+later))
		if !fault.Is(err, fault.Invalid) || len(changes) != 2 || changes[0].Problem == nil || changes[1].Problem == nil {
			t.Fatalf("%s: %+v, %v", name, changes, err)
		}
		unserved := live.DryRunProblem{
			Cause: live.APINotServed, Message: "CronJob old: the cluster does not serve CronJob in batch/v1beta1; convert it to batch/v1",
		}
		if diff := cmp.Diff(unserved, *changes[1].Problem); diff != "" {
			t.Error(diff)
		}
		for _, text := range []string{changes[0].Problem.Message, fmt.Sprint(c.Manifests.Apply(ctx, "own", tc.after))} {
			if !strings.HasSuffix(text, tc.ends) || strings.Contains(text, canary) || len(text) > 500 {
				t.Errorf("%s: %s, want the end %s", name, text, tc.ends)
			}
		}
		if tc.follow != nil {
			if err := tc.follow(); err != nil {
				t.Fatal(err)
			}
			mustApply(t, c, tc.after)
		}
	}
}

// earlierOwners: what leaves a manifest leaves the object, also if kubectl has created that. What no manifest has had stays.
func earlierOwners(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	ctx, byKubectl := t.Context(), metav1.CreateOptions{FieldManager: "kubectl-client-side-apply"}
	change := func(before, after []byte, fields, kept []string) {
		t.Helper()
		mustApply(t, c, before)
		for _, want := range [][]string{fields, nil} {
			changes, err := c.Manifests.DiffManifests(ctx, "own", after)
			if err != nil || !cmp.Equal(changes[0].Fields, want) || !cmp.Equal(changes[0].Kept, kept) {
				t.Fatalf("%+v, %v; want the fields %q", changes, err, want)
			}
			mustApply(t, c, after)
			kept = nil
		}
	}
	maps := clientset.CoreV1().ConfigMaps("default")
	for manager, want := range map[string]string{"kubectl-client-side-apply": "map[keep:1 own:1]", "operator": "map[drop:1 keep:1 own:1]"} {
		made := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: manager}, Data: map[string]string{"keep": "1", "drop": "1", "own": "1"}}
		if _, err := maps.Create(ctx, made, metav1.CreateOptions{FieldManager: manager}); err != nil {
			t.Fatal(err)
		}
		with := func(data string) []byte {
			return fmt.Appendf(nil, "{apiVersion: v1, kind: ConfigMap, metadata: {name: %s, namespace: default}, data: {keep: '1', %s}}", manager, data)
		}
		fields, kept := []string{"data.drop"}, []string(nil)
		if manager == "operator" {
			fields, kept = nil, []string{"data.drop: set by operator"}
		}
		change(with("drop: '1'"), with(""), fields, kept)
		if got, err := maps.Get(ctx, manager, metav1.GetOptions{}); err != nil || fmt.Sprint(got.Data) != want {
			t.Errorf("%s: %v, %v", manager, got.Data, err)
		}
	}

	before := deploymentWith("adopted", "", "livenessProbe: {tcpSocket: {port: 80}}, ports: [{containerPort: 80}], env: [{name: A, value: a}],")
	var made appsv1.Deployment
	if err := yaml.Unmarshal(before, &made); err != nil {
		t.Fatal(err)
	}
	if _, err := clientset.AppsV1().Deployments("default").Create(ctx, &made, byKubectl); err != nil {
		t.Fatal(err)
	}
	const in = "spec.template.spec.containers[name=c]."
	change(before, deploymentWith("adopted", "", "env: [{name: A, valueFrom: {secretKeyRef: {name: a, key: a}}}],"),
		[]string{in + "env[name=A].value", in + "livenessProbe", in + "ports"}, nil)
	got, err := clientset.AppsV1().Deployments("default").Get(ctx, "adopted", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if has := got.Spec.Template.Spec.Containers[0]; has.LivenessProbe != nil || len(has.Ports) > 0 || has.Env[0].Value != "" {
		t.Errorf("%+v", has)
	}

	const secret = "{apiVersion: v1, kind: Secret, metadata: {name: texts, namespace: default}, stringData: {keep: a, %s}}"
	change(fmt.Appendf(nil, secret, "drop: b"), fmt.Appendf(nil, secret, ""), []string{"data.drop"}, nil)
	if got, err := clientset.CoreV1().Secrets("default").Get(ctx, "texts", metav1.GetOptions{}); err != nil || len(got.Data) != 1 {
		t.Errorf("the Secret has %d keys, %v", len(got.Data), err)
	}
}
