//go:build systems

package kube_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
)

// formerManifest has one object for each reason to delete it, or not.
const formerManifest = `apiVersion: v1
kind: Namespace
metadata: {name: pruned}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: pruned}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: pruned}
spec:
  replicas: 0
  serviceName: db
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: c, image: example.com/db:1}]}
---
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: ConfigMap, metadata: {name: gone, namespace: pruned}, data: {a: b}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: edited, namespace: pruned}, data: {a: b}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: applied-by-another, namespace: pruned}, data: {a: b}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: of-helm, namespace: pruned}, data: {a: b}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: owned, namespace: pruned}, data: {a: b}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: without-fields, namespace: pruned}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: database, namespace: pruned}, data: {a: b}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: deleted-before, namespace: pruned}, data: {a: b}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: still-wanted}}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: pruned-still-wanted, namespace: pruned}, rules: []}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: pruned, labels: {a: b}}
webhooks: []
---
apiVersion: pruned.example.com/v1
kind: Thing
metadata: {name: never-served}
`

// wantedManifest names two of the objects in another way.
const wantedManifest = `{apiVersion: v1, kind: ConfigMap, metadata: {name: still-wanted, namespace: default}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: pruned-still-wanted}, rules: []}
`

// prunes: only what Ichor has applied, what no other client manages and what holds no data is deleted with a manifest.
func prunes(t *testing.T, c *kube.Client, clientset kubernetes.Interface) {
	ctx := t.Context()
	if err := c.Manifests.Apply(ctx, "former", []byte(formerManifest)); fault.KindOf(err) != fault.NotYet { // one kind is not served
		t.Fatal(err)
	}
	maps := clientset.CoreV1().ConfigMaps("pruned")
	patch := func(name, manager string, kind types.PatchType, body string) {
		t.Helper()
		opts := metav1.PatchOptions{FieldManager: manager}
		if kind == types.ApplyPatchType {
			opts.Force = new(true)
		}
		if _, err := maps.Patch(ctx, name, kind, []byte(body), opts); err != nil {
			t.Fatal(err)
		}
	}
	patch("edited", "kubectl-edit", types.MergePatchType, `{"data": {"by": "hand"}}`)
	patch("applied-by-another", "flux", types.ApplyPatchType, `{"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "b"}}`)
	patch("of-helm", "helm", types.MergePatchType, `{"metadata": {"annotations": {"meta.helm.sh/release-name": "shop"}}}`)
	owner, err := maps.Get(ctx, "of-helm", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	patch("owned", "operator", types.MergePatchType,
		fmt.Sprintf(`{"metadata": {"ownerReferences": [{"apiVersion": "v1", "kind": "ConfigMap", "name": "of-helm", "uid": %q, "controller": true}]}}`,
			owner.UID))
	// An operator has made a claim for the database, through another object.
	database, err := maps.Get(ctx, "database", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	ownedBy := func(name string, o *corev1.ConfigMap) metav1.ObjectMeta {
		return metav1.ObjectMeta{Name: name, OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "ConfigMap", Name: o.Name, UID: o.UID}}}
	}
	instance, err := maps.Create(ctx, &corev1.ConfigMap{ObjectMeta: ownedBy("instance", database)}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: ownedBy("rows", instance), Spec: corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}},
	}}
	if _, err := clientset.CoreV1().PersistentVolumeClaims("pruned").Create(ctx, claim, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := maps.Delete(ctx, "deleted-before", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}

	prune := func() []string {
		t.Helper()
		changes, err := c.Manifests.Prune(ctx, [][]byte{[]byte(formerManifest), []byte(formerManifest)}, [][]byte{[]byte(wantedManifest)})
		if err != nil {
			t.Fatal(err)
		}
		var out []string
		for _, o := range changes {
			text := o.String() + " " + o.Change
			if o.Why != "" {
				text += ": " + o.Why
			}
			out = append(out, text)
		}
		return out
	}
	kept := []string{
		"ConfigMap pruned/database left: its PersistentVolumeClaim pruned/rows would be deleted with it; delete it yourself",
		"ConfigMap pruned/without-fields foreign: Ichor is not among its field managers",
		"ConfigMap pruned/owned foreign: managed by ConfigMap of-helm", "ConfigMap pruned/of-helm foreign: managed by Helm",
		"ConfigMap pruned/applied-by-another foreign: managed by flux",
	}
	rest := []string{
		"StatefulSet pruned/db left: its PersistentVolumeClaims would be deleted with it; delete it yourself",
		"PersistentVolumeClaim pruned/data left: it may hold data; delete it yourself", "Namespace pruned left: it may hold data; delete it yourself",
	}
	for _, becomes := range []string{"deleted", "absent"} { // again, nothing is left to delete
		want := []string{"ValidatingWebhookConfiguration pruned " + becomes, "Thing never-served absent", "ConfigMap pruned/deleted-before absent"}
		want = append(append(append(want, kept...), "ConfigMap pruned/edited "+becomes, "ConfigMap pruned/gone "+becomes), rest...)
		if diff := cmp.Diff(want, prune()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", becomes, diff)
		}
	}
	if _, err := clientset.CoreV1().ConfigMaps("default").Get(ctx, "still-wanted", metav1.GetOptions{}); err != nil {
		t.Error(err)
	}
	if _, err := clientset.RbacV1().ClusterRoles().Get(ctx, "pruned-still-wanted", metav1.GetOptions{}); err != nil {
		t.Error(err)
	}

	// An object that another client has created since has only the name in common.
	if _, err := maps.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "gone"}}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	prune()
	if _, err := maps.Get(ctx, "gone", metav1.GetOptions{}); err != nil {
		t.Errorf("the object of another client: %v", err)
	}
}

// A former manifest is forgotten when the current ones have all of its objects, in whatever version.
func TestCovers(t *testing.T) {
	object := func(version, kind, name string) []byte {
		return fmt.Appendf(nil, "{apiVersion: %s, kind: %s, metadata: {name: %s}}\n", version, kind, name)
	}
	a, b, older := object("v1", "ConfigMap", "a"), object("apps/v1", "Deployment", "b"), object("apps/v1beta1", "Deployment", "b")
	both := []byte(string(a) + "---\n" + string(older))
	for name, tc := range map[string]struct {
		former  []byte
		current [][]byte
		want    bool
	}{
		"all are there":              {both, [][]byte{b, a}, true},
		"one is gone":                {both, [][]byte{a}, false},
		"another kind":               {a, [][]byte{object("v1", "Secret", "a")}, false},
		"none is left":               {a, nil, false},
		"the former is not readable": {[]byte("{"), [][]byte{a}, false},
		"a current is not readable":  {a, [][]byte{a, []byte("{")}, false},
	} {
		if got := new(kube.Manifests).Covers(tc.former, tc.current); got != tc.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
