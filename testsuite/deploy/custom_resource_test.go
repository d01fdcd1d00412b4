//go:build systems

package deploy

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
)

// TestCustomResourceRights does all that a worker does with Cluster objects, with no more rights than the chart gives to it.
// The API server accepts the examples as they are, except those with bases.
func TestCustomResourceRights(t *testing.T) {
	c := newCluster(t)
	c.define(t, filepath.Join(root(t), chart, "files", "clusters.ichor.dev.yaml"))
	c.mapper.Reset()
	account := ""
	for _, o := range render(t, "--values", filepath.Join(root(t), chart, "ci", "full-values.yaml")) {
		if kind := o.GetKind(); strings.HasSuffix(o.GetName(), "-clusters") && (kind == "Role" || kind == "RoleBinding") {
			if _, err := c.apply(t.Context(), o, nil); err != nil {
				t.Fatal(err)
			}
		}
		if o.GetKind() == "ServiceAccount" && strings.HasSuffix(o.GetName(), "-worker") {
			account = "system:serviceaccount:" + namespace + ":" + o.GetName()
		}
	}
	const withBases = "fleet/clusters/prod-lpg.yaml"
	for _, file := range []string{"demo.yaml", "ha.yaml", "aws/demo.yaml", withBases} {
		body, err := os.ReadFile(filepath.Join(root(t), "examples", file))
		if err != nil {
			t.Fatal(err)
		}
		example := decode(t, string(body))[0]
		example.SetNamespace("tenants")
		switch _, err := c.apply(t.Context(), example, nil); {
		case file != withBases && err != nil:
			t.Errorf("%s is refused: %v", file, err)
		case file == withBases && (err == nil || !strings.Contains(err.Error(), "a custom resource cannot have bases")):
			t.Errorf("%s: the answer is %v", file, err)
		}
	}

	t.Setenv("KUBECONFIG", c.kubeconfig(t, account))
	objects, err := kube.OpenClusterObjects("tenants")
	if err != nil {
		t.Fatal(err)
	}
	work(t, objects)
	other, err := kube.OpenClusterObjects(namespace)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := other.Get(t.Context(), "demo"); !fault.Is(err, fault.Unauthorized) {
		t.Errorf("in another namespace: %v", err)
	}
	c.undefine(t, objects)
}

// kubeconfig writes a file with the rights of an account, or with all rights if that is empty.
func (c *cluster) kubeconfig(t *testing.T, account string) string {
	t.Helper()
	config := clientcmdapi.NewConfig()
	config.Clusters["it"] = &clientcmdapi.Cluster{Server: c.config.Host, CertificateAuthority: c.config.CAFile}
	config.AuthInfos["worker"] = &clientcmdapi.AuthInfo{Token: c.config.BearerToken, Impersonate: account}
	config.Contexts["it"] = &clientcmdapi.Context{Cluster: "it", AuthInfo: "worker"}
	config.CurrentContext = "it"
	file := filepath.Join(t.TempDir(), "kubeconfig")
	if err := clientcmd.WriteToFile(*config, file); err != nil {
		t.Fatal(err)
	}
	return file
}

// undefine deletes the definition while an object has a finalizer. The worker has to see that, and to let the object go.
func (c *cluster) undefine(t *testing.T, objects *kube.ClusterObjects) {
	t.Helper()
	if ends, err := objects.DefinitionEnds(t.Context()); ends || err != nil {
		t.Fatalf("before its deletion the definition ends: %v, %v", ends, err)
	}
	definitions := schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}
	if err := c.dynamic.Resource(definitions).Delete(t.Context(), "clusters.ichor.dev", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	var o *kube.ClusterObject
	err := wait.PollUntilContextTimeout(t.Context(), 50*time.Millisecond, waitTimeout, true, func(ctx context.Context) (_ bool, err error) {
		if o, err = objects.Get(ctx, "demo"); err != nil || o.DeletionTimestamp == nil {
			return false, err
		}
		return objects.DefinitionEnds(ctx)
	})
	if err != nil {
		t.Fatalf("the end of the definition is not seen: %v", err)
	}
	if _, err := objects.SetFinalizers(t.Context(), o, []string{}); err != nil {
		t.Errorf("the object cannot be released: %v", err)
	}
}

// work watches the objects and changes one of them.
func work(t *testing.T, objects *kube.ClusterObjects) {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), waitTimeout)
	defer stop()
	err := objects.Follow(ctx, slog.New(slog.DiscardHandler), func(_ context.Context, name string) (time.Duration, error) {
		if name == "demo" {
			stop()
		}
		return 0, nil
	})
	if err != nil || !errors.Is(ctx.Err(), context.Canceled) {
		t.Fatalf("the object was not seen: %v, %v", err, ctx.Err())
	}
	o, err := objects.Get(t.Context(), "demo")
	if err != nil {
		t.Fatal(err)
	}
	changed, err := objects.SetFinalizers(t.Context(), o, []string{"ichor.dev/delete-cluster"})
	if err != nil || len(changed.Finalizers) != 1 {
		t.Fatalf("finalizers: %v, %v", changed, err)
	}
	status := kube.ClusterStatus{Phase: "ready", Conditions: []metav1.Condition{
		{Type: "Ready", Status: metav1.ConditionTrue, Reason: "Applied", LastTransitionTime: metav1.Now()},
	}}
	if err := objects.SetStatus(t.Context(), o, status); !fault.Is(err, fault.Conflict) {
		t.Errorf("a status for an object that has changed: %v", err)
	}
	if err := objects.SetStatus(t.Context(), changed, status); err != nil {
		t.Error(err)
	}
	for range 2 {
		if err := objects.Emit(t.Context(), o, "once", true, "Failed", strings.Repeat("é", 2000)); err != nil {
			t.Error(err)
		}
	}
	if o, err = objects.Get(t.Context(), "demo"); err != nil || o.Status.Phase != "ready" || len(o.Status.Conditions) != 1 {
		t.Errorf("the object is %+v, %v", o, err)
	}
}
