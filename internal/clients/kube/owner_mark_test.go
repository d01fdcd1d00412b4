package kube

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestOwnerMark(t *testing.T) {
	l := &ControlPlanes{api: fake.NewClientset().CoordinationV1()}
	want := func(mark cluster.OwnerMark) {
		t.Helper()
		got, err := l.OwnerMark(t.Context())
		if diff := cmp.Diff(mark, got); diff != "" || err != nil {
			t.Fatalf("%v (-want +got):\n%s", err, diff)
		}
	}
	want(cluster.OwnerMark{})
	at := time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
	for _, mark := range []cluster.OwnerMark{{Namespace: "first", Since: at, Updated: at.Add(1)}, {Namespace: "second", Since: at.Add(2), Updated: at}} {
		if err := l.SetOwnerMark(t.Context(), mark); err != nil {
			t.Fatal(err)
		}
		want(mark)
	}

	leases := l.api.Leases(metav1.NamespaceSystem)
	edited, err := leases.Get(t.Context(), ownerLease, metav1.GetOptions{})
	if err == nil {
		edited.Annotations[ownerSince] = "yesterday"
		_, err = leases.Update(t.Context(), edited, metav1.UpdateOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
	want(cluster.OwnerMark{})
}
