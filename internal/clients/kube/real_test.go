//go:build systems

package kube_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

const manifest = `apiVersion: example.com/v1
kind: Widget
metadata: {name: w, namespace: late}
spec: {size: 3}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent, namespace: late}
spec:
  selector: {matchLabels: {app: agent}}
  template:
    metadata: {labels: {app: agent}}
    spec: {containers: [{name: c, image: example.com/agent:1}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {a: b}
---
apiVersion: v1
kind: Namespace
metadata: {name: late}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, singular: widget, kind: Widget}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties: {spec: {type: object, properties: {size: {type: integer}}}}
`

// TestRealAPI runs everything against a real kube-apiserver, with a kubeconfig
// that was minted from the PKI bundle.
func TestRealAPI(t *testing.T) {
	ctx := t.Context()
	bundle, err := pki.NewBundle("v1.13", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	url, _ := kubetest.StartPlane(t, bundle, func(p *guest.ControlPlane) { p.RuntimeConfig = removedIn137 + "=true" })
	kubeconfig, err := pki.Kubeconfig(pki.Access{Bundle: bundle, Cluster: "demo", TTL: time.Hour, Now: time.Now()}, url)
	if err != nil {
		t.Fatal(err)
	}
	c, err := kube.New(kubeconfig, kube.Options{Timeout: kubetest.Patience})
	if err != nil {
		t.Fatal(err)
	}
	kubetest.Eventually(t, "ready", func() error { return c.Ready(ctx) }, fault.NotYet, fault.Unavailable)

	rest, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	clientset, err := kubernetes.NewForConfig(rest)
	if err != nil {
		t.Fatal(err)
	}

	t.Run("apply", func(t *testing.T) {
		kubetest.Eventually(t, "apply", func() error { return c.Manifests.Apply(ctx, "all", []byte(manifest)) }, fault.NotYet)
		before, err := clientset.AppsV1().DaemonSets("late").Get(ctx, "agent", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Manifests.Apply(ctx, "all", []byte(manifest)); err != nil {
			t.Fatal(err)
		}
		after, err := clientset.AppsV1().DaemonSets("late").Get(ctx, "agent", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if before.Generation != after.Generation {
			t.Errorf("a repeated apply changed the object: generation %d, then %d", before.Generation, after.Generation)
		}
		if _, err := clientset.CoreV1().ConfigMaps("default").Get(ctx, "settings", metav1.GetOptions{}); err != nil {
			t.Error(err)
		}
	})

	t.Run("apply refuses", func(t *testing.T) {
		const canary = "s3cr3t c4n4ry"
		err := c.Manifests.Apply(ctx, "bad", []byte("apiVersion: v1\nkind: Secret\nmetadata: {name: bad}\nstringData: {'"+canary+"': x}\n"))
		if fault.KindOf(err) != fault.Invalid || strings.Contains(err.Error(), `"`+canary) {
			t.Errorf("%s: %v", fault.KindOf(err), err)
		}
		err = c.Manifests.Apply(ctx, "homeless",
			[]byte("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: x, namespace: nowhere}\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: after}\n"))
		if fault.KindOf(err) != fault.NotYet || !strings.Contains(err.Error(), "1 of 2 objects wait") {
			t.Errorf("%s: %v", fault.KindOf(err), err)
		}
		if _, err := clientset.CoreV1().ConfigMaps("default").Get(ctx, "after", metav1.GetOptions{}); err != nil {
			t.Errorf("an object that waits held up another: %v", err)
		}
		err = c.Manifests.Apply(ctx, "strange", []byte("apiVersion: nosuch.example.com/v1\nkind: Thing\nmetadata: {name: x}\n"))
		if fault.KindOf(err) != fault.NotYet {
			t.Errorf("%s: %v", fault.KindOf(err), err)
		}
	})

	t.Run("secrets", func(t *testing.T) {
		for _, kv := range [][2]string{{"access-token", "one\n"}, {"url", "two"}, {"access-token", "three"}, {"access-token", "three"}} {
			if err := c.EnsureSecret(ctx, "cloud-system", "cloudscale", kv[0], secrets.NewValue([]byte(kv[1]))); err != nil {
				t.Fatal(err)
			}
		}
		if err := c.EnsureSecret(ctx, "kube-system", "cloudscale", "access-token", secrets.NewValue([]byte("one\n"))); err != nil {
			t.Fatal(err)
		}
		got, err := clientset.CoreV1().Secrets("cloud-system").Get(ctx, "cloudscale", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(map[string][]byte{"access-token": []byte("three"), "url": []byte("two")}, got.Data); diff != "" {
			t.Error(diff)
		}
	})

	t.Run("credentials", func(t *testing.T) { replacesCredentials(t, c, clientset) })

	t.Run("nodes", func(t *testing.T) {
		for _, name := range []string{"b", "a"} {
			if _, err := clientset.CoreV1().Nodes().Create(ctx, &corev1.Node{
				ObjectMeta: metav1.ObjectMeta{Name: name},
				Spec:       corev1.NodeSpec{ProviderID: "cloudscale://" + name},
			}, metav1.CreateOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		if err := cordon(ctx, clientset, "a", true); err != nil {
			t.Fatal(err)
		}
		nodes, err := c.NodeObjects.Nodes(ctx)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, n := range nodes {
			if n.Name == "a" && !n.Cordoned || n.Name == "b" && n.Cordoned {
				t.Errorf("cordoned: %+v", n)
			}
			got = append(got, n.Name+" "+n.ProviderID)
		}
		if diff := cmp.Diff([]string{"a cloudscale://a", "b cloudscale://b"}, got); diff != "" {
			t.Error(diff)
		}
		if _, err := clientset.CoreV1().Nodes().Create(ctx, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "nameless"}}, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{"aws:///z/i-1", "aws:///z/i-1", "aws:///z/i-2"} { // the second and third change nothing
			if err := c.NodeObjects.SetProviderID(ctx, "nameless", id); err != nil {
				t.Errorf("provider ID %s: %v", id, err)
			}
		}
		if n, err := c.NodeObjects.GetNode(ctx, "nameless"); err != nil || n.ProviderID != "aws:///z/i-1" {
			t.Errorf("provider ID %q, %v", n.ProviderID, err)
		}
		if err := c.NodeObjects.SetProviderID(ctx, "absent", "aws:///z/i-3"); fault.KindOf(err) != fault.NotFound {
			t.Errorf("provider ID of an absent node: %v", err)
		}
		// The names are used again: the objects are those of other machines by now.
		for _, id := range []live.NodeID{{Name: "a", Machines: []string{"cloudscale://old"}}, {Name: "nameless", UID: "of-the-old-one"}} {
			if err := c.NodeObjects.DeleteNode(ctx, id); err != nil {
				t.Fatal(err)
			}
			if _, err := c.NodeObjects.GetNode(ctx, id.Name); err != nil {
				t.Errorf("%s of another machine: %v", id.Name, err)
			}
		}
		for range 2 {
			if err := c.NodeObjects.DeleteNode(ctx, live.NodeID{Name: "a", UID: "of-a-former-object", Machines: []string{"cloudscale://a"}}); err != nil {
				t.Fatal(err)
			}
		}
	})

	t.Run("load balancers", func(t *testing.T) { leavesBalancers(t, c, clientset) })
	t.Run("drain", func(t *testing.T) { drains(t, c, clientset) })
	t.Run("rounds", func(t *testing.T) { rounds(t, c, clientset) })
	t.Run("PDB deadlock", func(t *testing.T) { budgets(t, c, clientset) })
	t.Run("like kubectl", func(t *testing.T) { likeKubectl(t, c, rest) })
	t.Run("what an upgrade asks", func(t *testing.T) { asks(t, c, clientset) })
	t.Run("bootstrap manifests pruned by surprise", func(t *testing.T) { bootstrap(t, c, clientset) })
	t.Run("refusals", func(t *testing.T) { refusals(t, c, clientset) })
	t.Run("earlier owners", func(t *testing.T) { earlierOwners(t, c, clientset) })
	t.Run("former manifests", func(t *testing.T) { prunes(t, c, clientset) })
	t.Run("hooks of addons", func(t *testing.T) { hooksOfAddons(t, c) })
	t.Run("namespaces of addons", func(t *testing.T) { namespacesOfAddons(t, c, clientset) })
	t.Run("health of addons", func(t *testing.T) { healthOfAddons(t, c, clientset) })
	t.Run("what Talos renders", func(t *testing.T) { talosManifests(t, c, clientset) })
	t.Run("pinned volumes", func(t *testing.T) { pinnedVolumes(t, c, clientset) })
	t.Run("objects with load balancers", func(t *testing.T) { madeBalancers(t, c, clientset) })
	t.Run("volumes of a cloud", func(t *testing.T) { madeVolumes(t, c, clientset) })
	t.Run("endpoints of the API", func(t *testing.T) { touchesEndpoints(t, c, clientset) })
	t.Run("personal credentials", func(t *testing.T) { personalCredentials(t, c, bundle, url) })
	t.Run("removed APIs", func(t *testing.T) { removedAPIs(t, c, clientset) })
	t.Run("control planes", func(t *testing.T) { reservesControlPlanes(t, c, clientset) })
	t.Run("pods isolated at every moment", func(t *testing.T) { isolatesAtEveryMoment(t, kubeconfig, clientset) })

	t.Run("foreign bundle", func(t *testing.T) {
		other, err := pki.NewBundle("v1.13", time.Now())
		if err != nil {
			t.Fatal(err)
		}
		kubeconfig, err := pki.Kubeconfig(pki.Access{Bundle: other, Cluster: "demo", TTL: time.Hour, Now: time.Now()}, url)
		if err != nil {
			t.Fatal(err)
		}
		stranger, err := kube.New(kubeconfig, kube.Options{Timeout: kubetest.Patience})
		if err != nil {
			t.Fatal(err)
		}
		if err := stranger.Ready(ctx); fault.KindOf(err) != fault.Unauthorized {
			t.Errorf("%s: %v", fault.KindOf(err), err)
		}
	})
}
