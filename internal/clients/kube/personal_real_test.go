//go:build systems

package kube_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// personalCredentials lets a Binder bind the cluster, and uses personal certificates through client-go's own exec plugin.
func personalCredentials(t *testing.T, c *kube.Client, bundle secrets.Value, url string) {
	ctx, ref := t.Context(), cluster.Ref{Name: "demo", UID: "uid"}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	st, err := store.Create(ctx, store.Options{URL: "file://" + filepath.Join(t.TempDir(), "store")})
	must(nil, err)
	defer func() { _ = st.Close() }()
	must(st.PutObject(ctx, store.BundleKey(ref), bundle))
	rec := cluster.Record{Ref: ref, Phase: cluster.PhaseReady, Endpoint: url, Pinned: cluster.Pinned{Bundle: store.BundleKey(ref)}}
	must(st.PutRecord(ctx, rec, 0))

	binding, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer func() { stop(); running.Wait() }()
	running.Go(func() {
		credentials.Binder{Store: st, Log: slog.New(slog.DiscardHandler), Apply: func(ctx context.Context, _ cluster.Ref, manifest []byte) error {
			return c.Manifests.Apply(ctx, "bindings", manifest)
		}}.Run(binding)
	})

	signIn := func(p credentials.Person, groups ...string) *kubernetes.Clientset {
		var cred credentials.Credential
		kubetest.Eventually(t, "a certificate", func() (err error) {
			cred, err = credentials.Fetch(ctx, func(ctx context.Context, request []byte) (credentials.Certificate, error) {
				return credentials.Signer{Store: st, Now: time.Now}.Kubernetes(ctx, ref, p, request)
			}, time.Now())
			return err
		}, fault.NotYet)
		printed, err := cred.ExecCredential()
		must(nil, err)
		file := filepath.Join(t.TempDir(), "printed")
		must(nil, os.WriteFile(file, printed.Reveal(), 0o600))
		kubeconfig, err := cred.Kubeconfig("cat", file)
		must(nil, err)
		config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
		must(nil, err)
		config.QPS = -1
		api, err := kubernetes.NewForConfig(config)
		must(nil, err)
		who, err := api.AuthenticationV1().SelfSubjectReviews().Create(ctx, &authenticationv1.SelfSubjectReview{}, metav1.CreateOptions{})
		must(nil, err)
		got := append([]string{who.Status.UserInfo.Username}, who.Status.UserInfo.Groups...)
		if diff := cmp.Diff(append(append([]string{"ichor:user:" + p.User}, groups...), "system:authenticated"), got); diff != "" {
			t.Error(diff)
		}
		return api
	}
	until := func(what string, forbidden bool, call func() error) {
		t.Helper()
		kubetest.Eventually(t, what, func() error {
			if err := call(); forbidden && !apierrors.IsForbidden(err) || !forbidden && err != nil {
				return fault.New(fault.NotYet, what, "%v", err)
			}
			return nil
		}, fault.NotYet)
	}
	all := metav1.ListOptions{}

	viewer := signIn(credentials.Person{User: "eve@example.com", Groups: []string{"system:masters"}}, "ichor:viewers", "ichor:group:system:masters")
	until("read nodes", false, func() error { _, err := viewer.CoreV1().Nodes().List(ctx, all); return err })
	until("read pods", false, func() error { _, err := viewer.CoreV1().Pods("").List(ctx, all); return err }) // a controller fills the role view
	if _, err := viewer.CoreV1().Secrets("kube-system").List(ctx, all); !apierrors.IsForbidden(err) {
		t.Errorf("a viewer reads Secrets: %v", err)
	}
	_, err = viewer.CoreV1().ConfigMaps("default").Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "eve"}}, metav1.CreateOptions{})
	if !apierrors.IsForbidden(err) {
		t.Errorf("a viewer writes: %v", err)
	}
	rules, err := viewer.AuthorizationV1().SelfSubjectRulesReviews().Create(ctx,
		&authorizationv1.SelfSubjectRulesReview{Spec: authorizationv1.SelfSubjectRulesReviewSpec{Namespace: "kube-system"}}, metav1.CreateOptions{})
	must(nil, err)
	for _, rule := range rules.Status.ResourceRules {
		for _, resource := range rule.Resources {
			for _, verb := range rule.Verbs {
				switch resource {
				case "selfsubjectreviews", "selfsubjectaccessreviews", "selfsubjectrulesreviews": // everybody may ask who they are
				case "*", "secrets", "nodes/proxy", "pods/exec":
					t.Errorf("a viewer may %s %s", verb, resource)
				default:
					if verb != "get" && verb != "list" && verb != "watch" {
						t.Errorf("a viewer may %s %s", verb, resource)
					}
				}
			}
		}
	}

	admin := signIn(credentials.Person{User: "ada@example.com", Admin: true}, "ichor:admins")
	readSecrets := func() error { _, err := admin.CoreV1().Secrets("kube-system").List(ctx, all); return err }
	until("an admin reads Secrets", false, readSecrets)
	must(nil, admin.RbacV1().ClusterRoleBindings().Delete(ctx, "ichor:cluster-admin", metav1.DeleteOptions{}))
	until("RBAC binds an admin", true, readSecrets)
}
