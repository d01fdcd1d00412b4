//go:build systems

package gitops

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// objects are the custom resources in a cluster called admin, whose API is a real kube-apiserver.
type objects struct {
	*e2e.System
	client     kubernetes.Interface
	dynamic    dynamic.Interface
	kubeconfig string
}

var clusterResource = schema.GroupVersionResource{Group: "ichor.dev", Version: "v1alpha1", Resource: "clusters"}

func (o *objects) on(t *testing.T) *objects {
	o.On(t)
	return o
}

// apply does what kubectl apply --server-side does, which refuses unknown fields.
func (o *objects) apply(resource schema.GroupVersionResource, namespace string, object map[string]any) {
	o.T.Helper()
	body, err := json.Marshal(object)
	if err != nil {
		o.T.Fatal(err)
	}
	name := (&unstructured.Unstructured{Object: object}).GetName()
	opts := metav1.PatchOptions{FieldManager: "tests", FieldValidation: metav1.FieldValidationStrict, Force: new(true)}
	o.Until("the definition is served", func() bool {
		_, err = o.dynamic.Resource(resource).Namespace(namespace).Patch(o.T.Context(), name, types.ApplyPatchType, body, opts)
		return !apierrors.IsNotFound(err)
	})
	if err != nil {
		o.T.Fatal(err)
	}
}

// cluster applies the output of ichor spec publish, with annotations.
func (o *objects) cluster(c cluster.Cluster, annotations map[string]any) {
	o.T.Helper()
	o.fromFile(o.Published(c), annotations)
}

// fromFile applies a spec in JSON, with annotations.
func (o *objects) fromFile(file string, annotations map[string]any) {
	o.T.Helper()
	body, err := os.ReadFile(file)
	if err != nil {
		o.T.Fatal(err)
	}
	var object map[string]any
	if err := json.Unmarshal(body, &object); err != nil {
		o.T.Fatal(err)
	}
	object["metadata"].(map[string]any)["annotations"] = annotations
	o.apply(clusterResource, "default", object)
}

// get reads an object; nil if there is none.
func (o *objects) get(name string) *kube.ClusterObject {
	o.T.Helper()
	raw, err := o.dynamic.Resource(clusterResource).Namespace("default").Get(o.T.Context(), name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		o.T.Fatal(err)
	}
	body, err := raw.MarshalJSON()
	if err != nil {
		o.T.Fatal(err)
	}
	var out kube.ClusterObject
	if err := json.Unmarshal(body, &out); err != nil {
		o.T.Fatal(err)
	}
	return &out
}

// wait waits until the object, nil if there is none, is right.
func (o *objects) wait(what, name string, ok func(*kube.ClusterObject) bool) {
	o.T.Helper()
	var is *kube.ClusterObject
	defer func() {
		if o.T.Failed() {
			o.T.Logf("the object is %+v", is)
		}
	}()
	o.Until(what, func() bool {
		is = o.get(name)
		return ok(is)
	})
}

// ready waits until the condition Ready has a reason for the newest spec.
func (o *objects) ready(name, reason string) {
	o.T.Helper()
	o.wait(name+" "+reason, name, func(is *kube.ClusterObject) bool {
		return is != nil && slices.ContainsFunc(is.Status.Conditions, func(c metav1.Condition) bool {
			return c.Type == "Ready" && c.Reason == reason && c.ObservedGeneration == is.Generation
		})
	})
}

// events are the reasons of an object's events, in alphabetical order.
func (o *objects) events(name string) []string {
	o.T.Helper()
	list, err := o.client.CoreV1().Events("default").List(o.T.Context(), metav1.ListOptions{FieldSelector: "involvedObject.name=" + name})
	if err != nil {
		o.T.Fatal(err)
	}
	var out []string
	for _, e := range list.Items {
		out = append(out, e.Reason)
	}
	slices.Sort(out)
	return out
}

// table is what kubectl get clusters shows.
func (o *objects) table() string {
	o.T.Helper()
	body, err := o.client.Discovery().RESTClient().Get().AbsPath("/apis/ichor.dev/v1alpha1/namespaces/default/clusters").
		SetHeader("Accept", "application/json;as=Table;v=v1;g=meta.k8s.io").DoRaw(o.T.Context())
	if err != nil {
		o.T.Fatal(err)
	}
	var table metav1.Table
	if err := json.Unmarshal(body, &table); err != nil {
		o.T.Fatal(err)
	}
	var out strings.Builder
	for _, row := range table.Rows {
		for i, column := range table.ColumnDefinitions {
			fmt.Fprintf(&out, "%s=%v ", column.Name, row.Cells[i])
		}
	}
	return out.String()
}

// adminCluster creates the cluster admin with the definition of the custom resource, and returns the file with its credentials.
func adminCluster(t *testing.T, s *e2e.System) (*objects, string) {
	t.Helper()
	empty := s.Spec("admin")
	empty.Spec.NodeGroups[0].Min, empty.Spec.NodeGroups[0].Count = 0, new(0)
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(empty))
	kubeconfig := filepath.Join(s.Dir(), "admin.kubeconfig")
	s.Ichor(e2e.OK, nil, "kubeconfig", "admin", "--write", kubeconfig)
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	o := &objects{System: s, kubeconfig: kubeconfig}
	if o.client, err = kubernetes.NewForConfig(config); err != nil {
		t.Fatal(err)
	}
	if o.dynamic, err = dynamic.NewForConfig(config); err != nil {
		t.Fatal(err)
	}
	body, err := os.ReadFile(filepath.Join(e2e.Root, "deploy/charts/ichor/files/clusters.ichor.dev.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var definition map[string]any
	if err := yaml.Unmarshal(body, &definition); err != nil {
		t.Fatal(err)
	}
	o.apply(schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}, "", definition)
	return o, kubeconfig
}

// TestCustomResource lets a cluster follow a custom resource, with two workers. It is examples/platform.yaml, at first as written and then
// as published.
func TestCustomResource(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, withCharts(map[string]string{}))
	o, kubeconfig := adminCluster(t, s)
	demo, mirrors := platform(s, "demo")
	allow := []string{demo.Spec.Cloud.Credentials}
	for _, k := range demo.Spec.Secrets {
		allow = append(allow, k.From)
	}
	settings := []string{
		"KUBECONFIG=" + kubeconfig, "ICHOR_CUSTOM_RESOURCES=default", "ICHOR_CUSTOM_RESOURCES_ALLOW=" + strings.Join(allow, ","),
		"ICHOR_CUSTOM_RESOURCES_ALLOW_URL=" + strings.Join(mirrors, ","),
	}
	s.RestartWorker(settings...)
	s.StartWorker(settings...)

	// The second worker is killed while the cluster is created.
	s.HoldCreation()
	o.written(demo)
	o.wait("the creation begins", "demo", func(is *kube.ClusterObject) bool { return is != nil && is.Status.ObservedGeneration > 0 })
	s.KillWorker()
	s.ClearFaults()
	o.ready("demo", "Applied")
	if n := o.MachinesOf("demo"); len(n) != 2 {
		promise.NoDuplicate.If(len(n) > 2).Errorf(t, "the cluster has the machines %v, want 2", n)
	}
	if got, want := o.events("demo"), []string{"Applied", "Applying"}; !slices.Equal(got, want) {
		t.Errorf("the events are %v, want %v", got, want)
	}
	if got := o.table(); !strings.Contains(got, "Name=demo Ready=True Reason=Applied Phase=ready Kubernetes="+demo.Spec.Kubernetes.Version) {
		t.Errorf("kubectl get clusters shows %s", got)
	}
	if got := o.get("demo").Status.Endpoint; !strings.HasPrefix(got, "https://") {
		t.Errorf("the endpoint is %q", got)
	}
	deployed := wantDeployed(s, demo)

	s.StartWorker(settings...)
	stack.Step(t, "other-repository", func(t *testing.T) { o.on(t).otherRepository(demo) })
	stack.Step(t, "removed-group", func(t *testing.T) { o.on(t).removedGroup(demo) })
	wantReleases(s, "demo", deployed)
	stack.Step(t, "cancelled-change", func(t *testing.T) { o.on(t).cancelledChange(demo) })
	stack.Step(t, "deleted-object", func(t *testing.T) { o.on(t).deleted(demo) })

	s.Ichor(e2e.OK, nil, "delete", "--yes", "admin")
	s.WantEmpty()
}

// removedGroup removes the node group, which needs an annotation.
func (o *objects) removedGroup(c cluster.Cluster) {
	o.T.Helper()
	without, group := e2e.Copied(c), c.Spec.NodeGroups[0].Name
	without.Spec.NodeGroups = nil
	o.cluster(without, map[string]any{"ichor.dev/suspend": "true"})
	o.follow("no longer suspended", remedy.ResumeObject("default", "demo"))
	o.ready("demo", "ApprovalNeeded")
	if n := o.NodesOf("demo", group); len(n) != 1 {
		o.T.Fatalf("without consent there are %v", n)
	}
	o.follow("deletes parts of the cluster", remedy.ApproveObject("default", "demo", group))
	o.ready("demo", "Applied")
	if n := o.NodesOf("demo", group); len(n) != 0 {
		promise.NoLeak.Errorf(o.T, "of the removed group there are %v", n)
	}
}

// cancelledChange brings the node group back, by a change that is cancelled and tried again.
func (o *objects) cancelledChange(c cluster.Cluster) {
	o.T.Helper()
	o.Fault(map[string]any{"route": o.Provider.Routes.Machine, "effect": "hold-after", "count": -1})
	o.cluster(c, nil)
	o.Until("the change runs", func() bool { return strings.Contains(o.message("demo"), "step ") })
	o.Ichor(e2e.OK, nil, "cancel", "demo")
	o.ClearFaults()
	o.ready("demo", "Stopped")
	o.follow("to continue", remedy.RetryObject("default", "demo", 1))
	o.ready("demo", "Applied")
}

// message is that of the condition Ready.
func (o *objects) message(name string) string {
	if c := meta.FindStatusCondition(o.get(name).Status.Conditions, "Ready"); c != nil {
		return c.Message
	}
	return ""
}

// follow types the command that the object demo shows for a problem.
func (o *objects) follow(problem string, r remedy.Remedy) {
	o.T.Helper()
	advice.Follow(o.T, advice.Person{
		Sees: func() string { return o.message("demo") }, Types: advice.Programs(o.T, o.T.TempDir(), "KUBECONFIG="+o.kubeconfig), Waits: o.Until,
	}, problem, r)
}

// deleted deletes the object, at first without consent to delete the cluster.
func (o *objects) deleted(c cluster.Cluster) {
	o.T.Helper()
	remove := func() {
		o.T.Helper()
		if err := o.dynamic.Resource(clusterResource).Namespace("default").Delete(o.T.Context(), "demo", metav1.DeleteOptions{}); err != nil {
			o.T.Fatal(err)
		}
		o.wait("the object is gone", "demo", func(is *kube.ClusterObject) bool { return is == nil })
	}
	before := o.MachinesOf("demo")
	remove()
	if phase := o.Status("demo").Phase; phase != cluster.PhaseReady {
		o.T.Fatalf("without consent the cluster is %s", phase)
	}
	o.cluster(c, map[string]any{"ichor.dev/delete-cluster": "demo"})
	o.ready("demo", "Applied")
	if after := o.MachinesOf("demo"); len(after) != len(before) {
		promise.NoDuplicate.If(len(after) > len(before)).Errorf(o.T, "there were %v, and are %v", before, after)
	}
	o.wait("the finalizer is set", "demo", func(is *kube.ClusterObject) bool { return is != nil && len(is.Finalizers) == 1 })
	remove()
	if left := o.MachinesOf("demo"); len(left) != 0 {
		promise.NoLeak.Errorf(o.T, "of the deleted cluster there are %v", left)
	}
}
