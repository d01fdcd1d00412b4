package kube

import (
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestOnlyAFreshLeaseShowsAConnectedAutoscaler(t *testing.T) {
	now := time.Unix(1e9, 0)
	lease := func(age time.Duration, problem string) *coordinationv1.Lease {
		return &coordinationv1.Lease{
			ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{TunnelProblem: problem}},
			Spec:       coordinationv1.LeaseSpec{RenewTime: &metav1.MicroTime{Time: now.Add(-age)}},
		}
	}
	for l, want := range map[*coordinationv1.Lease]string{
		{}: "no worker serves it", lease(time.Hour, ""): "no worker serves it", lease(time.Second, "no socat"): "no socat", lease(time.Second, ""): "",
	} {
		if got := tunnelLacks(l, now); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%v: %q, want %q", l, got, want)
		}
	}
}
