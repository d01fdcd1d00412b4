//go:build systems

package kube_test

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
	"github.com/ichor-project/ichor/testsuite/lives/activitytest"
)

// killer ends an attempt at one of its moments, of which each write has one before its effect and one after it.
type killer struct {
	next http.RoundTripper
	// left counts the moments until the kill, which never comes if it begins below 1.
	left int
	kill context.CancelFunc
}

func (k *killer) dies() bool {
	if k.left--; k.left == 0 {
		k.kill()
	}
	return k.left == 0
}

func (k *killer) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet || r.URL.Query().Has("dryRun") {
		return k.next.RoundTrip(r)
	}
	if k.dies() {
		return nil, context.Canceled
	}
	res, err := k.next.RoundTrip(r)
	if err == nil && k.dies() {
		return nil, errors.Join(context.Canceled, res.Body.Close())
	}
	return res, err
}

// realAPI gives activities the real client. They call nothing that it lacks.
type realAPI struct {
	*kube.Client
	lacking
}

type lacking struct {
	activities.Kubernetes
	activities.KubeAPI
}

func (a realAPI) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	return a, nil
}

// isolatesAtEveryMoment runs IsolatePods and PlaceDaemonSets as a change does: killed at each moment and again, twice, and twice at once.
func isolatesAtEveryMoment(t *testing.T, kubeconfig secrets.Value, clientset kubernetes.Interface) {
	t.Helper()
	ctx, sets, app := t.Context(), clientset.AppsV1().DaemonSets("moments"), map[string]string{"app": "a"}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const level = "pod-security.kubernetes.io/enforce"
	must(clientset.CoreV1().Namespaces().Create(ctx,
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "moments", Labels: map[string]string{level: "baseline"}}}, metav1.CreateOptions{}))
	set := &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Name: "a"}}
	set.Spec.Selector, set.Spec.Template.Labels = &metav1.LabelSelector{MatchLabels: app}, app
	set.Spec.Template.Spec = corev1.PodSpec{
		Containers: []corev1.Container{{Name: "c", Image: "i"}}, Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
	}
	must(sets.Create(ctx, set, metav1.CreateOptions{}))

	attempt := func(namespaces string, moment int) (killed bool, _ error) {
		k := &killer{left: moment}
		wrap := func(next http.RoundTripper) http.RoundTripper { k.next = next; return k }
		c, err := kube.New(kubeconfig, kube.Options{Timeout: kubetest.Patience, Wrap: wrap})
		if err != nil {
			return false, err
		}
		s, in := activitytest.Setup{}.New(t), manifestact.IsolatePodsInput{Ref: fixture.Ref}
		s.Edit(func(r *cluster.Record) { r.Spec.ControlPlane.Namespaces, r.Spec.Network.PodMetadata = namespaces, "" })
		a := s.Manifests
		a.Kube.Kube, a.Timing.Poll = realAPI{Client: c}, 100*time.Millisecond
		err = fixture.Execute(t, nil, func(ctx context.Context) error {
			ctx, k.kill = context.WithTimeout(ctx, kubetest.Patience)
			defer k.kill()
			out, err := a.IsolatePods(ctx, in)
			if err == nil && len(out.Misplaced) > 0 {
				_, err = a.PlaceDaemonSets(ctx, in)
			}
			return err
		})
		return moment > 0 && k.left <= 0, err
	}
	generation := int64(1)
	want := func(what, nodes string, policies int) {
		t.Helper()
		got, err := sets.Get(ctx, "a", metav1.GetOptions{})
		if must(nil, err); fits(got.Spec.Template.Spec) != nodes || got.Generation != generation+1 {
			t.Fatalf("%s: generation %d after %d, with %v", what, got.Generation, generation, got.Spec.Template.Spec.Affinity)
		}
		generation++ // its pods restart once
		bindings, err := clientset.AdmissionregistrationV1().ValidatingAdmissionPolicyBindings().List(ctx, metav1.ListOptions{})
		if must(nil, err); len(bindings.Items) != policies {
			t.Fatalf("%s: %d policies are bound", what, len(bindings.Items))
		}
	}
	finish := func(what string) {
		t.Helper()
		must(attempt(cluster.NamespacesPrivileged, 0))
		want(what, "false true ", 1)
		must(attempt(cluster.NamespacesAll, 0))
		want(what+", and taken back", "true true ", 0)
	}
	for moment := 1; ; moment++ {
		killed, err := attempt(cluster.NamespacesPrivileged, moment)
		if !killed {
			if must(nil, err); moment < 10 {
				t.Errorf("it has only %d moments", moment-1)
			}
			break
		}
		finish("killed")
	}
	finish("twice")
	var both sync.WaitGroup
	var errs [2]error
	for i := range errs {
		both.Go(func() { _, errs[i] = attempt(cluster.NamespacesPrivileged, 0) })
	}
	both.Wait()
	must(nil, errors.Join(errs[:]...))
	finish("twice at once")
}
