//go:build systems

package rotation_test

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	machinery "github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"go.yaml.in/yaml/v4"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/kube/rotation"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/clients/talos/rekey"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// encryptWith makes the API server encrypt Secrets with the first of the keys, and read those of all.
func encryptWith(keys ...string) func(*guest.ControlPlane) {
	var list []string
	for _, key := range keys {
		secret := base64.StdEncoding.EncodeToString([]byte(strings.Repeat(key[:1], 32)))
		list = append(list, fmt.Sprintf("{name: %s, secret: %s}", key, secret))
	}
	return func(spec *guest.ControlPlane) {
		spec.Encryption = []byte("apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n" +
			"resources: [{resources: [secrets], providers: [{secretbox: {keys: [" + strings.Join(list, ", ") + "]}}]}]\n")
	}
}

// signWith makes the API server sign tokens with the key of the first bundle, and accept those of all.
func signWith(t *testing.T, bundles ...secrets.Value) func(*guest.ControlPlane) {
	t.Helper()
	return func(spec *guest.ControlPlane) {
		spec.TokenKeys = nil
		for i, bundle := range bundles {
			var keys machinery.Bundle
			if err := yaml.Unmarshal(bundle.Reveal(), &keys); err != nil {
				t.Fatal(err)
			}
			key, err := keys.Certs.K8sServiceAccount.GetKey()
			if err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				spec.ServiceAccount = keys.Certs.K8sServiceAccount.Key
			}
			spec.TokenKeys = append(spec.TokenKeys, key.GetPublicKeyPEM())
		}
	}
}

// TestRotation replaces the keys of a real API server as a rotation does.
func TestRotation(t *testing.T) {
	ctx := t.Context()
	old, err := pki.NewBundle("v1.14", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	renewed, err := rekey.RenewSecret(old, "v1.14", cluster.ServiceAccountKey, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	url, restart := kubetest.StartPlane(t, old, encryptWith("a-old"))
	kubeconfig, err := pki.Kubeconfig(pki.Access{Bundle: old, Cluster: "demo", TTL: time.Hour, Now: time.Now()}, url)
	if err != nil {
		t.Fatal(err)
	}
	c, err := kube.New(kubeconfig, kube.Options{Timeout: kubetest.Patience})
	if err != nil {
		t.Fatal(err)
	}
	ready := func() {
		t.Helper()
		kubetest.Eventually(t, "ready", func() error { return c.Ready(ctx) }, fault.NotYet, fault.Unavailable)
	}
	ready()
	r, err := rotation.New(c)
	if err != nil {
		t.Fatal(err)
	}
	rest, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	objects, err := kubernetes.NewForConfig(rest)
	if err != nil {
		t.Fatal(err)
	}

	t.Run("encryption key", func(t *testing.T) {
		made := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "kept"}, StringData: map[string]string{"a": "b"}}
		if _, err := objects.CoreV1().Secrets(metav1.NamespaceDefault).Create(ctx, made, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		restart(encryptWith("b-new", "a-old"))
		ready()
		first, err := r.RewriteSecrets(ctx, func(string) {})
		if err != nil || first == 0 {
			t.Fatalf("%d were written: %v", first, err)
		}
		if again, err := r.RewriteSecrets(ctx, func(string) {}); err != nil || again != 0 {
			t.Errorf("again %d were written: %v", again, err)
		}
		restart(encryptWith("b-new"))
		ready()
		if _, err := objects.CoreV1().Secrets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{}); err != nil {
			t.Errorf("without the old key: %v", err)
		}
	})

	t.Run("service account key", func(t *testing.T) { replacesTokens(t, r, objects, restart, old, renewed, ready) })
	t.Run("clients of the API", func(t *testing.T) { restartsClients(t, r, objects, old) })
	p := realPlane{r: r, objects: objects, config: rest, bundle: old, restart: func(change func(*guest.ControlPlane)) {
		restart(change)
		ready()
	}}
	t.Run("extension API servers", p.replacesExtensionTrust)
	t.Run("authority of the aggregator", p.replacesAggregator)
	t.Run("bootstrap token", p.replacesBootstrapToken)
	t.Run("after a restore", p.revokesAgain)
	t.Run("more Secrets than a page", p.rewritesManySecrets)
}

func replacesTokens(t *testing.T, r rotation.Client, objects kubernetes.Interface, restart func(func(*guest.ControlPlane)), old, renewed secrets.Value,
	ready func(),
) {
	t.Helper()
	ctx := t.Context()
	// Controllers create them. Kubernetes deletes tokens of service accounts that do not exist.
	for _, namespace := range []string{metav1.NamespaceDefault, metav1.NamespaceSystem} {
		kubetest.Eventually(t, "the service account of "+namespace, func() error {
			if _, err := objects.CoreV1().ServiceAccounts(namespace).Get(ctx, "default", metav1.GetOptions{}); err != nil {
				return fault.New(fault.NotYet, "read the service account", "%v", err)
			}
			return nil
		}, fault.NotYet)
	}
	ids := map[string]string{}
	for name, bundle := range map[string]secrets.Value{"old": old, "new": renewed} {
		id, err := talos.TokenKey(bundle)
		if err != nil {
			t.Fatal(err)
		}
		ids[name] = id
	}
	want := func(signing string, accepted ...string) {
		t.Helper()
		have, signs, err := r.TokenKeys(ctx)
		if err != nil || signs != ids[signing] || len(have) != len(accepted) ||
			slices.ContainsFunc(accepted, func(name string) bool { return !slices.Contains(have, ids[name]) }) {
			t.Errorf("it accepts %v and signs with %s, %v; want %v and %s of %v", have, signs, err, accepted, signing, ids)
		}
	}
	want("old", "old")
	robot := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: "robot", Annotations: map[string]string{corev1.ServiceAccountNameKey: "default"}},
		Type:       corev1.SecretTypeServiceAccountToken,
	}
	all := objects.CoreV1().Secrets(metav1.NamespaceDefault)
	if _, err := all.Create(ctx, robot, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	token := func(other string) (out string) {
		t.Helper()
		kubetest.Eventually(t, "a token", func() error {
			s, err := all.Get(ctx, robot.Name, metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if out = string(s.Data[corev1.ServiceAccountTokenKey]); out == "" || out == other {
				return fault.New(fault.NotYet, "read token", "there is no new one")
			}
			return nil
		}, fault.NotYet)
		return out
	}
	first := token("")
	restart(signWith(t, old, renewed))
	ready()
	want("old", "old", "new")
	restart(signWith(t, renewed, old))
	ready()
	want("new", "old", "new")
	if names, err := r.RenewTokens(ctx, ids["new"]); err != nil || !slices.Equal(names, []string{"default/robot"}) {
		t.Errorf("renewed %v, %v", names, err)
	}
	second := token(first)
	if names, err := r.RenewTokens(ctx, ids["new"]); err != nil || len(names) != 1 || token("") != second {
		t.Errorf("a repetition names %v, %v, or has renewed the token again", names, err)
	}
	restart(signWith(t, renewed))
	ready()
	want("new", "new")

	if names, err := r.RenewRefusedTokens(ctx, "restore"); err != nil || len(names) != 0 {
		t.Errorf("an accepted token is renewed: %v, %v", names, err)
	}
	// A restore brings the token of the old key back.
	robot.Data = map[string][]byte{corev1.ServiceAccountTokenKey: []byte(first)}
	if _, err := all.Update(ctx, robot, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if names, err := r.RenewRefusedTokens(ctx, "restore"); err != nil || !slices.Equal(names, []string{"default/robot"}) {
			t.Errorf("after a restore: renewed %v, %v", names, err)
		}
		token(first)
	}
}

func restartsClients(t *testing.T, r rotation.Client, objects kubernetes.Interface, bundle secrets.Value) {
	t.Helper()
	ctx := t.Context()
	authority, err := talos.Authority(bundle, cluster.KubernetesCA)
	if err != nil {
		t.Fatal(err)
	}
	kubetest.Eventually(t, "the authority is published", func() error { return r.RootPublished(ctx, authority) }, fault.NotYet)
	other, err := pki.NewBundle("v1.14", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if authority, err = talos.Authority(other, cluster.KubernetesCA); err != nil {
		t.Fatal(err)
	}
	if err := r.RootPublished(ctx, authority); fault.KindOf(err) != fault.NotYet || !strings.Contains(err.Error(), "default") {
		t.Errorf("another authority: %v", err)
	}

	for _, name := range []string{"operator", "dns", "shop"} {
		labels := map[string]string{"app": name}
		_, err := objects.AppsV1().Deployments(metav1.NamespaceDefault).Create(ctx, &appsv1.Deployment{
			ObjectMeta: metav1.ObjectMeta{Name: name},
			Spec: appsv1.DeploymentSpec{
				Selector: &metav1.LabelSelector{MatchLabels: labels},
				Template: corev1.PodTemplateSpec{
					ObjectMeta: metav1.ObjectMeta{Labels: labels},
					Spec:       corev1.PodSpec{ServiceAccountName: name, Containers: []corev1.Container{{Name: "c", Image: "example.com/" + name}}},
				},
			},
		}, metav1.CreateOptions{})
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err = objects.RbacV1().RoleBindings(metav1.NamespaceDefault).Create(ctx, &rbacv1.RoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: "operator"}, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "view"},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: "operator"}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	// Talos gives CoreDNS its permissions like this.
	_, err = objects.RbacV1().ClusterRoleBindings().Create(ctx, &rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: "system:dns", Labels: map[string]string{"kubernetes.io/bootstrapping": "rbac-defaults"}},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "view"},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: metav1.NamespaceDefault, Name: "dns"}},
	}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	at, want := time.Now(), live.WorkloadRef{Kind: "Deployment", Namespace: "default", Name: "operator"}
	dns := live.WorkloadRef{Kind: "Deployment", Namespace: "default", Name: "dns"}
	var versions []string
	for range 2 {
		if out, err := r.RestartClients(ctx, at, ""); err != nil || !slices.Contains(out, want) || !slices.Contains(out, dns) ||
			slices.ContainsFunc(out, func(w live.WorkloadRef) bool { return w.Name == "shop" }) {
			t.Errorf("%v, %v", out, err)
		}
		d, err := objects.AppsV1().Deployments(metav1.NamespaceDefault).Get(ctx, "operator", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		versions = append(versions, fmt.Sprint(d.Generation))
	}
	if versions[0] != versions[1] || versions[0] == "1" {
		t.Errorf("generations %v: want one restart", versions)
	}
}
