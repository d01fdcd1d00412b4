package kubeact_test

import (
	"context"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// gateRecorder is a cluster that keeps the gate which it was asked.
type gateRecorder struct {
	fixture.Kube
	asked *cluster.Gate
}

func (r gateRecorder) Gate(_ context.Context, g cluster.Gate) error {
	*r.asked = g
	return nil
}

func TestEveryGateGetsTheClusterName(t *testing.T) {
	for gate, want := range map[cluster.Gate]cluster.Gate{
		{URL: "/health?cluster=CLUSTER_NAME"}:                     {URL: "/health?cluster=demo"},
		{Namespace: "CLUSTER_NAME", ObjectName: "CLUSTER_NAME"}:   {Namespace: "demo", ObjectName: "demo"},
		{Selector: "a!=CLUSTER_NAME", Expression: "CLUSTER_NAME"}: {Selector: "a!=demo", Expression: "CLUSTER_NAME"},
	} {
		got, err := fixture.Act(t, func(ctx context.Context, g cluster.Gate) (asked cluster.Gate, err error) {
			err = fixture.New().Activities().Clients.GateHolds(ctx, gateRecorder{asked: &asked}, fixture.Ref, g)
			return asked, err
		}, gate)
		if err != nil || got != want {
			t.Errorf("asked %+v, %v; want %+v", got, err, want)
		}
	}
}
